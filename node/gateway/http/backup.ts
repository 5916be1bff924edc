/** Streams a backup of the peer. */
import type { Readable } from 'node:stream'
import { GrapevineError } from '../../base/errors.ts'
import type { Peer } from '../../base/types.ts'
import { type Route, route } from './route.ts'

export function backupRoute(peer: Peer & { archive?(): Promise<Readable> }): Route {
  return route({
    method: 'POST',
    path: '/v1/backup',
    summary:
      'Streams a backup of the peer, for `grapevine restore`. If the backup fails midway, the connection is closed.',
    answers: 'a gzip-compressed tar file',
    handle: async ({ reply }) => {
      if (peer.archive === undefined) throw new GrapevineError('ApiFailed', 'this peer has no backups', { status: 501 })
      const archive = await peer.archive()
      // The client may have disconnected by now. An archive that is never read would keep its files open.
      if (reply.raw.destroyed) archive.destroy()
      return reply.type('application/gzip').send(archive)
    },
  })
}
