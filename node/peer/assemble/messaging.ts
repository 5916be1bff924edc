import { sendErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { commitsTopic, hasWildcard, isOwn, schedulesTopic } from '../../base/wire/topic.ts'
import { MeshSchemas } from '../../broker/schemas.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { Commits } from '../../messaging/commit/commits.ts'
import { Groups } from '../../messaging/group/groups.ts'
import { PatternGroups } from '../../messaging/group/pattern/pattern-groups.ts'
import { Logs } from '../../messaging/log/logs.ts'
import { EarlySends } from '../../messaging/queue/early-sends.ts'
import { NameRace } from '../../messaging/queue/name-race.ts'
import { Policies } from '../../messaging/queue/policies.ts'
import { Queues } from '../../messaging/queue/queues.ts'
import { Requests } from '../../messaging/queue/requests.ts'
import { TemporaryQueues } from '../../messaging/queue/temporary/queues.ts'
import { DeadLetters } from '../../messaging/routing/dead-letters.ts'
import { Routing } from '../../messaging/routing/routing.ts'
import { Subjects } from '../../messaging/subject/subjects.ts'
import { ReplicaPlacement } from '../../messaging/topic/placement.ts'
import { SchemaGate } from '../../messaging/topic/schema-gate.ts'
import { Topics } from '../../messaging/topic/topics.ts'
import { ZoneCopy } from '../../messaging/topic/zone-copy.ts'
import { type Assembly, type MessagingRooms, type NetworkRooms, roomsOf } from './assembly.ts'

export function assembleMessaging(assembly: Assembly, network: NetworkRooms): MessagingRooms {
  const { options, ports, events, onClose } = assembly
  const { clock, random, meter } = ports
  const { store, key, hybrid, retainsSince, host, presence, absences, entries, exchange, registry } = network
  const { queueRegistry, pulses, calls, members, claims, friends, sync } = network
  const isHere = (peer: PeerId) => absences.isHere(peer)
  const tell = (entry: Entry) => exchange.publish(entry)
  const onMisbehaved = (peer: PeerId, reason: string) => friends.misbehaved(peer, reason)
  const placement = new ReplicaPlacement({
    me: host.id,
    store,
    sync,
    presence,
    friends,
    zoneCopy: new ZoneCopy({ me: host.id, members }),
    registry,
    clock,
    keep: options.keep,
    retention: options.retention,
    retainsSince,
    bytesMax: ports.disk.bytesMax,
    onCarrying: (topic, because) => {
      if (!isOwn(topic)) events.emit({ type: 'carrying', topic, because })
      else if (topic === commitsTopic) commits.onStored()
      else if (topic === schedulesTopic) assembly.rooms?.scheduler.onStored()
      else subjects.onHeld(topic)
    },
    onReleased: (topic) => {
      if (topic === commitsTopic) commits.onStored()
      events.emit({ type: 'released', topic })
    },
    onLimit: events.onLimit,
  })
  onClose(() => placement.close())
  const joins = options.join.length + options.names.length > 0
  const gate: SchemaGate = new SchemaGate({
    registry: entries,
    tell,
    judgeOf: async (namespace) => (await schemas.in(namespace)).values,
  })
  const topics = new Topics({
    gate,
    me: host.id,
    key,
    state: store.state,
    isMemory: ports.disk.isMemory === true,
    sync,
    presence,
    placement,
    registry,
    clock,
    random,
    hybrid,
    meter,
    confirmTimeoutMs: options.confirmTimeoutMs,
    syncEveryMs: options.syncEveryMs,
    onStorageError: events.onStorageError,
    onLimit: events.onLimit,
    discovers: options.discover || joins || friends.remembersAny,
    joins,
    joinAddresses: () => friends.joins().map(({ address }) => address),
    friendIds: () => friends.ids(),
    mayReachJoin: () => friends.mayReachJoin(),
    group: (topic, name, asked, codec) =>
      (hasWildcard(topic) ? patternGroups : groups).group(topic, name, asked, codec),
    respond: (topic, codec, handler, asked) => requests.respond(topic, codec, handler, asked),
  })
  onClose(() => topics.close())
  const groups = new Groups({
    me: host.id,
    topics,
    placement,
    sync,
    registry,
    presence,
    pulses,
    clock,
    random,
    onMisbehaved,
    onLimit: events.onLimit,
    deadLettersOf: (member) => queues.deadOf(member),
    recovery: () => commits.recovery,
    sendDeadLetter: (...dead) => deadLetters.sendOfGroup(...dead),
  })
  onClose(() => groups.close())
  const patternGroups = new PatternGroups({
    clock,
    groups,
    topics,
    placement,
    deadLettersOf: (member) => queues.deadOf(member),
  })
  onClose(() => patternGroups.close())
  const met = async () => {
    await topics.joined()
    await exchange.level()
  }
  const routing: Routing = new Routing({
    me: host.id,
    registry: entries,
    topicRegistry: registry,
    topics,
    clock,
    isHere,
    temporary: () => temporary,
    rules: () => queues.rules,
    tell,
    met,
  })
  onClose(() => routing.autoDeletion.close())
  const policies = new Policies(entries, tell)
  const race = new NameRace({ claims, members, clock: host.clock })
  onClose(() => race.close())
  const bindings = routing.temporary
  const temporary = new TemporaryQueues({
    me: host.id,
    clock,
    random,
    registry: entries,
    topics,
    topicRegistry: registry,
    placement,
    bindings,
    race,
    policies,
    onDead: (...dead) => void deadLetters.send(...dead).catch(clock.tasks.reporting('move a dead letter', sendErrors)),
    runOf: (peer) => (peer === host.id ? presence.self().run : absences.runOf(peer)),
    givesReceipts: (peer) => presence.card(peer)?.storage !== undefined,
    onLimit: events.onLimit,
    isHere,
    tell,
  })
  onClose(() => temporary.close())
  onClose(presence.onChange((peer) => absences.onCard(peer)))
  onClose(presence.onChange((peer) => temporary.onCard(peer)))
  const earlySends = new EarlySends({
    clock: host.clock,
    confirmTimeoutMs: options.confirmTimeoutMs,
    isNew: () => exchange.isNew,
    met: () => topics.searched().then(() => exchange.level()),
  })
  const queues: Queues = new Queues({
    earlySends,
    me: host.id,
    groups,
    topics,
    placement,
    registry: entries,
    queueRegistry,
    members,
    calls,
    race,
    policies,
    clock,
    steady: host.clock,
    random,
    bindings: routing.queues,
    isTemporary: (name) => temporary.has(name),
    isHere,
    tell,
    met: () => topics.joined().then(() => exchange.current()),
    firstSync: exchange.firstSync,
    onDead: (...dead) => deadLetters.send(...dead),
    onForwarding: () => deadLetters.forward(),
  })
  onClose(() => queues.rules.close())
  onClose(() => earlySends.release())
  const deadLetters: DeadLetters = new DeadLetters({ topics, queues, routing, clock })
  const requests = new Requests({ me: host.id, groups, topics, clock, random })
  onClose(() => requests.close())
  const logs = new Logs({
    host,
    key,
    store,
    isMemory: ports.disk.isMemory === true,
    syncEveryMs: options.syncEveryMs,
    registry: entries,
    topicRegistry: registry,
    placement,
    topics,
    onDeadLetter: (to) => queues.rules.catalog.addKind(to, 'dead-letters'),
    deadLettersIn: (name) => queues.openWithCurrentSettings(name),
    routing,
    sync,
    presence,
    members,
    claims,
    roundTrips: network.roundTrips,
    calls,
    friends,
    hybrid,
    clock,
    random,
    tell,
    met,
    awaited: () => exchange.awaited(),
    onStorageError: events.onStorageError,
    onMisbehaved,
  })
  onClose(() => logs.close())
  onClose(() => logs.bindings.close())
  const schemas: MeshSchemas = new MeshSchemas({ logs, gate, met: () => queues.rules.catalog.refresh() })
  const subjects: Subjects = new Subjects({
    ...network,
    me: host.id,
    clock,
    random,
    placement,
    topics,
    race,
    bytesMax: ports.disk.bytesMax,
    onLimit: events.onLimit,
    tell,
    met,
    publish: (...message) => roomsOf(assembly).broker.publishToSubject(...message, { isExempt: true }),
    deleteQueue: async (queue) => {
      await queues.rules.catalog.refresh()
      if (queues.rules.catalog.has(queue)) await groups.deleteQueue(queue)
    },
  })
  onClose(() => subjects.close())
  const commits: Commits = new Commits({
    me: host.id,
    clock: host.clock,
    wallTime: () => clock.now(),
    random,
    topics,
    placement,
    registry,
    isHere: (peer) => !members.isUnreachable(peer) && isHere(peer),
    openQueue: async (name) => {
      const { catalog } = queues.rules
      if (name === schedulesTopic) return roomsOf(assembly).scheduler.member().receipts
      if (!catalog.has(name)) await catalog.refresh()
      return catalog.has(name) ? (await queues.openWithCurrentSettings(name)).member.receipts : undefined
    },
  })
  onClose(() => commits.close())
  const rooms = { placement, topics, groups, patternGroups, routing, policies, temporary, queues, requests, logs }
  return { ...rooms, earlySends, subjects, schemas, commits }
}
