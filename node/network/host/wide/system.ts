/** The parts of the real network that only a cluster across the internet needs. The libraries load on first use. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { getNetConfig } from '@libp2p/utils'
import type { WideArea } from '../../../base/ports.ts'

export const systemWideArea: WideArea = {
  relayLibrary: () => import('@libp2p/circuit-relay-v2'),
  webSockets: async () => (await import('./websocket.ts')).boundedWebSockets,
  async probe(address, signal) {
    const { host, port } = getNetConfig(address) as { host: string; port: number }
    const socket = connect({ host, port }).on('error', () => undefined)
    try {
      await once(socket, 'connect', { signal })
    } finally {
      socket.destroy()
    }
  },
}
