/** Generates the random plan of a run from a seed. The ranges are guesses about which conditions expose bugs. */

import { drawFaults, drawLapses } from './fault/draw.ts'
import type { FaultEvent } from './fault/kinds.ts'
import { focusOn } from './focus.ts'
import type { PeerPlan, Plan, Strain, Wish, WorkloadKind } from './plan.ts'
import { withRouters } from './routers.ts'
import { drawAnyPeers, drawMixedPeers, isServer, survivableInMemory, withVisits } from './shape.ts'
import { drawWorkload } from './workload/draw.ts'
import { addStrictQueue } from './workload/gateway/draw.ts'
import type { KafkaPlan } from './workload/kafka/draw.ts'
import { drawIsolation, pulsarTimeoutMs } from './workload/pulsar/draw.ts'
import { Rng } from './world/random.ts'
import { withZones } from './zones.ts'

const KiB = 1024
const secondsUsual = 60
/** The workloads that use queues, or groups on topics. */
const lending: readonly WorkloadKind[] = ['group', 'queue', 'fifo', 'gateways', 'selectors', 'commits', 'jobs']
/** The minimum and maximum number of peers, for workloads that do not use the default range. */
const peerRanges: Partial<Record<WorkloadKind, [number, number]>> = {
  names: [2, 9],
  rebalance: [4, 6],
  gateways: [3, 5],
  selectors: [3, 4],
  commits: [3, 4],
  jobs: [3, 4],
  kafka: [3, 5],
  shares: [3, 5],
  mqtt: [3, 5],
  sharing: [3, 5],
  metadata: [3, 5],
}
/** The time limit for recovery after the faults: twice the longest back-off, stall or repair wait in limits.ts. */
const livenessMs = 120_000

/** Faults begin after this time, or after a third of a short run, so that they hit a cluster that has formed. */
const warmUpMs = 10_000
/** The share of runs without a warm-up, which test faults during the start. */
const coldShare = 0.15

/** Lets a short run remove the messages of subjects. */
const subjectStrain: { strain: Strain } = { strain: { bounds: { segmentBytesMin: 4 * KiB, subjectSweepMs: 2_000 } } }

/** Generates a plan from a seed. `wish` fixes parts of the plan, such as the number of peers. */
export function drawPlan(seed: number, wish: Wish = {}): Plan {
  const random = new Rng(`${seed}/plan`)
  // Prefer small clusters, because they expose as many bugs as large clusters and run faster.
  const drawnPeers = 3 + Math.floor(18 * random.float() ** 2)
  const range = wish.workload?.map((kind) => peerRanges[kind]).find((each) => each !== undefined)
  const starting = range && new Rng(`${seed}/starting`).int(...range)
  const { shape = wish.peers === undefined && wish.focus === undefined ? 'any' : 'equal', damage = 'survivable' } = wish
  if (shape !== 'equal' && wish.peers !== undefined) throw new RangeError(`the shape ${shape} draws its own peers`)
  const safetyMs = (wish.seconds ?? secondsUsual) * 1000
  const peers = {
    any: () => drawAnyPeers(seed, { peersMin: range?.[0] ?? 2, safetyMs }),
    equal: () => drawPeers(random, wish.peers ?? starting ?? drawnPeers),
    mixed: () => drawMixedPeers(seed),
  }[shape]()
  // The atlas cannot keep a peer without a disk from losing its data.
  if (damage === 'survivable' && shape === 'equal') for (const peer of peers) delete peer.ephemeral
  // A majority outlasts the isolation of one peer only in a cluster of three servers.
  const mayIsolate = shape === 'equal' || (shape === 'any' && peers.filter(isServer).length >= 3)
  const quality = {
    delayMs: random.int(1, 40),
    jitterMs: random.int(0, 40),
    bytesPerSecond: Math.round(1e6 * 50 ** random.float()),
  }
  const kinds = wish.workload ?? drawKinds(random)
  const names = peers.map(({ name }) => name)
  const workload = drawWorkload(seed, kinds, peers, safetyMs)
  const warmsUp = !new Rng(`${seed}/warm-up`).chance(coldShare)
  const span = { names, safetyMs, ...(warmsUp && { warmUpMs: Math.min(warmUpMs, safetyMs / 3) }) }
  const cuts =
    !mayIsolate || !workload.gateways ? [] : addStrictQueue(new Rng(`${seed}/strict`), workload.gateways, span)
  // Quorum and FIFO queues promise a majority only in a cluster of three members.
  if (cuts.length > 0 && peers.filter(({ role }) => role !== 'guest').length < 3)
    for (const peer of peers) delete peer.role
  if (workload.pulsar && mayIsolate) cuts.push(...drawIsolation(new Rng(`${seed}/isolation`), workload.pulsar, span))
  const drawn = wish.faults === 'none' ? [] : drawFaults(seed, wish.faults, span)
  if (wish.faults !== 'none' && (wish.faults?.includes('partition') ?? true)) drawn.push(...cuts)
  const faults = drawn.filter(({ kind }) => !wish.without?.includes(kind))
  // Runs with logs have no disk rollbacks, because consensus cannot tolerate a voter that forgets its promises.
  const lends = lending.some((kind) => kinds.includes(kind))
  const logs = workload.logs ?? workload.names ?? workload.kafka ?? workload.metadata ?? workload.pulsar
  const hasLogs = logs !== undefined || lends || kinds.includes('sharing') || Boolean(workload.groups?.length)
  const isAllowed = ({ kind }: FaultEvent) => kind !== 'rollback' || !hasLogs
  const timeline = [...faults, ...drawLapses(seed, workload, span)].filter(isAllowed).sort((a, b) => a.at - b.at)
  // With `expectPeers`, peers must agree even if faults hit during startup, so move the first two faults there.
  if (workload.names?.expectsPeers) for (const event of timeline.slice(0, 2)) event.at = Math.floor(event.at / 20)
  const blackout = wish.faults !== 'none' && random.chance(0.6)
  const strain =
    kinds.includes('log') || workload.kafka || kinds.includes('sharing') || kinds.includes('pulsar')
      ? drawLeases(new Rng(`${seed}/leases`), workload.kafka)
      : lends
        ? drawStrain(new Rng(`${seed}/strain`))
        : kinds.includes('mqtt')
          ? subjectStrain
          : drawSegments(new Rng(`${seed}/segments`))
  const plan: Plan = { seed, peers, quality, ...strain, workload, timeline, safetyMs, livenessMs, blackout }
  if (damage === 'survivable') plan.damage = damage
  if (workload.pulsar && kinds.length === 1)
    plan.strain = { ...plan.strain, bounds: { ...plan.strain?.bounds, confirmTimeoutMs: pulsarTimeoutMs } }
  const journal = drawJournal(new Rng(`${seed}/journal`))
  if (journal) plan.strain = { ...plan.strain, bounds: { ...plan.strain?.bounds, ...journal } }
  if (new Rng(`${seed}/saturation`).chance(1 / 3)) plan.strain = { ...plan.strain, isSaturated: true }
  if (wish.focus !== undefined) return focusOn(wish.focus, plan)
  if (shape === 'equal') return withRouters(withZones(plan))
  const whole: Plan = shape === 'mixed' ? { ...withRouters(withZones(plan)), mixed: true } : survivableInMemory(plan)
  return wish.faults === 'none' ? whole : withVisits(whole)
}

