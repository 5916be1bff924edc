import { type Command, InvalidArgumentError, Option } from 'commander'
import type { StartPosition } from '../../node/index.ts'
import { addConsumerOptions, execVariables, groupOptions } from '../consume/options.ts'
import { addSourceOptions, valuesDescription } from '../input/source.ts'
import { argumentOf } from '../input/text.ts'
import { type AppendArguments, append } from '../log/append.ts'
import { appendWhole } from '../log/append-whole.ts'
import { addBacklogOptions } from '../log/backlog.ts'
import { bind, unbind } from '../log/bind.ts'
import { create, remove, set, terminate, trim } from '../log/change.ts'
import { consume } from '../log/consume.ts'
import { dead, redrive, seek } from '../log/group.ts'
import { read } from '../log/read.ts'
import { recover } from '../log/recover.ts'
import { list, show } from '../log/show.ts'
import type { Noun } from '../noun/noun.ts'
import { atLeastOne, count, header, period, start } from '../options/argument.ts'
import { addKeepingOptions } from '../options/keeping.ts'
import { addKeyOptions } from '../options/sending.ts'
import { addPrintOptions, addReadOptions } from '../sub/options.ts'

export const log: Noun = {
  name: 'log',
  description: 'Manage and use logs. All peers read the records of a log in the same order, with the same offsets.',
  verbs: {
    list: {
      description: 'List the logs.',
      define: (command) => command.action(list),
    },
    show: {
      description: 'Show the settings, groups and partitions of a log.',
      define: (command) =>
        command
          .argument('<log>')
          .option('--group <name>', 'show the progress of this group in each partition instead')
          .action(show),
    },
    create: {
      description: 'Create a log. Fails if the log exists with other settings than the given ones.',
      define: (command) =>
        addBacklogOptions(addKeepingOptions(command.argument('<log>')))
          .option(
            '--partitions <n>',
            'the number of partitions. Each partition has its own order (default: 1)',
            atLeastOne,
          )
          .option(
            '--replicas <n>',
            'how many peers store and vote on each partition: 1, 3 or 5 (default: 3)',
            atLeastOne,
          )
          .addOption(
            new Option(
              '--key-hash <hash>',
              "the hash that maps a key to a partition. Kafka's Java client uses murmur2 (default: crc32)",
            ).choices(['crc32', 'murmur2']),
          )
          .option(
            '--no-key-index',
            'do not keep the keys in memory. You can then neither look up a record by its key, nor make an append with a key conditional',
          )
          .action(create),
    },
    set: {
      description: 'Change the retention of a log on all peers, or add partitions. The value `none` removes a limit.',
      define: (command) =>
        addBacklogOptions(addKeepingOptions(command.argument('<log>')))
          .option(
            '--partitions <n>',
            'add partitions until the log has this many. Existing records stay where they are, so a key may then map to a partition that lacks its earlier records',
            atLeastOne,
          )
          .action(set),
    },
    delete: {
      description: 'Delete a log and its records on all peers.',
      define: (command) =>
        command
          .argument('<log>')
          .option('--group <name>', 'delete only this group and its progress, not the log')
          .option('--yes', 'do not ask for confirmation, even if the log has records or the group has consumers')
          .action(remove),
    },
    append: { description: 'Append records to a log.', mayCreateData: true, define: defineAppend },
    read: { description: 'Print the records of a log, one value per line.', mayCreateData: true, define: defineRead },
    trim: {
      description: 'Remove the records before an offset from one partition of a log, on all peers.',
      define: (command) =>
        command
          .argument('<log>')
          .requiredOption('--before <offset>', 'the offset of the first record to keep', count)
          .option('--partition <n>', 'the partition to trim, which is required if the log has several', count)
          .option('--yes', 'do not ask for confirmation')
          .action(trim),
    },
    terminate: {
      description: 'Make a log refuse all further records, for ever. Its records can still be read.',
      define: (command) => command.argument('<log>').option('--yes', 'do not ask for confirmation').action(terminate),
    },
    bind: {
      description: 'Send each record of a log to a queue or an exchange, at least once.',
      define: (command) =>
        withTarget(command)
          .option('--route <key>', 'the routing key for the exchange (default: the name of the log)')
          .addOption(groupOptions.from())
          .action(bind),
    },
    unbind: {
      description: 'Stop sending the records of a log to a queue or an exchange.',
      define: (command) => withTarget(command).action(unbind),
    },
    consume: {
      description: `Consume a log as a member of a consumer group. Prints each record, or runs a command for it. The options --max-receives, --dead-letter and --lease-ms apply only to this member. ${execVariables({ hasGroup: true })}`,
      define: (command) =>
        addConsumerOptions(command.argument('<log>').argument('[group]'), 'record', true)
          .option('--group <name>', 'the group to join, instead of the argument')
          .addOption(groupOptions.from())
          .addOption(
            new Option(
              '--mode <mode>',
              'how the consumers divide the records: by partitions, shared record by record, by keys, or all to one consumer (default: partitions)',
            ).choices(['partitions', 'shared', 'keys', 'exclusive', 'failover']),
          )
          .addOption(groupOptions.maxReceives('default'))
          .addOption(groupOptions.deadLetter('LOG', 'default'))
          .addOption(
            groupOptions.leaseMs(
              'how many milliseconds a member may be unreachable before other members take over its records (default: 5000)',
            ),
          )
          .action(consume),
    },
    seek: {
      description:
        'Move a group on a log to another position. Unlike `group seek`, this command also takes an offset and a single partition.',
      define: (command) =>
        onGroup(command)
          .argument('<to>', 'an offset, earliest, latest, a duration ago (10m) or a date', offsetOrPosition)
          .option('--partition <n>', 'move the group only in this partition (default: all partitions)', count)
          .action(seek),
    },
    dead: {
      description: 'Print the dead letters of a group on a log without removing them.',
      define: (command) => onDeadLetters(command, 'print at most this many (default: 100)').action(dead),
    },
    redrive: {
      description: 'Deliver the dead letters of a group on a log again. Other readers of the log do not receive them.',
      define: (command) => onDeadLetters(command, 'redrive at most this many (default: all)').action(redrive),
    },
    recover: {
      description:
        'Recover logs that have permanently lost a majority of their voters. Each affected partition continues from its most complete surviving replica, which can lose confirmed records.',
      define: (command) =>
        command
          .argument('[log]', 'the log to recover (default: all logs that need recovery)')
          .option('--yes', 'do not ask for confirmation, even though confirmed records may be lost')
          .action(recover),
    },
  },
}

