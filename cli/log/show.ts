/** `grapevine log list` and `grapevine log show`. */
import type { LogStatus } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { show as showGroup } from '../group/show.ts'
import { keepingRows } from '../options/keeping.ts'
import { table, write, writeJson } from '../output.ts'
import { peerNamer } from '../peer/names.ts'
import { backlogRows } from './backlog.ts'

export async function list(options: PlaceOptions): Promise<void> {
  const logs = await withPeer(options, ({ peer }) => peer.logs())
  if (options.json) return writeJson(logs)
  const rows = logs.map(({ name, partitions, replicas, isReadOnly }) => [
    name,
    String(partitions),
    String(replicas),
    isReadOnly ? 'can only be read' : '',
  ])
  await write(table(['LOG', 'PARTITIONS', 'REPLICAS', ''], rows))
}

export async function show(name: string, options: PlaceOptions & { group?: string }): Promise<void> {
  if (options.group !== undefined) return showGroup(name, options.group, { ...options, kind: 'log' })
  await withPeer(options, async ({ peer }) => {
    const log = peer.log(name)
    const [status, settings] = [await log.status(), await log.settings()]
    if (options.json) return writeJson({ ...status, name, settings })
    const rows = [
      ['partitions', String(status.partitions)],
      ['replicas', replicasText(status)],
      ['key hash', status.keyHash ?? 'crc32'],
      ['key index', status.keyIndex === false ? 'no' : 'yes'],
      ...keepingRows(settings),
      ...backlogRows(settings),
      ['groups', status.groups.join(', ') || '-'],
      ...(status.bindings ?? []).map(({ to, name, group }) => ['bound to', `${to} ${name}, with group ${group}`]),
    ]
    const partitions = partitionRows(status, await peerNamer(peer), 'unreachable')
    const headings = ['PARTITION', 'LEADER', 'VOTERS', 'IN-SYNC REPLICAS', 'RECORDS']
    await write(`${table(['LOG', name], rows)}\n${table(headings, partitions)}`)
  })
}

function replicasText({ replicas, effectiveReplicas }: LogStatus): string {
  return effectiveReplicas === undefined ? String(replicas) : `${effectiveReplicas} (raised from ${replicas})`
}

/** `absent` is the word that marks a voter that cannot be reached. */
function partitionRows({ state }: LogStatus, nameOf: (id: string) => string, absent: string): string[][] {
  return state.map(({ partition, leader, voters, copies, end }) => [
    String(partition),
    leader === undefined ? '-' : nameOf(leader),
    voters.map(({ peer, isThere }) => `${nameOf(peer)}${isThere ? '' : ` (${absent})`}`).join(', '),
    String(copies.filter((copy) => copy.end >= end).length || '-'),
    String(end),
  ])
}
