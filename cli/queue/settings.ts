/** The options that set up a queue, and the table that shows a queue's settings. */
import { type Command, Option } from 'commander'
import type { GroupSettings, Queue, QueueRules, QueueRulesChange } from '../../node/index.ts'
import { argumentOf } from '../input/text.ts'
import { count, delay, period, size } from '../options/argument.ts'

type Limit = 'keepResultsBytes' | 'maxInFlight' | 'maxInFlightPerTenant' | 'maxRate' | 'maxRatePerTenant'
type SameName = Exclude<keyof QueueRules, `${string}Ms` | 'deadLetterExchange' | 'deadLetterRoute' | Limit>

/** A value is `false` if the option was given with `--no-`. */
export interface SettingOptions extends Pick<QueueRules, SameName>, Partial<Record<Limit, number>> {
  visibility?: number
  messageTtl?: number | false
  messageDelay?: number | false
  deadLetterExchange?: string | false
  deadLetterRoute?: string | false
  deleteUnused?: number | false
  backoff?: number | false
  backoffMax?: number | false
  keepResults?: number | false
  ratePeriod?: number
}

const queueVisibility =
  "set the queue's visibility timeout: how long a consumer has to acknowledge a message before it is redelivered (default for a new queue: 30s). The new value stays in effect for all consumers"

/** Adds the settings that commands which send and receive also accept. A given setting changes the queue. */
export function addBasicSettings(command: Command, { visibility = queueVisibility } = {}): Command {
  const settings = [
    new Option('--visibility <duration>', visibility).argParser(period),
    new Option(
      '--max-receives <n>',
      'set how many times the queue delivers a message before it becomes a dead letter, or 0 for no limit (default for a new queue: 5, and no limit for the clients of other protocols)',
    ).argParser(count),
    new Option('--dead-letter <queue>', "set the queue's dead-letter queue (default for a new queue: QUEUE.dead)"),
    new Option('--fifo', 'for a new queue: deliver the messages of each message group in order, one at a time'),
  ]
  for (const setting of settings) command.addOption(setting)
  return command
}

export function addAllSettings(command: Command): Command {
  const overflow =
    'what a full queue does: `drop-head` (the default) discards the oldest messages, and `reject-publish` rejects new messages'
  return addBasicSettings(command)
    .option('--keep-place', 'put a requeued message back in its original position, as RabbitMQ does')
    .option('--no-keep-place', 'put a requeued message behind the waiting messages (the default)')
    .option('--keep-in-flight', 'hide a received message for the whole visibility timeout, even if its peer fails')
    .option('--no-keep-in-flight', 'redeliver the messages of a failed peer within seconds (the default)')
    .option('--strict-priority', 'deliver a message only when no message with a higher priority is waiting')
    .option(
      '--no-strict-priority',
      'deliver by priority, but use every tenth delivery for the oldest message, so that low priorities do not starve (the default)',
    )
    .option('--drop-dead', 'discard dead letters instead of moving them to the dead-letter queue')
    .option('--no-drop-dead', 'move dead letters to the dead-letter queue (the default)')
    .option('--keep-dropped', 'treat messages that expire, or that a full queue drops, as dead letters')
    .option(
      '--no-keep-dropped',
      'discard messages that expire, or that a full queue drops, unless the queue has a dead-letter exchange (the default)',
    )
    .option('--max-length <n>', 'the maximum number of waiting messages, or 0 for no limit (default: 0)', count)
    .option(
      '--max-bytes <size>',
      'the maximum total size of the waiting messages, or 0 for no limit (default: 0)',
      sizeOrZero,
    )
    .addOption(new Option('--overflow <policy>', overflow).choices(['drop-head', 'reject-publish']))
    .option('--message-ttl <duration>', 'how long any message may wait in the queue before it expires', period)
    .option('--no-message-ttl', 'remove the limit that --message-ttl has set')
    .option(
      '--message-delay <duration>',
      'the default delivery delay, for messages that are sent without --delay',
      delay,
    )
    .option('--no-message-delay', 'remove the default delivery delay')
    .option(
      '--dead-letter-exchange <exchange>',
      'route dead letters through this exchange. Messages that expire, or that a full queue drops, then become dead letters, even without --keep-dropped',
      argumentOf,
    )
    .option('--no-dead-letter-exchange', 'send dead letters to the dead-letter queue')
    .option(
      '--dead-letter-route <route>',
      'the routing key with which dead letters are published to the dead-letter exchange',
      argumentOf,
    )
    .option('--no-dead-letter-route', 'let each dead letter keep its own routing key (the default)')
    .option('--delete-unused <duration>', 'delete the queue when no peer has used it for this long', period)
    .option('--no-delete-unused', 'keep the queue while it is unused (the default)')
    .option('--auto-delete', 'delete the queue when its last consumer leaves')
    .option('--no-auto-delete', 'keep the queue when it has no consumers (the default)')
    .option(
      '--single-active',
      'deliver messages to only one consumer in the cluster, while the other consumers stand by',
    )
    .option('--no-single-active', 'deliver messages to all consumers (the default)')
    .option('--ignore-priority', 'deliver new messages in the order of sending, whatever their priority')
    .option('--no-ignore-priority', 'deliver by priority (the default)')
    .option(
      '--backoff <duration>',
      'wait up to this long before the second delivery of a message, and twice as long before each further delivery',
      delay,
    )
    .option('--no-backoff', 'deliver a returned message again at once (the default)')
    .option('--backoff-max <duration>', 'the longest wait of --backoff (default: 15m)', period)
    .option('--no-backoff-max', 'use the default for --backoff-max')
    .option(
      '--keep-results <duration>',
      'keep the result or failure of each message with a job id for this long',
      period,
    )
    .option('--no-keep-results', 'keep no results (the default)')
    .option('--keep-results-bytes <size>', 'the disk space that results may keep in use (default: 1GiB)', size)
    .option('--max-in-flight <n>', 'the maximum number of messages in flight, or 0 for no limit (default: 0)', count)
    .option('--max-in-flight-per-tenant <n>', 'like --max-in-flight, for each tenant', count)
    .option('--max-rate <n>', 'the maximum number of deliveries in a period, or 0 for no limit (default: 0)', count)
    .option('--max-rate-per-tenant <n>', 'like --max-rate, for each tenant', count)
    .option('--rate-period <duration>', 'the period of --max-rate and --max-rate-per-tenant (default: 1s)', period)
    .option('--paused', 'accept messages, but deliver none, as after `queue pause`')
    .option('--no-paused', 'deliver messages (the default)')
}

