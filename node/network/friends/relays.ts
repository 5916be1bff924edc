/**
 * Finds out which friends cannot dial this peer, and keeps reservations with two of those friends. Other peers learn
 * the relays from this peer's presence card. See docs/internals/mesh.md, "Relays".
 */
import type { Connection } from '@libp2p/interface'
import { isPrivate } from '@libp2p/utils'
import { limits } from '../../base/limits.ts'
import type { PeerId, Reachability } from '../../base/types.ts'
import { isRelayed, relayedAddress } from '../host/address.ts'
import type { WideHost } from '../host/wide/wide-host.ts'
import { randomSample } from './card-broadcast.ts'
import type { FriendTable } from './friend-table.ts'
import type { FriendsOptions } from './friends.ts'
import { ipVersionOf, needsDualStackRelay } from './ip-versions.ts'

export interface RelaysOptions extends Pick<FriendsOptions, 'host' | 'cards' | 'random'> {
  wide: WideHost
  friendTable: FriendTable
  reach(peer: PeerId): void
  onChange(): void
}

/** What is known about one connection that this peer has dialled, or that leads to a dual-stack relay. */
interface Route {
  readonly connection: Connection
  /** Undefined until the friend has answered. */
  canDialBack: boolean | undefined
  isReserved: boolean
  isBusy: boolean
  askAt: number
  reserveAt: number
}

export class Relays {
  readonly #options: RelaysOptions
  readonly #routes = new Map<PeerId, Route>()
  #searchAt = 0
  #needsDualStack = false
  /**
   * Where the last friend that could not dial back was. This outlasts the connection, so that a peer whose relays are
   * all down still knows that it needs a relay.
   */
  #hiddenFrom: 'internet' | 'private network' | undefined

  constructor(options: RelaysOptions) {
    this.#options = options
  }

