/**
 * Skips gossipsub's heartbeats while gossipsub is idle, because each heartbeat iterates over all topics. With 10,000
 * topics, that is a tenth of an idle peer's work.
 */

import type { Clock } from '../../base/ports.ts'
import { paced } from '../../storage/feed/paced.ts'

/**
 * After a heartbeat, pause for this multiple of its duration. The pause cannot be much longer, because heartbeats also
 * clear gossipsub's caches, which are large after many topics have been opened.
 */
const restFactor = 400
/** How long gossipsub caches anything: message ids for two minutes, and messages for five heartbeats. */
const memory = { ms: 120_000, beats: 5 }

export class Heartbeat {
  readonly #clock: Pick<Clock, 'now'>
  readonly #beat: () => unknown
  #activeAt: number
  #beatsSince = 0
  /** True if everything in gossipsub's caches had expired by the last heartbeat. */
  #isDone = false

  constructor(clock: Pick<Clock, 'now'>, beat: () => unknown) {
    this.#clock = clock
    this.#activeAt = clock.now()
    this.#beat = paced(
      clock,
      () => {
        this.#beatsSince++
        this.#isDone = this.#beatsSince > memory.beats && clock.now() > this.#activeAt + memory.ms
        return beat()
      },
      restFactor,
    )
  }

  /** Call this when a message is sent or received, a subscription changes, or a peer connects or disconnects. */
  onActivity(): void {
    this.#activeAt = this.#clock.now()
    this.#beatsSince = 0
    this.#isDone = false
  }

  beat(): unknown {
    return this.#isDone ? undefined : this.#beat()
  }
}
