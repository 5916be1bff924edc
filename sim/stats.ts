import { type Evidence, isStored } from './check/judge.ts'
import type { Copies } from './copies.ts'
import { type Distribution, distributionOf } from './distribution.ts'
import type { History } from './history.ts'
import type { WorkloadPlan } from './plan.ts'
import { isQueue } from './workload/group/history.ts'
import { type GroupStats, groupStatsOf } from './workload/group/stats.ts'
import { type RequestStats, requestStatsOf } from './workload/request/stats.ts'

/** The counts and latencies of a run. */
export interface Stats {
  peers: number
  published: number
  confirmed: number
  /** The number of deliveries to readers, not counting the readers that verify the topics at the end of the run. */
  delivered: number
  /** The number of confirmed records that no reader receives at the end of the run. */
  lost: number
  /** The number of records that were redelivered to the same named subscription. */
  duplicated: number
  outOfOrder: number
  /** The number of damaged batches that were restored from another peer. */
  repaired: number
  /** How many copies of a payload crossed the network, on average, for each peer that received the payload. */
  copiesPerPayload: number
  /** The latency from `publish` to the delivery at each reader that was already subscribed. */
  deliveryMs: Distribution
  hops: Distribution
  /**
   * The peak memory use of all peers, sampled every virtual second. Runs with real processes sample only at the end.
   */
  memoryBytes: number
  faults: number
  /** How often stored data was damaged, and how often the fault atlas withheld damage. */
  damage: { done: number; withheld: number }
  groups?: GroupStats
  queues?: GroupStats
  requests?: RequestStats
}

export function statsOf({ plan, history }: Evidence, lost: number, copies: Copies, memoryBytes: number): Stats {
  const delays: number[] = []
  let delivered = 0
  let outOfOrder = 0
  for (const reading of history.readings) {
    if (reading.fresh) continue
    const last = new Map<string, number>()
    for (const { id, feed, index, at } of reading.deliveries) {
      delivered++
      if (index < (last.get(feed) ?? -1)) outOfOrder++
      last.set(feed, index)
      const publication = id === undefined ? undefined : history.publications[id]
      if (publication !== undefined && reading.readyAt !== undefined && publication.at >= reading.readyAt)
        delays.push(at - publication.at)
    }
  }
  const { orders } = history.work
  const messages = [...history.gateways.messages, ...orders.map((order) => ({ ...order, deaths: [] }))]
  const { records, scans } = history.kafka
  const { mqtt, pulsar } = history
  const first = copies.histogram.reduce((sum, count) => sum + count, 0)
  return {
    peers: plan.peers.length,
    published:
      history.publications.length + messages.length + records.length + mqtt.messages.length + pulsar.messages.length,
    confirmed:
      history.publications.filter(isStored).length +
      [...messages, ...mqtt.messages, ...pulsar.messages, ...records].filter(
        ({ confirmedAt }) => confirmedAt !== undefined,
      ).length,
    delivered:
      delivered +
      messages.filter(({ isDone, deaths }) => isDone || deaths.length > 0).length +
      pulsar.entries.size +
      mqtt.clients.reduce((sum, { received }) => sum + received.size, 0) +
      scans.reduce((sum, { offsets }) => sum + offsets.size, 0),
    lost,
    duplicated: duplicatedIn(history.readings),
    outOfOrder,
    repaired: history.reported.filter(({ event }) => event.type === 'damage-repaired').length,
    copiesPerPayload: first === 0 ? 0 : copies.carried / first,
    deliveryMs: distributionOf(delays),
    hops: distributionOf(copies.histogram.flatMap((count, hops) => new Array<number>(count).fill(hops))),
    memoryBytes,
    faults: history.faults.length,
    damage: { done: history.peerNotes.filter(({ what }) => what === 'lost').length, withheld: history.disks.withheld },
    ...sharedIn(plan.workload, history),
  }
}

function sharedIn(
  { groups = [], requests }: WorkloadPlan,
  history: History,
): Pick<Stats, 'groups' | 'queues' | 'requests'> {
  const plain = groups.filter((group) => !isQueue(group))
  const queues = groups.filter(isQueue)
  return {
    ...(plain.length > 0 && { groups: groupStatsOf(history, plain) }),
    ...(queues.length > 0 && { queues: groupStatsOf(history, queues) }),
    ...(requests !== undefined && { requests: requestStatsOf(history) }),
  }
}

/** Counts the redeliveries within each named subscription, over all readers that used the name. */
function duplicatedIn(
  readings: readonly { name: string | undefined; topic: string; got: Map<number, number> }[],
): number {
  const seen = new Map<string, Set<number>>()
  let duplicated = 0
  for (const { name, topic, got } of readings) {
    if (name === undefined) continue
    const key = `${topic}/${name}`
    const ids = seen.get(key) ?? new Set<number>()
    seen.set(key, ids)
    for (const [id, times] of got) {
      duplicated += ids.has(id) ? times : times - 1
      ids.add(id)
    }
  }
  return duplicated
}
