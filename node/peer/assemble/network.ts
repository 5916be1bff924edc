import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { JoinStatus } from '../../base/types.ts'
import { version } from '../../base/version.ts'
import { signingKeyOf } from '../../base/wire/key.ts'
import { endpointKind } from '../../broker/endpoints.ts'
import { subjectLogKind } from '../../broker/forward/subject-logs.ts'
import { linkKinds } from '../../broker/link/entries.ts'
import { namespaceKind } from '../../broker/namespaces.ts'
import { parameterKind } from '../../broker/parameters.ts'
import { quotaKind } from '../../broker/quotas.ts'
import { scheduleNameKind } from '../../broker/schedule-names.ts'
import { cancelledScheduleKind } from '../../broker/schedules.ts'
import { tenantKind } from '../../broker/tenancy.ts'
import { userKinds } from '../../broker/user-entries.ts'
import { StateDamage, stateOptionsOf } from '../../cluster/backup/damage.ts'
import { Claims } from '../../cluster/claim/claims.ts'
import { Calls } from '../../cluster/members/calls.ts'
import { MemberEntries, memberKinds } from '../../cluster/members/entries.ts'
import { Joining, type JoinList } from '../../cluster/members/joining.ts'
import { Members } from '../../cluster/members/members.ts'
import { Pair } from '../../cluster/members/pair.ts'
import { clusterSettingKind, SecondDisk } from '../../cluster/members/second-disk.ts'
import { RegistryExchange } from '../../cluster/registry/exchange.ts'
import { QueueRegistry, queueKind } from '../../cluster/registry/queues.ts'
import { Registry } from '../../cluster/registry/registry.ts'
import { TopicRegistry, topicKinds } from '../../cluster/registry/topics.ts'
import { View } from '../../cluster/registry/view.ts'
import { createGate } from '../../cluster/secret/start.ts'
import { growthKind, logKind } from '../../messaging/log/catalog/entries.ts'
import { logDefaultsKind } from '../../messaging/log/catalog/namespace-defaults.ts'
import { placementKind } from '../../messaging/log/placement/placements.ts'
import { logBindingKind } from '../../messaging/log-binding/entries.ts'
import { policyKinds } from '../../messaging/queue/policies.ts'
import { Absences } from '../../messaging/queue/temporary/absences.ts'
import { responderKind } from '../../messaging/request/calls.ts'
import { routingKinds } from '../../messaging/routing/entries.ts'
import { subjectBindingKind } from '../../messaging/subject/bindings.ts'
import { newestElsewhere } from '../../messaging/topic/newest-times.ts'
import { requiredSchemaKind } from '../../messaging/topic/schema-gate.ts'
import { createFriends, type Friends } from '../../network/friends/friends.ts'
import { withoutPeerId } from '../../network/host/address.ts'
import { createHost } from '../../network/host/host.ts'
import { RoundTrips, stretchedMs } from '../../network/host/round-trips.ts'
import { advertiseRetention } from '../../network/presence/advertised-retention.ts'
import { Presence } from '../../network/presence/presence.ts'
import { Sync } from '../../network/sync/sync.ts'
import { HybridClock } from '../../storage/feed/hlc.ts'
import { hasKeyChanged, identityOf } from '../../storage/store/identity.ts'
import { openStore } from '../../storage/store/store.ts'
import { type Assembly, modulesOf, type NetworkModules } from './assembly.ts'
import { onMembersChanged, onRegistryEntry } from './registry-entries.ts'

