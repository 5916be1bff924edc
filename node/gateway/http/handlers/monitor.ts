/** Handles the routes for metrics and health checks. */
import type { Peer } from '../../../base/types.ts'
import type { monitorApi } from '../api/monitor.ts'
import type { Handlers } from '../route.ts'

/** A probe waits this long for a peer that has nearly caught up. */
const catchUpMs = 3_000

type Monitored = Peer & { isCaughtUp?(waitMs: number): Promise<boolean> }

export function monitorHandlers(peer: Monitored): Handlers<typeof monitorApi> {
  const describe = async (readyStates: readonly string[]) => {
    const isCaughtUp = (await peer.isCaughtUp?.(catchUpMs)) !== false
    const { state, friends } = await peer.status()
    return { state: readyStates.includes(state) && !isCaughtUp ? 'catching-up' : state, friends }
  }
  const readiness = async (reply: { code(status: number): unknown }, readyStates: readonly string[]) => {
    // A peer that cannot describe itself is not ready, whatever the reason.
    const answer = await describe(readyStates).catch(() => ({ state: 'closed', friends: 0 }))
    if (!readyStates.includes(answer.state)) reply.code(503)
    return answer
  }
  return {
    'GET /metrics': () => peer.metrics(),
    'GET /healthz': () => ({ status: 'ok' }),
    'GET /readyz': ({ reply }) => readiness(reply, ['open']),
    'GET /readyz/consumers': ({ reply }) => readiness(reply, ['open', 'full']),
  }
}
