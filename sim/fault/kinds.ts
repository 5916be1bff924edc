/**
 * The table of all fault kinds. Scenarios, plans, `--faults`, the judges and mutation testing all read this table. To
 * add a kind, append an entry to `faults`, and add a method to `target.ts` if the fault needs a new action.
 */
import { z } from 'zod'
import { anyDuration, duration, linkShape, size, whole } from '../scenario/measure.ts'
import { type Find, refs, sides } from '../scenario/refs.ts'
import type { LinkQuality } from '../world/network.ts'
import { type StateDamage, stateDamages } from '../world/state.ts'
import { churn } from './churn.ts'
import { type Drawing, type Entry, type Flags, fault, type SimulatedFault } from './fault.ts'
import { cutOf, drawPartition, forEachPair, type Partition } from './network.ts'
import { routerRestart } from './router.ts'
import type { End, SimulatedTarget, Target } from './target.ts'
import { zoneOutage } from './zone.ts'

interface OnePeer {
  peer: string
}
interface TwoSides {
  a: string[]
  b: string[]
}

const onePeer = refs.transform((peers) => (find: Find) => each(find(peers)))
const twoSides = sides.transform(([a, b]) => (find: Find) => [{ a: find(a, 0), b: find(b, 1) }])
const drawPeer = ({ peer }: Drawing): OnePeer => ({ peer })
const drawSides = ({ some }: Drawing): TwoSides => ({ a: some(), b: some() })

