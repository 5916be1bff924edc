/** Generates the random faults of a run, and their times. */
import type { WorkloadPlan } from '../plan.ts'
import { Rng } from '../world/random.ts'
import type { Drawing, Flags } from './fault.ts'
import { type FaultEvent, type FaultKind, faults, firstKinds } from './kinds.ts'

export interface Span {
  names: string[]
  safetyMs: number
  /** The time of the earliest fault. Default: 5% of `safetyMs`. */
  warmUpMs?: number
  /** How many faults to draw. Default: 2 to 40 for each minute. */
  count?: number
}

export type DrawnKinds = Record<string, { draw(drawing: Drawing): object; flags: Flags }>

interface Weather {
  unlucky: string[]
  /** If true, the run has many short faults instead of a few long faults. */
  storm: boolean
  count: number
}

/** The probability that a run includes a fault kind outside `firstKinds`. It is about the same as for a kind inside. */
const newerShare = 0.25

export function drawFaults(
  seed: number | string,
  wanted: readonly FaultKind[] | undefined,
  span: Span,
  kinds: DrawnKinds = faults,
): FaultEvent[] {
  const random = new Rng(`${seed}/timeline`)
  const isFirst = (kind: string) => (firstKinds as readonly string[]).includes(kind)
  // Use only a few kinds per run, so that each kind occurs often enough to have an effect.
  const mix = wanted?.filter(isFirst) ?? random.sample(firstKinds, random.int(2, 6))
  const weather = drawWeather(random, span)
  const draw = (stream: Rng, among: readonly string[], count: number) =>
    Array.from({ length: count }, () => drawFault(stream, stream.pick(among), kinds, span, weather)).flat()
  const first = draw(random, mix, mix.length === 0 ? 0 : weather.count)
  const newer = (wanted ?? Object.keys(kinds)).filter((kind) => !isFirst(kind))
  const others = newer.flatMap((kind) => {
    const own = new Rng(`${seed}/timeline/${kind}`)
    return wanted !== undefined || own.chance(newerShare) ? draw(own, [kind], Math.ceil(weather.count / 4)) : []
  })
  return [...first, ...others]
}

function drawWeather(random: Rng, { names, safetyMs, count }: Span): Weather {
  // Only one or two peers may lose data. Two can hold all copies of a record, unless the atlas prevents the damage.
  const unlucky = random.sample(names, random.chance(0.7) ? 1 : 2)
  const storm = random.chance(0.3)
  const perMinute = storm ? random.int(15, 40) : random.int(2, 9)
  return { unlucky, storm, count: count ?? Math.max(1, Math.round((perMinute * safetyMs) / 60_000)) }
}

function drawFault(
  random: Rng,
  kind: string,
  kinds: DrawnKinds,
  { names, safetyMs, warmUpMs }: Span,
  { unlucky, storm }: Weather,
): FaultEvent[] {
  const { draw, flags } = kinds[kind] as DrawnKinds[string]
  const first = warmUpMs === undefined ? 0.05 : warmUpMs / safetyMs
  const at = Math.round(safetyMs * (first + (0.9 - first) * random.float()))
  const forMs = Math.round(Math.min(safetyMs - at, 300 * (storm ? 15 : 100) ** random.float()))
  const one = random.pick(flags.losesData ? unlucky : names)
  const peers = flags.hitsAll && random.chance(0.15) ? names : [one]
  const some = () => random.sample(names, random.int(1, names.length))
  return peers.map((peer) => ({ kind, at, forMs, ...draw({ random, peer, names, forMs, some }) }) as FaultEvent)
}

/**
 * Generates the faults that make an amnesic peer fork its feed. The peer's disk is wiped, so it reuses sequence
 * numbers. Network partitions before and after the wipe show each branch of the fork to a different set of peers.
 */
export function drawLapses(seed: number, { amnesic = [] }: WorkloadPlan, { names, safetyMs }: Span): FaultEvent[] {
  const random = new Rng(`${seed}/lapses`)
  return amnesic.flatMap((peer): FaultEvent[] => {
    const others = names.filter((name) => name !== peer)
    const wiped = (share: number): FaultEvent => ({
      kind: 'wipe',
      at: Math.round(safetyMs * share),
      forMs: random.int(100, 3_000),
      peer,
    })
    const later = Array.from({ length: random.int(0, 2) }, () => wiped(0.5 + 0.4 * random.float()))
    if (others.length < 2) return [wiped(0.3), ...later]
    const first = random.sample(others, random.int(1, others.length - 1))
    const second = others.filter((name) => !first.includes(name))
    const lapse = wiped(0.15 + 0.2 * random.float())
    const together = (at: number, forMs: number, a: string[], b: string[]): FaultEvent => ({
      kind: 'partition',
      shape: 'halves',
      at,
      forMs,
      a: [peer, ...a],
      b,
    })
    const meetMs = Math.round(safetyMs * (0.1 + 0.2 * random.float()))
    return [together(0, lapse.at, first, second), lapse, together(lapse.at, meetMs, second, first), ...later]
  })
}
