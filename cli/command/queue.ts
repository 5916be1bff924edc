import { type Command, Option } from 'commander'
import { GrapevineError, type Peer, type QueueSummary } from '../../node/index.ts'
import { atLeastOne, count, folder, header, knownFolder, period, size } from '../argument.ts'
import { mayDelete } from '../confirm.ts'
import { jsonLine } from '../json-line.ts'
import { addPlaceOptions, type PlaceOptions, withPeer } from '../open.ts'
import { countOf, newline, note, table, write, writeJson } from '../output.ts'
import { type ByteQueue, type QueueCommandOptions, withQueue } from '../queue/open.ts'
import { receive, settle } from '../queue/receive.ts'
import { addRuleOptions, changeRules, type RuleOptions } from '../queue/rules.ts'
import { send } from '../queue/send.ts'
import { addSourceOptions } from '../source.ts'
import { argumentOf } from '../text.ts'

export function addQueue(program: Command): void {
  const queue = program.command('queue').description('Send to a work queue, receive from it, and look after it.')
  const verb = (name: string, description: string, dir = knownFolder) => {
    const command = queue.command(name).description(description).argument('<queue>')
    return addPlaceOptions(addQueueOptions(command, ['send', 'receive', 'set'].includes(name)), dir)
  }

  addSourceOptions(verb('send', 'Send values, what is in a file, or the lines of stdin as they come.', folder))
    .argument('[values...]')
    .option('--delay <duration>', 'not to be received before', period)
    .option('--priority <n>', '0 to 9, the most urgent (default: 4)', count)
    .option('--tenant <name>', 'whose records they are: tenants take turns', argumentOf)
    .option('--group-id <id>', 'the message group: needed in a fifo queue; makes a new queue one', argumentOf)
    .option('--dedup-id <id>', 'of what is sent under one id within 5 minutes, one is received', argumentOf)
    .option('--expires <duration>', 'removed when nobody has received it by then', period)
    .option('--header <name=value>', 'a header of every record; may be repeated', header)
    .action(send)
  verb('receive', 'Receive records; each is yours until its visibility timeout is over.', folder)
    .option('--max <n>', 'at most so many', atLeastOne, 1)
    .option('--wait <duration>', 'how long to wait for the first', period)
    .option('--ack', 'acknowledge each once it is written')
    .action(receive)
  addRuleOptions(addLaterSettings(verb('set', 'Create a queue, or change its settings for all.', folder))).action(set)
  verb('ack', 'Acknowledge received records by their receipts, or settle them otherwise.')
    .argument('<receipts...>')
    .addOption(new Option('--nack', 'have them handed out again instead').conflicts(['reject', 'release', 'extend']))
    .option('--delay <duration>', 'with --nack: not before', period)
    .addOption(new Option('--reject', 'make them dead letters instead').conflicts(['release', 'extend']))
    .addOption(new Option('--release', 'give them back untried instead').conflicts('extend'))
    .addOption(new Option('--extend <duration>', 'keep them for so long from now instead').argParser(period))
    .action(settle)
  verb('browse', 'Print what is in the queue without receiving it.')
    .option('--max <n>', 'at most so many (default: 100)', atLeastOne)
    .action(browse)
  verb('purge', 'Remove everything that is in the queue.')
    .option('--keep-in-flight', 'leave received records to their receivers')
    .action(purge)
  verb('rm', 'Delete the queue on all peers, with what is in it. Its dead letters stay.')
    .option('--yes', 'do not ask, even if something is in it')
    .action(remove)
  verb('redrive', 'Send the dead letters of the queue to it again.')
    .option('--max <n>', 'at most so many (default: all)', atLeastOne)
    .option('--to <queue>', 'to this queue instead', argumentOf)
    .action(redrive)
  addPlaceOptions(
    queue.command('list').description('List the queues that are known, without opening them.'),
    knownFolder,
  ).action(list)
  verb('stats', 'Count what is ready, in flight, delayed and dead.').action(stats)
}

/** Every command takes the settings, as the first versions did; `isShown`: its help tells of them. */
function addQueueOptions(command: Command, isShown: boolean): Command {
  const settings = [
    new Option(
      '--visibility <duration>',
      'how long a receiver has for a record, from now on (a new queue: 30s)',
    ).argParser(period),
    new Option('--max-receives <n>', 'dead after so many times, 0 for never (a new queue: 5)').argParser(count),
    new Option('--dead-letter <queue>', 'where dead letters go, from now on (a new queue: <queue>.dead)'),
    new Option('--fifo', 'of a new queue: message groups in order'),
    new Option('--quorum', 'of a new queue: in a partition only the majority goes on'),
  ]
  for (const setting of settings) command.addOption(setting.hideHelp(!isShown))
  return command
}

/** `maxLength` as `max length`. */
const argumentNameOf = (name: string) => name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)

