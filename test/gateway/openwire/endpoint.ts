/** Peers in this process that serve OpenWire on free ports of loopback. */

import type { Peer } from '../../../node/base/types.ts'
import { type OpenWireOptions, serveOpenWire } from '../../../node/openwire.ts'
import { friendly, meshOf } from '../../helper/mesh.ts'
import type { TestTools } from '../../helper/suite.ts'
import { Client, type ClientOptions } from './client.ts'

type Use = TestTools['use']

export interface Endpoint {
  peer: Peer
  address: string
  connect(options?: ClientOptions): Promise<Client>
}

export async function endpointOf(use: Use, options: OpenWireOptions): Promise<Endpoint> {
  const { address } = use(await serveOpenWire({ listen: '127.0.0.1:0', ...options }))
  const connect = async (given?: ClientOptions) => {
    const client = await Client.connect(address, given)
    use(() => client.socket.destroy())
    return client
  }
  return { peer: options.peer, address, connect }
}

export async function threeEndpoints(use: Use): Promise<[Endpoint, Endpoint, Endpoint]> {
  const [a, b, c] = await meshOf(use, 3)
  await Promise.all([a, b, c].map((peer) => friendly(peer, 2)))
  return Promise.all([endpointOf(use, { peer: a }), endpointOf(use, { peer: b }), endpointOf(use, { peer: c })])
}

/** Resolves with the exception that a request is refused with. */
export function refusalOf(request: Promise<unknown>): Promise<string> {
  return request.then(
    () => 'accepted',
    (error: Error) => error.message,
  )
}
