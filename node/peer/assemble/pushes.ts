import type { MeshUsers } from '../../broker/users.ts'
import { Pushes } from '../../messaging/push/pushes.ts'
import type { Assembly, MessagingModules, NetworkModules } from './assembly.ts'

export function assemblePushes(
  assembly: Assembly,
  modules: NetworkModules & MessagingModules,
  users: MeshUsers,
): Pushes {
  const { options, ports, onClose } = assembly
  const { host, presence, members, queues, queueRegistry, view, calls } = modules
  const pushes = new Pushes({
    ...{ queues, queueRegistry, view, calls },
    clock: ports.clock,
    steady: host.clock,
    random: ports.random,
    web: ports.web,
    allowed: options.allowPush,
    peers: () => {
      const others = Array.from(presence.cards(), ({ peer }) => peer).filter((peer) => !members.isUnreachable(peer))
      return [...new Set([host.id, ...others])]
    },
    mayRead(user, namespace, name) {
      // A user of whom the registry has never heard comes from the file of a listener.
      if (users.accounts.changedAt(user) === 0) return true
      const account = users.accounts.find(user)
      return account !== undefined && (account.isAdministrator || account.may('read', namespace, name))
    },
  })
  onClose(() => pushes.close())
  return pushes
}
