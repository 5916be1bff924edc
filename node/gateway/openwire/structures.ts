/**
 * The structures of OpenWire: for each, its type code and its fields in wire order. This table drives both directions
 * of `codec.ts`. A list of names stands for one nested structure of one of those kinds.
 */

const destination = ['Queue', 'Topic', 'TempQueue', 'TempTopic'] as const
const transaction = ['LocalTransactionId', 'XATransactionId'] as const
const connectionId = ['ConnectionId'] as const
const consumerId = ['ConsumerId'] as const
const producerId = ['ProducerId'] as const
const messageId = ['MessageId'] as const
const messageKinds = [
  'Message',
  'BytesMessage',
  'MapMessage',
  'ObjectMessage',
  'StreamMessage',
  'TextMessage',
  'BlobMessage',
] as const

const command = { commandId: 'int', responseRequired: 'boolean' } as const

const message = {
  ...command,
  producerId,
  destination,
  transactionId: transaction,
  originalDestination: destination,
  messageId,
  originalTransactionId: transaction,
  groupId: 'text',
  groupSequence: 'int',
  correlationId: 'text',
  persistent: 'boolean',
  expiration: 'long',
  priority: 'byte',
  replyTo: destination,
  timestamp: 'long',
  type: 'text',
  content: 'bytes',
  properties: 'bytes',
  dataStructure: 'any',
  targetConsumerId: consumerId,
  compressed: 'boolean',
  redeliveryCounter: 'int',
  brokerPath: 'array',
  arrival: 'long',
  userId: 'text',
  receivedByBridge: 'boolean',
  droppable: 'boolean',
  cluster: 'array',
  brokerInTime: 'long',
  brokerOutTime: 'long',
  groupFirstForConsumer: 'boolean',
} as const

export const structures = {
  WireFormatInfo: [1, { magic: 'magic', version: 'int', properties: 'bytes' }],
  BrokerInfo: [
    2,
    {
      ...command,
      brokerId: ['BrokerId'],
      brokerUrl: 'text',
      peerBrokerInfos: 'array',
      brokerName: 'text',
      slaveBroker: 'boolean',
      masterBroker: 'boolean',
      faultTolerantConfiguration: 'boolean',
      duplexConnection: 'boolean',
      networkConnection: 'boolean',
      connectionId: 'long',
      brokerUploadUrl: 'text',
      networkProperties: 'text',
    },
  ],
  ConnectionInfo: [
    3,
    {
      ...command,
      connectionId,
      clientId: 'text',
      password: 'text',
      userName: 'text',
      brokerPath: 'array',
      brokerMasterConnector: 'boolean',
      manageable: 'boolean',
      clientMaster: 'boolean',
      faultTolerant: 'boolean',
      failoverReconnect: 'boolean',
      clientIp: 'text',
    },
  ],
  SessionInfo: [4, { ...command, sessionId: ['SessionId'] }],
  ConsumerInfo: [
    5,
    {
      ...command,
      consumerId,
      browser: 'boolean',
      destination,
      prefetchSize: 'int',
      maximumPendingMessageLimit: 'int',
      dispatchAsync: 'boolean',
      selector: 'text',
      clientId: 'text',
      subscriptionName: 'text',
      noLocal: 'boolean',
      exclusive: 'boolean',
      retroactive: 'boolean',
      priority: 'byte',
      brokerPath: 'array',
      additionalPredicate: 'any',
      networkSubscription: 'boolean',
      optimizedAcknowledge: 'boolean',
      noRangeAcks: 'boolean',
      networkConsumerPath: 'array',
    },
  ],
  ProducerInfo: [
    6,
    { ...command, producerId, destination, brokerPath: 'array', dispatchAsync: 'boolean', windowSize: 'int' },
  ],
  TransactionInfo: [7, { ...command, connectionId, transactionId: transaction, type: 'byte' }],
  DestinationInfo: [
    8,
    { ...command, connectionId, destination, operationType: 'byte', timeout: 'long', brokerPath: 'array' },
  ],
  RemoveSubscriptionInfo: [9, { ...command, connectionId, subscriptionName: 'text', clientId: 'text' }],
  KeepAliveInfo: [10, command],
  ShutdownInfo: [11, command],
  RemoveInfo: [
    12,
    {
      ...command,
      objectId: ['ConnectionId', 'SessionId', 'ConsumerId', 'ProducerId'],
      lastDeliveredSequenceId: 'long',
    },
  ],
  FlushCommand: [15, command],
  ConnectionError: [16, { ...command, exception: 'throwable', connectionId }],
  ConsumerControl: [
    17,
    {
      ...command,
      destination,
      close: 'boolean',
      consumerId,
      prefetch: 'int',
      flush: 'boolean',
      start: 'boolean',
      stop: 'boolean',
    },
  ],
  ConnectionControl: [
    18,
    {
      ...command,
      close: 'boolean',
      exit: 'boolean',
      faultTolerant: 'boolean',
      resume: 'boolean',
      suspend: 'boolean',
      connectedBrokers: 'text',
      reconnectTo: 'text',
      rebalanceConnection: 'boolean',
      token: 'bytes',
    },
  ],
  ProducerAck: [19, { ...command, producerId, size: 'int' }],
  MessagePull: [20, { ...command, consumerId, destination, timeout: 'long', correlationId: 'text', messageId }],
  MessageDispatch: [21, { ...command, consumerId, destination, message: messageKinds, redeliveryCounter: 'int' }],
  MessageAck: [
    22,
    {
      ...command,
      destination,
      transactionId: transaction,
      consumerId,
      ackType: 'byte',
      firstMessageId: messageId,
      lastMessageId: messageId,
      messageCount: 'int',
      poisonCause: 'throwable',
    },
  ],
  Message: [23, message],
  BytesMessage: [24, message],
  MapMessage: [25, message],
  ObjectMessage: [26, message],
  StreamMessage: [27, message],
  TextMessage: [28, message],
  BlobMessage: [29, { ...message, remoteBlobUrl: 'text', mimeType: 'text', deletedByBroker: 'boolean' }],
  Response: [30, { ...command, correlationId: 'int' }],
  ExceptionResponse: [31, { ...command, correlationId: 'int', exception: 'throwable' }],
  Queue: [100, { name: 'text' }],
  Topic: [101, { name: 'text' }],
  TempQueue: [102, { name: 'text' }],
  TempTopic: [103, { name: 'text' }],
  MessageId: [110, { textView: 'text', producerId, producerSequenceId: 'long', brokerSequenceId: 'long' }],
  LocalTransactionId: [111, { value: 'long', connectionId }],
  XATransactionId: [112, { formatId: 'int', globalTransactionId: 'bytes', branchQualifier: 'bytes' }],
  ConnectionId: [120, { value: 'text' }],
  SessionId: [121, { connectionId: 'text', value: 'long' }],
  ConsumerId: [122, { connectionId: 'text', sessionId: 'long', value: 'long' }],
  ProducerId: [123, { connectionId: 'text', value: 'long', sessionId: 'long' }],
  BrokerId: [124, { value: 'text' }],
} as const

