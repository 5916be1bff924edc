import { limits } from '../../base/limits.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { Application } from '../../broker/application.ts'
import { Broker } from '../../broker/broker.ts'
import { Connections } from '../../broker/connections.ts'
import { Endpoints } from '../../broker/endpoints.ts'
import { Inventory } from '../../broker/inventory.ts'
import { storedSizes } from '../../broker/namespace-contents.ts'
import { MeshNamespaces } from '../../broker/namespaces.ts'
import { Parameters } from '../../broker/parameters.ts'
import { Pressure } from '../../broker/pressure.ts'
import { Scheduler } from '../../broker/schedules.ts'
import { MeshTenants } from '../../broker/tenants.ts'
import { Usage } from '../../broker/usage.ts'
import { MeshUsers } from '../../broker/users.ts'
import { MeshSecret } from '../../cluster/secret/secret.ts'
import { Membership } from '../mesh/membership.ts'
import { Mesh } from '../mesh/mesh.ts'
import { describeRecord } from '../mesh/record-info.ts'
import { findPeer } from '../mesh/removal.ts'
import { type Assembly, type MessagingModules, type Modules, modulesOf, type NetworkModules } from './assembly.ts'
import { describeProcess } from './describe-process.ts'
import { watchDisk } from './disk-needs.ts'
import { assembleForwarding } from './forwarding.ts'
import { assembleMessaging } from './messaging.ts'
import { assembleNetwork } from './network.ts'
import { assemblePushes } from './pushes.ts'
import { noteFacts } from './registry-entries.ts'
import { separationOf } from './separation.ts'

/** How long the events from the peer's start are buffered for the application's first listener. */
const earlyEventsMs = 1_000

export async function assemble(assembly: Assembly): Promise<void> {
  const network = await assembleNetwork(assembly)
  const modules = { ...network, ...assembleMessaging(assembly, network) }
  // `Pressure` reads this peer's card when the disk changes, so the card must change first.
  watchDisk(assembly, modules)
  assembly.modules = withAdministration(assembly, modules)
  noteFacts(assembly.modules)
  await resume(assembly, assembly.modules)
}

function withAdministration(assembly: Assembly, modules: NetworkModules & MessagingModules): Modules {
  const { options, ports, events, peer, onClose } = assembly
  const { clock, random } = ports
  const { store, host, presence, entries, exchange, calls, members, friends, sync } = modules
  const { placement, topics, logs } = modules
  const { view } = modules
  const tell = view.write
  const registryFetched = () => topics.joined().then(() => exchange.level())
  const known = () => [...presence.cards()].map((card) => card.peer)
  const mesh = new Mesh({
    friends,
    clock,
    known,
    describePeer: () => peer.about(),
    describeRecord: (feed, index) => describeRecord(feed, index, { me: host.id, placement, sync, logs }),
  })
  const membership = new Membership({
    ...modules,
    me: host.id,
    state: store.state,
    clock: host.clock,
    isExcluded: (id) => modules.gate?.keyring.excluded.includes(id) === true,
    level: registryFetched,
    events,
    onLimit: events.onLimit,
    drain: () => peer.drain(),
    onRemoved: () => {
      events.emit({ type: 'removed' })
      // Close in a later turn, so that listeners receive the event before closing ends their iteration.
      clock.after(0, () => void peer.close().catch(clock.tasks.reporting('close a removed peer')))
    },
  })
  onClose(() => membership.close())
  const mayHaveHadUsers = () => modules.damage.mayHaveHadUsers
  const users = new MeshUsers({
    registry: entries,
    random,
    clock,
    view,
    tell,
    registryFetched,
    mayHaveHadUsers,
  })
  onClose(() => users.close())
  const others = () => known().filter((id) => id !== host.id && presence.card(id)?.role !== 'guest')
  const connections = new Connections({ me: host.id, calls, clock, others })
  const { tenancy } = users.accounts
  const usage = new Usage({
    tenancy,
    connections,
    clock: host.clock,
    load: ports.load,
    isDelivering: () => modules.topics.traffic.hasDelivered(limits.fairDeliveringMs),
    stored: () => storedSizes(modules),
  })
  onClose(() => usage.close())
  const isRunning = (peer: PeerId) => !members.isUnreachable(peer) && !logs.hasLost(peer)
  const isHeardOf = (peer: PeerId) => logs.remotes?.isHeardByOthers(peer) === true
  const endpoints = new Endpoints({ me: host.id, registry: entries, presence, isRunning, isHeardOf, tell })
  const latestOutageAt = () => {
    const silenceAt = clock.now() - (logs.remotes?.calmMs() ?? Number.POSITIVE_INFINITY)
    return members.cards().reduce((latest, { run = 0 }) => Math.max(latest, run), silenceAt)
  }
  const namespaces: MeshNamespaces = new MeshNamespaces({ ...modules, users, tell, clock, scheduler: () => scheduler })
  const hasNamespace = (name: string) => namespaces.has(name)
  const parameters = new Parameters(entries, users.accounts, view)
  const pushes = assemblePushes(assembly, modules, users)
  const inventory = new Inventory({
    pushes,
    ...modules,
    me: host.id,
    clock,
    connections,
    tenancy,
    others: () => others().filter((id) => !members.isUnreachable(id)),
    describePeer: () => describeProcess(assembly, modules, pressure),
  })
  const pressure = new Pressure({
    space: store.space,
    members,
    presence,
    clock,
    memory: ports.memory,
    heap: ports.heap,
    collectGarbage: ports.collectGarbage,
    memoryBytesMax: options.maxMemoryBytes,
    onLimit: events.onLimit,
  })
  onClose(() => pressure.close())
  const administration = { pressure, parameters, inventory, users, connections, tenancy, usage, hasNamespace }
  const forwarding = () => modulesOf(assembly)
  const parts = { ...modules, ...administration, pushes, clock, random, endpoints, events, latestOutageAt, forwarding }
  const scheduler: Scheduler = new Scheduler({
    parts,
    registry: entries,
    tell,
  })
  onClose(() => scheduler.close())
  const application = new Application(parts, scheduler)
  const allParts = { ...parts, namespaces, scheduling: () => ({ scheduler, application }) }
  const broker = new Broker(allParts)
  return {
    ...modules,
    ...assembleForwarding(assembly, allParts, broker),
    mesh,
    membership,
    broker,
    pushes,
    scheduler,
    application,
    namespaces,
    tenants: new MeshTenants(users, namespaces),
    secret: new MeshSecret({
      ...modules,
      me: host.id,
      clock: host.clock,
      wallClock: clock,
      random,
      addresses: () => host.addresses(),
      caughtUp: () => exchange.current(),
      find: (name, among) => findPeer(name, among, 'without'),
    }),
  }
}

