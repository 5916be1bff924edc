/**
 * Remembers the advertised peers that have just become unreachable, so that `Metadata` can still list them as brokers.
 *
 * A client discards a broker as soon as one response omits it. The clients of a peer that is cut off or has just
 * started would therefore forget all other peers. Also, librdkafka's transactional producer hangs if it discards the
 * broker that it has cached as a group's coordinator. While that broker is listed, the producer looks for another one.
 */

import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import type { Endpoint } from '../../broker/endpoints.ts'
import type { Clock, Timer } from '../contract.ts'

export class Departures {
  readonly #announced: () => Endpoint[]
  readonly #clock: Clock
  readonly #timer: Timer
  readonly #startedAt: number
  /** When each peer was last seen running. A peer that has never been seen counts from this peer's start. */
  #seenAt = new Map<PeerId, number>()

  constructor(announced: () => Endpoint[], clock: Clock) {
    this.#announced = announced
    this.#clock = clock
    this.#startedAt = clock.now()
    this.#timer = clock.every(limits.kafkaDepartedMs / 10, () => this.#look())
  }

  /** Omits a peer whose address now belongs to a running peer. */
  recent(): Endpoint[] {
    const all = this.#look()
    const since = this.#clock.now() - limits.kafkaDepartedMs
    const inUse = new Set(all.filter(({ isRunning }) => isRunning).map(({ address }) => address))
    return all.filter(({ peer, address }) => !inUse.has(address) && this.#lastSeen(peer) > since)
  }

  close(): void {
    this.#timer.cancel()
  }

  #look(): Endpoint[] {
    const [all, now] = [this.#announced(), this.#clock.now()]
    this.#seenAt = new Map(
      all.map(({ peer, isRunning, isHeardOf }) => [peer, isRunning || isHeardOf ? now : this.#lastSeen(peer)]),
    )
    return all
  }

  #lastSeen(peer: PeerId): number {
    return this.#seenAt.get(peer) ?? this.#startedAt
  }
}