/** Makes half of the runs use the journal, which a peer otherwise does only with many busy logs. */
function drawJournal(random: Rng): Strain['bounds'] {
  if (random.chance(0.5)) return undefined
  return { directSyncsMax: random.pick([0, 0, 1]), journalBytesMax: random.pick([8, 64, 4_096]) * KiB }
}

/** Randomly lowers the limits of queues and groups, because a one-minute run would never reach the real limits. */
function drawStrain(random: Rng): { strain?: Strain } {
  const strain: Strain = {}
  if (random.chance(0.6)) {
    strain.bounds = {
      groupAheadRecords: random.pick([1, 8, 4_000]),
      groupSpansPerWriteMax: random.pick([1, 4, 2_000]),
      groupTrimChanges: random.pick([10, 100]),
      queuePagesPerWriteMax: random.pick([1, 64]),
      queueCompactBytesMin: random.pick([1, 65_536]) * KiB,
      segmentBytesMax: random.pick([2, 8, 1_024]) * KiB,
    }
  }
  if (random.chance(0.5)) strain.pauses = { share: 0.1, maxMs: random.pick([10, 60]) }
  return Object.keys(strain).length === 0 ? {} : { strain }
}

/**
 * Lowers the limits of logs. Short leases cause more leader changes, and small segments let a short run remove old
 * records.
 */
function drawLeases(random: Rng, kafka: KafkaPlan | undefined): { strain?: Strain } {
  const logLeaseMs = random.pick([1_000, 2_000, 5_000])
  const bounds = {
    logLeaseMs,
    logReturnMs: random.pick([200, 1_000]),
    logAbsentMs: random.pick([5_000, 60_000]),
    segmentBytesMax: random.pick([2, 8, 1_024]) * KiB,
    logCompactBytesMin: random.pick([2, 16]) * KiB,
    logRemovalMsMin: random.pick([1_000, 10_000]),
    logBasePieceBytes: random.pick([0.5, 4, 512]) * KiB,
    logCheckpointAfterBytes: random.pick([8, 64, 16_384]) * KiB,
    ...(kafka && { coordinatorSessionMs: 4_000, kafkaSessionMsMin: 4_000 }),
    ...(kafka?.shares && { kafkaShareLeaseMs: random.pick([2_000, 10_000]) }),
  }
  return { strain: { bounds } }
}

/** Lowers the segment size in half of the runs. */
function drawSegments(random: Rng): { strain?: Strain } {
  return random.chance(0.5) ? { strain: { bounds: { segmentBytesMax: random.pick([1, 4, 32]) * KiB } } } : {}
}

function drawPeers(random: Rng, count: number): PeerPlan[] {
  const names = Array.from({ length: count }, (_, at) => `p${at}`)
  return names.map((name, at) => {
    const earlier = names.slice(0, at)
    const join = at === 0 ? names.slice(1, 2) : random.sample(earlier, random.int(1, 2))
    const peer: PeerPlan = { name, join }
    if (random.chance(0.3)) peer.skewMs = random.int(-20_000, 20_000)
    if (random.chance(0.3)) peer.driftPerMille = random.int(-5, 5)
    if (at > 0 && random.chance(0.03) && at > 1) peer.ephemeral = true
    if (at > 1 && random.chance(0.05)) peer.role = 'guest'
    return peer
  })
}

function drawKinds(random: Rng): WorkloadKind[] {
  const kinds: WorkloadKind[] = ['pubsub']
  if (random.chance(0.25)) kinds.push('bulk')
  if (random.chance(0.4)) kinds.push('durable')
  if (random.chance(0.4)) kinds.push('latecomer')
  if (random.chance(0.15)) kinds.push('large')
  if (random.chance(0.1)) kinds.push('hostile')
  if (random.chance(0.1)) kinds.push('amnesia')
  return kinds
}