export const faults = {
  partition: fault<Partition>({
    scenario: z
      .union([sides, z.strictObject({ from: refs, to: refs }), z.strictObject({ ring: refs })], {
        error: 'takes two sides as [left, right], { from, to } for one direction, or { ring }',
      })
      .transform((cut) => (find) => {
        if (Array.isArray(cut)) return [{ shape: 'halves', a: find(cut[0], 0), b: find(cut[1], 1) }]
        if ('ring' in cut) return [{ shape: 'ring', a: find(cut.ring, 'ring'), b: [] }]
        return [{ shape: 'oneway', a: find(cut.from, 'from'), b: find(cut.to, 'to') }]
      }),
    draw: drawPartition,
    begin: (target, event) => target.cut(cutOf(event)),
    flags: { losesData: false, hitsAll: false, disturbs: 'links', real: true },
  }),
  reset: fault<TwoSides>({
    scenario: twoSides,
    draw: drawSides,
    begin: (target, event) => forEachPair(event, (a, b) => target.reset(a, b)),
    flags: { losesData: false, hitsAll: false, disturbs: 'links', real: true },
  }),
  halfopen: fault<TwoSides>({
    scenario: twoSides,
    draw: drawSides,
    begin: (target, event) => forEachPair(event, (a, b) => target.silence(a, b)),
    flags: { losesData: false, hitsAll: false, disturbs: 'links', real: true },
  }),
  pause: fault<OnePeer>({
    scenario: onePeer,
    draw: drawPeer,
    begin: (target, { peer }) => target.pause(peer),
    flags: { losesData: false, hitsAll: true, disturbs: 'process', real: true },
  }),
  kill: fault<OnePeer>({
    scenario: onePeer,
    draw: drawPeer,
    begin: (target, { peer }) => target.kill(peer),
    flags: { losesData: false, hitsAll: true, disturbs: 'nothing', real: true },
  }),
  /** Kills the peers one after another. Each peer stays down for `downMs`. */
  churn: fault<{ peers: string[]; everyMs: number; downMs: number }>({
    scenario: z
      .strictObject({ peers: refs, every: duration, down: duration })
      .transform(({ peers, every, down }) => (find) => [{ peers: find(peers, 'peers'), everyMs: every, downMs: down }]),
    draw: ({ random, some }) => ({ peers: some(), everyMs: random.int(500, 5_000), downMs: random.int(10, 3_000) }),
    begin: churn,
    flags: { losesData: false, hitsAll: false, disturbs: 'nothing', real: true },
  }),
  wipe: fault<OnePeer>({
    scenario: onePeer,
    draw: drawPeer,
    begin: (target, { peer }) => target.kill(peer, (disk) => disk.wipe()),
    flags: { losesData: true, hitsAll: false, disturbs: 'nothing', real: true },
  }),
  /** Flips bits in stored files. The process is down meanwhile, unless the fault's duration is 0. */
  bitflip: fault<OnePeer & { bits: number }>({
    scenario: z.strictObject({ peer: refs, bits: whole(1, 10_000).default(1) }).transform(
      ({ peer, bits }) =>
        (find) =>
          each(find(peer, 'peer'), { bits }),
    ),
    draw: ({ random, peer, forMs }) => ({ forMs: random.chance(0.5) ? forMs : 0, peer, bits: random.int(1, 8) }),
    begin: (target, { peer, bits, forMs }) =>
      target[forMs > 0 ? 'kill' : 'harm'](peer, (disk) => {
        for (let i = 0; i < bits; i++) disk.flipBit()
      }),
    flags: { losesData: true, hitsAll: false, disturbs: 'nothing', real: true },
  }),
  truncate: fault<OnePeer & { bytes: number; files: number }>({
    scenario: z.strictObject({ peer: refs, bytes: size, files: whole(1, 100).default(1) }).transform(
      ({ peer, bytes, files }) =>
        (find) =>
          each(find(peer, 'peer'), { bytes, files }),
    ),
    draw: ({ random, peer }) => ({ peer, bytes: Math.round(100 * 1000 ** random.float()), files: random.int(1, 3) }),
    begin: (target, { peer, bytes, files }) => target.kill(peer, (disk) => disk.cutEnds(files, bytes)),
    flags: { losesData: true, hitsAll: false, disturbs: 'nothing', real: true },
  }),
  fulldisk: fault<OnePeer & { spareBytes: number }>({
    scenario: z.strictObject({ peer: refs, spare: size.default(0) }).transform(
      ({ peer, spare }) =>
        (find) =>
          each(find(peer, 'peer'), { spareBytes: spare }),
    ),
    draw: ({ random, peer }) => ({ peer, spareBytes: random.int(0, 5_000) }),
    begin: (target, { peer, spareBytes }) => target.fillDisk(peer, spareBytes),
    flags: { losesData: false, hitsAll: false, disturbs: 'disk', real: true },
  }),
  delay: fault<{ from: string[]; to: string[]; quality: Partial<LinkQuality> }>({
    scenario: z
      .strictObject({ from: refs, to: refs, ...linkShape })
      .transform(({ from, to, delay, jitter, bandwidth, loss }) => (find) => {
        const quality = {
          ...(delay === undefined ? {} : { delayMs: delay }),
          ...(jitter === undefined ? {} : { jitterMs: jitter }),
          ...(bandwidth === undefined ? {} : { bytesPerSecond: bandwidth }),
          ...(loss === undefined ? {} : { loss }),
        }
        return [{ from: find(from, 'from'), to: find(to, 'to'), quality }]
      }),
    draw: ({ random, some }) => {
      const [delayMs, jitterMs] = [random.int(50, 2_000), random.int(0, 1_000)]
      const quality = { delayMs, jitterMs, bytesPerSecond: random.int(20_000, 1_000_000) }
      return { from: some(), to: some(), quality }
    },
    begin: (target, { from, to, quality }) => target.slowLinks(from, to, quality),
    flags: { losesData: false, hitsAll: false, disturbs: 'links', real: false },
  }),
  power: fault<OnePeer>({
    scenario: onePeer,
    draw: drawPeer,
    begin: (target, { peer }) => target.cutPower(peer),
    flags: { losesData: false, hitsAll: true, disturbs: 'nothing', real: false },
  }),
  rollback: fault<OnePeer & { copyAgeMs: number }>({
    scenario: z.strictObject({ peer: refs, age: duration }).transform(
      ({ peer, age }) =>
        (find) =>
          each(find(peer, 'peer'), { copyAgeMs: age }),
    ),
    draw: ({ random, peer, forMs }) => {
      const longer = Math.max(forMs, 2_000)
      return { forMs: longer, peer, copyAgeMs: Math.round(longer * random.float()) }
    },
    begin: (target, { peer, copyAgeMs }) => target.rollBack(peer, copyAgeMs),
    flags: { losesData: true, hitsAll: false, disturbs: 'nothing', real: false },
  }),
  skew: fault<OnePeer & { skewMs: number }>({
    scenario: z.strictObject({ peer: refs, by: anyDuration }).transform(
      ({ peer, by }) =>
        (find) =>
          each(find(peer, 'peer'), { skewMs: by }),
    ),
    draw: ({ random, peer }) => ({ peer, skewMs: random.int(-50_000, 50_000) }),
    begin: (target, { peer, skewMs }) => target.shiftClock(peer, skewMs),
    flags: { losesData: false, hitsAll: false, disturbs: 'clock', real: false },
  }),
  slowdisk: fault<OnePeer & { operationMs: number; syncMs: number }>({
    scenario: z.strictObject({ peer: refs, operation: duration.default(1), sync: duration }).transform(
      ({ peer, operation, sync }) =>
        (find) =>
          each(find(peer, 'peer'), { operationMs: operation, syncMs: sync }),
    ),
    draw: ({ random, peer }) => ({ peer, operationMs: random.int(1, 20), syncMs: random.int(20, 2_000) }),
    begin: (target, { peer, ...timing }) => target.slowDisk(peer, timing),
    flags: { losesData: false, hitsAll: false, disturbs: 'disk', real: false },
  }),
  zone: zoneOutage,
  router: routerRestart,
  metadata: fault<OnePeer & { how: StateDamage }>({
    scenario: z.strictObject({ peer: refs, how: z.enum(stateDamages).default('flip') }).transform(
      ({ peer, how }) =>
        (find) =>
          each(find(peer, 'peer'), { how }),
    ),
    draw: ({ random, peer }) => ({ peer, how: random.pick(stateDamages) }),
    begin: (target, { peer, how }) => target.damageState(peer, how),
    flags: { losesData: true, hitsAll: false, disturbs: 'nothing', real: false },
  }),
  /** A partition in which one peer still reaches both sides. In a scenario, that is every peer on neither side. */
  bridge: fault<TwoSides>({
    scenario: twoSides,
    draw: ({ random, peer, names }) => {
      const others = names.filter((name) => name !== peer)
      const a = random.sample(others, others.length >> 1)
      return { a, b: others.filter((name) => !a.includes(name)) }
    },
    begin: (target, { a, b }) => target.cut(cutOf({ shape: 'halves', a, b })),
    flags: { losesData: false, hitsAll: false, disturbs: 'links', real: false },
  }),
}

