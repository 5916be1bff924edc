/**
 * Draws the shape of a cluster: 1, 2, 3 or 5 members, and visitors that come and go. A visitor runs in memory, or is a
 * guest.
 */
import { type FaultEvent, flagsOf } from './fault/kinds.ts'
import type { PeerPlan, Plan } from './plan.ts'
import { Rng } from './world/random.ts'

const visitorsMax = 10

export function isServer({ ephemeral, role }: PeerPlan): boolean {
  return !ephemeral && role !== 'guest'
}

/** Returns the peers whose copies count: the servers, or else the members in memory. */
export function holdersOf(peers: readonly PeerPlan[]): PeerPlan[] {
  return peers.some(isServer) ? peers.filter(isServer) : peers.filter(({ role }) => role !== 'guest')
}

/** The members have disks or not, and start together or apart. Visitors make up the number that the workload needs. */
export function drawAnyPeers(seed: number, { peersMin, safetyMs }: { peersMin: number; safetyMs: number }): PeerPlan[] {
  const random = new Rng(`${seed}/shape`)
  const members = drawMembers(random)
  const isInMemory = random.chance(0.25)
  const startsApart = random.chance(0.4)
  const sharesMachine = (members.length === 2 || isInMemory) && random.chance(0.5)
  for (const member of members) {
    if (isInMemory) member.ephemeral = true
    if (startsApart) member.startMs = random.int(0, safetyMs >> 1)
    if (sharesMachine) member.machine = 'shared'
    if (random.chance(0.3)) member.skewMs = random.int(-20_000, 20_000)
    if (random.chance(0.3)) member.driftPerMille = random.int(-5, 5)
  }
  const visitors = drawVisitors(random, members, Math.max(0, peersMin - members.length))
  if (isInMemory) for (const visitor of visitors) Object.assign(visitor, { role: 'guest', ephemeral: true })
  return [...members, ...visitors]
}

export function drawMixedPeers(seed: number): PeerPlan[] {
  const random = new Rng(`${seed}/shape`)
  const servers = drawMembers(random)
  // Prefer few visitors, because those runs are faster.
  return [...servers, ...drawVisitors(random, servers, 1 + Math.floor(visitorsMax * random.float() ** 2))]
}

/** All members have the same list to join. */
function drawMembers(random: Rng): PeerPlan[] {
  const names = Array.from({ length: random.pick([1, 2, 3, 3, 5]) }, (_, at) => `p${at}`)
  return names.map((name) => ({ name, join: [...names] }))
}

function drawVisitors(random: Rng, members: readonly PeerPlan[], count: number): PeerPlan[] {
  const names = members.map(({ name }) => name)
  const kinds = [
    { ephemeral: true },
    { ephemeral: true },
    { role: 'guest' },
    { role: 'guest', ephemeral: true },
  ] as const
  return Array.from({ length: count }, (_, at) => ({
    name: `v${at}`,
    join: random.sample(names, random.int(1, names.length)),
    ...random.pick(kinds),
  }))
}

/** Most visitors are killed or lose power once, and return. */
export function withVisits(plan: Plan): Plan {
  const random = new Rng(`${plan.seed}/visits`)
  const holders = holdersOf(plan.peers)
  const leaving = plan.peers.filter((peer) => !holders.includes(peer) && random.chance(0.7))
  const visits = leaving.map(({ name }): FaultEvent => {
    const at = random.int(plan.safetyMs >> 3, plan.safetyMs)
    const forMs = Math.min(plan.safetyMs - at, random.int(100, 5_000))
    return { kind: random.pick(['kill', 'kill', 'power'] as const), at, forMs, peer: name }
  })
  return { ...plan, timeline: [...plan.timeline, ...visits].sort((a, b) => a.at - b.at) }
}

/** A cluster without disks must survive the loss of one of its members, and no more than that. */
export function survivableInMemory(plan: Plan): Plan {
  if (plan.peers.some(isServer)) return plan
  const members = holdersOf(plan.peers).map(({ name }) => name)
  const isLoss = (event: FaultEvent) => ['nothing', 'disk'].includes(flagsOf(event).disturbs)
  const isKill = (event: FaultEvent) => ['kill', 'power'].includes(event.kind)
  const spared = members.length > 1 ? plan.timeline.find(isKill) : undefined
  return { ...plan, blackout: false, timeline: plan.timeline.filter((event) => !isLoss(event) || event === spared) }
}
