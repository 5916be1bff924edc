/** The options of `grapevine queue set` that change the rules of a queue. */
import type { Command } from 'commander'
import type { QueueRules, QueueRulesChange } from '../../node/index.ts'
import { period } from '../argument.ts'
import { argumentOf } from '../text.ts'
import type { ByteQueue } from './open.ts'

/** `false`: the option was given with `--no-`. */
export interface RuleOptions {
  messageTtl?: number | false
  messageDelay?: number | false
  deadLetterExchange?: string | false
  deadLetterRoute?: string | false
  deleteUnused?: number | false
  autoDelete?: boolean
  singleActive?: boolean
}

export function addRuleOptions(command: Command): Command {
  return command
    .option('--message-ttl <duration>', 'the longest time that a record waits, from any sender', period)
    .option('--no-message-ttl', 'let records wait for any time')
    .option('--message-delay <duration>', 'the delay of records that have none of their own', period)
    .option('--no-message-delay', 'delay only records that ask for it')
    .option('--dead-letter-exchange <exchange>', 'route dead letters and expired records through it', argumentOf)
    .option('--no-dead-letter-exchange', 'send dead letters to the dead-letter queue')
    .option('--dead-letter-route <route>', 'their route in that exchange (default: their own)', argumentOf)
    .option('--no-dead-letter-route', 'let each keep its own route')
    .option('--delete-unused <duration>', 'delete the queue when no peer has used it for so long', period)
    .option('--no-delete-unused', 'keep the queue while it is unused')
    .option('--auto-delete', 'delete the queue when its last consumer leaves')
    .option('--no-auto-delete', 'keep the queue without consumers')
    .option('--single-active', 'only one consumer of the mesh gets records')
    .option('--no-single-active', 'all consumers get records')
}

/** Resolves with all rules of the queue. */
export async function changeRules(queue: ByteQueue, options: RuleOptions): Promise<QueueRules> {
  const orNone = <T>(given: T | false) => (given === false ? null : given)
  const whole = (ms: number | false | undefined) => (typeof ms === 'number' ? Math.round(ms) : orNone(ms))
  const change: QueueRulesChange = {
    expiresMs: whole(options.messageTtl),
    delayMs: whole(options.messageDelay),
    deadLetterExchange: orNone(options.deadLetterExchange),
    deadLetterRoute: orNone(options.deadLetterRoute),
    unusedMs: whole(options.deleteUnused),
    autoDelete: options.autoDelete,
    singleActive: options.singleActive,
  }
  if (Object.values(change).some((value) => value !== undefined)) return queue.configure(change)
  // A running peer of version 0.1.0 has no rules to show.
  return queue.configure().catch(() => ({}))
}
