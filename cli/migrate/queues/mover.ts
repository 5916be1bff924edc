/**
 * Moves the messages of one queue with the forwarder. While the destination fails, the mover holds its messages and
 * retries. Returning them would count as a delivery, and a queue drops a message after too many of those.
 */
import { Serial, waitAtMost } from '../../../node/base/async.ts'
import {
  type Destination,
  FlowBlocked,
  Forwarder,
  type Outcome,
  pause,
} from '../../../node/messaging/forward/forwarder.ts'
import { systemClock } from '../../../node/network/host/system.ts'
import { aborted } from '../../process/stop.ts'
import type { Journal } from './journal.ts'
import type { Failure, MovedQueue, Taken, Taker } from './system.ts'

const retryMs = 1_000
/** How long a stop waits for the messages on their way. Those that it leaves may arrive twice. */
const finishMs = 10_000

export function blocked(error: unknown): FlowBlocked {
  return new FlowBlocked(String(Object(error).message), { cause: error })
}

export class Mover {
  copied = 0
  readonly queue: MovedQueue
  readonly journal: Journal
  readonly #stop = new AbortController()
  readonly #forwarder: Forwarder
  #taker: Taker<Taken> | undefined
  #problem: string | undefined

  constructor(queue: MovedQueue, journal: Journal) {
    this.queue = queue
    this.journal = journal
    this.#forwarder = new Forwarder({
      clock: systemClock,
      openSource: (run) => this.#open(run).catch((error) => Promise.reject(blocked(error))),
      openDestination: () => this.#destination(),
    })
  }

  get problem(): string | undefined {
    return this.#problem ?? this.#forwarder.problem
  }

  /** Resolves some time after `stop`. */
  async run(): Promise<void> {
    const end = new AbortController()
    const running = this.#forwarder.run(end.signal)
    await aborted(this.#stop.signal)
    await waitAtMost(systemClock, finishMs, this.#taker?.finish() ?? Promise.resolve())
    end.abort()
    await waitAtMost(systemClock, finishMs, running)
  }

  stop(): void {
    this.#stop.abort()
  }

  async #open(run: AbortController): Promise<Taker<Taken>> {
    // This also shows that the destination is there, before any message is taken.
    const { messages } = await this.queue.arrivals()
    // An empty stream is not the one that the journal knows.
    if (this.queue.isStream && messages === 0) this.journal.clear()
    const lastId = this.queue.isStream ? (await this.journal.read()).lastId : undefined
    this.#stop.signal.throwIfAborted()
    this.#taker = await this.queue.open(run, lastId)
    return this.#taker
  }

  #destination(): Destination {
    const turns = new Serial()
    let hasFailed = false
    const store = async (messages: readonly Taken[]): Promise<Outcome> => {
      const count = hasFailed ? 0 : await this.#storeAll(messages)
      hasFailed = count < messages.length
      this.journal.add(messages.slice(0, count))
      this.copied += count
      return { count }
    }
    return (parcels) => turns.run(() => store(parcels as Taken[])).catch((error) => Promise.reject(blocked(error)))
  }

  /** Returns the number of leading messages that are stored. That is all of them, unless the mover has stopped. */
  async #storeAll(messages: readonly Taken[]): Promise<number> {
    const failure = await this.#attempt(messages)
    // The retries go one by one, so that a message that is refused for good repeats no others.
    for (const message of failure?.messages ?? [])
      while ((await this.#attempt([message])) !== undefined) {
        await pause(systemClock, retryMs, this.#stop.signal)
        if (this.#stop.signal.aborted) return messages.indexOf(message)
      }
    return messages.length
  }

  async #attempt(messages: readonly Taken[]): Promise<Failure<Taken> | undefined> {
    const failure = await this.queue.store(messages).catch((error: Error) => ({ messages, problem: error.message }))
    this.#problem = failure?.problem
    return failure
  }
}
