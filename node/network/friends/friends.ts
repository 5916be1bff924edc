/**
 * Chooses this peer's friends (the peers that it is directly connected to), and runs the protocol
 * `/grapevine/friends/1` with them. See docs/internals/mesh.md, "Choosing friends".
 *
 * - Choosing: `view` collects discovered peers, join addresses, remembered peers and presence cards. `policy` decides,
 *   and `dialler` and `friendships` carry out the decisions on the host.
 * - Routers: `relays` keeps this peer reachable, and `upgrades` replaces relayed connections.
 * - Receiving: `frame` decodes each frame for `card-broadcast`, `suspicions`, `friend-table` (pings), `bridge` or
 *   `survey`.
 */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Random, StateDb, Timer } from '../../base/ports.ts'
import type { FriendStatus, JoinStatus, PeerId, Reachability, TopicName } from '../../base/types.ts'
import { WireError } from '../../base/wire/error.ts'
import type { SigningKey } from '../../base/wire/key.ts'
import { setBounded } from '../../base/wire/maps.ts'
import { everyPaced } from '../../storage/feed/paced.ts'
import type { Host } from '../host/host.ts'
import { type FrameBytes, type Link, type LinkHandler, type Links, links } from '../host/link.ts'
import type { HeldCard, Presence } from '../presence/presence.ts'
import { Bridges } from './bridge.ts'
import { CapacityAlerts, type OnLimit } from './capacity-alerts.ts'
import { CardBroadcast } from './card-broadcast.ts'
import { Dialler } from './dialler.ts'
import { decodeFriendFrame, encodeFriendFrame, type FriendFrame } from './frame.ts'
import { FriendTable } from './friend-table.ts'
import { Friendships } from './friendships.ts'
import { KeptFriends } from './kept-friends.ts'
import { KnownPeers } from './known-peers.ts'
import { decide, type Effect, type View } from './policy.ts'
import { Reconnect } from './reconnect.ts'
import { Relays } from './relays.ts'
import { listFriends, reachabilityOf, type StatusSources } from './status.ts'
import { type OnAnswer, type OnQuestion, Survey } from './survey.ts'
import { Suspicions } from './suspicions.ts'
import { Upgrades } from './upgrades.ts'
import { type ViewSources, viewOf } from './view.ts'

export const friendsProtocol = '/grapevine/friends/1'

export type Off = () => void

export interface FriendsOptions {
  host: Host
  key: SigningKey
  cards: Presence
  random: Random
  state?: StateDb
  onFriend(peer: PeerId): void
  onLost(peer: PeerId, reason: string): void
  onMisbehaved(peer: PeerId, reason: string): void
  onLimit: OnLimit
  /** A peer asks us to store a topic. `extra` is true if it needs more copies than the topic's replicas provide. */
  onCarryRequest(topic: TopicName, extra: boolean): void
  /**
   * A peer asks us to bridge a topic. Repeats every `limits.bridgeAskMs` while the topic's carriers need the bridge.
   */
  onBridgeRequest(topic: TopicName): void
  onQuestion: OnQuestion
  onLink(link: Link): void
  /** Throws `WireError` if the message is malformed. */
  onRegistryMessage(link: Link, message: Uint8Array): void
  /** Throws `WireError` if the message is malformed. */
  onCall(link: Link, message: Uint8Array): void
  /** Whether the peer was removed from the cluster and must not be dialled. */
  isRemoved(peer: PeerId): boolean
}

export async function createFriends(options: FriendsOptions): Promise<Friends> {
  const knownPeers = new KnownPeers(options.host.clock, options.state)
  await knownPeers.load()
  return new Friends(options, knownPeers)
}

