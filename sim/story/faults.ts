/**
 * Chooses the faults of a story: at random, or from a given list. A fault's `at` counts only the time during which
 * faults play, so one list covers several calls of `playFaults()`.
 */
import { invalidOption } from '../../node/base/validate.ts'
import { drawFaults, type Span } from '../fault/draw.ts'
import { type FaultEvent, type FaultKind, faults, kindsWith } from '../fault/kinds.ts'
import type { SimPeer } from '../world/peer.ts'
import { Rng } from '../world/random.ts'

/** The kinds of random faults, or the exact faults to play. */
export type FaultChoice = readonly FaultKind[] | readonly FaultEvent[]

/** A kind that is listed more often is drawn more often. Crashes find the most bugs in workers. */
const usualKinds: readonly FaultKind[] = [
  'kill',
  'kill',
  'kill',
  'power',
  'power',
  'pause',
  'partition',
  'partition',
  'reset',
  'halfopen',
  'delay',
]
/** Other kinds destroy data, and only the atlas of a plan knows how much of that a cluster must survive. */
const harmlessKinds = kindsWith(({ losesData }) => !losesData)

const faultsMin = 6
const faultsMax = 16
/**
 * A worker may be done in half a second, or work all the time. So most seeds spread their faults over a logarithmic
 * scale of time, on which the first second gets half of them. The other seeds spread them evenly.
 */
const logarithmicShare = 0.75
const earliestMs = 50
/**
 * A job moves to another worker only after some seconds of silence, and the first worker then still runs it. So some
 * seeds have one long outage instead, which no crash cuts short.
 */
const outage = { share: 0.4, kinds: ['pause', 'pause', 'pause', 'partition'], msMin: 9_000, msMax: 15_000 } as const
/** The numbers above are for this time. A longer time gets more faults, by the square root. */
export const usualFaultsMs = 20_000

export class StoryFaults {
  /** The faults that were chosen so far, by their time. */
  readonly chosen: FaultEvent[] = []
  playedMs = 0
  readonly #seed: number | string
  readonly #choice: FaultChoice | undefined

  constructor(seed: number | string, choice: FaultChoice | undefined) {
    this.#seed = seed
    this.#choice = choice
  }

  /** Returns the faults of the next `forMs`, with times that count from now. */
  next(peers: readonly SimPeer[], forMs: number): FaultEvent[] {
    const fromMs = this.playedMs
    const choice = this.#choice
    const events = isList(choice)
      ? choice.filter(({ at }) => at >= fromMs && at < fromMs + forMs)
      : this.#draw(choice, peers, forMs)
    for (const event of events) checkPeers(event, peers)
    this.chosen.push(...events)
    this.playedMs += forMs
    return events.map((event) => ({ ...event, at: event.at - fromMs }))
  }

  /** Throws if the story has ended without giving the option `faults` its effect. */
  checkPlayed(): void {
    const choice = this.#choice
    if (choice === undefined || choice.length === 0) return
    if (this.playedMs === 0) throw invalidOption('faults', 'had no effect: await `world.playFaults()` in the story')
    const late = isList(choice) ? choice.find(({ at }) => at >= this.playedMs) : undefined
    if (late === undefined) return
    const problem = `has a fault at ${late.at} ms, but faults played for only ${this.playedMs} ms`
    throw invalidOption('faults', `${problem}: pass a larger \`forMs\` to \`world.playFaults()\``)
  }

  #draw(kinds: readonly FaultKind[] | undefined, peers: readonly SimPeer[], forMs: number): FaultEvent[] {
    const seed = `${this.#seed}/${this.playedMs}`
    const random = new Rng(`${seed}/density`)
    const count = Math.ceil(random.int(faultsMin, faultsMax) * Math.max(1, Math.sqrt(forMs / usualFaultsMs)))
    const isLogarithmic = random.chance(logarithmicShare) && forMs > earliestMs
    const timeOf = (at: number) => (isLogarithmic ? Math.floor(earliestMs * (forMs / earliestMs) ** (at / forMs)) : at)
    const span = { names: peers.map(({ name }) => name), safetyMs: forMs, warmUpMs: 0, count }
    return (drawOutage(seed, kinds ?? usualKinds, span) ?? drawFaults(seed, kinds ?? usualKinds, span))
      .filter((event) => kinds !== undefined || !erasesMemory(event, peers))
      .map((event) => ({ ...event, at: this.playedMs + Math.min(timeOf(event.at), forMs - 1) }))
      .sort((a, b) => a.at - b.at)
  }
}

function drawOutage(seed: string, wanted: readonly FaultKind[], span: Span): FaultEvent[] | undefined {
  const random = new Rng(`${seed}/outage`)
  const kinds = outage.kinds.filter((kind) => wanted.includes(kind))
  if (kinds.length === 0 || span.safetyMs < outage.msMax || !random.chance(outage.share)) return undefined
  const forMs = random.int(outage.msMin, outage.msMax)
  const [event] = drawFaults(seed, kinds, { ...span, count: 1 })
  return event && [{ ...event, at: random.int(0, span.safetyMs - forMs), forMs }]
}

export function isList(choice: FaultChoice | undefined): choice is readonly FaultEvent[] {
  return choice?.every((fault) => typeof fault !== 'string') ?? false
}

/** Throws `InvalidOption` unless all entries are kinds, or all are complete faults. */
export function checkFaults(choice: FaultChoice): void {
  if (isList(choice)) for (const event of choice) checkEvent(event)
  else for (const kind of choice) checkKind(kind)
}

function checkKind(kind: FaultKind): void {
  if (harmlessKinds.includes(kind)) return
  const problem = Object.hasOwn(faults, kind) ? 'which destroys data' : 'which is not a kind of fault'
  throw invalidOption('faults', `has ${JSON.stringify(kind)}, ${problem}: the kinds are ${harmlessKinds.join(', ')}`)
}

/** Compares the fault with a drawn fault of its kind, because the table of faults has no other list of the fields. */
function checkEvent(event: FaultEvent): void {
  checkKind(event?.kind)
  const names = ['p0', 'p1', 'p2']
  const [example] = drawFaults(1, [event.kind], { names, safetyMs: usualFaultsMs })
  const shapeOf = (fault: object | undefined) =>
    Object.entries(fault ?? {})
      .map(([field, value]) => `${field} ${Array.isArray(value) ? 'list' : typeof value}`)
      .sort()
      .join()
  if (shapeOf(event) === shapeOf(example) && event.at >= 0 && event.forMs >= 0) return
  throw invalidOption('faults', `has ${JSON.stringify(event)}: write it like ${JSON.stringify(example)}`)
}

function checkPeers(event: FaultEvent, peers: readonly SimPeer[]): void {
  const names = peers.map(({ name }) => name)
  const named: string[] = 'peer' in event ? [event.peer] : Object.values(event).filter(Array.isArray).flat()
  const unknown = named.find((name) => !names.includes(name))
  if (unknown !== undefined) throw invalidOption('faults', `names ${unknown}, but the peers are ${names.join(', ')}`)
}

/** No guarantee covers the data of a peer without a disk that crashes. */
function erasesMemory(event: FaultEvent, peers: readonly SimPeer[]): boolean {
  if (event.kind !== 'kill' && event.kind !== 'power') return false
  return peers.some(({ name, options }) => name === event.peer && options.ephemeral)
}
