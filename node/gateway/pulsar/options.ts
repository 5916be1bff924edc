/** The optional fields of the commands that clients send, and the query parameters of the WebSocket API. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Broker } from '../contract.ts'
import { harmless, honoured, type Option, OptionTable, refused, unmet } from '../kit/option-table.ts'
import { fail } from './errors.ts'
import type { CommandName } from './frames.ts'

export const pulsar = { system: 'Pulsar', version: '4.0.7' } as const

/** `field` is the name in `commands.ts`. */
type FieldOption = Option & { readonly field?: string }

const any = z.unknown()
const used = (field: string, shape: z.ZodType = any, note = ''): FieldOption => ({ ...honoured(shape, note), field })
export const alike = <Name extends string>(option: FieldOption, ...names: Name[]) =>
  Object.fromEntries(names.map((name) => [name, option])) as Record<Name, FieldOption>

export function fitsProperties(pairs: readonly (readonly [string, string])[]): boolean {
  return pairs.reduce((sum, [key, value]) => sum + (key.length + value.length || 1), 0) <= limits.pulsarPropertyCharsMax
}

const properties = z
  .array(z.object({ key: z.string(), value: z.string() }))
  .refine((all) => fitsProperties(all.map(({ key, value }) => [key, value])))
  .describe(`The names and values may have ${limits.pulsarPropertyCharsMax} characters.`)
const proxied = "A client behind Pulsar's proxy gets the permissions of the proxy."
const principal: FieldOption = { ...unmet(proxied, (value) => value === ''), field: 'principal' }

export const commandFields: OptionTable<Record<string, FieldOption>> = new OptionTable(
  { ...pulsar, title: 'Optional fields of commands' },
  {
    'connect.auth_data': used('authData'),
    'connect.feature_flags': used('clientFeatures'),
    'connect.protocol_version': used('version'),
    'producer.producer_name': used('name'),
    'producer.encrypted': used('isEncrypted'),
    'producer.metadata': used('properties', properties),
    'producer.schema': used('schema'),
    'producer.user_provided_producer_name': used('isNameChosen'),
    'producer.producer_access_mode': used('accessMode'),
    'producer.topic_epoch': used('topicEpoch'),
    'producer.initial_subscription_name': used('initialSubscription'),
    'send.txnid_least_bits': used('transaction'),
    'send.highest_sequence_id': used('highestSequenceId'),
    'subscribe.consumer_name': used('name'),
    'subscribe.priority_level': used('priority'),
    'subscribe.durable': used('isDurable'),
    'subscribe.start_message_id': used('start'),
    'subscribe.metadata': used('properties', properties),
    'subscribe.read_compacted': used('readsCompacted'),
    'subscribe.schema': used('schema'),
    'subscribe.initialPosition': used('initialPosition'),
    'subscribe.force_topic_creation': used('mayCreateTopic'),
    'subscribe.start_message_rollback_duration_sec': used('rollbackSeconds'),
    'subscribe.keySharedMeta': used('keyShared'),
    'subscribe.subscription_properties': used('subscriptionProperties', properties),
    'subscribe.consumer_epoch': used('epoch'),
    'ack.message_id': used('ids'),
    'ack.txnid_least_bits': used('transaction'),
    'ack.request_id': used('requestId'),
    'redeliver.message_ids': used('ids'),
    'redeliver.consumer_epoch': used('epoch'),
    'seek.message_id': used('id'),
    'seek.message_publish_time': used('time'),
    'unsubscribe.force': used('isForced'),
    'partitions.metadata_auto_creation_enabled': used('mayCreate'),
    'topics.mode': used('mode'),
    'getSchema.schema_version': used('version'),
    'newTransaction.txn_ttl_seconds': used('timeoutMs'),
    'endTransaction.txn_action': used('isAborted'),
    ...alike(principal, 'connect.original_principal', 'lookup.original_principal', 'partitions.original_principal'),
    ...alike(harmless('They only accompany `original_principal`.'), '*.original_auth_data', '*.original_auth_method'),
    ...alike(
      harmless('Every peer serves every topic, and there is one cluster and one coordinator.'),
      'connect.proxy_to_broker_url',
      'lookup.authoritative',
      'lookup.advertised_listener_name',
      'lookup.properties',
      'subscribe.replicate_subscription_state',
      '*.tc_id',
      '*.txnid_most_bits',
    ),
    ...alike(
      harmless('The peer does not need the hint.'),
      'connect.auth_method',
      'connect.auth_method_name',
      'connect.proxy_version',
      'producer.epoch',
      'producer.txn_enabled',
      'send.num_messages',
      'send.is_chunk',
      'send.marker',
      'send.message_id',
      'ack.validation_error',
      'ack.properties',
    ),
    ...alike(harmless('The client gets all topics, and filters them.'), 'topics.topics_pattern', '*.topics_hash'),
  },
)