export const versions = { oldest: 9, newest: 12 } as const

/** Whether version 9 lacks the field. Versions 10 to 12 do not differ in these structures. */
export function isSinceVersion10(kind: Kind, field: string): boolean {
  return field === 'groupFirstForConsumer' || field === 'textView' || (kind === 'ConsumerInfo' && field === 'clientId')
}

export type Kind = keyof typeof structures
export type MessageKind = (typeof messageKinds)[number]
export type DestinationKind = (typeof destination)[number]

export interface Throwable {
  readonly className: string | undefined
  readonly message: string | undefined
}

/** A long is exact up to 2^53. Ids, counters and real times stay far below that. */
interface Values {
  boolean: boolean
  byte: number
  int: number
  long: number
  magic: string
  text: string | undefined
  bytes: Buffer | undefined
  throwable: Throwable | undefined
  any: Structure | undefined
  array: (Structure | undefined)[] | undefined
}

export type FieldType = keyof Values | readonly Kind[]
type Fields<K extends Kind> = (typeof structures)[K][1]
type ValueOf<T> = T extends keyof Values
  ? Values[T]
  : T extends readonly Kind[]
    ? Structure<T[number]> | undefined
    : never

/** A decoded structure. Java's null is undefined. */
export type Structure<K extends Kind = Kind> = K extends Kind
  ? { readonly kind: K } & { readonly [F in keyof Fields<K>]: ValueOf<Fields<K>[F]> }
  : never

type DraftOf<T> = T extends 'any'
  ? Draft
  : T extends 'array'
    ? readonly (Draft | undefined)[]
    : T extends readonly Kind[]
      ? Draft<T[number]>
      : ValueOf<T>

/** A structure to encode. Omitted fields are null, 0 or false. */
export type Draft<K extends Kind = Kind> = K extends Kind
  ? { readonly kind: K } & { readonly [F in keyof Fields<K>]?: DraftOf<Fields<K>[F]> | undefined }
  : never
