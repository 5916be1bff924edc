/** Puts most peers of a plan behind routers for the whole run, if the plan has a fault of the kind `router`. */
import type { FaultEvent } from './fault/kinds.ts'
import type { PeerPlan, Plan } from './plan.ts'
import { Rng } from './world/random.ts'

/** At least two peers get a router, so that those peers need a relay. Between one and three peers stay reachable. */
export function withRouters(plan: Plan): Plan {
  const others = plan.timeline.filter(({ kind }) => kind !== 'router')
  if (others.length === plan.timeline.length) return plan
  const random = new Rng(`${plan.seed}/routers`)
  // Simulated connections are not encrypted, so a hostile relay could forge the bytes of honest peers.
  const candidates = plan.peers.filter(({ name, role }) => role !== 'guest' && !plan.workload.hostile.includes(name))
  const count = Math.min(random.int(1, 3), plan.peers.length - 2, candidates.length)
  if (count < 1) return { ...plan, timeline: others }
  const reachable = random.sample(candidates, count).map(({ name }) => name)
  const peers = plan.peers.map((peer): PeerPlan => {
    const at = reachable.indexOf(peer.name)
    if (at === 0) return peer
    const join = [...new Set([...peer.join, random.pick(at < 0 ? reachable : reachable.slice(0, at))])]
    return { ...peer, join, ...(at < 0 && { router: true }) }
  })
  const hidden = peers.filter(({ router }) => router).map(({ name }) => name)
  const move = (event: FaultEvent) => (event.kind === 'router' ? { ...event, peers: [random.pick(hidden)] } : event)
  return { ...plan, peers, timeline: plan.timeline.map(move) }
}
