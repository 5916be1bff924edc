/** Exports the definitions of a cluster in RabbitMQ's format, which `import.ts` can read. */

import type { Peer } from '../../base/types.ts'
import { anybody } from '../../broker/permissions.ts'
import { brokerOf } from '../contract.ts'
import { Objects } from './objects.ts'
import { parametersOf } from './quotas.ts'

/** A client that is connected to a peer in another process. The client asks that peer to perform the export. */
export interface RemoteExporter {
  exportDefinitions(): Promise<object>
}

/**
 * Returns the exchanges, durable queues, bindings, policies, limits, users and permissions of all vhosts. The result
 * contains password hashes.
 */
export async function exportDefinitions({ peer }: { peer: Peer }): Promise<object> {
  const remote = peer as Peer & Partial<RemoteExporter>
  if (remote.exportDefinitions !== undefined) return remote.exportDefinitions()
  const broker = brokerOf(peer, 'amqp')
  const objects = new Objects({ peer, broker, user: anybody })
  const definitions = await objects.definitions()
  const users = await peer.users.list()
  const { accounts } = broker.users
  return {
    ...definitions,
    parameters: parametersOf(await peer.users.quotas()),
    users: users.map(({ name, administrator }) => {
      const { algorithm = 'sha256', salted = '' } = accounts.find(name)?.password?.hash ?? {}
      const tags = administrator ? ['administrator'] : []
      return { name, password_hash: salted, hashing_algorithm: `rabbit_password_hashing_${algorithm}`, tags }
    }),
    permissions: users.flatMap(({ name, rights }) =>
      rights.map(({ namespace, configure, write, read }) => ({ user: name, vhost: namespace, configure, write, read })),
    ),
  }
}
