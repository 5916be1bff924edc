/** The client connections of one peer, over all of its ports, and the memory that they share. */
import type { Peer } from '../../types.ts'
import type { Clock } from '../contract.ts'
import { PeerBudget } from './budget.ts'
import type { ClientConnection } from './connection.ts'

export interface Clients {
  readonly connections: Set<ClientConnection>
  readonly memory: PeerBudget
}

const byPeer = new WeakMap<Peer, Clients>()

export function clientsOf(peer: Peer, clock: Clock): Clients {
  const clients = byPeer.get(peer) ?? { connections: new Set(), memory: new PeerBudget(clock) }
  byPeer.set(peer, clients)
  return clients
}
