/** Shared by all judges: see docs/architecture/simulator.md, "How the simulator judges a run". */
import { limits, type PeerId, type TopicStatus } from '../../node/index.ts'
import type { Entry } from '../../node/registry/entry.ts'
import { type FaultEvent, flagsOf } from '../fault/kinds.ts'
import type { FaultNote, History, Publication, Reading } from '../history.ts'
import type { Plan } from '../plan.ts'
import { isDeleted } from './deletions.ts'

/** `deletion`: what was deleted stays deleted; `crash`: an uncaught error; `expected`: an expectation of a scenario. */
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
  | 'deletion'
  | 'crash'
  | 'expected'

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
  /** @deprecated The name of `views` in release a641435. Both are the same map. */
  sights: Map<string, PeerView>
  files: Map<string, ReadonlySet<string>>
  peakInFlight: number
}

/** Evidence at the start of a run. */
export function emptyEvidence(plan: Plan, history: History): Evidence {
  const views = new Map<string, PeerView>()
  return { plan, history, views, sights: views, files: new Map(), peakInFlight: 0 }
}

export interface Judge {
  /** Violations that nothing later can repair. */
  verdict(): Violation[]
  /** Conditions that must still come true before the run ends. */
  pending(): string[]
}

const namedMax = 5

export function some<T>(items: readonly T[], text: (item: T) => string): string[] {
  const named = items.slice(0, namedMax).map(text)
  return items.length > namedMax ? [...named, `… and ${items.length - namedMax} more like it`] : named
}

export function isStored(publication: Publication): boolean {
  return publication.outcome?.type === 'confirmed' || publication.outcome?.type === 'stored'
}

/** Whether nobody need have the record: it may be lost, or was deleted on purpose. */
export function isExempt(evidence: Evidence, publication: Publication): boolean {
  return mayBeLost(evidence, publication) || isDeleted(evidence.history, publication)
}

/** True if its publisher lost data since the call of `publish`, and so did as many others as it had copies. */
function mayBeLost({ plan, history }: Evidence, { at, peer, outcome }: Publication): boolean {
  const copies = outcome?.type === 'confirmed' || outcome?.type === 'stored' ? outcome.copies : 0
  // A hostile peer may confirm a copy and never serve it.
  const losers = new Set(dishonest(plan))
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

export function pausesOf({ faults }: History, peer: string): FaultNote[] {
  return faults.filter(({ event }) => isPause(event) && event.peer === peer)
}

export function isPause(event: FaultEvent): event is Extract<FaultEvent, { peer: string }> {
  return flagsOf(event).disturbs === 'process' && 'peer' in event
}

export function present({ plan, history }: Evidence): Reading[] {
  return history.readings.filter(
    ({ fresh, from, endedAt, peer }) => fresh && from === 'earliest' && endedAt === undefined && isHonest(plan, peer),
  )
}

/** Publications in feeds that may be forked: carriers stop at different places in these. */
export function forkable({ plan, history }: Evidence): Set<number> {
  const { amnesic = [] } = plan.workload
  if (amnesic.length === 0) return new Set()
  return new Set(history.publications.filter(({ peer }) => amnesic.includes(peer)).map(({ id }) => id))
}

/** Publications after a lost batch of their feed: no other peer can verify them, so they stay on damaged disks. */
export function unverifiable(evidence: Evidence): Set<number> {
  const { history } = evidence
  const damaged = new Map<string, number>()
  for (const { peer, at, what } of history.peerNotes) if (what === 'lost') damaged.set(peer, at)
  if (damaged.size === 0) return new Set()
  const elsewhere = new Set<number>()
  for (const reading of history.readings)
    if (reading.fresh && !damaged.has(reading.peer)) for (const id of reading.got.keys()) elsewhere.add(id)
  const alone = history.publications.filter(
    (publication) =>
      !elsewhere.has(publication.id) &&
      (damaged.get(publication.peer) ?? -1) >= publication.at &&
      (!isStored(publication) || mayBeLost(evidence, publication)),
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

/** By peer: when it gave up damaged places, after `repairWaitMs`, or at any time if its clock was set. */
export function givenUp({ plan, history }: Evidence): Map<string, number[]> {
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
