/**
 * Skips gossipsub's heartbeats while gossipsub is idle, because each heartbeat iterates over all topics. With 10,000
 * topics, that is a tenth of an idle peer's work.
 */

import type { Clock } from '../../base/ports.ts'
import { paced } from '../../storage/feed/paced.ts'

/**
 * After a heartbeat, pause for this multiple of its duration. The pause cannot be much longer, because heartbeats also
 * repair the meshes.
 */
const restFactor = 400
/** By then, gossipsub's back-offs have ended, and it has repaired its meshes. */
const memory = { ms: 120_000, beats: 5 }

export class Heartbeat {
  readonly #clock: Pick<Clock, 'now'>
  readonly #beat: () => unknown
  #activeAt: number
  #beatsSince = 0
  /** True if nothing was left to do at the last heartbeat. */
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

  /** Call this when an RPC is received, a subscription changes, or a peer connects or disconnects. */
  onActivity(): void {
    this.#activeAt = this.#clock.now()
    this.#beatsSince = 0
    this.#isDone = false
  }

  beat(): unknown {
    return this.#isDone ? undefined : this.#beat()
  }
}
