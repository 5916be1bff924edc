import { type Command, Option } from 'commander'
import type { Schedule, ScheduleSummary } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { argumentOf } from '../input/text.ts'
import { notFound } from '../noun/existing.ts'
import type { Noun } from '../noun/noun.ts'
import { count, delay, header, period } from '../options/argument.ts'
import { agoText, note, table, write, writeJson } from '../output.ts'

interface AddOptions extends PlaceOptions {
  queue?: string
  exchange?: string
  route?: string
  subject?: string
  header?: Record<string, string>
  delay?: number
  every?: number
  repeat?: number
  cron?: string
  timeZone?: string
  missed?: Schedule['missed']
  name?: string
}

export const schedule: Noun = {
  name: 'schedule',
  description: 'Send messages later, once or repeatedly. Any running peer sends a message when it is due.',
  verbs: {
    add: {
      description: 'Schedule a message for a queue, an exchange or a subject. Prints the id of the schedule.',
      mayCreateData: true,
      define: defineAdd,
    },
    list: {
      description: 'List the schedules that have not ended.',
      define: (command) => command.action(list),
    },
    cancel: {
      description: 'Cancel a schedule. The messages that it has already sent stay.',
      define: (command) => command.argument('<id>', 'the id or the name, as `schedule list` shows it').action(cancel),
    },
  },
}

function defineAdd(command: Command): Command {
  const missed = new Option('--missed <rule>', 'what to send for the times that an outage has missed (default: once)')
  return command
    .argument('<value>', 'the message', argumentOf)
    .addOption(new Option('--queue <queue>', 'send to this queue').conflicts(['exchange', 'subject']))
    .addOption(new Option('--exchange <exchange>', 'publish to this exchange').conflicts('subject'))
    .option('--route <key>', 'the routing key for --exchange', argumentOf)
    .option('--subject <subject>', 'publish to this subject', argumentOf)
    .option('--header <name=value>', 'add this header to the message (repeatable)', header)
    .option('--delay <duration>', 'wait this long before the first message, or after each time of --cron', delay)
    .option('--every <duration>', 'repeat the message with this period', period)
    .option('--repeat <n>', 'repeat the message this many times (default with --every: until it is cancelled)', count)
    .option('--cron <expression>', "send the message at these times, such as '0 9 * * MON-FRI'", argumentOf)
    .option('--time-zone <zone>', 'the time zone of --cron, such as Europe/Berlin (default: UTC)', argumentOf)
    .addOption(missed.choices(['once', 'skip', 'all']))
    .option('--name <name>', 'replace the schedule that has this name and destination', argumentOf)
    .action(add)
}

async function add(value: string, options: AddOptions): Promise<void> {
  const { queue, exchange, route, subject, header: headers, delay: delayMs, every: periodMs, cron } = options
  const { repeat = periodMs === undefined ? 0 : -1, timeZone, missed, name } = options
  const times = { delayMs, periodMs, repeat, cron, timeZone, missed, name }
  const message = { queue, exchange, route, subject, headers, value, codec: 'text' as const }
  const id = await withPeer(options, ({ peer }) => peer.schedules.add(message, times))
  await (options.json ? writeJson({ id }) : write(`${id}\n`))
}

async function list(options: PlaceOptions): Promise<void> {
  const schedules = await withPeer(options, ({ peer }) => peer.schedules.list())
  if (options.json) return writeJson(schedules)
  const rows = schedules.map((each) => [
    each.id,
    destinationOf(each),
    new Date(each.nextAt).toISOString(),
    repetitionOf(each),
    String(each.sent),
    each.name ?? '-',
  ])
  await write(table(['SCHEDULE', 'DESTINATION', 'NEXT', 'REPEATS', 'SENT', 'NAME'], rows))
}

function destinationOf({ queue, exchange, subject, namespace }: ScheduleSummary): string {
  if (subject !== undefined) return `subject ${subject}${namespace === undefined ? '' : ` in ${namespace}`}`
  return exchange === undefined ? `queue ${queue}` : `exchange ${exchange}`
}

function repetitionOf({ cron, timeZone, repeat = 0, periodMs = 0 }: ScheduleSummary): string {
  const times = repeat === -1 ? '' : `${repeat} times `
  return [cron, timeZone, repeat !== 0 && `${times}every ${agoText(0, periodMs)}`].filter(Boolean).join(', ') || '-'
}

async function cancel(id: string, options: PlaceOptions): Promise<void> {
  if (!(await withPeer(options, ({ peer }) => peer.schedules.cancel(id)))) throw notFound('schedule', id)
  if (options.json) await writeJson({ cancelled: id })
  else note(`cancelled schedule ${id}`)
}
