/** Tells whether a client can still be waiting for the answers to its input. See `stalls.ts`. */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../contract.ts'
import type { Stall, Stalls } from './stalls.ts'

export class Attendance {
  /** The earliest time at which the client can have sent its latest input. */
  heardAt: number
  /** Whether the client has left after a stall or a long wait, while its input was held. */
  isAbandoned = false
  readonly #clock: Clock
  readonly #stalls: Pick<Stalls, 'current' | 'drained'>
  #stall: Stall | undefined
  #draining: Promise<void> | undefined
  /** The input since the last stall. */
  #bytes = 0

  constructor(clock: Clock, stalls: Pick<Stalls, 'current' | 'drained'>) {
    this.#clock = clock
    this.#stalls = stalls
    this.heardAt = clock.now()
  }

  get isPrompt(): boolean {
    return this.#clock.now() - this.heardAt <= limits.clientPromptMs
  }

  /** Whether the connection must go on reading although its input is held, because its end comes last. */
  get mustRead(): boolean {
    return this.#draining !== undefined && this.#bytes <= limits.clientDrainBytesMax
  }

  /** After a stall, returns a promise that resolves when the socket has been read to its end. */
  onChunk(bytes: number): Promise<void> | undefined {
    const stall = this.#stalls.current()
    if (stall !== undefined && stall !== this.#stall) {
      this.#stall = stall
      this.#bytes = 0
      this.#draining ??= this.#drain(bytes)
    }
    this.#bytes += bytes
    this.heardAt = this.#draining === undefined ? this.#clock.now() : (this.#stall as Stall).beganAt
    return this.#draining
  }

  /** Call this before held input is passed on, if the client has closed the connection meanwhile. */
  onLeftBehind(): void {
    this.isAbandoned ||= this.heardAt === this.#stall?.beganAt || !this.isPrompt
  }

  async #drain(firstBytes: number): Promise<void> {
    for (let [seen, ms] = [firstBytes, 0]; ms < limits.clientStallMs; ms += limits.clientDrainMs) {
      await this.#stalls.drained()
      if (seen === this.#bytes) break
      seen = this.#bytes
    }
    this.#draining = undefined
  }
}
