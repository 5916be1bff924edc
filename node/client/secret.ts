/** Implements `peer.secret` over the local API. */
import type { ClusterSecret } from '../base/types.ts'
import { checkObject } from '../base/validate.ts'
import type { RemoteOwner } from './owner.ts'

export function remoteSecret(owner: RemoteOwner): ClusterSecret {
  const post = async <T>(verb: string, options: object = {}): Promise<T> => {
    owner.assertConnected()
    checkObject('options', options)
    return owner.link.ask(`/v1/secret/${verb}`, options)
  }
  return {
    async status() {
      owner.assertConnected()
      return owner.link.ask('/v1/secret')
    },
    rotate: (options) => post('rotate', options),
    invite: (options) => post('invite', options),
  }
}
