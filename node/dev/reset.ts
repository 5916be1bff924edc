/** Empties a running cluster. */
import { expecting } from '../base/tasks.ts'
import type { Peer } from '../base/types.ts'
import { defaultNamespace } from '../base/wire/namespace.ts'
import type { Broker } from '../broker/broker.ts'
import { CoordinatorRefused } from '../broker/logs.ts'
import type { MeshNamespaces } from '../broker/namespaces.ts'
import { parameterKinds } from '../broker/parameters.ts'
import { anybody } from '../broker/permissions.ts'
import { defaultTenant } from '../broker/tenancy.ts'
import { brokerOf } from '../gateway/contract.ts'

export async function empty(peer: Peer): Promise<void> {
  const broker = brokerOf(peer, 'dev')
  // Schedules come first, because they would fill the queues again.
  for (const { id } of await peer.schedules.list()) await peer.schedules.cancel(id)
  for (const { name } of await peer.namespaces.list()) {
    await deleteKafkaGroups(broker, name)
    if (name === defaultNamespace) await (peer.namespaces as MeshNamespaces).clear(name)
    else await peer.namespaces.delete(name, { force: true })
  }
  for (const { name } of await peer.tenants.list())
    if (name !== defaultTenant) await peer.tenants.delete(name, { force: true })
  for (const kind of parameterKinds)
    for (const { names } of broker.parameters.list(kind)) await broker.parameters.set(kind, names)
  for (const { name } of await peer.users.list()) await peer.users.remove(name)
}

/** A group with members stays. It loses its offsets with its topics. */
async function deleteKafkaGroups(broker: Broker, namespace: string): Promise<void> {
  const { coordinator } = broker.enter(anybody, namespace)
  const isInUse = (error: unknown) => error instanceof CoordinatorRefused
  for (const { group } of await coordinator.groups())
    await coordinator.forGroup(group, 'deleteGroup', {}).catch(expecting(isInUse))
}