/** Returns the settings that were given. `null` restores a default. */
export function settingsIn(options: SettingOptions): QueueRulesChange {
  const orNone = <T>(given: T | false) => (given === false ? null : given)
  const whole = (ms: number | false | undefined) => (typeof ms === 'number' ? Math.round(ms) : orNone(ms))
  const limit = (given: number | undefined) => (given === 0 ? null : given)
  const all = {
    fifo: options.fifo,
    visibilityMs: options.visibility,
    maxReceives: options.maxReceives,
    deadLetter: options.deadLetter,
    dropDead: options.dropDead,
    keepDropped: options.keepDropped,
    keepInFlight: options.keepInFlight,
    keepPlace: options.keepPlace,
    strictPriority: options.strictPriority,
    maxLength: options.maxLength,
    maxBytes: options.maxBytes,
    overflow: options.overflow,
    expiresMs: whole(options.messageTtl),
    delayMs: whole(options.messageDelay),
    deadLetterExchange: orNone(options.deadLetterExchange),
    deadLetterRoute: orNone(options.deadLetterRoute),
    unusedMs: whole(options.deleteUnused),
    autoDelete: options.autoDelete,
    singleActive: options.singleActive,
    ignorePriority: options.ignorePriority,
    backoffMs: options.backoff === 0 ? null : whole(options.backoff),
    backoffMaxMs: whole(options.backoffMax),
    paused: options.paused,
    keepResultsMs: whole(options.keepResults),
    keepResultsBytes: options.keepResultsBytes,
    maxInFlight: limit(options.maxInFlight),
    maxInFlightPerTenant: limit(options.maxInFlightPerTenant),
    maxRate: limit(options.maxRate),
    maxRatePerTenant: limit(options.maxRatePerTenant),
    ratePeriodMs: whole(options.ratePeriod),
  } satisfies Record<keyof QueueRules, unknown>
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined))
}

function sizeOrZero(text: string): number {
  return text === '0' ? 0 : size(text)
}

/** Only `stats` has the defaults, and only `configure` has all the settings that were given. */
export async function settingsOf(queue: Queue<unknown>): Promise<GroupSettings & QueueRules> {
  const given = await queue.configure()
  return Object.assign({}, (await queue.stats()).settings, given)
}

export function orderOf({ type }: Pick<GroupSettings, 'type'>): string {
  return type === 'key-shared' ? 'fifo' : 'any order'
}

export function settingRows(settings: GroupSettings & QueueRules): string[][] {
  const { type, visibilityMs, maxReceives, deadLetter, leaseMs: _leaseMs, fifo: _fifo, ...others } = settings
  return [
    ['order', orderOf({ type })],
    ['visibility', `${visibilityMs / 1_000} s`],
    ['max receives', String(maxReceives)],
    ['dead letters', deadLetter],
    ...Object.entries(others).map(([name, value]) => [
      // Shows `maxLength` as `max length`.
      name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`),
      typeof value === 'boolean' ? (value ? 'yes' : 'no') : String(value),
    ]),
  ]
}
