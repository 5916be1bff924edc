/** The requests that wait for messages. Idle consumers stand in line, so that a message costs the same with many. */
import type { Timer } from '../../../base/ports.ts'
import { bisect } from '../../../base/wire/bisect.ts'
import { type Holder, isMover, type Messages, type TakeRequest } from '../calls.ts'
import type { Heap } from '../index/heap.ts'
import type { Selection } from '../index/queue-index.ts'
import type { Consumer } from './consumer-registry.ts'
import type { Note } from './queue-state.ts'

/** A pull request that waits for messages. */
export interface Pull {
  readonly request: TakeRequest
  readonly consumer: Consumer | undefined
  /** The end of the log when the request arrived. */
  readonly end: number
  /** The request with the lowest number is served first. No two requests have the same number. */
  readonly turn: number
  readonly offsets: number[]
  readonly result: PromiseWithResolvers<Messages & { isReady?: boolean }>
  readonly timer: Timer | undefined
  selection: Selection | undefined
  /** During `lend`, the next message of each sticky group that the consumer has in flight. */
  followers: Heap | undefined
  note: Note | undefined
  bytes: number
  isHurried: boolean
  /** For a request that peeks: whether a message is ready. */
  isReady: boolean
}

const noPulls: readonly Pull[] = []

export class Pulls {
  readonly all = new Map<Holder, Pull>()
  /** The requests that may be due whatever their turn, such as those with a selector. */
  readonly #outOfLine = new Set<Pull>()
  /** These two are sorted by `compare`. Polls have their own line, because no consumer outranks them. */
  readonly #consumers: Pull[] = []
  readonly #polls: Pull[] = []

  /** Whether every request is of a consumer that is in no hurry. */
  get mayAllWait(): boolean {
    const mayWait = ({ consumer, isHurried }: Pull): boolean => consumer !== undefined && !isHurried
    return this.#polls.length === 0 && this.outOfLine().every(mayWait)
  }

  add(pull: Pull): void {
    this.all.set(pull.request.holder, pull)
    const line = this.#lineOf(pull)
    if (takesAnyMessage(pull)) line.splice(placeOf(line, pull), 0, pull)
    else this.#outOfLine.add(pull)
  }

  delete(pull: Pull): void {
    this.all.delete(pull.request.holder)
    if (!this.#outOfLine.delete(pull)) this.#leaveLine(pull)
  }

  takeOutOfLine(pull: Pull): void {
    this.#leaveLine(pull)
    this.#outOfLine.add(pull)
  }

  outOfLine(): readonly Pull[] {
    return this.#outOfLine.size === 0 ? noPulls : [...this.#outOfLine]
  }

  /** Returns the first `count` requests of each line that may be served. */
  first(count: number, mayServe: (pull: Pull) => boolean): Pull[] {
    const first: Pull[] = []
    for (const line of [this.#consumers, this.#polls]) {
      const end = first.length + count
      for (let at = 0; at < line.length && first.length < end; at++)
        if (mayServe(line[at] as Pull)) first.push(line[at] as Pull)
    }
    return first
  }

  #lineOf({ consumer }: Pull): Pull[] {
    return consumer === undefined ? this.#polls : this.#consumers
  }

  #leaveLine(pull: Pull): void {
    const line = this.#lineOf(pull)
    const at = placeOf(line, pull)
    if (line[at] === pull) line.splice(at, 1)
  }
}

function takesAnyMessage({ request, consumer, isHurried }: Pull): boolean {
  const hasGroups = consumer !== undefined && consumer.lanes.size + consumer.reserved.size > 0
  const isChoosy = request.where !== undefined || request.declined !== undefined || isMover(request.holder)
  return request.max > 0 && !request.peeks && !isHurried && !isChoosy && !hasGroups
}

export function priorityOf({ consumer }: Pull): number {
  return consumer?.priority ?? 0
}

export function compare(a: Pull, b: Pull): number {
  return priorityOf(b) - priorityOf(a) || a.turn - b.turn
}

/** Returns the place that the request has in the line, or would have. */
function placeOf(line: readonly Pull[], pull: Pull): number {
  return bisect(0, line.length, (at) => compare(line[at] as Pull, pull) < 0)
}
