import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Broker } from '../../broker/broker.ts'
import type { DefinitionParts } from '../../broker/definitions/kind.ts'
import { SubjectLogs } from '../../broker/forward/subject-logs.ts'
import { Links } from '../../broker/link/links.ts'
import { anybody } from '../../broker/permissions.ts'
import { Leases } from '../../messaging/forward/task-leases.ts'
import type { Assembly, Modules, NetworkModules } from './assembly.ts'

export function assembleForwarding(
  { options, ports, events, onClose }: Assembly,
  modules: DefinitionParts & NetworkModules,
  broker: Broker,
): Pick<Modules, 'subjectLogs' | 'links'> {
  const { host, claims, key } = modules
  const leases = new Leases(claims, host.id, ports.random)
  const parts = {
    ...modules,
    steady: host.clock,
    leases,
    enter: (namespace: string) => broker.enter(anybody, namespace),
  }
  const subjectLogs = new SubjectLogs(parts)
  const { linkListen: listen, linkAnnounce: announce, link: invites } = options
  const links = new Links(
    { ...parts, subjectLogs },
    { ports, key, listen, announce, invites, emit: (event) => events.emit(event) },
  )
  // Returning the messages needs other peers, which may be gone.
  onClose(() => waitAtMost(host.clock, limits.tasksCloseMs, Promise.all([subjectLogs.close(), links.close()])))
  return { subjectLogs, links }
}