function addLaterSettings(command: Command): Command {
  return command
    .option('--keep-place', 'put refused records back to their place, as RabbitMQ does')
    .option('--no-keep-place', 'put them behind those that wait')
    .option('--strict-priority', 'hand out nothing before all that is more urgent')
    .option('--no-strict-priority', 'hand out the oldest record one time in ten')
    .option('--drop-dead', 'remove records instead of making them dead letters')
    .option('--no-drop-dead', 'make dead letters')
    .option('--keep-dropped', 'make dead letters of expired records too, and of those without room')
    .option('--no-keep-dropped', 'remove these')
    .option('--max-length <n>', 'at most so many records that wait, 0 for any number', count)
    .option('--max-bytes <size>', 'at most so many bytes that wait, 0 for any number', size)
    .addOption(
      new Option('--overflow <what>', 'what a queue that is too long does').choices(['drop-head', 'reject-publish']),
    )
}

async function set(name: string, options: QueueCommandOptions & RuleOptions): Promise<void> {
  const change = async (queue: ByteQueue) => {
    const rules = await changeRules(queue, options)
    return { ...(await queue.stats()).settings, ...rules }
  }
  const settings = await withQueue(name, options, change, { creates: true })
  if (options.json) return writeJson(settings)
  const { type, visibilityMs, maxReceives, deadLetter, quorum, leaseMs: _, ...later } = settings
  const rows = [
    ['order', type === 'key-shared' ? 'fifo' : 'any order'],
    ['visibility', `${visibilityMs / 1_000} s`],
    ['max receives', String(maxReceives)],
    ['dead letters', deadLetter],
    ['quorum', quorum ? 'yes' : 'no'],
    ...Object.entries(later).map(([name, value]) => [
      argumentNameOf(name),
      typeof value === 'boolean' ? (value ? 'yes' : 'no') : String(value),
    ]),
  ]
  await write(table(['QUEUE', name], rows))
}

async function browse(name: string, options: QueueCommandOptions & { max?: number }): Promise<void> {
  await withQueue(name, options, async (queue) => {
    const { max, json } = options
    for (const message of await queue.browse({ max }))
      await write(json ? jsonLine(message) : Buffer.concat([message.value, newline]))
  })
}

async function purge(name: string, options: QueueCommandOptions & { keepInFlight?: boolean }): Promise<void> {
  const { keepInFlight } = options
  const removed = await withQueue(name, options, (queue) => queue.purge({ ...(keepInFlight && { keepInFlight }) }))
  if (options.json) await writeJson({ removed })
  else note(`removed ${removed}`)
}

async function remove(name: string, options: QueueCommandOptions & { yes?: boolean }): Promise<void> {
  const isDeleted = await withQueue(name, options, async (queue, _, stop) => {
    const { records, inFlight } = await queue.stats()
    const reasons = records === 0 ? [] : [`queue ${name} has ${countOf(records, 'record')}, ${inFlight} in flight`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return false
    await queue.delete()
    return true
  })
  if (!isDeleted) return
  if (options.json) await writeJson({ deleted: name })
  else note(`deleted queue ${name}`)
}

async function redrive(name: string, options: QueueCommandOptions & { max?: number; to?: string }): Promise<void> {
  const { max, to } = options
  const act = (queue: ByteQueue) => queue.redrive({ max, to })
  const redriven = await withQueue(name, options, act, { check: refuseGroups })
  if (options.json) await writeJson({ redriven })
  else note(`sent ${redriven} again`)
}

async function list(options: PlaceOptions): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    const queues = await peer.queues()
    if (options.json) await writeJson(queues)
    else await write(tableOf(queues))
  })
}

async function stats(name: string, options: QueueCommandOptions): Promise<void> {
  const counted = await withQueue(name, options, (queue) => queue.stats())
  if (options.json) return writeJson(counted)
  await write(tableOf([counted]))
}

function tableOf(queues: readonly Omit<QueueSummary, 'members'>[]): string {
  const rows = queues.map(({ name, ready = '-', inFlight, delayed, dead = '-', settings }) => {
    const kind = settings.type === 'key-shared' ? 'fifo' : 'any order'
    return [name, ready, inFlight, delayed, dead, kind, `${settings.visibilityMs / 1_000} s`].map(String)
  })
  return table(['QUEUE', 'READY', 'IN FLIGHT', 'DELAYED', 'DEAD', 'ORDER', 'VISIBILITY'], rows)
}

/** A group keeps its own dead letters. A queue opened on its topic would find none, and would stay. */
async function refuseGroups(peer: Peer, name: string): Promise<void> {
  const queues = await peer.queues()
  if (queues.some((queue) => queue.name === name)) return
  const [group] = await peer.groups(name)
  if (group === undefined) return
  const sentence = `${name} is no queue, but a topic with groups: \`grapevine groups redrive ${name} ${group.name}\` sends their dead letters again`
  throw new GrapevineError('InvalidOption', sentence, { option: 'queue' })
}
