/** Applies the length limits of queues to the messages of exchanges, and keeps the order of each queue's messages. */
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import type { Letter } from '../queue/intake.ts'
import type { RoutingOptions } from './routing.ts'

export class Admissions {
  readonly #rules: RoutingOptions['rules']
  /** The latest check of each queue that has one in progress. */
  readonly #checks = new Map<TopicName, Promise<unknown>>()

  constructor(rules: RoutingOptions['rules']) {
    this.#rules = rules
  }

  /** Calls `store` with the value if the queue has room for it. Rejects with `QueueTooLong` otherwise. */
  admit<R>(queue: TopicName, letter: Letter, store: (value: Uint8Array) => Promise<R>): Promise<R> {
    const { intake } = this.#rules()
    const earlier = this.#checks.get(queue)
    const mayBeFull = intake.mustAdmit(queue, undefined)
    if (earlier === undefined && !mayBeFull) return store(letter.value)
    // The application may reuse its buffer during the check.
    const value = new Uint8Array(letter.value)
    const checking = intake.requireRoom(queue, { ...letter, value })
    checking.catch(awaitedElsewhere)
    const inTurn = Promise.resolve(earlier).then(() => checking)
    const stored = inTurn.then(() => store(value))
    const ended = inTurn.catch(awaitedElsewhere).then(() => {
      if (this.#checks.get(queue) === ended) this.#checks.delete(queue)
    })
    this.#checks.set(queue, ended)
    return stored
  }
}
