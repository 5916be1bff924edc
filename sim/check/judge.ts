/**
 * Types and helpers for the judges. A judge checks one guarantee against the history of a run.
 * See docs/internals/simulator.md, "Judges".
 */

import type { Entry } from '../../node/cluster/registry/entry.ts'
import { limits, type PeerId, type TopicStatus } from '../../node/index.ts'
import type { History, Publication, Reading } from '../history.ts'
import type { Plan } from '../plan.ts'
import type { Coverage } from './coverage.ts'
import { isDeleted } from './deletions.ts'
import { confirmationOf, excuseOfLoss } from './durability.ts'
import { pausesOf } from './trouble.ts'

/**
 * The guarantee that a violation breaks. Besides G1 to G9, there are these:
 *
 * - `quorum`, `fifo`: such a queue keeps the promises of RabbitMQ or Amazon SQS under faults.
 * - `deletion`: deleted data stays deleted.
 * - `crash`: no error goes uncaught.
 * - `expected`: the expectations in a scenario file are met.
 */
export type PromiseName =
  | 'G1'
  | 'G2'
  | 'G3'
  | 'G4'
  | 'G5'
  | 'G6'
  | 'G7'
  | 'G8'
  | 'G9'
  | 'G10'
  | 'quorum'
  | 'fifo'
  | 'deletion'
  | 'crash'
  | 'expected'

/** A broken guarantee. */
export interface Violation {
  promise: PromiseName
  at: number
  text: string
  ids: (number | string)[]
}

export interface PeerView {
  peer: string
  id: PeerId
  friends: number
  topics: TopicStatus[]
  timers: number
  registry: ReadonlyMap<string, Entry>
}

export interface Evidence {
  plan: Plan
  history: History
  views: Map<string, PeerView>
  files: Map<string, ReadonlySet<string>>
  peakInFlight: number
}

/** The part of the evidence that exists during the faults too. */
export type Recorded = Pick<Evidence, 'plan' | 'history'>

/** Creates the empty evidence with which a run starts. */
export function emptyEvidence(plan: Plan, history: History): Evidence {
  const views = new Map<string, PeerView>()
  return { plan, history, views, files: new Map(), peakInFlight: 0 }
}

export interface Judge {
  /** Returns the safety violations, which no later event can undo. */
  verdict(): Violation[]
  /** Describes the liveness conditions that are not met yet. They must all be met before the run ends. */
  pending(): string[]
  /** Counts the cases that were judged and excused. It is called once, after the run. */
  coverage?(): Coverage[]
}

const namedMax = 5

export function some<T>(items: readonly T[], text: (item: T) => string): string[] {
  const named = items.slice(0, namedMax).map(text)
  return items.length > namedMax ? [...named, `… and ${items.length - namedMax} more like it`] : named
}

export function isStored(publication: Publication): boolean {
  return publication.outcome?.type === 'confirmed' || publication.outcome?.type === 'stored'
}

/** Returns whether the record may be missing, because it was lost with too many disks or was deleted on purpose. */
export function isExempt(evidence: Evidence, publication: Publication): boolean {
  return whyLost(evidence, publication) !== undefined || isDeleted(evidence.history, publication)
}

/** Returns the reason why a stored record may be lost. */
export function whyLost(evidence: Evidence, publication: Publication): string | undefined {
  if (!evidence.history.disks.isWatched)
    return mayBeLost(evidence, publication) ? 'too many peers lost data' : undefined
  const confirmation = confirmationOf(publication)
  return confirmation && excuseOfLoss(evidence, confirmation)
}

/**
 * With real processes, the holders of a record are unknown. All copies may be lost if the publisher has lost data since
 * the call of `publish`, and so have at least as many other peers as confirmed a copy.
 */
function mayBeLost({ plan, history }: Evidence, { at, peer, outcome }: Publication): boolean {
  const copies = outcome?.type === 'confirmed' || outcome?.type === 'stored' ? outcome.copies : 0
  // A dishonest peer counts as one that lost data, because it may confirm a copy and never serve that copy.
  const losers = new Set(dishonest(plan))
  // Losses count from the call, because a peer can lose its disk while its confirmation is still in transit.
  for (const note of history.peerNotes) if (note.what === 'lost' && note.at >= at) losers.add(note.peer)
  return losers.has(peer) && losers.size > copies
}

