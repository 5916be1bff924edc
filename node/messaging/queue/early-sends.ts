/**
 * Holds the messages that a program sends before a new peer has fetched the registry. The sender applies a queue's
 * delay and time to live, so it must know the queue's rules. Held messages keep their order.
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { PublishOptions, Receipt } from '../../base/types.ts'

interface Confirming {
  readonly confirm: number | 'auto'
  readonly timeoutMs: number | undefined
}

export interface EarlySendsOptions {
  /** A monotonic clock. */
  readonly clock: Clock
  readonly confirmTimeoutMs: number
  /** Whether this peer has just started for the first time, and has not yet fetched the registry. */
  isNew(): boolean
  /** Resolves when this peer has fetched the registry, or has stopped waiting for it. */
  firstFetchEnded(): Promise<void>
}

export class EarlySends {
  readonly #options: EarlySendsOptions
  readonly #held: { timer: Timer; send(): void }[] = []
  #heldBytes = 0
  #released: PromiseWithResolvers<void> | undefined
  #isOver = false
  #isFetched = false

  constructor(options: EarlySendsOptions) {
    this.#options = options
  }

  /** Resolves when the held messages have been released. Undefined if no message is held. */
  get pending(): Promise<void> | undefined {
    return this.#released?.promise
  }

  /** Whether this peer may not yet know the queues of its cluster. */
  get isFetching(): boolean {
    return !this.#isOver && !this.#isFetched && this.#options.isNew()
  }

  async fetched(): Promise<void> {
    await this.#options.firstFetchEnded()
    this.#isFetched = true
  }

  /** A send with `confirm: 0` waits for no other peer, unless it would overtake a held message. */
  mustHold({ confirm }: Pick<PublishOptions, 'confirm'>): boolean {
    return !this.#isOver && (this.#held.length > 0 || (confirm !== 0 && this.#options.isNew()))
  }

  /**
   * Holds a message. At the release, calls `send` with the remaining timeout and the duration of the wait. If the
   * timeout ends first, rejects with `ConfirmTimeout`, but still sends the message. Throws `QueueFull`.
   */
  hold(
    bytes: number,
    asked: Confirming,
    send: (timeoutMs: number, heldMs: number) => Promise<Receipt>,
  ): Promise<Receipt> {
    const { clock, confirmTimeoutMs, firstFetchEnded } = this.#options
    const limitBytes = limits.publishQueueBytesMax
    if (this.#heldBytes >= limitBytes) {
      const message = `${limitBytes} bytes are waiting for this peer to join its cluster: await earlier sends`
      throw new GrapevineError('QueueFull', message, { limitBytes })
    }
    this.#heldBytes += bytes + limits.clientEntryBytes
    const release = () => this.release()
    if (this.#released === undefined)
      firstFetchEnded().finally(release).catch(clock.tasks.reporting('join', operatingErrors))
    this.#released ??= Promise.withResolvers()
    const { confirm, timeoutMs = confirmTimeoutMs } = asked
    const heldAt = clock.now()
    return new Promise((resolve, reject) => {
      const timer = clock.after(timeoutMs, () => reject(stillHeld(confirm, timeoutMs)))
      const sendNow = () => {
        const heldMs = clock.now() - heldAt
        send(Math.max(1, Math.ceil(timeoutMs - heldMs)), heldMs).then(resolve, reject)
      }
      this.#held.push({ timer, send: sendNow })
    })
  }

  /** Sends the held messages in order, and stops holding new messages. */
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

function stillHeld(confirm: Confirming['confirm'], timeoutMs: number): GrapevineError {
  const message = `this peer is still joining its cluster after ${timeoutMs} ms. It stores and sends the message when it has joined`
  const wanted = confirm === 'auto' ? 1 : confirm
  return new GrapevineError('ConfirmTimeout', message, { wanted, copies: 0, timeoutMs, feed: '', seq: 0 })
}
