import { Argument, type Command } from 'commander'
import { durationText } from '../../node/base/diagnosis/diagnosis.ts'
import type { ClusterInventory, InventoryConsumer, InventoryItem, PeerId } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { knownFolder } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { agoText, byteText, peerText, table, write, writeJson } from '../output.ts'

type Cell = string | number | undefined
type Table = [heads: string[], rows: Cell[][]]

const ageText = (ms: number | undefined) => (ms === undefined ? undefined : durationText(ms))
const countText = ({ isEstimate }: InventoryItem, count: Cell) => (isEstimate ? `~${count}` : count)
const nameOf = ({ namespace, name }: Pick<InventoryItem, 'namespace' | 'name'>) => [namespace, name]

function tablesOf(all: ClusterInventory) {
  const peerOf = (id: PeerId) => peerText(all.peers.find((peer) => peer.id === id) ?? { id })
  const consumersOf = (namespace: string, of: string, consumers: InventoryConsumer[]) =>
    consumers.map(({ protocol, name, address, user, peer, prefetch, unacknowledged }) => [
      ...[namespace, of, protocol, name, address, user],
      ...[peerOf(peer), prefetch, unacknowledged],
    ])
  return {
    peers: [
      ['PEER', 'STATE', 'BLOCKED BY', 'FREE DISK', 'FULLEST RESOURCE'],
      all.peers.map(({ id, state, blockedBy, disk, resources }) => {
        const [fullest] = resources.toSorted((a, b) => b.used / b.max - a.used / a.max)
        const share = fullest && `${fullest.name} ${Math.round((100 * fullest.used) / fullest.max)} %`
        return [peerOf(id), state, blockedBy, disk && byteText(disk.freeBytes), share]
      }),
    ],
    queues: [
      ['NAMESPACE', 'QUEUE', 'READY', 'IN FLIGHT', 'DELAYED', 'OLDEST', 'IN/S', 'DONE/S', 'CONSUMERS', 'COPIES'],
      all.queues.map((each) => [
        ...[...nameOf(each), countText(each, each.ready), each.inFlight, each.delayed, ageText(each.oldestAgeMs)],
        ...[each.rates.stored, each.rates.acknowledged, each.consumers.length, each.copies],
      ]),
    ],
    logs: [
      ['NAMESPACE', 'LOG', 'PARTITIONS', 'OFFLINE', 'RECORDS', 'BACKLOG', 'OLDEST', 'IN/S', 'COPIES'],
      all.logs.map((each) => [
        ...[...nameOf(each), each.partitions, each.offlinePartitions, each.records, each.backlog],
        ...[ageText(each.oldestAgeMs), each.rates.stored, each.copies],
      ]),
    ],
    subscriptions: [
      ['NAMESPACE', 'SUBSCRIPTION', 'KIND', 'ON', 'BACKLOG', 'OLDEST', 'DONE/S', 'CONSUMERS', 'COPIES'],
      all.subscriptions.map((each) => [
        ...[...nameOf(each), each.kind, each.source, countText(each, each.backlog), ageText(each.oldestAgeMs)],
        ...[each.acknowledgedPerSecond, each.consumers.length, each.copies],
      ]),
    ],
    consumers: [
      ['NAMESPACE', 'CONSUMER OF', 'PROTOCOL', 'NAME', 'ADDRESS', 'USER', 'PEER', 'PREFETCH', 'UNACKNOWLEDGED'],
      [
        ...all.queues.flatMap(({ namespace, name, consumers }) => consumersOf(namespace, name, consumers)),
        ...all.subscriptions.flatMap((each) =>
          consumersOf(each.namespace, `${each.source} ${each.name}`, each.consumers),
        ),
      ],
    ],
    sessions: [
      ['NAMESPACE', 'SESSION', 'PEER', 'OFFLINE', 'BACKLOG', 'IN FLIGHT', 'OLDEST', 'COPIES'],
      all.sessions.map((each) => [
        ...[...nameOf(each), each.peer && peerOf(each.peer), ageText(each.offlineMs)],
        ...[each.backlog, each.inFlight, ageText(each.oldestAgeMs), each.copies],
      ]),
    ],
    schemas: [
      ['NAMESPACE', 'SCHEMA', 'FORMAT', 'VERSIONS'],
      all.schemas.map(({ namespace, subject, format, versions }) => [namespace, subject, format, versions.length]),
    ],
    connections: [
      ['NAMESPACE', 'CONNECTION', 'PROTOCOL', 'USER', 'PEER', 'STATE', 'SINCE'],
      all.connections.map((each) => [
        ...[each.namespace, each.address, each.protocol, each.user],
        ...[peerOf(each.peer), each.state, agoText(each.since)],
      ]),
    ],
    quotas: [
      ['QUOTA OF', 'NAME', 'LIMIT', 'USED', 'MAX'],
      all.quotas.map(({ kind, name, limit, used, max }) => [kind, name, limit, used, max]),
    ],
  } satisfies Record<Part, Table>
}

const parts = 'peers queues logs subscriptions consumers sessions schemas connections quotas'.split(' ')
type Part = keyof ClusterInventory | 'consumers'

export function addInventory(program: Command): void {
  const command = program
    .command('inventory')
    .description('List everything that the cluster holds, with backlogs, rates, consumers and copies.')
    .addArgument(new Argument('[part]', 'print only this part').choices(parts))
  addPlaceOptions(command, knownFolder)
    .option('--namespace <name>', 'list only this namespace (default: all namespaces)')
    .action(inventory)
}

async function inventory(part: Part | undefined, options: PlaceOptions): Promise<void> {
  const all = await withPeer(options, ({ peer }) => peer.inventory({ namespace: options.namespace }))
  if (options.json && part !== 'consumers') return writeJson(part === undefined ? all : all[part])
  if (options.json)
    return writeJson([...all.queues, ...all.subscriptions].filter(({ consumers }) => consumers.length > 0))
  const shown = Object.entries<Table>(tablesOf(all)).filter(([name, [, rows]]) =>
    part === undefined ? rows.length > 0 : name === part,
  )
  const textOf = ([heads, rows]: Table) =>
    table(
      heads,
      rows.map((row) => row.map((cell) => String(cell ?? '') || '-')),
    )
  await write(shown.map(([, each]) => textOf(each)).join('\n'))
}
