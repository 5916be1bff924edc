/**
 * Holds the messages that a program sends before a new peer has fetched the registry. The sender applies a queue's
 * delay and time to live, so it must know the queue's rules. Held messages keep their order.
 */
import { GrapevineError } from '../errors.ts'
import { limits } from '../limits.ts'
import type { Clock, Timer } from '../ports.ts'
import type { PublishOptions, Receipt } from '../types.ts'

export interface EarlySendsOptions {
  /** A monotonic clock. */
  readonly clock: Clock
  readonly confirmTimeoutMs: number
  /** Whether this peer has just started for the first time, and has not yet fetched the registry. */
  isNew(): boolean
  /** Resolves when this peer has fetched the registry, or has stopped waiting for it. */
  met(): Promise<void>
}

export class EarlySends {
  readonly #options: EarlySendsOptions
  readonly #held: { timer: Timer; send(): void }[] = []
  #heldBytes = 0
  #released: PromiseWithResolvers<void> | undefined
  #isOver = false

  constructor(options: EarlySendsOptions) {
    this.#options = options
  }

  /** Resolves when the held messages have been passed on. Undefined if no message is held. */
  get pending(): Promise<void> | undefined {
    return this.#released?.promise
  }

  /** A send with `confirm: 0` waits for no other peer, unless it would overtake a held message. */
  mustHold({ confirm }: Pick<PublishOptions, 'confirm'>): boolean {
    return !this.#isOver && (this.#held.length > 0 || (confirm !== 0 && this.#options.isNew()))
  }

  /** Calls `send` later, with the rest of the timeout. The wait takes at most half of it. Throws `QueueFull`. */
  hold(bytes: number, askedMs: number | undefined, send: (timeoutMs: number) => Promise<Receipt>): Promise<Receipt> {
    const { clock, confirmTimeoutMs, met } = this.#options
    const limitBytes = limits.publishQueueBytesMax
    if (this.#heldBytes >= limitBytes) {
      const message = `${limitBytes} bytes are waiting for this peer to join its cluster: await earlier sends`
      throw new GrapevineError('QueueFull', message, { limitBytes })
    }
    this.#heldBytes += bytes + limits.clientEntryBytes
    const release = () => this.release()
    if (this.#released === undefined) met().then(release, release)
    this.#released ??= Promise.withResolvers()
    const timeoutMs = askedMs ?? confirmTimeoutMs
    const deadline = clock.now() + timeoutMs
    return new Promise((resolve) => {
      const timer = clock.after(timeoutMs / 2, release)
      this.#held.push({ timer, send: () => resolve(send(Math.max(1, Math.ceil(deadline - clock.now())))) })
    })
  }

  /** Passes on the held messages. Later messages are not held. */
  release(): void {
    this.#isOver = true
    for (const { timer, send } of this.#held.splice(0)) {
      timer.cancel()
      send()
    }
    this.#released?.resolve()
    this.#released = undefined
  }
}
