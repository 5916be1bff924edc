/** The options that set up a queue, and the table that shows a queue's settings. */
import { type Command, Option } from 'commander'
import type { GroupSettings, QueueRules } from '../../node/index.ts'
import { count, period, size } from '../options/argument.ts'
import { addRuleOptions } from './rules.ts'

const queueVisibility =
  "set the queue's visibility timeout: how long a consumer has to acknowledge a message before it is redelivered (default for a new queue: 30s). The new value stays in effect for all consumers"

/** Adds the settings that commands which send and receive also accept. A given setting changes the queue. */
export function addBasicSettings(command: Command, { visibility = queueVisibility } = {}): Command {
  const settings = [
    new Option('--visibility <duration>', visibility).argParser(period),
    new Option(
      '--max-receives <n>',
      'set how many times the queue delivers a message before it becomes a dead letter, or 0 for no limit (default for a new queue: 5)',
    ).argParser(count),
    new Option('--dead-letter <queue>', "set the queue's dead-letter queue (default for a new queue: QUEUE.dead)"),
    new Option(
      '--fifo',
      'for a new queue: deliver the messages of each message group in order, one at a time. Add `--engine log` to keep the order across peers and failures',
    ),
    new Option(
      '--quorum',
      'for a new queue: in a network partition, deliver messages only on the side with a majority of the peers that consume from the queue. For a queue that also confirms only with a majority, use `--engine log` instead',
    ),
    new Option(
      '--engine <name>',
      "for a new queue: `log` confirms and delivers only with a majority of the replicas, in one order. `classic` stays available in a network partition (default: the namespace's engine, or classic)",
    ).choices(['classic', 'log']),
  ]
  for (const setting of settings) command.addOption(setting)
  return command
}

export function addAllSettings(command: Command): Command {
  const overflow =
    'what a full queue does: `drop-head` (the default) discards the oldest messages, and `reject-publish` rejects new messages'
  addBasicSettings(command)
    .option('--keep-place', 'put a requeued message back in its original position, as RabbitMQ does')
    .option('--no-keep-place', 'put a requeued message behind the waiting messages (the default)')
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
  return addRuleOptions(command)
}

function sizeOrZero(text: string): number {
  return text === '0' ? 0 : size(text)
}

export function orderOf({ type }: Pick<GroupSettings, 'type'>): string {
  return type === 'key-shared' ? 'fifo' : 'any order'
}

export function settingRows(settings: GroupSettings & QueueRules): string[][] {
  const { type, visibilityMs, maxReceives, deadLetter, quorum, leaseMs: _, ...others } = settings
  return [
    ['order', orderOf({ type })],
    ['visibility', `${visibilityMs / 1_000} s`],
    ['max receives', String(maxReceives)],
    ['dead letters', deadLetter],
    ['quorum', quorum || settings.engine === 'log' ? 'yes' : 'no'],
    ...Object.entries(others).map(([name, value]) => [
      // Shows `maxLength` as `max length`.
      name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`),
      typeof value === 'boolean' ? (value ? 'yes' : 'no') : String(value),
    ]),
  ]
}
