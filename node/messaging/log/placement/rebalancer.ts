/**
 * Measures how partitions are spread over the members, and stores a more even placement. The leaders carry out the
 * moves, so this peer is not needed afterwards. See docs/internals/claims.md, "Rebalancing".
 */

import { z } from 'zod'
import { closedError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { expecting } from '../../../base/tasks.ts'
import type { Balance, PartitionMove, PeerId, PeerLoad, RebalanceOptions, TopicName } from '../../../base/types.ts'
import { checkOptions } from '../../../base/validate.ts'
import { evensOut } from '../../../cluster/members/spread.ts'
import { type LogEntry, partitionOf, topicsOf } from '../catalog/entries.ts'
import { peerOf } from '../consensus/replica-id.ts'
import type { LogsOptions } from '../options.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import { isSameSet, leaderFirst, type Placement } from './placements.ts'
import { changeOf, type PlanPartition, type PlanPeer, plan } from './plan.ts'

interface Measured extends PlanPartition<PeerId> {
  readonly topic: TopicName
  readonly entry: LogEntry
  readonly leader: PeerId | undefined
  /** The leader ignores a placement on fewer peers, such as a placement from before the cluster became a pair. */
  readonly peersMin: number
}

interface Planned {
  readonly partition: Measured
  readonly placement: Placement | undefined
}

const rebalanceOptions = z.strictObject({
  dryRun: z.boolean().default(false).describe('takes true or false'),
  cancel: z.boolean().default(false).describe('takes true or false'),
  bytesPerSecond: z.number().min(1).default(limits.rebalanceBytesPerSecond).describe('takes a number of at least 1'),
})
/** How many partitions are measured or placed concurrently. */
const atOnce = 200
/** A cluster is uneven if a rebalance would change some member's load by this share of the mean. */
const unevenShare = 0.2

export class Rebalancer {
  readonly #logs: ReplicatedLogs
  readonly #options: LogsOptions

  constructor(logs: ReplicatedLogs, options: LogsOptions) {
    this.#logs = logs
    this.#options = options
  }

  async balance(): Promise<Balance> {
    const [partitions, peers] = [await this.#measureAll(), this.#peers()]
    const planned = partitions.map((partition) => ({ partition, placement: this.#unreached(partition) }))
    const balance = this.#balanceOf(planned)
    const mayHelp = balance.moves.length === 0 && partitions.length >= peers.length
    return { ...balance, isUneven: mayHelp && changeOf(peers, partitions, plan(peers, partitions)) > unevenShare }
  }

  /** Rejects with `InvalidOption` or `RegistryFull`. */
  async rebalance(options: RebalanceOptions): Promise<Balance> {
    const { dryRun, cancel, bytesPerSecond } = checkOptions(rebalanceOptions, options)
    const { placements } = this.#logs
    await this.#options.registryFetched()
    const partitions = await this.#measureAll()
    const planned = cancel ? this.#stay(partitions) : this.#spread(partitions, bytesPerSecond)
    const store = async ({ partition: { topic }, placement }: Planned) => {
      const known = placements.of(topic)
      const isKnown = known?.to.join() === placement?.to.join() && (known?.at ?? 0) <= (placement?.at ?? 0)
      if (placement !== undefined && !(isKnown && isSameSet(placement.from, placement.to)))
        await placements.set(topic, placement)
    }
    if (!dryRun) await this.#each(planned, store)
    return this.#balanceOf(planned)
  }

  /** Says why the peers cannot become the voters of a partition. Returns undefined if they can. */
  objectionTo(to: readonly PeerId[], voters: readonly PeerId[]): string | undefined {
    const zoneOf = (peer: PeerId) => this.#options.members.zoneOf(peer)
    const open = this.#peers().flatMap(({ id, isFull }) => (isFull ? [] : id))
    if (to.length < voters.length) return 'A partition cannot lose replicas.'
    if (![1, 3, 5].includes(to.length)) return 'A partition has one, three or five replicas.'
    if (to.some((peer) => !voters.includes(peer) && !open.includes(peer)))
      return 'A new replica needs a running member that has a data directory and is not low on disk.'
    if (open.some((peer) => !to.includes(peer) && evensOut(zoneOf(peer), to, zoneOf)))
      return 'The replicas must be spread over the zones as evenly as possible.'
    return undefined
  }

  /** The members that can vote. As in elections, a member without a disk counts only if no member has one. */
  #peers(): PlanPeer<PeerId>[] {
    const { members } = this.#options
    const staying = members.cards().filter(({ peer }) => !members.departureOf(peer) && !members.isUnreachable(peer))
    const withDisk = staying.filter(({ storage }) => storage === 'disk')
    return (withDisk.length > 0 ? withDisk : staying)
      .map(({ peer, zone }) => ({ id: peer, zone, isFull: members.isLowOnDisk(peer) }))
      .sort((a, b) => (a.id < b.id ? -1 : 1))
  }

  /** Each move starts when the moves before it would have been copied at `bytesPerSecond`. */
  #spread(partitions: readonly Measured[], bytesPerSecond: number): Planned[] {
    const now = Math.floor(this.#logs.clock.now())
    const targets = plan(this.#peers(), partitions)
    let copied = 0
    return partitions.map((partition, index) => {
      if (partition.isFixed) return { partition, placement: undefined }
      const [from, to] = [partition.voters, targets[index] as PeerId[]]
      const bytes = bytesToCopy(partition, to)
      const at = bytes === 0 ? 0 : now + Math.ceil((1_000 * copied) / bytesPerSecond)
      copied += bytes
      return { partition, placement: { from, to, at } }
    })
  }

  #stay(partitions: readonly Measured[]): Planned[] {
    return partitions.map((partition) => {
      const { voters } = partition
      const isMoving = voters.length > 0 && this.#unreached(partition) !== undefined
      return { partition, placement: isMoving ? { from: voters, to: voters, at: 0 } : undefined }
    })
  }

  /** Returns the partition's placement if its voters or its leader have yet to move. */
  #unreached({ topic, voters, leader, peersMin }: Measured): Placement | undefined {
    const { placements } = this.#logs
    const placement = placements.of(topic)
    if (placement === undefined || placement.to.length < peersMin) return undefined
    if (!isSameSet(placement.to, voters)) return placements.pending(topic, voters)
    const [first] = placement.to as [PeerId]
    return first === leader || this.#options.members.isLowOnDisk(first) ? undefined : placement
  }

  #balanceOf(planned: readonly Planned[]): Balance {
    const { members } = this.#options
    const moves = planned.flatMap(({ partition, placement }): PartitionMove[] => {
      const { entry, topic, voters, leader } = partition
      if (placement === undefined || (isSameSet(placement.to, voters) && placement.to[0] === leader)) return []
      const { to, at } = placement
      const [bytes, startsAt] = [bytesToCopy(partition, to), at]
      return [{ ...placeOf(entry, topic), from: [...voters], to: [...to], bytes, startsAt }]
    })
    const now = loadsOf(planned.map(({ partition }) => partition))
    const then = loadsOf(
      planned.map(({ partition, placement }) =>
        placement ? { bytes: partition.bytes, voters: placement.to, leader: placement.to[0] } : partition,
      ),
    )
    const running = this.#peers().map(({ id }) => id)
    const peers = [...new Set([...running, ...now.keys(), ...then.keys()])].map((id) => ({
      id,
      name: (members.cardOf(id) ?? members.entries.recordOf(id))?.name,
      zone: members.zoneOf(id),
      isRunning: members.cardOf(id) !== undefined && !members.isUnreachable(id),
      now: now.get(id) ?? noLoad(),
      planned: then.get(id) ?? noLoad(),
    }))
    const skipped = planned.flatMap(({ partition: { isFixed, entry, topic } }) =>
      isFixed ? placeOf(entry, topic) : [],
    )
    return { peers, moves, skipped, isUneven: false }
  }

  #measureAll(): Promise<Measured[]> {
    const entries = this.#logs.entries.all().sort((a, b) => (a.name < b.name ? -1 : 1))
    const all = entries.flatMap((entry) => topicsOf(entry).map((topic) => ({ entry, topic })))
    const running = this.#peers().map(({ id }) => id)
    return this.#each(all, ({ entry, topic }) => this.#measure(entry, topic, running))
  }

  async #measure(entry: LogEntry, topic: TopicName, running: readonly PeerId[]): Promise<Measured> {
    const logs = this.#logs
    const { presence, placement, members } = this.#options
    const view = await logs.view(topic)
    const leader = view?.leader && peerOf(view.leader)
    const voters = leaderFirst((view?.voters ?? []).map(peerOf), leader)
    const sizes = leader && (await logs.backlogs.sizes(topic).catch(expecting('NoMajority', 'NoLog')))
    // A partition that lacks voters, or has only a standby beside its voter, first gets its copies by the usual rules.
    const peersMin = Math.min(logs.copies.wanted(topic), running.length, 3)
    const isWhole = voters.length >= peersMin
    const isFixed = !sizes || !isWhole || view?.missing.length !== 0 || voters.some((each) => !running.includes(each))
    const holders = [...voters, ...presence.carriersOf(topic), ...(placement.isCarried(topic) ? [members.me] : [])]
    return { entry, topic, leader, peersMin, voters, holders, isFixed, bytes: sizes ? sizes.bytes : 0 }
  }

  async #each<T, R>(all: readonly T[], act: (each: T) => Promise<R>): Promise<R[]> {
    const results: R[] = []
    for (let from = 0; from < all.length; from += atOnce)
      results.push(...(await Promise.all(all.slice(from, from + atOnce).map(act))))
    if (this.#logs.isClosed) throw closedError()
    return results
  }
}

function bytesToCopy({ bytes, holders }: Measured, to: readonly PeerId[]): number {
  return bytes * to.filter((peer) => !holders.includes(peer)).length
}

function placeOf({ name, queue }: LogEntry, topic: TopicName): Balance['skipped'][number] {
  return { log: name, partition: partitionOf(topic), ...(queue && { queue: queue.name }) }
}

function loadsOf(partitions: readonly Pick<Measured, 'voters' | 'leader' | 'bytes'>[]): Map<PeerId, PeerLoad> {
  const loads = new Map<PeerId, PeerLoad>()
  for (const { voters, leader, bytes } of partitions)
    for (const voter of voters) {
      const load = loads.get(voter) ?? noLoad()
      const leaders = load.leaders + Number(voter === leader)
      loads.set(voter, { replicas: load.replicas + 1, leaders, bytes: load.bytes + bytes })
    }
  return loads
}

function noLoad(): PeerLoad {
  return { replicas: 0, leaders: 0, bytes: 0 }
}