/** The fields that can make a peer refuse a command. The frequent commands have none. */
const checked = Map.groupBy(
  Object.entries(commandFields.rows).filter(
    ([, { treatment, shape, field }]) => treatment === 'unmet' || (field !== undefined && shape !== any),
  ),
  ([name]) => name.split('.')[0],
)

/** Throws `PulsarError`. */
export function checkCommand(name: CommandName, command: object, unmetOptions: Broker['unmet']): void {
  const rows = checked.get(name)
  if (rows === undefined) return
  const given = rows.map(([option, { field = '' }]) => [option, (command as Record<string, unknown>)[field]])
  const problem = commandFields.problemIn(Object.fromEntries(given), unmetOptions)
  if (problem === undefined) return
  const reason = problem.reason ?? commandFields.find(problem.name)?.shape.description
  fail('NotAllowedError', `${problem.name} is refused. ${reason}`)
}

const wholeNumber = z.coerce.number<string>().int()
/** A timer cannot wait longer than this. */
const milliseconds = wholeNumber.min(0).max(2 ** 31 - 1)
const writesTogether = harmless('The peer writes messages together, and slows down a client that sends too fast.')

export const socketParameters = new OptionTable(
  { ...pulsar, title: 'Query parameters of the WebSocket API' },
  {
    token: honoured(z.string()),
    producerName: honoured(z.string()),
    initialSequenceId: honoured(wholeNumber.min(-1)),
    hashingScheme: honoured(z.enum(['JavaStringHash', 'Murmur3_32Hash'])),
    messageRoutingMode: honoured(z.enum(['SinglePartition', 'RoundRobinPartition'])),
    sendTimeoutMillis: honoured(milliseconds),
    subscriptionType: honoured(z.enum(['Exclusive', 'Shared', 'Failover', 'Key_Shared'])),
    subscriptionMode: honoured(z.enum(['Durable', 'NonDurable'])),
    subscriptionInitialPosition: honoured(z.enum(['Latest', 'Earliest'])),
    receiverQueueSize: honoured(wholeNumber.min(0)),
    consumerName: honoured(z.string()),
    priorityLevel: honoured(wholeNumber.min(0)),
    pullMode: honoured(z.stringbool()),
    ackTimeoutMillis: honoured(milliseconds),
    negativeAckRedeliveryDelay: honoured(milliseconds),
    maxRedeliverCount: honoured(wholeNumber.min(0)),
    deadLetterTopic: honoured(z.string()),
    readerName: honoured(z.string()),
    messageId: honoured(z.string()),
    cryptoFailureAction: honoured(
      z.enum(['FAIL', 'DISCARD', 'CONSUME']).catch('CONSUME'),
      'The peer has no keys. The default is `CONSUME`.',
    ),
    batchingEnabled: writesTogether,
    batchingMaxMessages: writesTogether,
    batchingMaxPublishDelay: writesTogether,
    maxPendingMessages: writesTogether,
    compressionType: harmless('Consumers get the same payload.'),
    ...alike(harmless('Only `/ws/v3` reads them, which is not served.'), 'topics', 'topicsPattern'),
    encryptionKeys: refused('Encryption is not supported in the WebSocket API.'),
  },
)
