/** The options of `grapevine queue create` and `set` for the rules of a queue. See docs/concepts/queues.md. */
import type { Command } from 'commander'
import type { QueueRules, QueueRulesChange } from '../../node/index.ts'
import { argumentOf } from '../input/text.ts'
import { period } from '../options/argument.ts'
import type { ByteQueue } from './open.ts'

/** A value is `false` if the option was given with `--no-`. */
export interface RuleOptions {
  messageTtl?: number | false
  messageDelay?: number | false
  deadLetterExchange?: string | false
  deadLetterRoute?: string | false
  deleteUnused?: number | false
  autoDelete?: boolean
  singleActive?: boolean
  ignorePriority?: boolean
  backoff?: number | false
  backoffMax?: number | false
}

export function addRuleOptions(command: Command): Command {
  return command
    .option('--message-ttl <duration>', 'how long any message may wait in the queue before it expires', period)
    .option('--no-message-ttl', 'remove the limit that --message-ttl has set')
    .option(
      '--message-delay <duration>',
      'the default delivery delay, for messages that are sent without --delay',
      period,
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
      period,
    )
    .option('--no-backoff', 'deliver a returned message again at once (the default)')
    .option('--backoff-max <duration>', 'the longest wait of --backoff (default: 15m)', period)
    .option('--no-backoff-max', 'use the default for --backoff-max')
}

export function rulesChangeOf(options: RuleOptions): QueueRulesChange {
  const orNone = <T>(given: T | false) => (given === false ? null : given)
  const whole = (ms: number | false | undefined) => (typeof ms === 'number' ? Math.round(ms) : orNone(ms))
  return {
    expiresMs: whole(options.messageTtl),
    delayMs: whole(options.messageDelay),
    deadLetterExchange: orNone(options.deadLetterExchange),
    deadLetterRoute: orNone(options.deadLetterRoute),
    unusedMs: whole(options.deleteUnused),
    autoDelete: options.autoDelete,
    ignorePriority: options.ignorePriority,
    singleActive: options.singleActive,
    backoffMs: whole(options.backoff),
    backoffMaxMs: whole(options.backoffMax),
  }
}

/** Applies the rules among `options`, if any, and resolves with all rules of the queue. */
export async function changeRules(queue: ByteQueue, options: RuleOptions): Promise<QueueRules> {
  const change = rulesChangeOf(options)
  return Object.values(change).some((value) => value !== undefined) ? queue.configure(change) : queue.configure()
}