export class Friends implements LinkHandler {
  readonly #options: FriendsOptions
  readonly #host: Host
  readonly #cards: Presence
  readonly #knownPeers: KnownPeers
  readonly #friendships: Friendships
  readonly #friendTable: FriendTable
  readonly #dialler: Dialler
  readonly #reconnect: Reconnect
  readonly #relays: Relays | undefined
  readonly #upgrades: Upgrades | undefined
  readonly #links: Links
  readonly #cardBroadcast: CardBroadcast
  readonly #suspicions: Suspicions
  readonly #survey: Survey
  readonly #bridges: Bridges
  readonly #capacityAlerts: CapacityAlerts
  readonly #sources: ViewSources & StatusSources
  readonly #kept = new KeptFriends()
  readonly #needs = new Map<TopicName, number>()
  readonly #carryRequests = new Map<PeerId, Map<TopicName, boolean>>()
  readonly #removeListeners: Off[]
  readonly #decideInterval: Timer
  #decideTimer: Timer | undefined
  #decideLaterTimer: Timer | undefined
  #cardCount = 0
  #grownAt = Number.NEGATIVE_INFINITY
  #trialAt: number
  #lostTrialAt: number
  #left: Promise<void> | undefined
  #closed = false

  constructor(options: FriendsOptions, knownPeers: KnownPeers) {
    const { host, key, cards, random } = options
    this.#options = options
    const { clock, wide } = host
    this.#host = host
    this.#cards = cards
    this.#knownPeers = knownPeers
    this.#trialAt = clock.now()
    this.#lostTrialAt = clock.now()
    this.#friendTable = new FriendTable(host, random)
    const onDialled = () => this.#decideSoon()
    this.#dialler = new Dialler({ host, presence: cards, knownPeers, random, onDialled, isRemoved: options.isRemoved })
    const addressesOf = (peer: PeerId) => this.#dialler.addressesOf(peer)
    const friendTable = this.#friendTable
    const reach = (peer: PeerId) => this.reach(peer)
    host.setAddressBook(addressesOf)
    this.#reconnect = new Reconnect({ host, friendTable, addressesOf })
    this.#relays = wide && new Relays({ host, wide, cards, friendTable, random, reach, onChange: onDialled })
    this.#upgrades = wide && new Upgrades({ host, wide, addressesOf })
    const shared = { host, cards, friendTable, dialler: this.#dialler }
    this.#friendships = new Friendships({
      ...shared,
      isDialable: () => host.addresses().length > 0 && !this.#relays?.isHidden(),
      onDead: (peer) => this.#suspicions.onFriendDead(peer),
      onLost: (peer, reason) => {
        this.#survey.onLost(peer)
        options.onLost(peer, reason)
        this.#decideSoon()
      },
    })
    this.#sources = {
      ...shared,
      relays: this.#relays,
      upgrades: this.#upgrades,
      needs: this.#needs,
      random,
      isInUse: (peer) =>
        this.#kept.has(peer) || wide?.circuits.isInUse(peer) || this.#relays?.held().includes(peer) === true,
    }
    const onNew = ({ card, bytes }: HeldCard) => {
      knownPeers.add(card, bytes)
      this.#dialler.onCard(card)
    }
    const all = () => this.#links.all()
    this.#cardBroadcast = new CardBroadcast({ cards, links: all, clock, random, onNew })
    this.#suspicions = new Suspicions({ cards, links: all, clock })
    this.#survey = new Survey({ key, links: all, clock, random, onQuestion: options.onQuestion })
    this.#capacityAlerts = new CapacityAlerts(clock, options.onLimit)
    const onTooFar = (topic: TopicName) => this.#capacityAlerts.reached('bridgeHopsMax', topic)
    this.#bridges = new Bridges({ cards, links: all, clock, onRequest: options.onBridgeRequest, onTooFar })
    this.#removeListeners = [
      host.onConnect((peer) => this.#friendships.onConnect(peer)),
      host.onDisconnect((peer) => {
        this.#friendships.onDisconnect(peer)
        this.#decideSoon()
      }),
      cards.onChange(() => this.#onCardChange()),
    ]
    this.#links = links(host, friendsProtocol, this)
    this.#decideInterval = everyPaced(clock, limits.friendTickMs, () => this.#decide())
    this.#decideSoon()
  }

  list(): Omit<FriendStatus, 'sharedTopics'>[] {
    return listFriends(this.#sources)
  }

  /** Unlike `list`, this includes the friends that are being dialled again. */
  ids(): PeerId[] {
    return this.#sources.friendTable.all().map(({ peer }) => peer)
  }

  roundTripMsTo(peer: PeerId): number | undefined {
    return this.#friendTable.get(peer)?.rttMs
  }

  reachability(): Reachability {
    return reachabilityOf(this.#sources)
  }

  links(): Link[] {
    return this.#links.all()
  }

  linkTo(peer: PeerId): Link | undefined {
    return this.#links.get(peer)
  }

  /** Whether the peer is not connected and the last attempt to dial it failed. */
  isUnreachable(peer: PeerId): boolean {
    return this.#dialler.backoff.hasFailed(peer) && this.#host.connectionOf(peer) === undefined
  }

  /**
   * Returns the peers and join addresses that may belong to the cluster but have not been checked yet. Also starts
   * dialling those peers.
   */
  untried(): string[] {
    const unintroduced = this.#host.connected().filter((peer) => !this.#cards.card(peer) && !this.#cards.hasLeft(peer))
    const peers = this.#dialler.untriedPeers(this.#links.all().length === 0)
    for (const peer of peers) this.reach(peer)
    return [...new Set([...unintroduced, ...peers, ...this.#dialler.untriedJoins()])]
  }

  /** Forgets the addresses of a peer that was removed from the cluster. */
  forget(peer: PeerId): void {
    this.#knownPeers.remove(peer)
  }

  get remembersAny(): boolean {
    return this.#knownPeers.peers.size > 0
  }

  setNeeds(needs: ReadonlyMap<TopicName, number>): void {
    this.#needs.clear()
    for (const [topic, wanted] of needs) this.#needs.set(topic, wanted)
    this.#decideSoon()
  }

  /** Adds a join address, which is retried until it can be reached. */
  join(address: string): void {
    this.#dialler.join(address)
    this.#decideSoon()
  }

  mayReachJoin(): boolean {
    return this.#dialler.mayReachJoin()
  }

  get isJoinAnswered(): boolean {
    return this.#dialler.isJoinAnswered
  }

  joins(): JoinStatus[] {
    return this.#dialler.joinStatus((peer) => this.#friendTable.get(peer)?.isRedialled === false)
  }

  /** Records a discovered peer, and returns whether we hold a live presence card of that peer. */
  found(peer: PeerId, addresses: string[]): boolean {
    this.#dialler.found(peer, addresses)
    this.#decideSoon()
    return this.#cards.card(peer) !== undefined
  }

  /** Asks a peer to store a topic. If the peer is not a friend, connects to it first. */
  requestCarry(peer: PeerId, topic: TopicName, extra: boolean): void {
    if (this.#closed) return
    const link = this.#links.get(peer)
    if (link?.open) {
      link.send(encodeFriendFrame({ type: 'carry', topic, extra }))
      return
    }
    const requests = (this.#carryRequests.get(peer) ?? new Map()).set(topic, extra)
    setBounded(this.#carryRequests, peer, requests, limits.carryRequestsMax)
    this.#dial(peer)
  }

  /** Connects to the peer regardless of the policy, unless a recent dial failed. */
  reach(peer: PeerId): void {
    // A dial of itself would fail, and this peer would count as unreachable for good.
    if (peer === this.#host.id) return
    if (this.#closed || this.#host.connectionOf(peer) !== undefined) return
    const { backoff } = this.#dialler
    if (backoff.isSurplus(peer) || backoff.ready(peer, this.#host.clock.now())) this.#dial(peer)
  }

  /** Ends the back-off of these peers and of the join addresses. */
  retry(peers: readonly PeerId[]): void {
    for (const target of [...peers, ...this.joins().map(({ address }) => address)])
      this.#dialler.backoff.retrySoon(target)
    for (const peer of peers.filter((each) => this.isUnreachable(each)).slice(0, limits.dialsMax)) this.reach(peer)
    this.#decideSoon()
  }

  /** Keeps the connection to the peer for `limits.keptFriendMs`, even if this peer has enough friends. */
  keep(peer: PeerId): void {
    this.#kept.keep(peer, this.#host.clock.now())
  }

  #dial(peer: PeerId): void {
    const onEnd = (isConnected: boolean) =>
      !isConnected && this.isUnreachable(peer) && this.#suspicions.onDialFailed(peer)
    this.#dialler.dial(peer).then(onEnd).catch(this.#host.clock.tasks.reporting('dial a peer'))
  }

  ask(question: Uint8Array, onAnswer: OnAnswer): void {
    this.#survey.ask(question, onAnswer)
  }

  misbehaved(peer: PeerId, reason: string): void {
    if (this.#closed) return
    this.#options.onMisbehaved(peer, reason)
    this.#friendships.misbehaved(peer)
  }

  /** Tells all friends that this peer is leaving, and then closes. The host can be stopped afterwards. */
  leave(): Promise<void> {
    this.#left ??= this.#leave()
    return this.#left
  }

  async #leave(): Promise<void> {
    if (this.#closed) return
    this.#decideInterval.cancel()
    const card = this.#cards.farewell()
    const frames = [
      encodeFriendFrame({ type: 'cards', items: [{ bytes: card.bytes, ageMs: 0 }] }),
      encodeFriendFrame({ type: 'bye', reason: 'leaving' }),
    ]
    for (const friend of this.#friendTable.all()) friend.leavingReason = 'we are leaving'
    for (const link of this.#links.all()) link.sendMany(frames)
    if (this.#links.all().length > 0) await this.#untilDisconnected(limits.farewellMs)
    await this.close()
  }

  #untilDisconnected(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const off = this.#host.onDisconnect(() => this.#host.connected().length === 0 && resolve())
    return waitAtMost(this.#host.clock, ms, promise).finally(off)
  }

  /** Closes without notifying the friends. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    for (const off of this.#removeListeners) off()
    this.#decideInterval.cancel()
    this.#decideTimer?.cancel()
    this.#decideLaterTimer?.cancel()
    this.#friendships.close()
    this.#dialler.close()
    this.#reconnect.close()
    this.#friendTable.close()
    this.#cardBroadcast.close()
    this.#suspicions.close()
    this.#bridges.close()
    this.#cards.close()
    await this.#links.close()
    await this.#knownPeers.close()
  }

  onOpen(link: Link): void {
    const { peer } = link
    if (this.#friendships.isBanned(peer)) {
      this.#friendships.hangUp(peer)
      return
    }
    this.#friendships.clearPending(peer)
    this.#dialler.onMet(peer)
    // A new connection is the first sign that this machine's IP address has changed.
    this.#cards.checkAddresses()
    const isNew = this.#friendTable.onLinkOpen(link, this.#friendships.wasDisconnectedLately(peer))
    this.#cardBroadcast.greet(link)
    for (const [topic, extra] of this.#carryRequests.get(peer) ?? [])
      link.send(encodeFriendFrame({ type: 'carry', topic, extra }))
    this.#carryRequests.delete(peer)
    this.#options.onLink(link)
    if (isNew) this.#options.onFriend(peer)
    this.#decideSoon()
  }

  onFrame(link: Link, bytes: FrameBytes): void {
    if (this.#closed) return
    this.#friendTable.onHeard(link.peer)
    try {
      const frame = decodeFriendFrame(bytes.subarray())
      if (frame !== undefined) this.#onFrame(link, frame)
    } catch (error) {
      if (!(error instanceof WireError)) throw error
      this.misbehaved(link.peer, error.message)
    }
  }

  onClose(link: Link, _reason: string, fault?: 'oversize'): void {
    if (fault === 'oversize') this.misbehaved(link.peer, 'sent a frame that is too large')
    // No other action is needed, because the link reopens automatically while the connection is open.
  }

  #onFrame(link: Link, frame: FriendFrame): void {
    switch (frame.type) {
      case 'cards':
      case 'renewals':
        this.#cardBroadcast.onCards(link, frame)
        return
      case 'digest':
        this.#cardBroadcast.onDigest(link, frame)
        return
      case 'prints':
      case 'list':
        this.#cardBroadcast.onRange(link, frame)
        return
      case 'suspect':
        this.#suspicions.onSuspect(link, frame.entries)
        return
      case 'want':
        this.#cardBroadcast.onWant(link, frame.peers)
        return
      case 'carry':
        this.#options.onCarryRequest(frame.topic, frame.extra)
        return
      case 'reach': {
        const peers = frame.peers.filter((peer) => this.#friendTable.get(peer)?.isRedialled === false)
        link.send(encodeFriendFrame({ type: 'reached', peers }))
        return
      }
      case 'reached':
        this.#bridges.onReached(link.peer, frame.peers)
        return
      case 'bridge':
        this.#bridges.onBridge(link.peer, frame.topic, frame.path, frame.found)
        return
      case 'seek':
        this.#bridges.onSeek(frame.topic, frame.path, frame.peer)
        return
      case 'registry':
        this.#options.onRegistryMessage(link, frame.message)
        return
      case 'call':
        this.#options.onCall(link, frame.message)
        return
      case 'ping':
        link.send(encodeFriendFrame({ type: 'pong', nonce: frame.nonce }))
        return
      case 'pong':
        this.#friendTable.onPong(link.peer, frame.nonce)
        return
      case 'bye':
        this.#friendships.onBye(link.peer, frame.reason)
        return
      case 'ask':
        this.#survey.onAsk(link, frame)
        return
      case 'answer':
        this.#survey.onAnswer(link, frame)
        return
      default:
        frame satisfies never
    }
  }

  #decideSoon(): void {
    if (this.#closed || this.#left !== undefined) return
    this.#decideTimer ??= this.#host.clock.after(limits.decideMs, () => this.#decide())
  }

  /** While a large mesh starts, each card could change a successor in a ring, and cause another dial. */
  #onCardChange(): void {
    if (this.#closed || this.#left !== undefined) return
    if (this.#cards.size > this.#cardCount) this.#grownAt = this.#host.clock.now()
    this.#cardCount = this.#cards.size
    if (this.#cards.isLarge) this.#decideLater()
    else this.#decideSoon()
  }

  #decideLater(): void {
    this.#decideLaterTimer ??= this.#host.clock.after(limits.decideLaterMs, () => this.#decide())
  }

  #decide(): void {
    this.#decideLaterTimer?.cancel()
    this.#decideLaterTimer = undefined
    this.#decideTimer?.cancel()
    this.#decideTimer = undefined
    if (this.#left !== undefined) return
    const now = this.#host.clock.now()
    this.#kept.expire(now)
    const trialDue = now - this.#trialAt >= limits.trialMs
    const lostTrialDue = now - this.#lostTrialAt >= limits.lostTrialMs
    if (trialDue) this.#trialAt = now
    if (lostTrialDue) this.#lostTrialAt = now
    const view: View = {
      ...viewOf(this.#sources),
      dialling: new Set([...this.#dialler.dialling, ...this.#friendships.pendingPeers()]),
      trialDue,
      lostTrialDue,
      probes: this.#suspicions.probes,
      isGrowing: now - this.#grownAt < limits.decideLaterMs,
    }
    if (view.isGrowing) this.#decideLater()
    if (view.connections >= limits.connectionsMax) this.#capacityAlerts.reached('connectionsMax')
    this.#capacityAlerts.endPast()
    const effects = decide(view, now)
    for (const effect of effects) this.#apply(effect)
    this.#bridges.update(effects.filter((effect) => effect.type === 'needs-bridge'))
    this.#relays?.update()
    this.#upgrades?.update(this.#host.relayedConnections())
  }

  #apply(effect: Effect): void {
    switch (effect.type) {
      case 'dial':
        if (effect.why === 'probe') this.#suspicions.onProbed()
        this.#dial(effect.peer)
        return
      case 'join':
        this.#dialler.dialJoin(effect.address).catch(this.#host.clock.tasks.reporting('dial a join address'))
        return
      case 'disconnect':
        this.#friendships.end(effect.peer, 'enough', limits.byeMs)
        return
      case 'guest-limit':
        this.#capacityAlerts.reached('guestsMax')
        return
      case 'needs-bridge':
        // `#decide` passes all of these effects to `#bridges` in one call.
        return
      default:
        effect satisfies never
    }
  }
}
