/** RabbitMQ's options. As in RabbitMQ, unknown arguments are accepted, and unknown policy keys are refused. */
import { z } from 'zod'
import { harmless, honoured, OptionTable, refused, unmet } from '../kit/option-table.ts'
import { ageMsOf } from './streams.ts'

const headingOf = (title: string) => ({ system: 'RabbitMQ', version: '4.2.5', title })
const count = z.int().min(0)
const interval = z.string().refine((text) => ageMsOf(text) !== undefined)
/** RabbitMQ accepts these arguments with a value of any type. */
const lenient = <T>(shape: z.ZodType<T>) => shape.optional().catch(undefined)

const storage = harmless("It tunes RabbitMQ's storage.")
const placement = harmless('Grapevine balances the leaders itself.')
const noFilters = harmless(
  'The consumer gets all messages. RabbitMQ also lets other messages pass, so clients check each.',
)
const threeVoters = 'A quorum queue has three voters.'
const isUpToThree = (value: unknown) => Number(value) <= 3

/** A policy has these options under the same names, without `x-`. */
const shared = {
  'x-message-ttl': honoured(count),
  'x-expires': honoured(count.positive()),
  'x-max-length': honoured(count),
  'x-max-length-bytes': honoured(count),
  'x-overflow': honoured(z.enum(['drop-head', 'reject-publish', 'reject-publish-dlx'])),
  'x-dead-letter-exchange': honoured(z.string()),
  'x-dead-letter-routing-key': honoured(z.string()),
  'x-dead-letter-strategy': honoured(z.enum(['at-most-once', 'at-least-once'])),
  'x-delivery-limit': honoured(z.int(), 'A policy also applies it to classic queues.'),
  'x-consumer-timeout': honoured(lenient(count), 'It is checked every five seconds, and has no default.'),
  'x-queue-mode': storage,
  'x-queue-version': storage,
  'x-max-in-memory-length': storage,
  'x-max-in-memory-bytes': storage,
  'x-stream-max-segment-size-bytes': storage,
  'x-stream-filter-size-bytes': storage,
  'x-queue-leader-locator': placement,
  'x-queue-master-locator': placement,
}

export const queueArguments = new OptionTable(headingOf('Queue arguments'), {
  ...shared,
  'x-max-priority': honoured(count.max(255)),
  'x-single-active-consumer': honoured(z.boolean()),
  'x-queue-type': honoured(z.enum(['classic', 'quorum', 'stream'])),
  'x-quorum-initial-group-size': unmet(threeVoters, isUpToThree),
  'x-quorum-target-group-size': unmet(threeVoters, isUpToThree),
  'x-max-age': honoured(z.unknown(), 'Only a stream takes it.'),
  'x-initial-cluster-size': unmet('A stream has three replicas.', isUpToThree),
})

export const consumerArguments = new OptionTable(headingOf('Consumer arguments'), {
  'x-priority': honoured(
    z.union([z.number(), z.bigint()]),
    "As in RabbitMQ, it does not choose a classic queue's single active consumer.",
  ),
  'x-consumer-timeout': shared['x-consumer-timeout'],
  'x-cancel-on-ha-failover': harmless('RabbitMQ 4 has no mirrored queues.'),
  'x-stream-offset': honoured(z.unknown(), '`last` is the newest message. Only a stream takes it.'),
  'x-stream-filter': noFilters,
  'x-stream-match-unfiltered': noFilters,
})

export const exchangeArguments = new OptionTable(headingOf('Exchange arguments'), {
  'alternate-exchange': honoured(lenient(z.string())),
  'hash-header': honoured(lenient(z.string())),
  'hash-property': honoured(lenient(z.string()), '`timestamp` is unmet.'),
  'x-delayed-type': honoured(lenient(z.string())),
})

export const bindingArguments = new OptionTable(headingOf('Binding arguments'), {
  'x-match': honoured(z.enum(['all', 'any', 'all-with-x', 'any-with-x'])),
})

const mirroring = refused('RabbitMQ 4 has no mirrored queues. Use quorum queues.')
const federation = refused('Grapevine has no federation. Join the sites into one cluster.')

export const policyKeys = new OptionTable(headingOf('Policy keys'), {
  ...Object.fromEntries(Object.entries(shared).map(([name, option]) => [name.slice('x-'.length), option])),
  'consumer-timeout': honoured(count),
  'alternate-exchange': honoured(z.string()),
  'target-group-size': refused(threeVoters, isUpToThree),
  'max-age': honoured(interval, 'It applies only to streams.'),
  'initial-cluster-size': refused('A stream has three replicas.', isUpToThree),
  'ha-mode': mirroring,
  'ha-params': mirroring,
  'ha-sync-mode': mirroring,
  'ha-sync-batch-size': mirroring,
  'ha-promote-on-shutdown': mirroring,
  'ha-promote-on-failure': mirroring,
  'federation-upstream': federation,
  'federation-upstream-set': federation,
  'federation-upstream-pattern': federation,
})

/** `rabbitmqadmin` sends booleans as strings, and older tools send tags as one string. */
export const flag = z.union([z.boolean(), z.stringbool()])
export const tagList = z.preprocess(
  (value) => (typeof value === 'string' ? (value.match(/[^\s,]+/g) ?? []) : (value ?? [])),
  z.array(z.string()),
)

export const vhostFields = new OptionTable(headingOf('Settings of a vhost'), {
  description: honoured(z.string().nullable()),
  tags: honoured(tagList),
  default_queue_type: honoured(z.enum(['classic', 'quorum', 'undefined', '']).nullable()),
  protected_from_deletion: honoured(flag),
  tracing: unmet('Grapevine has no firehose tracer.', (value) => flag.safeParse(value).data !== true),
})

const whole = z.coerce.number().int().min(1)
const history = harmless('Grapevine keeps no history, and gives the current figures.')
const saving = harmless('It only saves RabbitMQ work.')

export const queryParameters = new OptionTable(headingOf('Query parameters of the management API'), {
  columns: honoured(z.string()),
  sort: honoured(z.string()),
  sort_reverse: honoured(lenient(flag)),
  page: honoured(whole),
  page_size: honoured(whole.max(500)),
  name: honoured(z.string()),
  use_regex: honoured(lenient(flag)),
  memory: honoured(lenient(flag)),
  'if-empty': honoured(flag),
  'if-unused': honoured(flag),
  pagination: harmless('`page` turns on the paging.'),
  disable_stats: saving,
  enable_queue_totals: saving,
  ...Object.fromEntries(
    ['lengths', 'msg_rates', 'data_rates', 'node_stats'].flatMap((of) =>
      [`${of}_age`, `${of}_incr`].map((name) => [name, history]),
    ),
  ),
})
