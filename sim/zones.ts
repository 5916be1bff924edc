/** Divides the peers of a plan into three zones, if the plan has a fault of the kind `zone`. */
import type { FaultEvent } from './fault/kinds.ts'
import type { Plan } from './plan.ts'
import { Rng } from './world/random.ts'

type Outage = Extract<FaultEvent, { kind: 'zone' }>

const zones = ['a', 'b', 'c']

/** Each zone gets at least one member with a disk. A cluster with fewer than three such members gets no zones. */
export function withZones(plan: Plan): Plan {
  const others = plan.timeline.filter(({ kind }) => kind !== 'zone')
  if (others.length === plan.timeline.length) return plan
  const random = new Rng(`${plan.seed}/zones`)
  const lasting = plan.peers.filter(({ ephemeral, role }) => !ephemeral && role !== 'guest')
  if (lasting.length < zones.length) return { ...plan, timeline: others }
  const firsts = random.sample(lasting, zones.length)
  const peers = plan.peers.map((peer) => ({ ...peer, zone: zones[firsts.indexOf(peer)] ?? random.pick(zones) }))
  const widen = (outage: Outage): Outage => {
    const { zone } = peers.find(({ name }) => name === outage.peers[0]) ?? {}
    return { ...outage, peers: peers.filter((peer) => peer.zone === zone).map(({ name }) => name) }
  }
  const timeline = plan.timeline.map((event) => (event.kind === 'zone' ? widen(event) : event))
  if (others.length > 0) return { ...plan, peers, timeline }
  // The cluster must survive the loss of a zone wherever it has put the copies, so the atlas must not help.
  const { damage: _, ...rest } = plan
  return { ...rest, peers, timeline: longOutage(timeline[0] as Outage, plan, random) }
}

/**
 * A run without other faults loses one zone until the faults end, so that `check/zones.ts` can judge the two remaining
 * zones. In half of these runs, the zone also loses its disks.
 */
function longOutage(outage: Outage, { safetyMs }: Plan, random: Rng): FaultEvent[] {
  const at = Math.round(safetyMs * (0.4 + 0.1 * random.float()))
  const span = { at, forMs: safetyMs - at }
  const wipes = random.chance(0.5) ? outage.peers.map((peer): FaultEvent => ({ kind: 'wipe', ...span, peer })) : []
  return [{ ...outage, ...span }, ...wipes]
}

/** Returns the outage if the only fault of the plan is the loss of one of at least three zones. */
export function soleOutage({ peers, timeline, workload }: Plan): Outage | undefined {
  const [first, ...rest] = timeline
  if (first?.kind !== 'zone' || workload.hostile.length > 0) return undefined
  const isPart = (event: FaultEvent) =>
    event.kind === 'wipe' && event.at === first.at && first.peers.includes(event.peer)
  const lost = new Set(peers.filter(({ name }) => first.peers.includes(name)).map(({ zone }) => zone))
  const all = new Set(peers.map(({ zone }) => zone))
  return rest.every(isPart) && lost.size === 1 && all.size >= zones.length && !all.has(undefined) ? first : undefined
}
