/** The options that `consume`, `queue consume`, `log consume` and `group create` share. */
import { type Command, Option } from 'commander'
import { atLeastOne, count, period, start } from '../options/argument.ts'
import { formatOption } from '../sub/template.ts'
import { printConcurrency } from './run.ts'

const forNewGroup = 'default for a new group'

/** `unit` is the word for a record in the help. */
export function addConsumerOptions(
  command: Command,
  unit: 'record' | 'message' = 'record',
  hasPartitions = false,
): Command {
  return command
    .option(
      '--exec <command>',
      `run this shell command for each ${unit}, with the value on stdin. Exit code 0 acknowledges the ${unit}. After any other exit code, the ${unit} is redelivered with a delay that starts at 1s and doubles up to 5m, unless its queue has a back-off`,
    )
    .option(
      '--concurrency <n>',
      `how many ${unit}s are processed at the same time (default: 1 with --exec, otherwise ${printConcurrency})`,
      atLeastOne,
    )
    .option('--count <n>', 'exit after this many deliveries, whether they succeeded or failed', atLeastOne)
    .option('--idle <duration>', `exit when no ${unit} has arrived for this long (default: run until Ctrl-C)`, period)
    .addOption(formatOption(hasPartitions).conflicts('exec'))
}

/** Describes the environment of the `--exec` command. A queue has no group name. */
export function execVariables({ hasGroup }: { hasGroup: boolean }): string {
  const group = hasGroup ? 'GRAPEVINE_GROUP, ' : ''
  return `The --exec command gets the environment variables GRAPEVINE_TOPIC, ${group}GRAPEVINE_ID, GRAPEVINE_KEY, GRAPEVINE_TIME, GRAPEVINE_ATTEMPT and GRAPEVINE_FENCING_TOKEN.`
}

export const groupOptions = {
  type: () =>
    new Option(
      '--type <type>',
      'the type of a new group: `shared` (the default) delivers in any order, `key-shared` keeps the order of each key, `exclusive` admits one member, and `failover` has one active member and others on standby',
    ).choices(['shared', 'key-shared', 'exclusive', 'failover']),
  from: () =>
    new Option(
      '--from <position>',
      'where a new group starts: earliest, latest, a duration ago (10m) or a date (default: latest)',
    ).argParser(start),
  maxReceives: (label = forNewGroup) =>
    new Option(
      '--max-receives <n>',
      `how many times a record is delivered before it becomes a dead letter, or 0 for no limit (${label}: 5)`,
    ).argParser(count),
  deadLetter: (source: 'TOPIC' | 'LOG', label = forNewGroup) =>
    new Option('--dead-letter <topic>', `the topic that receives the dead letters (${label}: ${source}.dead)`),
  leaseMs: (
    description = `how many milliseconds a consumer has to acknowledge a record before it is redelivered (${forNewGroup}: 30000)`,
  ) => new Option('--lease-ms <n>', description).argParser(atLeastOne),
}

/** Adds all settings of a group on a topic. */
export function addGroupSettings(command: Command): Command {
  const { type, from, maxReceives, deadLetter, leaseMs } = groupOptions
  const where = whereOption('for a new group: deliver only the matching records, and skip the others')
  for (const option of [type(), from(), where, maxReceives(), deadLetter('TOPIC'), leaseMs()]) command.addOption(option)
  return command
}

/** `effect` describes what happens to the matching records. */
export function whereOption(effect: string): Option {
  return new Option(
    '--where <selector>',
    `${effect}. A selector is an SQL condition on headers, such as "region = 'eu'"`,
  )
}
