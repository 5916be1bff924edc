/** The fields of Pulsar's commands. `options.ts` also names the fields that have no effect. */
import { propertyFields } from '../../base/wire/pulsar-entry.ts'
import { messageIdFields } from './ids.ts'

export const schemaFields = {
  name: [1, 'text', 'required'],
  data: [3, 'bytes', 'required'],
  type: [4, 'int', 'required'],
  properties: [5, propertyFields, 'repeated'],
} as const

const authFields = { method: [1, 'text'], data: [2, 'bytes'] } as const
const rangeFields = { start: [1, 'int', 'required'], end: [2, 'int', 'required'] } as const
const keySharedFields = { mode: [1, 'int'], ranges: [3, rangeFields, 'repeated'], isUnordered: [4, 'bool'] } as const
const consumerRequest = { consumerId: [1, 'long', 'required'], requestId: [2, 'long', 'required'] } as const
const producerRequest = { producerId: [1, 'long', 'required'], requestId: [2, 'long', 'required'] } as const
const topicRequest = { topic: [1, 'text', 'required'], requestId: [2, 'long', 'required'] } as const
const request = { requestId: [1, 'long', 'required'] } as const
const inTransaction = { ...request, transaction: [2, 'int'], coordinator: [3, 'int'] } as const
const transactionResponse = { ...inTransaction, error: [4, 'int'], message: [5, 'text'] } as const
const watcherRequest = { ...request, watcherId: [2, 'long', 'required'] } as const
const sent = { producerId: [1, 'long', 'required'], sequenceId: [2, 'long', 'required'] } as const