/** The name of a fault of the simulator. */
export type FaultKind = keyof typeof faults
/** One of `realKinds`. */
export type RealKind = { [K in FaultKind]: (typeof faults)[K]['flags']['real'] extends true ? K : never }[FaultKind]
type FieldsOf<K extends FaultKind> = (typeof faults)[K] extends Entry<infer Fields> ? Fields : never

/** A fault with its start and its duration. */
export type FaultEvent = {
  [K in FaultKind]: { kind: K; at: number; forMs: number } & FieldsOf<K>
}[FaultKind]
export type RealEvent = Extract<FaultEvent, { kind: RealKind }>

/**
 * Never change this list. Plans draw these kinds from one shared random stream, in this order. Each newer kind has its
 * own stream, so that existing seeds keep producing the same runs.
 */
export const firstKinds: readonly FaultKind[] = [
  'delay',
  'reset',
  'halfopen',
  'partition',
  'pause',
  'skew',
  'kill',
  'power',
  'wipe',
  'rollback',
  'bitflip',
  'truncate',
  'slowdisk',
  'fulldisk',
  'churn',
]
/** The faults that a `Wish` can name. */
export const faultKinds: readonly FaultKind[] = [...new Set([...firstKinds, ...kindsWith(() => true)])]
/** The faults that also work with real processes. */
export const realKinds = kindsWith(({ real }) => real) as readonly RealKind[]
/** The faults that can destroy data on a disk. */
export const losesData: ReadonlySet<FaultKind> = new Set(kindsWith((flags) => flags.losesData))

export function kindsWith(test: (flags: Flags) => boolean): FaultKind[] {
  return (Object.keys(faults) as FaultKind[]).filter((kind) => test(faults[kind].flags))
}

export function flagsOf({ kind }: FaultEvent): Flags {
  return faults[kind].flags
}

export function isReal(event: FaultEvent): event is RealEvent {
  return flagsOf(event).real
}

export function beginFault(target: SimulatedTarget, event: FaultEvent): End | undefined
export function beginFault(target: Target, event: RealEvent): End | undefined
export function beginFault(target: Target, event: FaultEvent): End | undefined {
  const { begin } = faults[event.kind] as SimulatedFault<never>
  return begin(target as SimulatedTarget, event as never)
}

function each<Details>(peers: string[], details?: Details): (OnePeer & Details)[] {
  return peers.map((peer) => ({ peer, ...(details as Details) }))
}