export async function assembleNetwork(assembly: Assembly): Promise<NetworkModules> {
  const { options, ports, events, onClose } = assembly
  const { clock, random, meter, tracer } = ports
  const later = () => modulesOf(assembly)
  const lock = await ports.lock?.()
  onClose(() => lock?.release())
  const store = await openStore(
    { ...ports, disk: assembly.disk },
    {
      ...stateOptionsOf(events, options.data),
      data: options.data,
      topicBytesMax: Math.min(options.retention.maxBytes ?? Infinity, ports.disk.bytesMax ?? Infinity),
      freeBytesMin: options.minFreeBytes,
      onDamage: (event) => events.emit(event),
    },
  )
  onClose(() => store.close())
  for (const found of store.found) events.emit({ type: 'damage-found', ...found })
  const damage = await StateDamage.open({ store, disk: ports.disk, clock, events, data: options.data })

  const { seed, isNew } = await identityOf(ports, options.data)
  if ((await hasKeyChanged(store.state, seed)) || (isNew && store.topics().length > 0))
    events.emit({ type: 'identity-new' })
  const key = signingKeyOf(seed)
  const onRefused = (address: string, reason: string) => events.emit({ type: 'refused', address, reason })
  let isShared = false
  const onTwin = () => {
    if (!isShared) events.emit({ type: 'identity-shared' })
    isShared = true
  }
  const gate = await createGate({
    credentials: options,
    ports,
    state: store.state,
    seed,
    onInvited: assembly.onInvited,
  })
  const mesh = gate?.keyring.mesh ?? ''
  const host = await createHost({
    seed,
    listen: options.listen,
    announce: options.announce,
    mesh,
    ports: gate?.ports ?? ports,
    onRefused,
    onHandshakeFailed: (failed) => assembly.modules?.joining.onHandshakeFailed(failed),
    onTwin,
  })
  onClose(() => host.stop())

  const { rule, since } = await advertiseRetention(options.retention, {
    state: store.state,
    role: options.temporary ? 'guest' : 'peer',
    memoryBytes: ports.disk.bytesMax,
    now: clock.now(),
  })
  const hasJoin = options.join.length + options.names.length > 0
  const hybrid = new HybridClock(() => clock.now())
  const presence = new Presence({
    key,
    role: options.role,
    ...((hasJoin || options.expectPeers > 1) && { joining: 'seeking' }),
    ...(lock && { lock: lock.name }),
    storage: options.data === null ? 'memory' : 'disk',
    version,
    ...(options.name !== undefined && { name: options.name }),
    zone: options.zone,
    clock,
    random,
    addresses: () => host.addresses(),
    retention: rule,
    onTwin,
    onSetBack: () => clock.after(limits.clockToldMs, () => hybrid.follow()),
    onLimit: events.onLimit,
  })
  onClose(() => presence.close())
  const absences = new Absences({
    me: host.id,
    clock,
    cardOf: (peer) => presence.card(peer),
    onChange: (peer) => {
      later().routing.onPeer(peer)
      later().temporary.onPeer(peer)
      later().queues.rules.usage.onPeer(peer)
    },
    onRestart: (peer) => {
      later().temporary.endEarlierRuns(peer)
      later().queues.rules.usage.endUsesOf(peer)
    },
  })
  onClose(() => absences.close())
  const entries: Registry = await Registry.open({
    key,
    state: store.state,
    clock,
    hybrid,
    kinds: [
      ...topicKinds,
      queueKind,
      responderKind,
      ...policyKinds,
      parameterKind,
      clusterSettingKind,
      quotaKind,
      namespaceKind,
      tenantKind,
      ...routingKinds,
      logKind,
      growthKind,
      placementKind,
      logDefaultsKind,
      logBindingKind,
      requiredSchemaKind,
      endpointKind,
      cancelledScheduleKind,
      scheduleNameKind,
      subjectBindingKind,
      subjectLogKind,
      ...linkKinds,
      ...memberKinds,
      ...userKinds,
    ],
    onEntry: (entry) => {
      entries.alerts.onUsable(entry.name)
      exchange.onEntry(entry)
      if (entry.author !== host.id && entries.isRouting(entry)) view.changes++
      onRegistryEntry(assembly, entry)
    },
    onDropped: (name) => {
      assembly.members?.entries.onDropped(name)
      assembly.modules?.routing.onDropped(name)
      assembly.modules?.subjects.onDropped(name)
      assembly.modules?.schemas.gate.onEntry(name)
      assembly.modules?.broker.users.accounts.onEntry(name)
    },
    isHere: (peer) => absences.isHere(peer),
    onLimit: events.onLimit,
    onSkipped: (skipped) => events.report({ type: 'entry-skipped', ...skipped, time: ports.clock.now() }),
  })
  const exchange: RegistryExchange = new RegistryExchange({
    registry: entries,
    clock,
    random,
    isLarge: () => presence.isLarge,
    onFirstLevel: () => assembly.modules?.topics.recheck(),
    links: () => friends.links(),
    onMisbehaved: (peer, reason) => friends.misbehaved(peer, reason),
  })
  onClose(() => exchange.close())
  if (damage.expectsMember) exchange.firstSync.hold()
  const view: View = new View({
    me: host.id,
    clock: host.clock,
    registry: entries,
    exchange,
    arbiters: () => claims.keeper,
    linkTo: (peer) => {
      friends.keep(peer)
      friends.reach(peer)
      return friends.linkTo(peer)
    },
    isStrict: () => secondDisk.needsOthers,
    isHopeless: () => secondDisk.isHopeless,
    seesMajority: () => !secondDisk.isMissing && members.reachesMajorityOf(claims.arbiters),
    refusal: () => joining.refusal,
    witnesses: () => secondDisk.witnessesFor(claims.arbiters),
    advice: (silent) => secondDisk.advice(silent),
    freshMs: () => stretchedMs(limits.viewFreshMs, limits.viewFreshTrips, roundTrips.longestMs(claims.arbiters)),
    joined: () => later().topics.joined(),
  })
  const tell = view.write
  const registry = new TopicRegistry(entries, view, {
    newestTime: (topic) =>
      Math.max(
        later().placement.newestTime(topic),
        later().routing.newestTime(topic),
        later().logs.queues.catalog.find(topic)?.since ?? 0,
      ),
    newestElsewhere: (topic) => newestElsewhere({ calls, clock, placement: later().placement }, topic),
    logsOf: (topic, withGroups) => {
      const { catalog } = later().logs.queues
      return (withGroups ? catalog.under(topic) : catalog.allOf(topic)).map(({ entry }) => entry.id)
    },
  })
  const queueRegistry = new QueueRegistry(entries, registry, tell)
  const calls = new Calls({ me: host.id, clock, random, friends: () => friends })
  const members: Members = new Members({
    me: host.id,
    presence,
    entries: new MemberEntries(entries, tell),
    expectPeers: assembly.options.expectPeers,
    role: options.temporary ? 'temporary' : options.role,
    clock,
    friends: () => friends,
    searched: async () => {
      await Promise.all([later().topics.joined(), ...assembly.discoveries.map(({ firstLook }) => firstLook)])
    },
    hasJoin,
    lock,
    onChange: () => assembly.modules && onMembersChanged(assembly.modules),
  })
  assembly.members = members
  exchange.isBlank = damage.expectsMember || !members.entries.knowsOther(host.id)
  const joining: Joining = new Joining({
    hasSecret: gate !== undefined && !gate.isDefault,
    expectPeers: options.expectPeers,
    clock: host.clock,
    members,
    presence,
    events,
    isAnswered: () => friends.isJoinAnswered,
    knowsFriends: () => friends.ids().every((peer) => presence.card(peer) !== undefined),
    list: () => joinListOf(assembly, friends, presence),
    mayReachJoin: () => friends.mayReachJoin(),
  })
  const secondDisk: SecondDisk = new SecondDisk({ registry: entries, members, tell, whyJoining: () => joining.cause() })
  const pair: Pair = new Pair({
    members,
    calls,
    presence,
    state: store.state,
    clock: host.clock,
    random,
    isNeverAlone: () => secondDisk.isOn,
    isLinked: (peer) => friends.linkTo(peer)?.open === true,
    firstFetch: () => (exchange.wasEverLevel || presence.size === 0 ? undefined : exchange.level()),
    fetchAll: async (partner) => {
      await view.inherit(partner, 'read')
      await later().membership.catchUp.fetchAll()
      return (await later().logs.positions.fetchAll(partner)) && sync.friends().includes(partner)
    },
  })
  if (members.entries.removalOf(host.id) === 'done') throw removedError(options.data ?? 'memory')
  await gate?.open(host, (peer) => members.entries.removalOf(peer) !== undefined)
  const roundTrips: RoundTrips = new RoundTrips(host.clock, () =>
    friends.ids().map((id) => ({ id, rttMs: friends.roundTripMsTo(id) })),
  )
  const claims: Claims = await Claims.open(
    {
      me: host.id,
      members,
      calls,
      clock: host.clock,
      random,
      awaitsMember: damage.expectsMember && !members.entries.knowsOther(host.id),
      roundTrips,
      view,
      links: () => friends.links(),
      onCouncil: () => view.onCouncil(),
    },
    store.state,
  )
  const friends: Friends = await createFriends({
    host,
    key,
    cards: presence,
    random,
    state: store.state,
    onFriend: (peer) => events.emit({ type: 'friend-joined', peer }),
    onLost: (peer, reason) => {
      events.emit({ type: 'friend-left', peer, reason })
      later().topics.recheck()
    },
    onMisbehaved: (peer, reason) => events.emit({ type: 'misbehaved', peer, reason }),
    onLimit: events.onLimit,
    onCarryRequest: (topic, extra) => later().placement.onCarryRequest(topic, extra),
    onBridgeRequest: (topic) =>
      void later().placement.onBridgeRequest(topic).catch(clock.tasks.reporting('bridge a topic', operatingErrors)),
    onQuestion: (question) => later().mesh.answer(question),
    onLink: (link) => {
      exchange.onLink(link)
      claims.onLink(link)
      calls.onLink(link)
      if (assembly.modules) pair.look()
    },
    onCall: (link, message) => calls.onMessage(link, message),
    isRemoved: (peer) => members.entries.removalOf(peer) === 'done',
    onRegistryMessage: (link, message) => exchange.onMessage(link, message),
  })
  onClose(() => friends.leave())
  onClose(() => members.close())
  onClose(() => calls.close())
  onClose(() => claims.close())
  onClose(() => view.close())
  onClose(() => {
    if (claims.arbiters.includes(host.id)) presence.announceLeaving({ isForGood: false })
    return Promise.all([claims.handOver(limits.closingHandOverMs), pair.close()])
  })
  const watching = clock.every(limits.clockWatchMs, () => {
    // Keep the hybrid clock up to date. If the wall clock is set back, timestamps then hold at about the time of that
    // jump, instead of going back to the time of our last publish.
    hybrid.stamp()
    presence.look()
  })
  onClose(() => watching.cancel())
  const isBusy = ports.isBusy ?? (() => false)
  const sync = new Sync({
    host,
    mesh,
    clock,
    random,
    hybrid,
    meter,
    tracer,
    isBusy,
    carriersOf: (topic) => presence.carriersOf(topic),
    isNear: (peer) => options.zone !== undefined && presence.card(peer)?.zone === options.zone,
    roundTripMsTo: (peer) => friends.roundTripMsTo(peer),
    events: syncEventsOf(assembly),
  })
  onClose(() => sync.close())

  return {
    store,
    damage,
    key,
    hybrid,
    retainsSince: since,
    host,
    gate,
    presence,
    absences,
    entries,
    exchange,
    view,
    secondDisk,
    pair,
    registry,
    queueRegistry,
    calls,
    joining,
    members,
    claims,
    roundTrips,
    friends,
    sync,
  }
}