function dishonest({ workload: { hostile, amnesic = [] } }: Plan): string[] {
  return [...hostile, ...amnesic]
}

export function isHonest(plan: Plan, peer: string): boolean {
  return !dishonest(plan).includes(peer)
}

export function pausedMs({ history }: Evidence, peer: string, from: number, to: number): number {
  return pausesOf(history, peer).reduce(
    (sum, { at, endedAt = to }) => sum + Math.max(0, Math.min(to, endedAt) - Math.max(from, at)),
    0,
  )
}

export function present({ plan, history }: Evidence): Reading[] {
  return history.readings.filter(
    ({ fresh, from, endedAt, peer }) => fresh && from === 'earliest' && endedAt === undefined && isHonest(plan, peer),
  )
}

/** Returns the publications in feeds that may be forked. Replicas can stop at different positions in such a feed. */
export function forkable({ plan, history }: Evidence): Set<number> {
  const { amnesic = [] } = plan.workload
  if (amnesic.length === 0) return new Set()
  return new Set(history.publications.filter(({ peer }) => amnesic.includes(peer)).map(({ id }) => id))
}

/**
 * Returns the publications that may follow a lost batch in their feed. No other peer can verify these records, so they
 * remain only on damaged disks.
 */
export function unverifiable(evidence: Evidence): Set<number> {
  const { history } = evidence
  const damaged = new Map<string, number>()
  for (const { peer, at, what } of history.peerNotes) if (what === 'lost') damaged.set(peer, at)
  if (damaged.size === 0 || evidence.plan.damage === 'survivable') return new Set()
  const elsewhere = new Set<number>()
  for (const reading of history.readings)
    if (reading.fresh && !damaged.has(reading.peer)) for (const id of reading.got.keys()) elsewhere.add(id)
  const alone = history.publications.filter(
    (publication) =>
      !elsewhere.has(publication.id) &&
      (damaged.get(publication.peer) ?? -1) >= publication.at &&
      (!isStored(publication) || whyLost(evidence, publication) !== undefined),
  )
  return new Set(alone.map(({ id }) => id))
}

export function expected(evidence: Evidence): Map<string, Set<number>> {
  const { plan, history } = evidence
  const left = new Set([...unverifiable(evidence), ...forkable(evidence)])
  const byTopic = new Map<string, Set<number>>()
  const add = (topic: string, id: number) => {
    const ids = byTopic.get(topic) ?? new Set<number>()
    byTopic.set(topic, ids.add(id))
  }
  for (const publication of history.publications)
    if (isStored(publication) && isHonest(plan, publication.peer) && !isExempt(evidence, publication))
      add(publication.topic, publication.id)
  for (const reading of history.readings)
    if (reading.fresh && isHonest(plan, reading.peer))
      for (const id of reading.got.keys()) if (!left.has(id)) add(reading.topic, id)
  return byTopic
}

const driftShare = 0.1

/**
 * Returns, for each peer, the times at which it gave up on repairing damaged data. Giving up counts only after a wait
 * of `repairWaitMs`, unless a fault changed the peer's clock.
 */
export function givenUp({ plan, history }: Evidence): Map<string, number[]> {
  // A peer whose clock was changed cannot know how long it has waited.
  const skewed = new Set(plan.timeline.flatMap((event) => ('skewMs' in event ? [event.peer] : [])))
  const found = new Map<string, number>()
  const times = new Map<string, number[]>()
  for (const { peer, at, event } of history.reported) {
    if (event.type !== 'damage-found' && event.type !== 'damage-lost') continue
    const place = `${peer} ${event.file}`
    const since = found.get(place) ?? at
    if (event.type === 'damage-found') found.set(place, since)
    else if (skewed.has(peer) || at - since >= limits.repairWaitMs * (1 - driftShare))
      times.set(peer, [...(times.get(peer) ?? []), at])
  }
  return times
}

export function nameOf(reading: Reading): string {
  const { from, fresh, name } = reading
  const what = typeof from === 'number' ? `from ${from}` : fresh ? 'fresh' : (name ?? from)
  return `reading ${reading.number} (${what}) of ${reading.topic} at ${reading.peer}`
}
