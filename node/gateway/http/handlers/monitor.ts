/** Handles the routes for metrics and health checks. */
import type { Peer } from '../../../base/types.ts'
import type { monitorApi } from '../api/monitor.ts'
import type { Handlers } from '../route.ts'

export function monitorHandlers(peer: Peer): Handlers<typeof monitorApi> {
  return {
    'GET /metrics': () => peer.metrics(),
    'GET /healthz': () => ({ status: 'ok' }),
    'GET /readyz': async ({ reply }) => {
      // A peer that cannot describe itself is not ready, whatever the reason.
      const { state, friends } = await peer.status().catch(() => ({ state: 'closed' as const, friends: 0 }))
      if (state !== 'open') reply.code(503)
      return { state, friends }
    },
  }
}
