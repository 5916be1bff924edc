/** Draws a mixed cluster: a few servers, and visitors that come and go. A visitor runs in memory, or is a guest. */
import type { FaultEvent } from './fault/kinds.ts'
import type { PeerPlan, Plan } from './plan.ts'
import { Rng } from './world/random.ts'

const visitorsMax = 10

export function isServer({ ephemeral, role }: PeerPlan): boolean {
  return !ephemeral && role !== 'guest'
}

export function drawMixedPeers(seed: number): PeerPlan[] {
  const random = new Rng(`${seed}/shape`)
  const names = Array.from({ length: random.pick([1, 2, 3, 3, 5]) }, (_, at) => `p${at}`)
  const servers = names.map((name) => ({ name, join: names.filter((other) => other !== name) }))
  // Prefer few visitors, because those runs are faster.
  const visitors = Array.from({ length: 1 + Math.floor(visitorsMax * random.float() ** 2) }, (_, at): PeerPlan => {
    const kinds = [
      { ephemeral: true },
      { ephemeral: true },
      { role: 'guest' },
      { role: 'guest', ephemeral: true },
    ] as const
    return { name: `v${at}`, join: random.sample(names, random.int(1, names.length)), ...random.pick(kinds) }
  })
  return [...servers, ...visitors]
}

/** Half of the clusters run with `neverAlone`. Most visitors are killed or lose power once, and return. */
export function withVisits(plan: Plan, { hasFaults }: { hasFaults: boolean }): Plan {
  const random = new Rng(`${plan.seed}/visits`)
  const mixed = { neverAlone: random.chance(0.5) }
  const leaving = plan.peers.filter((peer) => hasFaults && !isServer(peer) && random.chance(0.7))
  const visits = leaving.map(({ name }): FaultEvent => {
    const at = random.int(plan.safetyMs >> 3, plan.safetyMs)
    const forMs = Math.min(plan.safetyMs - at, random.int(100, 5_000))
    return { kind: random.pick(['kill', 'kill', 'power'] as const), at, forMs, peer: name }
  })
  return { ...plan, mixed, timeline: [...plan.timeline, ...visits].sort((a, b) => a.at - b.at) }
}
