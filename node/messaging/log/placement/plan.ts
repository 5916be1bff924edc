/** Plans an even placement of replicas and leaders. This file does no I/O. */

export interface PlanPeer<Id> {
  readonly id: Id
  /** A peer without a zone counts as a zone of its own. */
  readonly zone: string | undefined
  /** If true, the peer gets no further replicas, and leads only if no other voter can. */
  readonly isFull: boolean
}

export interface PlanPartition<Id> {
  /** The leader comes first. */
  readonly voters: readonly Id[]
  readonly bytes: number
  /** The peers that already store the records, with or without a vote. */
  readonly holders: readonly Id[]
  /** If true, the partition stays where it is, but counts towards the load of its voters. */
  readonly isFixed: boolean
}

interface Draft<Id> extends PlanPartition<Id> {
  readonly voters: Id[]
  readonly weight: number
}

/** Two peers whose loads differ by less than this share of the mean count as even, so that a repeat moves nothing. */
const toleratedShare = 0.05
const passesMax = 20

/** Returns the voters of each partition, with the leader first. Their number and their spread over zones never fall. */
export function plan<Id>(peers: readonly PlanPeer<Id>[], partitions: readonly PlanPartition<Id>[]): Id[][] {
  const weights = weightsOf(partitions)
  const drafts = partitions.map((each, at) => ({ ...each, voters: [...each.voters], weight: weights[at] as number }))
  spreadReplicas(peers, drafts)
  spreadLeaders(peers, drafts)
  return drafts.map(({ voters }) => voters)
}

/** Returns the largest change that the plan makes to a peer's load, as a share of the mean load. */
export function changeOf<Id>(
  peers: readonly PlanPeer<Id>[],
  partitions: readonly PlanPartition<Id>[],
  planned: readonly Id[][],
): number {
  const weights = weightsOf(partitions)
  const loadsWith = (votersAt: (at: number) => readonly Id[] | undefined) =>
    loadsOf(
      peers,
      weights.map((weight, at) => ({ weight, voters: votersAt(at) ?? [] })),
    )
  const [before, after] = [loadsWith((at) => partitions[at]?.voters), loadsWith((at) => planned[at])]
  const changes = peers.map(({ id }) => Math.abs((before.get(id) ?? 0) - (after.get(id) ?? 0)))
  return Math.max(0, ...changes) / (meanOf([...before.values()]) || 1)
}

/** An empty partition weighs a tenth of the mean size, so that empty partitions are spread too. */
function weightsOf(partitions: readonly { bytes: number }[]): number[] {
  const floor = 1 + meanOf(partitions.map(({ bytes }) => bytes)) / 10
  return partitions.map(({ bytes }) => bytes + floor)
}

function loadsOf<Id>(
  peers: readonly PlanPeer<Id>[],
  partitions: readonly { voters: readonly Id[]; weight: number }[],
): Map<Id, number> {
  const loads = new Map(peers.map(({ id }) => [id, 0]))
  for (const { voters, weight } of partitions)
    for (const voter of voters) if (loads.has(voter)) loads.set(voter, (loads.get(voter) as number) + weight)
  return loads
}

/** Moves replicas, largest first, while a move brings the loads of two peers closer together. */
function spreadReplicas<Id>(peers: readonly PlanPeer<Id>[], drafts: readonly Draft<Id>[]): void {
  const loads = loadsOf(peers, drafts)
  const loadOf = (peer: Id) => loads.get(peer) ?? 0
  const zones = new Map(peers.map(({ id, zone }) => [id, zone]))
  const tolerated = toleratedShare * meanOf([...loads.values()])
  const open = peers.filter(({ isFull }) => !isFull).map(({ id }) => id)
  const moveOne = ({ voters, weight }: Draft<Id>, targets: readonly Id[]): boolean => {
    for (const from of voters.toSorted((a, b) => loadOf(b) - loadOf(a))) {
      const crowdOf = (peer: Id) =>
        voters.filter((each) => each !== from && zones.get(each) !== undefined && zones.get(each) === zones.get(peer))
          .length
      const [to] = targets
        .filter((peer) => !voters.includes(peer) && crowdOf(peer) <= crowdOf(from))
        .sort((a, b) => loadOf(a) - loadOf(b))
      // The margin keeps rounding errors and tiny differences in size from swapping two peers' loads.
      if (to === undefined || loadOf(from) - loadOf(to) <= Math.max(1.1 * weight, tolerated)) continue
      voters[voters.indexOf(from)] = to
      loads.set(from, loadOf(from) - weight).set(to, loadOf(to) + weight)
      return true
    }
    return false
  }
  const movable = drafts.filter(({ isFixed }) => !isFixed).sort((a, b) => b.weight - a.weight)
  // Moves to peers that already store the records come first, because they copy nothing.
  for (const draft of movable)
    moveOne(
      draft,
      open.filter((peer) => draft.holders.includes(peer)),
    )
  for (let pass = 0; pass < passesMax; pass++) if (movable.filter((draft) => moveOne(draft, open)).length === 0) return
}

/** Passes leaderships along chains of voters, until no chain leads to a peer that has at least two fewer. */
function spreadLeaders<Id>(peers: readonly PlanPeer<Id>[], drafts: readonly Draft<Id>[]): void {
  const led = new Map(peers.filter(({ isFull }) => !isFull).map(({ id }) => [id, new Set<Draft<Id>>()]))
  const countOf = (peer: Id) => led.get(peer)?.size ?? 0
  const give = (draft: Draft<Id>, to: Id) => {
    led.get(draft.voters[0] as Id)?.delete(draft)
    draft.voters.sort((a, b) => Number(b === to) - Number(a === to))
    led.get(to)?.add(draft)
  }
  for (const draft of drafts) {
    const leader = draft.isFixed ? draft.voters[0] : draft.voters.find((voter) => led.has(voter))
    if (leader !== undefined) give(draft, leader)
  }
  const relieve = (start: Id): boolean => {
    // A breadth-first search. For each peer that it reaches, the map has the partition that the peer would take.
    const reached = new Map<Id, Draft<Id> | undefined>([[start, undefined]])
    for (const [peer] of reached)
      for (const draft of led.get(peer) ?? [])
        for (const voter of draft.isFixed ? [] : draft.voters) {
          if (reached.has(voter) || !led.has(voter)) continue
          reached.set(voter, draft)
          if (countOf(voter) > countOf(start) - 2) continue
          for (let to = voter, taken = reached.get(to); taken !== undefined; taken = reached.get(to)) {
            const from = taken.voters[0] as Id
            give(taken, to)
            to = from
          }
          return true
        }
    return false
  }
  for (const busy = [...led.keys()]; busy.length > 0; ) {
    busy.sort((a, b) => countOf(a) - countOf(b))
    if (!relieve(busy.at(-1) as Id)) busy.pop()
  }
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length)
}
