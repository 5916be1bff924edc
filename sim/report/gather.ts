import type { Copies } from '../copies.ts'
import type { History } from '../history.ts'
import type { Recording } from './recording.ts'

/** Event counts for each step of the run. */
export interface Activity {
  stepMs: number
  published: number[]
  confirmed?: number[]
  delivered: number[]
  peers: PeerActivity[]
}

export interface PeerActivity {
  name: string
  delivered: number[]
  /** Running totals: the distinct records that the peer received (`have`), and those published to its topics (`of`). */
  have: number[]
  of: number[]
}

export interface Histograms {
  deliveryMs: Bucket[]
  /** How many copies of the same payload a peer received. */
  copies: Bucket[]
  hops: Bucket[]
}

export interface Bucket {
  label: string
  count: number
}

const deliveryBounds = [5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 30_000, 60_000]

/** A longer or larger run gets longer steps, so that its report stays small. */
const stepsMax = 600
const peerStepsMax = 150_000

/** Divides a run into steps of whole seconds. */
export class Steps {
  readonly ms: number
  readonly #count: number

  constructor(endMs: number, peers: number) {
    this.ms = 1_000 * Math.max(1, Math.ceil(endMs / 1_000 / Math.min(stepsMax, peerStepsMax / peers)))
    this.#count = Math.ceil(endMs / this.ms) + 1
  }

  zeros(): number[] {
    return new Array<number>(this.#count).fill(0)
  }

  count(into: number[], at: number, events = 1): void {
    const step = Math.min(this.#count - 1, Math.floor(at / this.ms))
    into[step] = (into[step] ?? 0) + events
  }
}

export function activityOf(history: History, peers: readonly string[], endMs: number): Activity {
  const steps = new Steps(endMs, peers.length)
  const zeros = () => steps.zeros()
  const count = (into: number[], at: number) => steps.count(into, at)
  const [published, confirmed, delivered] = [zeros(), zeros(), zeros()]
  for (const { at, outcome } of history.publications) {
    count(published, at)
    if (outcome?.type === 'confirmed') count(confirmed, outcome.at)
  }
  for (const { fresh, deliveries } of history.readings)
    if (!fresh) for (const { at } of deliveries) count(delivered, at)
  const each = peers.map((name): PeerActivity => {
    const own = { name, delivered: zeros(), have: zeros(), of: zeros() }
    const topics = new Map<string, number>()
    const seen = new Set<number>()
    for (const { peer, topic, fresh, openedAt, deliveries } of history.readings) {
      if (peer !== name) continue
      topics.set(topic, Math.min(openedAt, topics.get(topic) ?? Number.POSITIVE_INFINITY))
      for (const { at, id } of deliveries) {
        if (!fresh) count(own.delivered, at)
        if (id === undefined || seen.has(id)) continue
        seen.add(id)
        count(own.have, at)
      }
    }
    for (const { topic, at } of history.publications) {
      const openedAt = topics.get(topic)
      if (openedAt !== undefined) count(own.of, Math.max(at, openedAt))
    }
    accumulate(own.have)
    accumulate(own.of)
    return own
  })
  return { stepMs: steps.ms, published, confirmed, delivered, peers: each }
}

export function histogramsOf(history: History, copies: Copies): Histograms {
  const times: number[] = []
  for (const { fresh, readyAt, deliveries } of history.readings) {
    if (fresh || readyAt === undefined) continue
    for (const { id, at } of deliveries) {
      const publication = id === undefined ? undefined : history.publications[id]
      if (publication !== undefined && publication.at >= readyAt) times.push(at - publication.at)
    }
  }
  return { deliveryMs: timeBucketsOf(times), copies: bucketsOf(copies.received), hops: bucketsOf(copies.histogram) }
}

export function timeBucketsOf(times: readonly number[]): Bucket[] {
  const buckets = [...deliveryBounds, Infinity].map((_, at) => ({ label: boundText(at), count: 0 }))
  for (const ms of times) {
    const bucket = buckets.at(deliveryBounds.findIndex((bound) => ms <= bound)) as Bucket
    bucket.count++
  }
  return buckets
}

/** Labels each count with its place, from 1 on. */
export function bucketsOf(counts: readonly (number | undefined)[]): Bucket[] {
  return Array.from(counts.slice(1), (count = 0, at) => ({ label: `${at + 1}`, count }))
}

function boundText(at: number): string {
  const text = (ms: number) => (ms < 1000 ? `${ms} ms` : `${ms / 1000} s`)
  const bound = deliveryBounds[at]
  return bound === undefined ? `> ${text(deliveryBounds.at(-1) as number)}` : `≤ ${text(bound)}`
}

function accumulate(counts: number[]): void {
  for (let at = 1; at < counts.length; at++) counts[at] = (counts[at] as number) + (counts[at - 1] as number)
}

/** Adds the faults and the damage that the history of a planned run has noted. */
export function withFaults(recording: Recording, { faults, peerNotes }: History): Recording {
  const damage = peerNotes.flatMap(({ peer, at, what }) => (what === 'lost' ? [{ peer, at, what }] : []))
  return { ...recording, faults, lives: [...recording.lives, ...damage] }
}
