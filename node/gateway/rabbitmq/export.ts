/** Exports the definitions of a cluster in RabbitMQ's format, which `import.ts` can read. */

import type { Peer } from '../../base/types.ts'
import { anybody } from '../../broker/permissions.ts'
import { brokerOf } from '../contract.ts'
import { Objects } from './objects.ts'
import { globalParametersOf, permissionsOf, topicPermissionsOf, usersOf } from './parameters.ts'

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
  return {
    ...definitions,
    global_parameters: globalParametersOf(broker),
    users: usersOf(broker),
    permissions: permissionsOf(broker),
    topic_permissions: topicPermissionsOf(broker),
  }
}
