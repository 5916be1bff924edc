/** Describes this peer's connections for `friends`, `doctor` and the web console. */

import type { FriendStatus, PeerId, Reachability } from '../../base/types.ts'
import { connectedFirst, relayOf } from '../host/address.ts'
import { needsDualStackRelay } from './ip-versions.ts'
import type { Relays } from './relays.ts'
import type { Upgrades } from './upgrades.ts'
import type { ViewSources } from './view.ts'

export interface StatusSources extends Pick<ViewSources, 'host' | 'cards' | 'friendTable' | 'dialler'> {
  relays: Relays | undefined
  upgrades: Upgrades | undefined
}

export function listFriends(sources: StatusSources): Omit<FriendStatus, 'sharedTopics'>[] {
  return sources.friendTable
    .all()
    .filter(({ isRedialled }) => !isRedialled)
    .map(({ peer, since, rttMs, direction }) => ({
      id: peer,
      name: sources.cards.card(peer)?.name,
      addresses: addressesOf(sources, peer),
      rttMs,
      since,
      direction,
      ...routeOf(sources, peer),
    }))
}

export function reachabilityOf({ host, relays, dialler }: StatusSources): Reachability {
  const state = relays?.state() ?? 'unknown'
  const observed = state === 'direct' ? undefined : host.wide?.observed
  const failingAddresses = relays?.isHidden() ? host.announced() : []
  return {
    state,
    relays: relays?.held() ?? [],
    ...(observed !== undefined && { observedAddress: observed }),
    ...(failingAddresses.length > 0 && { failingAddresses }),
    unreached: dialler.unreached(),
  }
}

function routeOf({ host, cards, upgrades }: StatusSources, peer: PeerId): Pick<FriendStatus, 'relay' | 'whyRelayed'> {
  const connection = host.connectionOf(peer)
  const relay = connection && relayOf(connection.remoteAddr.toString())
  if (connection === undefined || relay === undefined) return {}
  const card = cards.card(peer)
  if (card !== undefined && needsDualStackRelay(cards.self(), [card]))
    return { relay, whyRelayed: 'one peer listens only on IPv4, and the other peer only on IPv6' }
  return { relay, whyRelayed: upgrades?.failureOf(connection) ?? 'a direct connection is being tried' }
}

function addressesOf({ host, dialler }: StatusSources, peer: PeerId): string[] {
  const connection = host.connectionOf(peer)
  const addresses = dialler.addressesOf(peer)
  return connection === undefined ? addresses : connectedFirst(peer, connection.remoteAddr, addresses)
}
