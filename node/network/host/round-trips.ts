/**
 * Stretches timeouts for distant peers. A timeout is a fixed minimum or a number of measured round trips, whichever is
 * longer. The measurements come from the friends' pings. See docs/operate/sites.md, "Distant zones".
 */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'

/** Returns the timeout for an exchange that may take `trips` round trips. */
export function stretchedMs(minimumMs: number, trips: number, roundTripMs: number): number {
  return Math.max(minimumMs, trips * Math.min(roundTripMs, limits.roundTripMsMax))
}

type Measure = () => readonly { id: PeerId; rttMs: number | undefined }[]

export class RoundTrips {
  readonly #clock: Pick<Clock, 'now'>
  readonly #measure: Measure
  /** A measurement outlives its connection, because the time to reconnect depends on the round trip too. */
  readonly #known = new Map<PeerId, { ms: number; seenAt: number }>()
  #readAt = Number.NEGATIVE_INFINITY

  /** `clock` must be monotonic. */
  constructor(clock: Pick<Clock, 'now'>, measure: Measure) {
    this.#clock = clock
    this.#measure = measure
  }

  /** Returns the longest round trip to any of the peers. A peer without a measurement counts as 0. */
  longestMs(peers: readonly PeerId[]): number {
    this.#refresh()
    return peers.reduce((longest, peer) => Math.max(longest, this.#known.get(peer)?.ms ?? 0), 0)
  }

  #refresh(): void {
    const now = this.#clock.now()
    if (now - this.#readAt < limits.roundTripReadMs) return
    this.#readAt = now
    for (const { id, rttMs } of this.#measure())
      if (rttMs !== undefined) this.#known.set(id, { ms: rttMs, seenAt: now })
    for (const [peer, { seenAt }] of this.#known) if (now - seenAt > limits.roundTripKeptMs) this.#known.delete(peer)
  }
}
