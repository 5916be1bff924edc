/**
 * Decides when a peer counts as gone from the cluster.
 *
 * When we lose the connection to a peer, we forget its presence card. But the peer may still be reachable through other
 * peers, and a new card then arrives soon. So we wait for a grace period before we treat the peer's temporary queues as
 * deleted.
 */
import { limits } from '../../../base/limits.ts'
import type { Clock, Timer } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import type { Card } from '../../../network/presence/card.ts'

export interface AbsencesOptions {
  me: PeerId
  clock: Clock
  cardOf(peer: PeerId): Pick<Card, 'run'> | undefined
  /** Called when a peer's grace period ends, so that it counts as gone. Also called when that peer returns. */
  onChange(peer: PeerId): void
  /** Called when a peer has restarted so quickly that it never counted as gone. */
  onRestart(peer: PeerId): void
}

export class Absences {
  readonly #options: AbsencesOptions
  /** Peers that have no presence card, but are still within the grace period. */
  readonly #graceTimers = new Map<PeerId, Timer>()
  /**
   * For each peer that is not gone, the `run` number from its last presence card. The number changes when the peer
   * restarts.
   */
  readonly #runs = new Map<PeerId, number | undefined>()
  #isClosed = false

  constructor(options: AbsencesOptions) {
    this.#options = options
  }

  isHere(peer: PeerId): boolean {
    const { me, cardOf } = this.#options
    return peer === me || cardOf(peer) !== undefined || this.#graceTimers.has(peer)
  }

  /**
   * Returns the number that identifies the peer's current process. The number changes with each restart. Returns
   * undefined if the peer is gone .
   */
  runOf(peer: PeerId): number | undefined {
    return this.#options.cardOf(peer)?.run ?? this.#runs.get(peer)
  }

  /** Call this when a peer's presence card has arrived or has been forgotten. */
  onCard(peer: PeerId): void {
    const { clock, cardOf, onChange, onRestart } = this.#options
    const card = cardOf(peer)
    if (card !== undefined) {
      const hasRestarted = this.#runs.has(peer) && this.#runs.get(peer) !== card.run
      this.#runs.set(peer, card.run)
      if (hasRestarted) onRestart(peer)
      this.#graceTimers.get(peer)?.cancel()
      if (!this.#graceTimers.delete(peer)) onChange(peer)
    } else if (!this.#graceTimers.has(peer) && !this.#isClosed) {
      const timer = clock.after(limits.temporaryAbsentMs, () => {
        this.#graceTimers.delete(peer)
        this.#runs.delete(peer)
        onChange(peer)
      })
      this.#graceTimers.set(peer, timer)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const timer of this.#graceTimers.values()) timer.cancel()
  }
}
