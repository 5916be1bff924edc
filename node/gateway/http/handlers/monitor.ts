/** Handles the routes for metrics and health checks. */
import type { Peer } from '../../../base/types.ts'
import type { monitorApi } from '../api/monitor.ts'
import type { Handlers } from '../route.ts'

/** A probe waits this long for a peer that has nearly caught up. */
const catchUpMs = 3_000

type Monitored = Peer & { isCaughtUp?(waitMs: number): Promise<boolean> }

export function monitorHandlers(peer: Monitored): Handlers<typeof monitorApi> {
  const readiness = async () => {
    const isCaughtUp = (await peer.isCaughtUp?.(catchUpMs)) !== false
    const { state, friends } = await peer.status()
    return { state: state === 'open' && !isCaughtUp ? 'catching-up' : state, friends }
  }
  return {
    'GET /metrics': () => peer.metrics(),
    'GET /healthz': () => ({ status: 'ok' }),
    'GET /readyz': async ({ reply }) => {
      // A peer that cannot describe itself is not ready, whatever the reason.
      const { state, friends } = await readiness().catch(() => ({ state: 'closed', friends: 0 }))
      if (state !== 'open') reply.code(503)
      return { state, friends }
    },
  }
}