function defineAppend(command: Command): Command {
  addKeyOptions(addSourceOptions(command.argument('<log>').argument('[values...]', valuesDescription)))
  command.options.find(({ long }) => long === '--key-field')?.conflicts('expect')
  return command
    .option('--header <name=value>', 'add this header to every record (repeatable)', header)
    .option(
      '--partition <n>',
      'the partition to append to (default: chosen by the key, or at random if there is no key)',
      count,
    )
    .option(
      '--expect <offset>',
      'append only if the newest record with the same key has this offset. `--expect none` appends only if the key has no record. Without --key, the condition applies to the newest record of the partition. If you append several records, each later record automatically expects the offset of the record before it',
      expectedOffset,
    )
    .option(
      '--atomic',
      'read the whole input, and append either all of its records or none. The input may have up to 19,999 records and 15 MiB',
    )
    .addOption(
      new Option(
        '--transaction <id>',
        'append input of any size in one transaction, which is committed at the end of the input. An earlier process with the same transactional id is fenced, and its open transaction is aborted',
      )
        .argParser(argumentOf)
        .conflicts(['atomic', 'expect']),
    )
    .option(
      '--timeout <duration>',
      'how long to wait for a majority of the voters to confirm (default: 30s). With --transaction, how long the transaction may stay open (default: 60s)',
      period,
    )
    .action((name: string, values: string[], options: AppendArguments) =>
      (options.atomic || options.transaction !== undefined ? appendWhole : append)(name, values, options),
    )
}

function defineRead(command: Command): Command {
  return addPrintOptions(addReadOptions(command.argument('<log>'), 'partition'), true)
    .addOption(new Option('--offset <n>', 'start at this offset').argParser(count).conflicts('from'))
    .option('--partition <n>', 'read only this partition (default: all partitions)', count)
    .addOption(
      new Option('--key <key>', 'print only the newest record with this key, and exit')
        .argParser(argumentOf)
        .conflicts(['from', 'last', 'offset', 'partition', 'where', 'count', 'idle', 'timeout']),
    )
    .option('--linearizable', 'with --key: ask a majority of the voters, so that no confirmed append is missed')
    .action(read)
}

function onGroup(command: Command): Command {
  return command.argument('<log>').argument('<group>')
}

function onDeadLetters(command: Command, max: string): Command {
  return onGroup(command).option('--max <n>', max, atLeastOne).addOption(groupOptions.deadLetter('LOG', 'default'))
}

function offsetOrPosition(text: string): StartPosition {
  return /^\d+$/.test(text) ? count(text) : start(text)
}

function expectedOffset(text: string): number | 'none' {
  if (text === 'none') return text
  if (/^\d+$/.test(text)) return count(text)
  throw new InvalidArgumentError('Give the offset of a record, or none.')
}

function withTarget(command: Command): Command {
  return command
    .argument('<log>')
    .option('--queue <name>', 'the queue that receives the records')
    .option('--exchange <name>', 'the exchange that receives the records')
}
