/** The old spellings whose arguments or output differ from those of the new command. Their stdout must not change. */
import type { Quota } from '../../node/index.ts'
import { deletePeer } from '../command/peer.ts'
import { onQueue } from '../command/queue.ts'
import { deleteUser } from '../command/user.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { groupTable, topicGroupRow } from '../group/show.ts'
import { partitionTable } from '../log/group.ts'
import { list as listLogs, partitionRows } from '../log/show.ts'
import type { Verb } from '../noun/noun.ts'
import { count } from '../options/argument.ts'
import { addCountOptions } from '../options/quota.ts'
import { byteText, note, peerText, table, write, writeJson } from '../output.ts'
import { confirmAndDelete } from '../queue/change.ts'
import { type QueueCommandOptions, withQueue } from '../queue/open.ts'
import { queueTable } from '../queue/show.ts'
import type { OldSpelling } from './spellings.ts'

export const oldDefinitions: { readonly [path in OldSpelling]?: Verb['define'] } = {
  topics: (command) => command.action(listTopics),
  groups: (command) => command.argument('[topic]').action(listGroups),
  'queue stats': (command) => onQueue(command).action(queueStats),
  'queue rm': (command) => onQueue(command).option('--yes', 'do not ask for confirmation').action(removeQueue),
  'log status': (command) =>
    command.argument('[log]').option('--group <name>', 'show the progress of this group').action(logStatus),
  'peers remove': deletePeer('removed').define,
  'users remove': deleteUser('removed').define,
  'users quotas': (command) => command.action(listQuotas),
  'users set-quota': (command) =>
    addCountOptions(command, count)
      .option('--namespace <name>', 'the namespace whose whole quota is replaced', '/')
      .action(replaceQuota),
}

async function listTopics(options: PlaceOptions): Promise<void> {
  const topics = await withPeer(options, ({ peer }) => peer.topics())
  if (options.json) return writeJson(topics)
  const rows = topics.map(({ name, held, because, feeds, records, bytes, carriers }) =>
    [name, held, because.join(', ') || '-', feeds, records, byteText(bytes), carriers].map(String),
  )
  await write(table(['TOPIC', 'HELD', 'BECAUSE', 'FEEDS', 'RECORDS', 'BYTES', 'CARRIERS'], rows))
}

async function listGroups(topic: string | undefined, options: PlaceOptions): Promise<void> {
  const groups = await withPeer(options, ({ peer }) => peer.groups(topic))
  await (options.json ? writeJson(groups) : write(groupTable('TOPIC', groups.map(topicGroupRow))))
}

async function queueStats(name: string, options: QueueCommandOptions): Promise<void> {
  const stats = await withQueue(name, options, (queue) => queue.stats())
  await (options.json ? writeJson(stats) : write(queueTable([stats])))
}

function removeQueue(name: string, options: QueueCommandOptions): Promise<void> {
  return withQueue(name, options, (queue, _, stop) => confirmAndDelete(queue, options, stop))
}

async function logStatus(name: string | undefined, options: PlaceOptions & { group?: string }): Promise<void> {
  if (name === undefined) return listLogs(options)
  const { group, json } = options
  const nameOf = (id: string) => peerText({ id })
  if (group !== undefined) {
    const progress = await withPeer(options, ({ peer }) => peer.log(name).group(group).status())
    return json ? writeJson(progress) : write(partitionTable(progress, nameOf))
  }
  const status = await withPeer(options, ({ peer }) => peer.log(name).status())
  if (json) return writeJson(status)
  await write(table(['PARTITION', 'LEADER', 'VOTERS', 'COPIES', 'RECORDS'], partitionRows(status, nameOf, 'away')))
  if (status.groups.length > 0) note(`groups: ${status.groups.join(', ')}`)
}

async function listQuotas(options: PlaceOptions): Promise<void> {
  const quotas = await withPeer(options, ({ peer }) => peer.users.quotas())
  if (options.json) return writeJson(quotas)
  const rows = Object.entries(quotas).map(([namespace, { maxQueues = '-', maxConnections = '-' }]) =>
    [namespace, maxQueues, maxConnections].map(String),
  )
  if (rows.length === 0) return note('no namespace has a quota: set one with `grapevine namespace set`')
  await write(table(['NAMESPACE', 'QUEUES', 'CONNECTIONS'], rows))
}

async function replaceQuota(options: PlaceOptions & Quota & { namespace: string }): Promise<void> {
  const { namespace, maxQueues, maxConnections } = options
  await withPeer(options, ({ peer }) => peer.users.setQuota(namespace, { maxQueues, maxConnections }))
  if (options.json) await writeJson({ namespace, maxQueues, maxConnections })
  else note(`set the quota of namespace ${namespace}`)
}