function joinListOf({ options, discoveries }: Assembly, friends: Friends, presence: Presence): JoinList {
  // A listed peer may have dialled first, or be unable to accept connections.
  const met = new Set([...presence.cards()].flatMap(({ addresses }) => addresses.map(withoutPeerId)))
  const addresses = friends
    .joins()
    .map((join): JoinStatus => (met.has(join.address) ? { ...join, state: 'friend' } : join))
  const lists = discoveries.flatMap(({ list }) => list ?? [])
  return {
    others: [...addresses, ...discoveries.flatMap((discovery) => discovery.joins?.() ?? [])],
    hasSelf: addresses.length < new Set(options.join).size || lists.some(({ hasSelf }) => hasSelf),
    resolved: lists.reduce((sum, { size }) => sum + size, 0),
  }
}

function syncEventsOf(assembly: Assembly): ConstructorParameters<typeof Sync>[0]['events'] {
  const { events, ports } = assembly
  return {
    onConfirmed: (...confirmed) => assembly.modules?.topics.publishers.onConfirmed(...confirmed),
    onReplicated: (topic, author) => {
      const { modules } = assembly
      if (ports.disk.isMemory) modules?.placement.unsent.onStored(topic, author)
      // An author needs a direct connection for its confirmations, even if many peers in memory share few disks.
      else if (modules?.members.isMixed) modules.friends.keep(author)
    },
    onMisbehaved: (peer, reason) => assembly.modules?.friends.misbehaved(peer, reason),
    onFork: (topic, proof) => {
      const { author } = proof.a
      events.emit({ type: 'fork', topic, feed: proof.feed, publisher: author, seq: proof.seq })
    },
    onStorageError: (topic, error) => {
      // A full disk refuses batch after batch, and has its own event.
      if (!isError(error, 'StorageFull'))
        ports.log.warn({ topic, err: error }, 'cannot store the records that other peers send')
      events.onStorageError(topic, error)
    },
    onFull: (topic) => events.emit({ type: 'topic-full', topic }),
    onCompared: (topics) => assembly.modules?.topics.patterns.watch.onCompared(topics),
  }
}

function removedError(folder: string): GrapevineError<'PeerRemoved'> {
  const message = `the peer that used ${folder} was removed from its cluster. To join again as a new peer, start with an empty data directory, or with --rejoin`
  return new GrapevineError('PeerRemoved', message, { folder })
}
