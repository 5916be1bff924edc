/**
 * Holds a program's messages while this peer's registry may be outdated: before a new peer has fetched it, and while a
 * strict view is not fresh. The sender routes a message and applies its queue's rules. Held messages keep their order.
 */
import { GrapevineError, isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { PublishOptions } from '../../base/types.ts'
import type { View } from '../../cluster/registry/view.ts'

interface Confirming {
  readonly confirm: number | 'auto'
  readonly timeoutMs: number | undefined
}

export interface HeldSendsOptions {
  /** A monotonic clock. */
  readonly clock: Clock
  readonly confirmTimeoutMs: number
  readonly view: Pick<View, 'isFresh' | 'fresh'>
  /** Whether this peer has just started for the first time, and has not yet fetched the registry. */
  isNew(): boolean
  /** Resolves when this peer has fetched the registry, or has stopped waiting for it. */
  firstFetchEnded(): Promise<void>
  /** If nothing is confirmed without another peer, resolves when one has connected and has sent the registry. */
  firstVisit(): Promise<void> | undefined
}

interface Held {
  readonly timer: Timer
  readonly bytes: number
  send(): void
  /** Set when the message's own wait has ended. It runs when all earlier messages have left. */
  leave?(): void
}

export class HeldSends {
  readonly #options: HeldSendsOptions
  readonly #held = new Set<Held>()
  #heldBytes = 0
  #released: PromiseWithResolvers<void> | undefined
  #fetching: Promise<void> | undefined
  #isFetched = false
  #visiting: Promise<void> | undefined
  #isVisited = false
  #isOver = false

  constructor(options: HeldSendsOptions) {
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

  fetched(): Promise<void> {
    this.#fetching ??= this.#options.firstFetchEnded().finally(() => {
      this.#isFetched = true
    })
    return this.#fetching
  }

  /** A send with `confirm: 0` waits for no other peer, unless it would overtake a held message. */
  mustHold({ confirm }: Pick<PublishOptions, 'confirm'>): boolean {
    if (this.#isOver) return false
    return (
      this.#held.size > 0 ||
      (confirm !== 0 && (this.isFetching || this.#visit() !== undefined || !this.#options.view.isFresh))
    )
  }

  /**
   * Holds a message. At the release, calls `send` with the remaining timeout and the duration of the wait. If the
   * timeout ends first, rejects with `ConfirmTimeout`, and keeps holding the message. After `NoMajority`, the message
   * is not sent. Throws `QueueFull`.
   */
  hold<R>(size: number, asked: Confirming, send: (timeoutMs: number, heldMs: number) => Promise<R>): Promise<R> {
    const { clock, confirmTimeoutMs } = this.#options
    const limitBytes = limits.publishQueueBytesMax
    if (this.#heldBytes >= limitBytes) {
      const message = `${limitBytes} bytes are waiting for this peer to ${this.isFetching ? 'join' : 'reach'} its cluster: await earlier sends`
      throw new GrapevineError('QueueFull', message, { limitBytes })
    }
    const { confirm, timeoutMs = confirmTimeoutMs } = asked
    const { promise, resolve, reject } = Promise.withResolvers<R>()
    const heldAt = clock.now()
    const isFetching = this.isFetching || this.#visit() !== undefined
    const held: Held = {
      timer: clock.after(timeoutMs, () => reject(stillHeld(confirm, timeoutMs, isFetching))),
      bytes: size + limits.clientEntryBytes,
      send: () => {
        const heldMs = clock.now() - heldAt
        // A message whose caller has stopped waiting still needs time to reach the leader.
        send(heldMs < timeoutMs ? Math.ceil(timeoutMs - heldMs) : confirmTimeoutMs, heldMs).then(resolve, reject)
      },
    }
    this.#held.add(held)
    this.#heldBytes += held.bytes
    this.#released ??= Promise.withResolvers()
    const onEnd = (leave: () => void) => {
      held.leave = leave
      this.#advance()
    }
    const onFailed = (error: unknown) => {
      clock.tasks.report('hold a message', error, operatingErrors)
      onEnd(isError(error, 'NoMajority') ? () => reject(error) : held.send)
    }
    this.#informed(confirm)
      .then(() => onEnd(held.send), onFailed)
      .catch(clock.tasks.reporting('send a held message'))
    return promise
  }

  /** Sends the held messages in order, and stops holding new messages. */
  release(): void {
    this.#isOver = true
    for (const held of this.#held) held.leave ??= held.send
    this.#advance()
  }

  async #informed(confirm: Confirming['confirm']): Promise<void> {
    if (confirm === 0) return
    if (this.isFetching) await this.fetched()
    await this.#visit()
    await this.#options.view.fresh()
  }

  #visit(): Promise<void> | undefined {
    if (this.#isVisited || !this.#options.isNew()) return undefined
    this.#visiting ??= this.#options.firstVisit()?.finally(() => {
      this.#isVisited = true
    })
    return this.#visiting
  }

  #advance(): void {
    for (const held of this.#held) {
      if (held.leave === undefined) return
      this.#held.delete(held)
      this.#heldBytes -= held.bytes
      held.timer.cancel()
      held.leave()
    }
    this.#released?.resolve()
    this.#released = undefined
  }
}

function stillHeld(confirm: Confirming['confirm'], timeoutMs: number, isFetching: boolean): GrapevineError {
  const message = isFetching
    ? `this peer is still joining its cluster after ${timeoutMs} ms. It may still send the message`
    : `this peer has not reached a majority of its cluster after ${timeoutMs} ms. It may still send the message`
  const wanted = confirm === 'auto' ? 1 : confirm
  return new GrapevineError('ConfirmTimeout', message, { wanted, copies: 0, timeoutMs, feed: '', seq: 0 })
}