  held(): PeerId[] {
    return [...this.#routes].flatMap(([peer, { isReserved }]) => (isReserved ? [peer] : [])).sort()
  }

  /** Whether a friend has failed to dial this peer back, usually because of a router or a firewall. */
  isHidden(): boolean {
    return this.#hiddenFrom !== undefined || [...this.#routes.values()].some(({ canDialBack }) => canDialBack === false)
  }

  state(): Reachability['state'] {
    const answers = [...this.#routes.values()].map(({ canDialBack }) => canDialBack)
    if (this.held().length > 0) return 'relayed'
    if (this.isHidden()) return 'unreachable'
    return answers.includes(true) ? 'direct' : 'unknown'
  }

  update(): void {
    const { host, cards } = this.#options
    if (cards.self().role === 'guest') return
    const now = host.clock.now()
    this.#needsDualStack = needsDualStackRelay(cards.self(), cards.cards())
    this.#followConnections()
    for (const route of this.#routes.values()) if (!route.isBusy && route.askAt <= now) this.#ask(route)
    const chosen = this.#choose(now)
    for (const [peer, route] of this.#routes) {
      if (!chosen.includes(peer)) route.isReserved = false
      else if (!route.isBusy && route.reserveAt <= now) this.#reserve(peer, route)
    }
    cards.setRelayed(this.held().map((relay) => relayedAddress(relay, host.id)))
    const lacksRelays = this.#independent(chosen).length < limits.relaysWanted
    const lacksDualStack = this.#needsDualStack && !chosen.some((peer) => this.#joinsIpVersions(peer))
    if ((lacksDualStack || (chosen.length > 0 && lacksRelays)) && this.#searchAt <= now) this.#search(now, chosen)
  }

  #followConnections(): void {
    const { host, wide, friendTable } = this.#options
    for (const [peer, { connection }] of this.#routes) if (connection.status !== 'open') this.#routes.delete(peer)
    for (const { peer } of friendTable.all()) {
      const connection = this.#routes.has(peer) ? undefined : host.connectionOf(peer)
      if (connection === undefined) continue
      const isDualStackRelay = this.#joinsIpVersions(peer) && wide.hasOwnAddress(connection)
      if (!isDualStackRelay && !wide.isDialledRemotely(connection)) continue
      const unknown = { canDialBack: undefined, isReserved: false, isBusy: false }
      this.#routes.set(peer, { connection, ...unknown, askAt: 0, reserveAt: 0 })
    }
  }

  /** Prefers public relays in different zones, then the current relays, and then the nearest friends. */
  #choose(now: number): PeerId[] {
    const rttOf = (peer: PeerId) => this.#options.friendTable.get(peer)?.rttMs ?? limits.dialTimeoutMs
    const ranked = [...this.#routes]
      .filter(([peer, { canDialBack }]) => canDialBack === false || (canDialBack && this.#joinsIpVersions(peer)))
      .filter(([, route]) => route.isReserved || route.reserveAt <= now)
      .sort(
        ([a, routeA], [b, routeB]) =>
          Number(this.#joinsIpVersions(b)) - Number(this.#joinsIpVersions(a)) ||
          Number(this.#isPublic(b)) - Number(this.#isPublic(a)) ||
          Number(routeB.isReserved) - Number(routeA.isReserved) ||
          rttOf(a) - rttOf(b),
      )
      .map(([peer]) => peer)
    return [...new Set([...this.#independent(ranked), ...ranked])].slice(0, limits.relaysWanted)
  }

  /** Whether a relay between IPv4 and IPv6 is needed, and `peer` is a reachable dual-stack peer. */
  #joinsIpVersions(peer: PeerId): boolean {
    const card = this.#needsDualStack ? this.#options.cards.card(peer) : undefined
    return card !== undefined && this.#isPublic(peer) && ipVersionOf(card) === 'both'
  }

  /** Returns the first public peer of each zone. A peer without a zone counts as a zone of its own. */
  #independent(peers: readonly PeerId[]): PeerId[] {
    const publics = peers.filter((peer) => this.#isPublic(peer))
    return [...Map.groupBy(publics, (peer) => this.#zoneOf(peer)).values()].flatMap((zone) => zone.slice(0, 1))
  }

  #zoneOf(peer: PeerId): string {
    return this.#options.cards.card(peer)?.zone ?? peer
  }

  #isPublic(peer: PeerId): boolean {
    const card = this.#options.cards.card(peer)
    return card?.role === 'peer' && card.addresses.length > 0 && !card.addresses.some(isRelayed)
  }

  /** Dials a possible relay. In a large cluster, the friends may not include two reachable peers by chance. */
  #search(now: number, chosen: readonly PeerId[]): void {
    const { cards, friendTable, random, reach } = this.#options
    this.#searchAt = now + limits.relayRetryMs
    const publics = chosen.filter((peer) => this.#isPublic(peer))
    // With enough public relays, only a relay in another zone is an improvement.
    const covered = publics.length < limits.relaysWanted ? [] : publics.map((peer) => this.#zoneOf(peer))
    const peers = [...cards.cards()].map(({ peer }) => peer).filter((peer) => !covered.includes(this.#zoneOf(peer)))
    const candidates = peers.filter((peer) => this.#isPublic(peer) && friendTable.get(peer) === undefined)
    const dualStack = candidates.filter((peer) => this.#joinsIpVersions(peer))
    for (const peer of randomSample(dualStack.length > 0 ? dualStack : candidates, 1, random)) reach(peer)
  }

  #ask(route: Route): void {
    const { host, wide, onChange } = this.#options
    const end = (canDialBack: boolean | undefined, waitMs: number) => {
      Object.assign(route, { canDialBack, askAt: host.clock.now() + waitMs, isBusy: false })
      onChange()
    }
    route.isBusy = true
    wide.isReachableFrom(route.connection).then(
      (canDialBack) => {
        this.#onAnswer(route.connection, canDialBack)
        end(canDialBack, limits.dialBackEveryMs)
      },
      ({ name }: Error) =>
        end(route.canDialBack, name === 'UnsupportedProtocolError' ? limits.dialBackEveryMs : limits.relayRetryMs),
    )
  }

  /** An answer from a private network, such as this peer's own site, says nothing about the internet. */
  #onAnswer({ remoteAddr }: Connection, canDialBack: boolean): void {
    const from = isPrivate(remoteAddr) ? 'private network' : 'internet'
    if (from === 'internet' || this.#hiddenFrom !== 'internet') this.#hiddenFrom = canDialBack ? undefined : from
  }

  #reserve(relay: PeerId, route: Route): void {
    const { host, wide, onChange } = this.#options
    const end = (isReserved: boolean, waitMs: number) => {
      Object.assign(route, { isReserved, reserveAt: host.clock.now() + waitMs, isBusy: false })
      onChange()
    }
    route.isBusy = true
    const reserving = route.canDialBack
      ? wide.startRelayAt(route.connection).then(() => wide.circuits.reserve(relay))
      : wide.circuits.reserve(relay)
    reserving.then(
      () => end(true, limits.dialBackEveryMs),
      // Every failure means that this relay is unusable for now.
      () => end(false, limits.relayRetryMs),
    )
  }
}
