/** The requests that a client's sends to queues wait for. All objects for one queue share them. */
import { randomBytes } from 'node:crypto'
import { limits } from '../base/limits.ts'
import { clientDedupPrefix } from '../base/message/headers.ts'
import type { TopicName } from '../base/types.ts'
import { getOrAdd, setRecent } from '../base/wire/maps.ts'

/** Opening checks the permissions and quotas, so it is repeated after this time. */
const reopenMs = 10_000

export class SendChecks {
  readonly #opened = new Map<TopicName, { isFifo: boolean; at: number }>()
  readonly #opening = new Map<TopicName, Promise<unknown>>()
  readonly #turns = new Map<TopicName, Promise<unknown>>()
  readonly #idPrefix = `${clientDedupPrefix}${randomBytes(12).toString('base64url')}.`
  #ids = 0

  /** Returns an id with which a send can be repeated on another peer. */
  nextDedupId(): string {
    return this.#idPrefix + (this.#ids++).toString(36)
  }

  /** Calls `open` if that is due, or if the queue seems to refuse the message. Returns the call in progress. */
  opening(queue: TopicName, hasGroup: boolean, open: () => Promise<unknown>): Promise<unknown> | undefined {
    const known = this.#opened.get(queue)
    if (known?.isFifo === hasGroup && performance.now() - known.at < reopenMs) return undefined
    return getOrAdd(this.#opening, queue, () => open().finally(() => this.#opening.delete(queue)))
  }

  onOpened(queue: TopicName, isFifo: boolean): void {
    setRecent(this.#opened, queue, { isFifo, at: performance.now() }, limits.topicsMax)
  }

  isFifo(queue: TopicName): boolean | undefined {
    return this.#opened.get(queue)?.isFifo
  }

  /** Calls `send` when `check` has passed. Responses can overtake each other, but sends must not. */
  async inTurn<R>(queue: TopicName, check: Promise<unknown> | undefined, send: () => Promise<R>): Promise<R> {
    const turn = Promise.allSettled([check, this.#turns.get(queue)]).then(([checked]) => checked)
    this.#turns.set(queue, turn)
    const checked = await turn
    if (this.#turns.get(queue) === turn) this.#turns.delete(queue)
    if (checked.status === 'rejected') throw checked.reason
    return send()
  }

  isWaiting(queue: TopicName): boolean {
    return this.#turns.has(queue)
  }
}
