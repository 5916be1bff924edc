/**
 * Tries to replace each relayed connection with a direct connection: first by dialling the friend's own addresses, and
 * then by hole punching. The host closes the relayed connection when a direct connection has opened.
 */
import type { Connection } from '@libp2p/interface'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { isRelayed } from '../host/address.ts'
import type { Host } from '../host/host.ts'
import type { WideHost } from '../host/wide/wide-host.ts'

export interface UpgradesOptions {
  host: Host
  wide: WideHost
  addressesOf(peer: PeerId): readonly string[]
}

interface Attempts {
  count: number
  /** Infinite while an attempt is running. */
  nextAt: number
  failure: string | undefined
}

export class Upgrades {
  readonly #options: UpgradesOptions
  readonly #attempts = new WeakMap<Connection, Attempts>()

  constructor(options: UpgradesOptions) {
    this.#options = options
  }

  /** Returns why the last attempt to replace the connection failed. */
  failureOf(connection: Connection): string | undefined {
    return this.#attempts.get(connection)?.failure
  }

  update(relayed: Iterable<Connection>): void {
    const now = this.#options.host.clock.now()
    for (const connection of relayed) {
      const attempts = getOrAdd(this.#attempts, connection, () => ({ count: 0, nextAt: now, failure: undefined }))
      if (attempts.nextAt <= now) this.#attempt(connection, attempts)
    }
  }

  #attempt(relayed: Connection, attempts: Attempts): void {
    const waitMs = Math.min(limits.upgradeMsMax, limits.upgradeMsMin * 2 ** attempts.count++)
    const end = (failure?: Error) => {
      attempts.failure = failure?.message
      attempts.nextAt = this.#options.host.clock.now() + waitMs
    }
    attempts.nextAt = Number.POSITIVE_INFINITY
    this.#connectDirectly(relayed).then(() => end(), end)
  }

  async #connectDirectly(relayed: Connection): Promise<void> {
    const { host, wide, addressesOf } = this.#options
    const peer = relayed.remotePeer.toString() as PeerId
    const direct = addressesOf(peer).filter((address) => !isRelayed(address))
    try {
      await host.dialDirect(peer, direct)
    } catch (cause) {
      if (host.connectionOf(peer) !== relayed) return
      // Only one of the two peers starts hole punching.
      if (host.id > peer) throw new Error('no direct address answers, and hole punching has not succeeded', { cause })
      await wide.holePunch.start(relayed)
    }
  }
}
