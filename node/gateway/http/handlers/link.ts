/** Handles the routes for links between clusters. */
import type { Peer } from '../../../base/types.ts'
import type { linkApi } from '../api/link.ts'
import type { Handlers } from '../route.ts'

export function linkHandlers(peer: Peer): Handlers<typeof linkApi> {
  return {
    'GET /v1/links': () => peer.links.list(),
    'POST /v1/links/configure': ({ body: { name, ...settings } }) => peer.links.configure(name, settings),
    'POST /v1/links/invite': ({ body: { name, ...options } }) => peer.links.invite(name, options),
    'POST /v1/links/join': async ({ body }) => ({ name: await peer.links.join(body.invite) }),
    'POST /v1/links/accept': ({ body: { name, ...flows } }) => peer.links.accept(name, flows),
    'POST /v1/links/delete': ({ body }) => peer.links.delete(body.name),
  }
}
