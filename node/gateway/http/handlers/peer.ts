/** Handles the routes for the peer and its cluster. */

import type { Readable } from 'node:stream'
import type { FastifyReply } from 'fastify'
import { GrapevineError } from '../../../base/errors.ts'
import type { Peer } from '../../../base/types.ts'
import type { peerApi } from '../api/peer.ts'
import { describeApi } from '../openapi.ts'
import type { Handlers } from '../route.ts'

export function peerHandlers(peer: Peer & { archive?(isWhole: boolean): Promise<Readable> }): Handlers<typeof peerApi> {
  const backUp = async (reply: FastifyReply, isWhole: boolean) => {
    if (peer.archive === undefined) throw new GrapevineError('ApiFailed', 'this peer has no backups', { status: 501 })
    const archive = await peer.archive(isWhole)
    // The client may have disconnected by now. An archive that is never read would keep its files open.
    if (reply.raw.destroyed) archive.destroy()
    reply.type('application/gzip')
    return archive
  }
  return {
    'GET /v1/status': () => peer.status(),
    'GET /v1/friends': () => peer.friends(),
    'GET /v1/topics': () => peer.topics(),
    'GET /v1/inventory': ({ query }) => peer.inventory(query),
    'GET /v1/mesh': ({ query }) => peer.mesh(query),
    'GET /v1/why': ({ query: { id, timeoutMs } }) => peer.why(id, { timeoutMs }),
    'GET /v1/openapi.json': () => describeApi(),
    'GET /v1/peers': () => peer.peers(),
    'POST /v1/peers/remove': ({ body: { peer: name, ...options } }) => peer.removePeer(name, options),
    'GET /v1/peers/balance': () => peer.balance(),
    'POST /v1/peers/rebalance': ({ body }) => peer.rebalance(body),
    'GET /v1/shortfalls': () => peer.shortfalls(),
    'GET /v1/secret': () => peer.secret.status(),
    'POST /v1/secret/rotate': ({ body }) => peer.secret.rotate(body),
    'POST /v1/secret/invite': ({ body }) => peer.secret.invite(body),
    'POST /v1/backup': ({ reply }) => backUp(reply, false),
    'POST /v1/backup/cluster': ({ reply }) => backUp(reply, true),
  }
}
