/**
 * Redials friends that have sent nothing recently, not even a ping. After a network outage, TCP's retransmission
 * back-off can keep the old connection silent for as long again as the outage lasted. A new connection works
 * immediately.
 */

import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { isRelayed } from '../host/address.ts'
import type { Host } from '../host/host.ts'
import type { FriendTable } from './friend-table.ts'

export interface ReconnectOptions {
  host: Host
  friendTable: FriendTable
  addressesOf(peer: PeerId): readonly string[]
}

/** The number of bytes received from a friend, and the time at which that number last changed. */
interface Heard {
  received: number
  since: number
}

export class Reconnect {
  readonly #options: ReconnectOptions
  readonly #timer: Timer
  readonly #dialling = new Set<PeerId>()
  #heard = new Map<PeerId, Heard>()
  #dials = 0

  constructor(options: ReconnectOptions) {
    this.#options = options
    this.#timer = options.host.clock.every(limits.redialEveryMs / 2, () => this.#look())
  }

  close(): void {
    this.#timer.cancel()
  }

  #look(): void {
    const { host, friendTable } = this.#options
    const now = host.clock.now()
    const heard = new Map<PeerId, Heard>()
    for (const { peer, direction } of friendTable.all()) {
      const received = host.receivedFrom(peer)
      const before = this.#heard.get(peer)
      const current = before?.received === received ? before : { received, since: now }
      heard.set(peer, current)
      // The side that opened the connection redials first, because it knows a working address. The other side redials a
      // little later, because the silence may affect only its direction.
      const waitMs = direction === 'outbound' ? 0 : limits.redialEveryMs
      if (now - current.since >= limits.quietMs + waitMs && !this.#dialling.has(peer))
        this.#dial(peer).catch(this.#options.host.clock.tasks.reporting('reconnect'))
    }
    this.#heard = heard
  }

  async #dial(peer: PeerId): Promise<void> {
    const { host, addressesOf } = this.#options
    const all = addressesOf(peer)
    // A friend with relays is behind a router, so its own addresses would only cost time.
    const addresses = all.some(isRelayed) ? all.filter(isRelayed) : all
    this.#dialling.add(peer)
    // Dials fail with errors of many libraries. The old connection stays, and the next check dials again.
    await host.reconnect(peer, addresses[this.#dials++ % addresses.length]).catch(() => undefined)
    this.#dialling.delete(peer)
  }
}