/** A command has the same number as its type and as its field in the enclosing message. */
export const commands = {
  connect: [
    2,
    {
      clientVersion: [1, 'text', 'required'],
      authData: [3, 'bytes'],
      version: [4, 'int'],
      authMethod: [5, 'text'],
      principal: [7, 'text'],
      clientFeatures: [10, { renewsToken: [1, 'bool'] }],
    },
  ],
  connected: [
    3,
    {
      serverVersion: [1, 'text', 'required'],
      version: [2, 'int'],
      maxMessageSize: [3, 'int'],
      features: [4, { hasWatchers: [4, 'bool'], hasLookupWithoutCreation: [5, 'bool'] }],
    },
  ],
  subscribe: [
    4,
    {
      topic: [1, 'text', 'required'],
      subscription: [2, 'text', 'required'],
      type: [3, 'int', 'required'],
      consumerId: [4, 'long', 'required'],
      requestId: [5, 'long', 'required'],
      name: [6, 'text'],
      priority: [7, 'int'],
      isDurable: [8, 'bool'],
      start: [9, messageIdFields],
      properties: [10, propertyFields, 'repeated'],
      readsCompacted: [11, 'bool'],
      schema: [12, schemaFields],
      initialPosition: [13, 'int'],
      mayCreateTopic: [15, 'bool'],
      rollbackSeconds: [16, 'int'],
      keyShared: [17, keySharedFields],
      subscriptionProperties: [18, propertyFields, 'repeated'],
      epoch: [19, 'long'],
    },
  ],
  producer: [
    5,
    {
      topic: [1, 'text', 'required'],
      producerId: [2, 'long', 'required'],
      requestId: [3, 'long', 'required'],
      name: [4, 'text'],
      isEncrypted: [5, 'bool'],
      properties: [6, propertyFields, 'repeated'],
      schema: [7, schemaFields],
      isNameChosen: [9, 'bool'],
      accessMode: [10, 'int'],
      topicEpoch: [11, 'int'],
      initialSubscription: [13, 'text'],
    },
  ],
  send: [6, { ...sent, transaction: [4, 'int'], coordinator: [5, 'int'], highestSequenceId: [6, 'long'] }],
  sendReceipt: [7, { ...sent, id: [3, messageIdFields], highestSequenceId: [4, 'long'] }],
  sendError: [8, { ...sent, error: [3, 'int', 'required'], message: [4, 'text', 'required'] }],
  message: [
    9,
    {
      consumerId: [1, 'long', 'required'],
      id: [2, messageIdFields, 'required'],
      redeliveries: [3, 'int'],
      ackSet: [4, 'long', 'repeated'],
      epoch: [5, 'long'],
    },
  ],
  ack: [
    10,
    {
      consumerId: [1, 'long', 'required'],
      type: [2, 'int', 'required'],
      ids: [3, messageIdFields, 'repeated'],
      transaction: [6, 'int'],
      requestId: [8, 'long'],
    },
  ],
  flow: [11, { consumerId: [1, 'long', 'required'], permits: [2, 'int', 'required'] }],
  unsubscribe: [12, { ...consumerRequest, isForced: [3, 'bool'] }],
  success: [13, request],
  error: [14, { ...request, error: [2, 'int', 'required'], message: [3, 'text', 'required'] }],
  closeProducer: [15, producerRequest],
  closeConsumer: [16, consumerRequest],
  producerSuccess: [
    17,
    {
      ...request,
      name: [2, 'text', 'required'],
      lastSequenceId: [3, 'long'],
      schemaVersion: [4, 'bytes'],
      topicEpoch: [5, 'int'],
      isReady: [6, 'bool'],
    },
  ],
  ping: [18, {}],
  pong: [19, {}],
  authChallenge: [36, { challenge: [2, authFields] }],
  authResponse: [37, { response: [2, authFields] }],
  redeliver: [20, { consumerId: [1, 'long', 'required'], ids: [2, messageIdFields, 'repeated'], epoch: [3, 'long'] }],
  partitions: [21, { ...topicRequest, principal: [3, 'text'], mayCreate: [6, 'bool'] }],
  partitionsResponse: [
    22,
    {
      partitions: [1, 'int'],
      requestId: [2, 'long', 'required'],
      hasFailed: [3, 'bool'],
      error: [4, 'int'],
      message: [5, 'text'],
    },
  ],
  lookup: [23, { ...topicRequest, principal: [4, 'text'] }],
  lookupResponse: [
    24,
    {
      url: [1, 'text'],
      secureUrl: [2, 'text'],
      type: [3, 'int'],
      requestId: [4, 'long', 'required'],
      isAuthoritative: [5, 'bool'],
      error: [6, 'int'],
      message: [7, 'text'],
      usesServiceUrl: [8, 'bool'],
    },
  ],
  consumerStats: [25, { ...request, consumerId: [4, 'long', 'required'] }],
  consumerStatsResponse: [
    26,
    {
      ...request,
      error: [2, 'int'],
      message: [3, 'text'],
      rate: [4, 'double'],
      throughput: [5, 'double'],
      redeliveryRate: [6, 'double'],
      name: [7, 'text'],
      permits: [8, 'int'],
      unacked: [9, 'int'],
      isBlocked: [10, 'bool'],
      address: [11, 'text'],
      since: [12, 'text'],
      type: [13, 'text'],
      expiryRate: [14, 'double'],
      backlog: [15, 'int'],
      ackRate: [16, 'double'],
    },
  ],
  reachedEnd: [27, { consumerId: [1, 'long', 'required'] }],
  seek: [28, { ...consumerRequest, id: [3, messageIdFields], time: [4, 'int'] }],
  lastId: [29, consumerRequest],
  lastIdResponse: [
    30,
    { id: [1, messageIdFields, 'required'], requestId: [2, 'long', 'required'], acknowledged: [3, messageIdFields] },
  ],
  activeChange: [31, { consumerId: [1, 'long', 'required'], isActive: [2, 'bool'] }],
  topics: [32, { ...request, namespace: [2, 'text', 'required'], mode: [3, 'int'] }],
  topicsResponse: [33, { ...request, topics: [2, 'text', 'repeated'] }],
  getSchema: [34, { ...request, topic: [2, 'text', 'required'], version: [3, 'bytes'] }],
  getSchemaResponse: [
    35,
    { ...request, error: [2, 'int'], message: [3, 'text'], schema: [4, schemaFields], version: [5, 'bytes'] },
  ],
  ackResponse: [
    38,
    { consumerId: [1, 'long', 'required'], error: [4, 'int'], message: [5, 'text'], requestId: [6, 'long'] },
  ],
  addSchema: [39, { ...request, topic: [2, 'text', 'required'], schema: [3, schemaFields, 'required'] }],
  addSchemaResponse: [40, { ...request, error: [2, 'int'], message: [3, 'text'], version: [4, 'bytes'] }],
  /** The protocol calls the timeout seconds, but clients and brokers use milliseconds. */
  newTransaction: [50, { ...request, timeoutMs: [2, 'int'] }],
  newTransactionResponse: [51, transactionResponse],
  addPartitions: [52, { ...inTransaction, topics: [4, 'text', 'repeated'] }],
  addPartitionsResponse: [53, transactionResponse],
  addSubscriptions: [54, { ...inTransaction, subscriptions: [4, { topic: [1, 'text', 'required'] }, 'repeated'] }],
  addSubscriptionsResponse: [55, transactionResponse],
  endTransaction: [56, { ...inTransaction, isAborted: [4, 'bool'] }],
  endTransactionResponse: [57, transactionResponse],
  connectCoordinator: [62, request],
  connectCoordinatorResponse: [63, { ...request, error: [2, 'int'], message: [3, 'text'] }],
  watch: [64, { ...watcherRequest, namespace: [3, 'text', 'required'], pattern: [4, 'text', 'required'] }],
  watchResponse: [65, { ...watcherRequest, topics: [3, 'text', 'repeated'], hash: [4, 'text', 'required'] }],
  watchUpdate: [
    66,
    {
      watcherId: [1, 'long', 'required'],
      added: [2, 'text', 'repeated'],
      deleted: [3, 'text', 'repeated'],
      hash: [4, 'text', 'required'],
    },
  ],
  unwatch: [67, watcherRequest],
} as const
