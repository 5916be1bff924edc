/** Generates a random log, with the applications that append to it and read it. */
import type { LogChangePlan, LogPlan, PeerPlan } from '../../plan.ts'
import { holdersOf } from '../../shape.ts'
import type { Rng } from '../../world/random.ts'

export function drawLog(random: Rng, peers: readonly PeerPlan[], safetyMs: number): LogPlan {
  const lasting = holdersOf(peers).map(({ name }) => name)
  const names = peers.map(({ name }) => name)
  const writers = random.sample(lasting, random.int(1, 3))
  const plan: LogPlan = {
    name: 'ledger',
    partitions: random.pick([1, 1, 1, 3]),
    replicas: random.pick([3, 3, 3, 5]),
    keys: random.pick([2, 10, 100]),
    writers: writers.map((peer, at) => ({
      peer,
      creates: at === 0,
      startMs: at === 0 ? random.int(0, 3_000) : random.int(0, safetyMs >> 2),
      everyMs: random.pick([100, 300, 1_000]),
    })),
    readers: random.sample(names, random.int(1, Math.min(3, names.length))),
    members: random.sample(names, random.int(0, Math.min(3, names.length))),
  }
  if (random.chance(0.5)) plan.maxRecords = random.pick([20, 200])
  if (random.chance(0.5)) plan.compact = true
  if (random.chance(0.5)) plan.readFromMs = random.int(safetyMs >> 1, safetyMs)
  if (random.chance(0.4)) plan.changes = drawChanges(random, writers, safetyMs)
  return plan
}

function drawChanges(random: Rng, peers: readonly string[], safetyMs: number): LogChangePlan[] {
  return Array.from({ length: random.int(1, 3) }, () => ({
    peer: random.pick(peers),
    atMs: random.int(safetyMs >> 2, safetyMs),
    ...(random.chance(0.5) ? { compact: random.chance(0.5) } : { maxRecords: random.pick([null, 10, 50, 200]) }),
  }))
}
