/** The TLS listener of the HTTP API. It hands its requests to the server of the local listener. */
import type { Server } from 'node:http'
import { limits } from '../../base/limits.ts'
import { Access } from '../access.ts'
import type { Broker } from '../contract.ts'
import { createFront } from '../kit/http-front.ts'
import type { GatewayOptions } from './server.ts'

/** Throws `InvalidOption` for an invalid address or certificate, and `ListenFailed`. */
export async function listenForRemote(
  local: Server,
  { listen, tls: { cert, key } }: NonNullable<GatewayOptions['remote']>,
  broker: Broker,
): Promise<{ endpoint: string; close(): void }> {
  // `ApiLogins` checks the logins. The token works without users, so `Access` must not insist on any.
  const access = await Access.open('The API', { listen, tls: { cert, key }, anonymous: true }, broker)
  const server = createFront({ certificate: access.certificate, connectionsMax: limits.clientConnectionsMax })
  for (const event of ['request', 'upgrade']) server.on(event, (...parts) => local.emit(event, ...parts))
  const close = () => {
    access.close()
    server.close()
    server.closeAllConnections()
  }
  try {
    const address = await access.listen(server)
    access.watch(server, broker)
    return { endpoint: `https://${address}`, close }
  } catch (error) {
    close()
    throw error
  }
}
