/** The real port for outgoing HTTP. It loads its client with the first request. */
import { lookup } from 'node:dns/promises'
import type { Web } from '../../base/ports.ts'
import type { WebClient } from './web-client.ts'

export function systemWeb(): Web {
  let client: WebClient | undefined
  let isClosed = false
  return {
    resolve: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),
    async post(request) {
      const { WebClient } = await import('./web-client.ts')
      if (isClosed) throw new DOMException('the peer has closed', 'AbortError')
      client ??= new WebClient()
      return client.post(request)
    },
    close() {
      isClosed = true
      client?.close()
    },
  }
}
