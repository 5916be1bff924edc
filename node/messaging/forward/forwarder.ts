/**
 * Moves messages from a source to a destination, in order, and acknowledges each only after the destination has
 * confirmed it. After any failure, it returns the others and opens both ends again. See docs/internals/links.md.
 *
 * - `queue-source.ts`, `topic-source.ts` and `log-source.ts` are sources, and `broker/forward/` has that of subjects.
 * - `destination.ts` has what all destinations share. `deposits.ts` stores each message once in a log or its queue.
 */
import { raceSignal, Wakeup, waitAtMost } from '../../base/async.ts'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { awaitedElsewhere, diskErrors, type Expected } from '../../base/tasks.ts'
import { batchesOf, type Parcel } from './parcel.ts'

/** A source gets back the parcels that it has handed out, so it can keep its own fields in them. */
export interface Source<Taken extends Parcel = Parcel> {
  /** Waits for messages. At most one call is pending, and none follows `close`. */
  take(max: number): Promise<readonly Taken[]>
  ack(parcels: readonly Taken[]): Promise<unknown>
  /** Makes the message a dead letter. */
  reject(parcel: Taken, reason: string): Promise<unknown>
  /** Returns the unsettled messages to their places. */
  close(): Promise<unknown>
}

export interface Outcome {
  /** The number of leading parcels that are stored, skipped or refused. */
  readonly count: number
  /** The parcels among them that the destination will never take. */
  readonly refused?: readonly (readonly [at: number, reason: string])[] | undefined
  /** Why the other parcels were not stored. */
  readonly problem?: string | undefined
}

/** Takes further batches before it has answered the first. After a batch with a problem, it must store no later one. */
export type Destination = (parcels: readonly Parcel[]) => Promise<Outcome>

/** A flow cannot go on for now. The message is for the operator. */
export class FlowBlocked extends Error {
  override readonly name = 'FlowBlockedError'
}

/** A flow must open its source again, as after a change of its filters. That is no problem. */
export class FlowInterrupted extends FlowBlocked {}

/** The broker's own errors, as for a quota. */
const isRefusal = (error: unknown) => 'refusal' in Object(error)
export const flowErrors: Expected = [isError, isRefusal, 'FlowBlockedError', 'AbortError', ...diskErrors]

export interface ForwarderOptions {
  readonly clock: Clock
  readonly windowMax?: number
  /** Aborting `run` ends this attempt. A source does so when it loses the right to its messages. */
  openSource(run: AbortController): Promise<Source>
  openDestination(): Destination
  /** Called when `isIdle` may have become false. */
  onBusy?(): void
}

const windowMin = 16

export class Forwarder {
  readonly #options: ForwarderOptions
  readonly #room = new Wakeup()
  #flying = { count: 0, bytes: 0, batches: 0 }
  #window = windowMin
  #failures = 0
  #problem: string | undefined
  /** Undefined while the source is not open. */
  #openedAt: number | undefined

  constructor(options: ForwarderOptions) {
    this.#options = options
  }

  /** Why the latest attempt failed. It ends with a confirmation, or when nothing is left to send. */
  get problem(): string | undefined {
    const openMs = this.#options.clock.now() - (this.#openedAt ?? Number.POSITIVE_INFINITY)
    return this.#flying.count === 0 && openMs > limits.forwardPatienceMs ? undefined : this.#problem
  }

  /** Whether the forwarder only waits for its source's next message. */
  get isIdle(): boolean {
    return this.#openedAt !== undefined && this.#flying.count === 0 && this.problem === undefined
  }

  /** Resolves when `signal` has aborted and the source is closed. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options
    while (!signal.aborted) {
      const run = new AbortController()
      const stop = () => run.abort(new FlowBlocked('the flow has stopped'))
      signal.addEventListener('abort', stop)
      await this.#attempt(run).catch((error) => {
        clock.tasks.report('forward messages', error, flowErrors)
        if (!(error instanceof FlowInterrupted || isError(error, 'PeerClosed')))
          this.#problem = String(Object(error).message)
      })
      signal.removeEventListener('abort', stop)
      await pause(clock, Math.min(limits.forwardRetryMsMax, limits.forwardRetryMsMin * 2 ** this.#failures++), signal)
    }
  }

  async #attempt(run: AbortController): Promise<void> {
    const { clock, openSource, openDestination } = this.#options
    const source = await openSource(run)
    const flying = { count: 0, bytes: 0, batches: 0 }
    ;[this.#flying, this.#window, this.#openedAt] = [flying, windowMin, clock.now()]
    try {
      const destination = openDestination()
      for (;;) {
        await this.#hasRoom(run.signal)
        const taken = await raceSignal(source.take(Math.min(this.#window - flying.count, takeMax)), run.signal)
        for (const [at, { parcels, bytes }] of [...batchesOf(taken)].entries()) {
          if (at > 0) await this.#hasRoom(run.signal, { ignoresCount: true })
          run.signal.throwIfAborted()
          const add = (sign: number) => {
            flying.count += sign * parcels.length
            flying.bytes += sign * bytes
            flying.batches += sign
            this.#room.wake()
          }
          add(1)
          this.#options.onBusy?.()
          this.#pass(parcels, source, destination, run.signal).then(
            () => add(-1),
            (error) => run.abort(error),
          )
        }
      }
    } finally {
      this.#openedAt = undefined
      this.#options.onBusy?.()
      run.abort(new FlowBlocked('the flow has stopped'))
      await source.close()
    }
  }

  async #hasRoom(signal: AbortSignal, { ignoresCount = false } = {}): Promise<void> {
    const flying = this.#flying
    const isFull = () =>
      (!ignoresCount && flying.count > (3 / 4) * this.#window) ||
      flying.bytes >= limits.forwardWindowBytesMax ||
      flying.batches >= limits.forwardBatchesMax
    while (isFull()) await raceSignal(this.#room.next(), signal)
    signal.throwIfAborted()
  }

  async #pass(parcels: readonly Parcel[], source: Source, destination: Destination, signal: AbortSignal) {
    const { clock, windowMax = limits.forwardWindowMax } = this.#options
    const sentAt = clock.now()
    const { count, refused = [], problem } = await destination(parcels)
    if (signal.aborted) return
    const reasons = new Map(refused)
    const stored = parcels.filter((_, at) => at < count && !reasons.has(at))
    const rejections = [...reasons].map(([at, reason]) => source.reject(parcels[at] as Parcel, reason))
    await Promise.all([source.ack(stored), ...rejections])
    if (count > 0) [this.#problem, this.#failures] = [undefined, 0]
    if (count < parcels.length) throw new FlowBlocked(problem ?? 'the destination stores nothing')
    // The size bounds the window too, because the source holds all messages that it has handed out.
    const isSlow = clock.now() - sentAt > limits.forwardSlowMs || this.#flying.bytes >= limits.forwardWindowBytesMax
    const window = isSlow ? this.#window >> 1 : this.#window + count
    this.#window = Math.max(windowMin, Math.min(windowMax, window))
  }
}

/** The most that a queue hands out at once. */
const takeMax = 1_000

/** Resolves after `ms`, or as soon as `signal` aborts. */
export async function pause(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return
  const { promise, resolve } = Promise.withResolvers<void>()
  const wake = () => resolve()
  signal.addEventListener('abort', wake)
  await waitAtMost(clock, ms, promise).catch(awaitedElsewhere)
  signal.removeEventListener('abort', wake)
}
