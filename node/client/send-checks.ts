/** The requests that a client's sends to queues wait for. All objects for one queue share them. */
import type { TopicName } from '../base/types.ts'
import { FirstSends } from '../messaging/queue/first-sends.ts'

export class SendChecks {
  /** For the mark after a send. A deleted name takes no mark until a message has brought it back. */
  readonly firstSends = new FirstSends()
  readonly #checked = new FirstSends()
  readonly #marks = new Map<TopicName, Promise<void>>()
  readonly #turns = new Map<TopicName, Promise<unknown>>()

  /** Calls `mark` if that is due, and returns the call in progress. After a refusal, the next send asks again. */
  marking(queue: TopicName, mark: () => Promise<void>): Promise<void> | undefined {
    if (this.#marks.has(queue) || !this.#checked.mustReport(queue, performance.now())) return this.#marks.get(queue)
    const marking = mark()
      .catch((error) => {
        this.#checked.forget(queue)
        throw error
      })
      .finally(() => this.#marks.delete(queue))
    this.#marks.set(queue, marking)
    return marking
  }

  /** Calls `send` when `check` has passed. Responses can overtake each other, but sends must not. */
  async inTurn<R>(queue: TopicName, check: Promise<void> | undefined, send: () => Promise<R>): Promise<R> {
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
