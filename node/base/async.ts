/** Timeouts, and ways to order asynchronous work. Work that no caller awaits belongs to `tasks.ts`. */
import type { Timer, Timers } from './ports.ts'
import { awaitedElsewhere } from './tasks.ts'

/** For the short pauses of a loop that notices by itself when its owner closes. Otherwise use `Tasks.sleep`. */
export function sleep(timers: Timers, ms: number): Promise<void> {
  return new Promise((resolve) => void timers.after(ms, resolve))
}

/**
 * Like `timers.after`, for a deadline of the other side of a connection. A pause of this process counts for at most a
 * tenth of `ms`, because Node runs overdue timers before it reads what has arrived in the meantime.
 */
export function afterAwake(timers: Timers, ms: number, act: () => void): Timer {
  const steps = 10
  let timer: Timer
  const wait = (step: number): void => {
    timer = timers.after(ms / steps, step === steps ? act : () => wait(step + 1))
  }
  wait(1)
  return { cancel: () => timer.cancel() }
}

/** Settles like `work`, or resolves with undefined after `ms`. The work itself goes on. */
export function waitAtMost<T>(timers: Pick<Timers, 'after'>, ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = timers.after(ms, () => resolve(undefined))
    work.then(resolve, reject).finally(() => timer.cancel())
  })
}

/** Runs `act` with a signal that aborts after `ms`, like `AbortSignal.timeout` on the given timers. */
export async function within<T>(timers: Timers, ms: number, act: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const limit = new AbortController()
  const timer = timers.after(ms, () => limit.abort(new DOMException(`not done within ${ms} ms`, 'TimeoutError')))
  try {
    return await act(limit.signal)
  } finally {
    timer.cancel()
  }
}

/** Settles like `work`, but rejects as soon as `signal` is aborted. The work itself goes on. */
export function raceSignal<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason)
    if (signal.aborted) onAbort()
    signal.addEventListener('abort', onAbort, { once: true })
    work.finally(() => signal.removeEventListener('abort', onAbort)).then(resolve, reject)
  })
}

/** Waits for two steps that may have nothing to wait for. Returns undefined if neither has. */
export function afterBoth(one: Promise<void> | undefined, other: Promise<void> | undefined): Promise<void> | undefined {
  return one && other ? Promise.all([one, other]).then(() => undefined) : (one ?? other)
}

/** Lets loops wait until their condition may have changed. */
export class Wakeup {
  #next: PromiseWithResolvers<void> | undefined

  /** Resolves at the next call of `wake`. */
  next(): Promise<void> {
    this.#next ??= Promise.withResolvers()
    return this.#next.promise
  }

  wake(): void {
    this.#next?.resolve()
    this.#next = undefined
  }
}

const resolved = Promise.resolve()

/** Runs steps one at a time, in the order of the calls. A failed step does not affect the next step. */
export class Serial {
  /** Resolves when all steps so far have ended. */
  idle: Promise<void> = resolved
  #shared: Promise<void> | undefined

  run<T>(step: () => Promise<T>): Promise<T> {
    const result = this.idle.then(step)
    this.idle = result.then(awaitedElsewhere, awaitedElsewhere)
    return result
  }

  /** Like `run`, but callers share a step until it starts. A running step may not cover a later caller's change. */
  share(step: () => Promise<void>): Promise<void> {
    this.#shared ??= this.run(() => {
      this.#shared = undefined
      return step()
    })
    return this.#shared
  }
}

/** Returns a function whose concurrent calls share one run of `act`. */
export function singleFlight<A extends unknown[], T>(act: (...args: A) => Promise<T>): (...args: A) => Promise<T> {
  let running: Promise<T> | undefined
  return (...args) => {
    running ??= act(...args).finally(() => {
      running = undefined
    })
    return running
  }
}

const hurries = new WeakMap<Promise<unknown>, () => unknown>()

/** Marks work that is put off until `hurry` is called with this promise, or until its own time has come. */
export function lingering<T>(work: Promise<T>, onHurry: () => unknown): Promise<T> {
  hurries.set(work, onHurry)
  return work
}

export function hurry(work: Promise<unknown>): void {
  hurries.get(work)?.()
}

/** Runs `act` for each item, `width` at a time. After a failure, it begins no further item, and awaits the others. */
export async function inParallel<T>(items: Iterable<T>, width: number, act: (item: T) => Promise<void>): Promise<void> {
  const waiting = Iterator.from(items)
  const errors: unknown[] = []
  const work = async (): Promise<void> => {
    for (let next = waiting.next(); !next.done && errors.length === 0; next = waiting.next()) await act(next.value)
  }
  await Promise.all(Array.from({ length: width }, () => work().catch((error) => errors.push(error))))
  if (errors.length > 0) throw errors[0]
}
