/** `grapevine group list` and `grapevine group show`. */
import { type GroupSettings, type GroupSummary, isError, type LogGroupStatus, type Peer } from '../../node/index.ts'
import { withPeer } from '../connect/open.ts'
import { partitionTable } from '../log/group.ts'
import { table, write, writeJson } from '../output.ts'
import { peerNamer } from '../peer/names.ts'
import { type GroupArguments, logGroupNames, withGroup } from './find.ts'

/** The status is missing while a partition of the log has no leader. */
type ListedLogGroup = Pick<LogGroupStatus, 'log' | 'name'> & Partial<LogGroupStatus>

export async function list(source: string | undefined, options: GroupArguments): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    const onTopics = options.kind === 'log' ? [] : await peer.groups(source)
    const onLogs = options.kind === 'topic' ? [] : await logGroups(peer, source)
    if (options.json)
      return writeJson([
        ...onTopics.map((group) => ({ kind: 'topic', ...group })),
        ...onLogs.map((group) => ({ kind: 'log', ...group })),
      ])
    await write(groupTable('TOPIC OR LOG', [...onTopics.map(topicGroupRow), ...onLogs.map(logGroupRow)]))
  })
}

async function logGroups(peer: Peer, only: string | undefined): Promise<ListedLogGroup[]> {
  const statusOf = async (log: string, name: string): Promise<ListedLogGroup> => {
    try {
      return { ...(await peer.log(log).group(name).status()), log }
    } catch (error) {
      if (isError(error, 'NoMajority')) return { log, name }
      throw error
    }
  }
  const groupsOf = async (log: string) =>
    Promise.all((await logGroupNames(peer, log)).map((name) => statusOf(log, name)))
  const logs = only === undefined ? (await peer.logs()).filter((log) => !log.isReadOnly).map((log) => log.name) : [only]
  return (await Promise.all(logs.map(groupsOf))).flat()
}

function groupTable(firstHeading: string, rows: string[][]): string {
  return table([firstHeading, 'GROUP', 'TYPE', 'MEMBERS', 'PARTITIONS HELD', 'LAG', 'SETTINGS'], rows)
}

function topicGroupRow({ topic, name, settings, members, lag }: GroupSummary): string[] {
  const { type, leaseMs, maxReceives, deadLetter } = settings
  const words = [`lease ${leaseMs} ms`, `${maxReceives} receives`, `dead letters to ${deadLetter}`]
  return [topic, name, type, String(members.length), '-', String(lag ?? '-'), words.join(', ')]
}

function logGroupRow({ log, name, members, partitions, lag }: ListedLogGroup): string[] {
  const held = partitions && `${partitions.filter(({ holder }) => holder !== undefined).length}/${partitions.length}`
  return [log, name, 'log', String(members?.length ?? '-'), held ?? '-', String(lag ?? '-'), '-']
}

export async function show(source: string, name: string, options: GroupArguments): Promise<void> {
  await withGroup(source, name, options, async (group, peer) => {
    if (group.kind === 'log') {
      const status = { ...(await group.open().status()), log: source }
      if (options.json) return writeJson({ kind: 'log', ...status })
      const rows = [
        ['log', source],
        ['members', String(status.members.length)],
        ['lag', String(status.lag)],
      ]
      return write(`${table(['GROUP', name], rows)}\n${partitionTable(status, await peerNamer(peer))}`)
    }
    const { summary } = group
    if (options.json) return writeJson({ kind: 'topic', ...summary })
    const nameOf = await peerNamer(peer)
    const rows = [
      ['topic', source],
      ['lag', String(summary.lag ?? '-')],
      ['in flight', String(summary.inFlight)],
      ['delayed', String(summary.delayed)],
      ['redelivered', String(summary.redelivered)],
      ['skipped', String(summary.skipped)],
      ...settingRows(summary.settings),
      ...summary.members.map((member) => [`member ${nameOf(member.peer)}`, `${member.inFlight} in flight`]),
    ]
    await write(table(['GROUP', name], rows))
  })
}

export function settingRows({ type, leaseMs, maxReceives, deadLetter, where }: GroupSettings): string[][] {
  return [
    ['type', type],
    ['lease', `${leaseMs} ms`],
    ['max receives', maxReceives === 0 ? 'no limit' : String(maxReceives)],
    ['dead letters', deadLetter],
    ...(where === undefined ? [] : [['where', where]]),
  ]
}
