import { sendErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { forwardingQueue } from '../../base/wire/namespace.ts'
import { commitsTopic, hasWildcard, isLogTopic, isOwn, parseTopic, schedulesTopic } from '../../base/wire/topic.ts'
import { MeshSchemas } from '../../broker/schemas.ts'
import { UnmetOptions } from '../../broker/unmet-options.ts'
import { Commits } from '../../messaging/commit/commits.ts'
import { Groups } from '../../messaging/group/groups.ts'
import { NeededRecords } from '../../messaging/group/needed-records.ts'
import { PatternGroups } from '../../messaging/group/pattern/pattern-groups.ts'
import { appendDeadLetter } from '../../messaging/lending/dead-letter.ts'
import { Logs } from '../../messaging/log-api/logs.ts'
import { HeldSends } from '../../messaging/queue/held-sends.ts'
import { NameRace } from '../../messaging/queue/name-race.ts'
import { Policies } from '../../messaging/queue/policies.ts'
import { Queues } from '../../messaging/queue/queues.ts'
import { TemporaryQueues } from '../../messaging/queue/temporary/queues.ts'
import { Requests } from '../../messaging/request/requests.ts'
import { DeadLetters } from '../../messaging/routing/dead-letters.ts'
import { Routing } from '../../messaging/routing/routing.ts'
import type { SubjectCopies } from '../../messaging/routing/subject-copies.ts'
import { topicPrefixes } from '../../messaging/subject/parts.ts'
import { Subjects } from '../../messaging/subject/subjects.ts'
import { serveNewestTimes } from '../../messaging/topic/newest-times.ts'
import { ReplicaPlacement } from '../../messaging/topic/placement.ts'
import { SchemaGate } from '../../messaging/topic/schema-gate.ts'
import { Topics } from '../../messaging/topic/topics.ts'
import { Traffic } from '../../messaging/topic/traffic.ts'
import { ZoneCopy } from '../../messaging/topic/zone-copy.ts'
import { DeadLetterUpgrade } from '../../upgrade/dead-letters.ts'
import { Import } from '../../upgrade/import.ts'
import { QueueRuleUpgrade } from '../../upgrade/queue-rules.ts'
import { type Assembly, type MessagingModules, modulesOf, type NetworkModules } from './assembly.ts'
import { queueHostOf } from './queue-host.ts'

export function assembleMessaging(assembly: Assembly, network: NetworkModules): MessagingModules {
  const { options, ports, events, onClose } = assembly
  const { clock, random, meter } = ports
  const { store, host, presence, absences, entries, exchange, members, claims, friends } = network
  const isHere = (peer: PeerId) => absences.isHere(peer)
  const { view, secondDisk } = network
  const tell = view.write
  const base = {
    ...network,
    me: host.id,
    topicRegistry: network.registry,
    clock,
    random,
    isMemory: ports.disk.isMemory === true,
    syncEveryMs: options.syncEveryMs,
    isHere,
    tell,
    onLimit: events.onLimit,
    onStorageError: events.onStorageError,
    onMisbehaved: (peer: PeerId, reason: string) => friends.misbehaved(peer, reason),
  }
  const placement: ReplicaPlacement = new ReplicaPlacement({
    ...base,
    zoneCopy: new ZoneCopy({ me: host.id, members }),
    bytesMax: ports.disk.bytesMax,
    keep: options.keep,
    placedOf: (topic) => logs.placements.peersOf(topic),
    retention: options.retention,
    neverDrop: options.neverDrop,
    isSpared: (topic) => (isOwn(topic) ? topic.startsWith(topicPrefixes.messages) : importer.holdsMessages(topic)),
    neededFrom: (log) => needed.from(log),
    unreadFrom: (topic, among) => topics.readers.unreadFrom(topic, among),
    queuedBytes: () => logs.queues.bytes(),
    onCarrying: (topic, because) => {
      if (!isLogTopic(topic)) importer.lookSoon()
      logs.queues.wake(topic)
      if (!isOwn(topic)) events.emit({ type: 'carrying', topic, because })
      else if (isLogTopic(topic)) logs.beginTicking()
      else if (topic === commitsTopic) commits.onStored()
      else subjects.onHeld(topic)
    },
    onReleased: (topic) => {
      if (topic === commitsTopic) commits.onStored()
      events.emit({ type: 'released', topic })
    },
  })
  onClose(() => placement.close())
  serveNewestTimes({ calls: network.calls, placement })
  const joins = options.join.length + options.names.length > 0
  const gate: SchemaGate = new SchemaGate({
    registry: entries,
    view,
    tell,
    judgeOf: async (namespace) => (await schemas.in(namespace)).values,
  })
  const topics: Topics = new Topics({
    ...base,
    gate,
    traffic: new Traffic(clock),
    isQueue: (topic) => !isOwn(topic) && queues.rules.catalog.has(topic),
    refusalOf: (topic) => {
      if (isOwn(topic) && !topic.startsWith(topicPrefixes.messages)) return undefined
      return store.space.isLow || members.areLowOnDisk ? store.space.refusal(topic) : network.joining.refusal
    },
    lengthLimitOf: (topic) => queues.rules.intake.lengthLimitOf(topic),
    logQueueOf: (topic) => logs.queues.open(topic),
    queueWriterOf: (topic, creates) => logs.queues.writerOf(topic, creates),
    logQueueNames: () => logs.queues.names(),
    state: store.state,
    placement,
    meter,
    confirmTimeoutMs: options.confirmTimeoutMs,
    discovers: options.discover || joins || friends.remembersAny,
    joins,
    awaitsMember: () => assembly.modules?.membership.catchUp.awaitsMember === true,
    restoring: (control) => assembly.modules?.membership.catchUp.acknowledgements(control),
    joinAddresses: () => friends.joins().map(({ address }) => address),
    friendIds: () => friends.ids(),
    mayReachJoin: () => friends.mayReachJoin(),
    group: (topic, name, asked, codec) =>
      (hasWildcard(topic) ? patternGroups : groups).group(topic, name, asked, codec),
    respond: (topic, codec, handler, asked) => requests.respond(topic, codec, handler, asked),
  })
  onClose(() => topics.close())
  const shared = { ...base, placement, topics }
  const importer: Import = new Import({
    ...shared,
    clock: host.clock,
    space: store.space,
    queues: () => queues,
    commitsRecovered: () => commits.recovery,
    onProgress: (queue, moved, isDone) => events.emit({ type: 'importing', queue, moved, isDone }),
  })
  onClose(() => importer.close())
  onClose(presence.onChange(() => importer.lookSoon()))
  const registryFetched = async () => {
    await topics.joined()
    await exchange.level()
  }
  const heldSends = new HeldSends({
    clock: host.clock,
    confirmTimeoutMs: options.confirmTimeoutMs,
    view,
    isNew: () => exchange.isNew,
    firstFetchEnded: () => topics.searched().then(() => exchange.level()),
    firstVisit: () => (secondDisk.isNeeded ? exchange.levelWithFirstFriend() : undefined),
  })
  const policies: Policies = new Policies(entries, tell, (queue) => queues.rules.catalog.isQuorum(queue as TopicName))
  const subjectCopies: SubjectCopies = (message) => modulesOf(assembly).broker.subjectCopies(message)
  const routing: Routing = new Routing({
    ...shared,
    subjectCopies,
    policies,
    heldSends,
    registry: entries,
    senderTo: (queue) => queues.senderTo(queue),
    temporary: () => temporary,
    rules: () => queues.rules,
    registryFetched,
  })
  onClose(() => routing.autoDeletion.close())
  const race = new NameRace({ claims, members, view, clock: host.clock })
  onClose(() => race.close())
  const bindings = routing.temporary
  const temporary = new TemporaryQueues({
    ...shared,
    registry: entries,
    bindings,
    race,
    policies,
    onDead: (...dead) => void deadLetters.send(...dead).catch(clock.tasks.reporting('move a dead letter', sendErrors)),
    runOf: (peer) => (peer === host.id ? presence.self().run : absences.runOf(peer)),
    isPresent: (peer) => presence.card(peer) !== undefined,
  })
  onClose(() => temporary.close())
  onClose(presence.onChange((peer) => absences.onCard(peer)))
  onClose(presence.onChange((peer) => temporary.onCard(peer)))
  const queues: Queues = new Queues({
    ...shared,
    heldSends,
    logEngine: () => logs.queues,
    pushes: () => modulesOf(assembly).pushes,
    stored: () => importer,
    warn: (event) => events.warn(event)(),
    policies,
    steady: host.clock,
    bindings: routing.queues,
    hasExchange: (name) => routing.has(name),
    isBound: (queue) => routing.newestTime(queue) > 0,
    isTemporary: (name) => temporary.has(name),
    registryFetched,
    onDead: (...dead) => deadLetters.send(...dead),
    deriverOf: (catalog) => new QueueRuleUpgrade({ registry: network.queueRegistry, catalog, view, clock }),
  })
  onClose(() => queues.rules.close())
  onClose(() => heldSends.release())
  const groups: Groups = new Groups({ ...shared, queues, stored: importer })
  const needed: NeededRecords = new NeededRecords({ ...shared, queues, stored: importer })
  const patternGroups = new PatternGroups(groups)
  onClose(() => patternGroups.close())
  const deadLetters: DeadLetters = new DeadLetters({
    topics,
    queues,
    routing,
    view,
    clock,
    subjectCopies,
    delay: (...letter) => modulesOf(assembly).scheduler.delay(...letter),
  })
  const deadLetterUpgrade: DeadLetterUpgrade = new DeadLetterUpgrade({ queues, deadLetters, view, clock })
  const requests = new Requests({
    ...shared,
    registry: entries,
    steady: host.clock,
    refreshRegistry: () => topics.joined().then(() => exchange.current()),
  })
  onClose(() => requests.close())
  const logs: Logs = new Logs({
    ...shared,
    queueHost: queueHostOf({
      ...shared,
      queues,
      deadLetters,
      importer,
      onReplica: (name) => {
        if (name === schedulesTopic) assembly.modules?.scheduler.onStored()
        if (name === forwardingQueue && assembly.modules !== undefined) deadLetterUpgrade.start()
      },
    }),
    registry: entries,
    sendDeadLetter: async (to, letter) => {
      await appendDeadLetter(topics, parseTopic(to), letter)
      queues.rules.catalog.onDeadLetter(to)
    },
    deadLettersIn: (name) => queues.openIfThere(name),
    routing,
    intake: queues.rules.intake,
    registryFetched,
    awaited: () => exchange.awaited(),
  })
  onClose(() => logs.close())
  onClose(() => void logs.bindings.close().catch(clock.tasks.reporting('end the bindings of logs')))
  const unmet = new UnmetOptions(events, options.strict)
  const schemas: MeshSchemas = new MeshSchemas({
    logs,
    gate,
    unmet,
    refreshRegistry: () => view.refresh(),
  })
  const subjects: Subjects = new Subjects({
    ...shared,
    race,
    bytesMax: ports.disk.bytesMax,
    registryFetched,
    publish: (...message) => modulesOf(assembly).broker.publishToSubject(...message, { isExempt: true }),
    isForbidden: (user, namespace, subject) =>
      modulesOf(assembly).broker.users.accounts.find(user)?.may('write', namespace, subject) === false,
    deleteQueue: async (queue) => {
      await view.lookUp()
      if (queues.rules.catalog.has(queue)) await queues.delete(queue)
    },
  })
  onClose(() => subjects.close())
  const commits: Commits = new Commits({
    ...shared,
    clock: host.clock,
    wallTime: () => clock.now(),
    isHere: (peer) => !members.isUnreachable(peer) && isHere(peer),
    isOnLog: (name) => logs.queues.has(name),
    openQueue: (name) => queues.find(name),
    finishStored: (queue, receipt) => importer.finish(queue, receipt),
  })
  onClose(() => commits.close())
  const modules = { placement, topics, groups, patternGroups, routing, policies, temporary, queues, requests, logs }
  return { ...modules, heldSends, subjects, schemas, commits, unmet, importer }
}