/** Resumes the work that the peer was doing before it last stopped, and starts to look for other peers. */
async function resume(assembly: Assembly, modules: Modules): Promise<void> {
  const { options, ports, events, onClose } = assembly
  const { store, members, friends, placement, routing, temporary, queues, logs, membership } = modules
  await membership.catchUp.load()
  await placement.resume(store.state)
  for (const [topic] of placement.held()) modules.subjects.onHeld(topic)
  await logs.start()
  await members.join()
  // On a full disk, the setting still takes effect, and is saved later.
  if (options.neverAlone !== undefined) await modules.secondDisk.set(options.neverAlone).catch(expecting(...diskErrors))
  membership.departure.look()
  // Finish any deletion of a topic that a crash interrupted.
  await placement.onDeleted()
  // If the peer crashed, the registry can still have entries for its old temporary queues and their bindings.
  routing.temporary.withdrawLeftovers()
  temporary.withdrawLeftovers()
  modules.requests.withdrawLeftovers()
  modules.commits.start()
  modules.importer.start()
  modules.scheduler.start()
  queues.rules.start()
  modules.pushes.start()
  for (const topic of options.carry) {
    // `FolderInvalid` means that this topic's directory holds another topic's records. That is reported as an event,
    // and must not prevent the other topics from starting.
    await placement.carry(topic, 'carried').catch(expecting('FolderInvalid'))
  }
  for (const address of options.join) friends.join(address)
  await discover(assembly, modules)
  modules.joining.start()
  onClose(modules.presence.onChange(modules.pair.look))
  modules.pair.look()
  membership.catchUp.resume()
  const forgetting = ports.clock.after(earlyEventsMs, () => events.stream.forget())
  onClose(() => forgetting.cancel())
  modules.subjectLogs.start()
  await modules.links.start()
  onClose(() => modules.pair.closeIfNeeded())
}

async function discover(assembly: Assembly, modules: Modules): Promise<void> {
  const { host, friends, gate } = modules
  assembly.discoveries = assembly.discovery(host, gate?.keyring.mesh ?? '', separationOf(assembly, modules))
  for (const discovery of assembly.discoveries) {
    const self = { id: host.id, addresses: host.addresses() }
    await discovery.start(self, (peer, addresses) => friends.found(peer, addresses))
    assembly.onClose(() => discovery.stop())
  }
}
