/**
 * Virtual time. Replaces the global timers and clocks, and advances time by jumping from one timer to the next.
 * See docs/internals/simulator.md, "The simulated world".
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { TimerHeap } from './heap.ts'
import { Idleness } from './idle.ts'

export interface Actor {
  readonly name: string
  /** While the actor is paused, its due timers are held back. They all fire when it resumes, as after SIGCONT. */
  paused: boolean
  dead: boolean
}

export interface VirtualTimer {
  at: number
  order: number
  actor: Actor | undefined
  act: (() => void) | undefined
  everyMs: number | undefined
  /** Whether the timer is a peer's own polling, which an idle world may slow down. */
  isPoll: boolean
}

const real = {
  setTimeout: globalThis.setTimeout,
  clearTimeout: globalThis.clearTimeout,
  setInterval: globalThis.setInterval,
  clearInterval: globalThis.clearInterval,
  setImmediate: globalThis.setImmediate,
  clearImmediate: globalThis.clearImmediate,
  Date: globalThis.Date,
  now: performance.now.bind(performance),
  abortTimeout: AbortSignal.timeout,
}

/** The machine's real clock. Use it only for reports. */
export const realNow = real.now

/** The time at which a simulation starts by default. The date (2023-11-14) is arbitrary. */
export const epoch = 1_700_000_000_000

export class VirtualTime {
  readonly #heap = new TimerHeap<VirtualTimer>((a, b) => a.at - b.at || a.order - b.order)
  readonly #actors = new AsyncLocalStorage<Actor>()
  /** The async context of each actor. It is cached because creating a context costs more than running most timers. */
  readonly #scopes = new WeakMap<Actor, ReturnType<typeof AsyncLocalStorage.snapshot>>()
  /** The timers that came due while their actor was paused. */
  readonly #held = new Map<Actor, VirtualTimer[]>()
  readonly #startMs: number
  #now: number
  #order = 0
  #installed = false
  #idleness: Idleness | undefined

  constructor(startMs = epoch) {
    this.#startMs = startMs
    this.#now = startMs
  }

  now(): number {
    return this.#now
  }

  elapsed(): number {
    return this.#now - this.#startMs
  }

  /** Runs `act` on behalf of `actor`. All timers and promises that result from `act` also belong to `actor`. */
  as<T>(actor: Actor, act: () => T): T {
    if (this.current() === actor) return act()
    const scope = this.#scopes.get(actor) ?? this.#actors.run(actor, () => AsyncLocalStorage.snapshot())
    this.#scopes.set(actor, scope)
    return scope(act)
  }

  /** Runs `act` outside any actor, so that the timers it sets survive the death of the calling actor. */
  apart<T>(act: () => T): T {
    return this.#actors.exit(act)
  }

  current(): Actor | undefined {
    return this.#actors.getStore()
  }

  set(act: () => void, ms: number, everyMs?: number, actor = this.current()): VirtualTimer {
    const delay = Number.isFinite(ms) && ms > 0 ? ms : 0
    const timer: VirtualTimer = { at: this.#now + delay, order: this.#order++, actor, act, everyMs, isPoll: false }
    this.#heap.push(timer)
    return timer
  }

  poll(act: () => void, everyMs: number, actor: Actor): VirtualTimer {
    const timer = this.set(act, everyMs, everyMs, actor)
    timer.isPoll = true
    return timer
  }

  /** Until `wait` ends, slows polling while there is neither activity nor a fault. */
  async hurry<T>(wait: Promise<T>, hasFault: () => boolean): Promise<T> {
    const idleness = new Idleness({ now: () => this.#now, hasFault, onWake: () => this.#resumePolling() })
    this.#idleness ??= idleness
    try {
      return await wait
    } finally {
      this.onActivity()
      if (this.#idleness === idleness) this.#idleness = undefined
    }
  }

  /** Call this when records are written, a peer reports an event, or a fault begins. */
  onActivity(): void {
    this.#idleness?.onActivity()
  }

  #resumePolling(): void {
    for (const timer of this.#heap.takeAll()) {
      if (timer.isPoll && timer.everyMs !== undefined) timer.at = this.#now + ((timer.at - this.#now) % timer.everyMs)
      this.#heap.push(timer)
    }
  }

  clear(timer: VirtualTimer | undefined): void {
    // Release only the callback. The timer stays in the heap until it is due.
    if (timer !== undefined) {
      timer.act = undefined
      timer.everyMs = undefined
    }
  }

  pending(): Map<Actor, number> {
    const counts = new Map<Actor, number>()
    for (const { act, actor } of this.#heap.items())
      if (act !== undefined && actor !== undefined) counts.set(actor, (counts.get(actor) ?? 0) + 1)
    return counts
  }

  resume(actor: Actor): void {
    actor.paused = false
    for (const timer of this.#held.get(actor) ?? []) {
      timer.at = this.#now
      this.#heap.push(timer)
    }
    this.#held.delete(actor)
  }

  step(): boolean {
    let timer = this.#heap.pop()
    // A cancelled timer needs no turn of the event loop.
    while (timer !== undefined && timer.act === undefined) timer = this.#heap.pop()
    if (timer === undefined) return false
    this.#now = Math.max(this.#now, timer.at)
    const { actor, act } = timer
    if (act === undefined || actor?.dead) return true
    if (actor?.paused) {
      this.#held.set(actor, [...(this.#held.get(actor) ?? []), timer])
      return true
    }
    if (timer.everyMs === undefined) timer.act = undefined
    else {
      const pauseMs = timer.isPoll ? this.#idleness?.pauseMsOf(timer.everyMs) : undefined
      timer.at = this.#now + (pauseMs ?? timer.everyMs)
      timer.order = this.#order++
      this.#heap.push(timer)
    }
    if (actor === undefined) this.#actors.exit(act)
    else this.as(actor, act)
    return true
  }

  install(random: () => number): void {
    if (this.#installed || globalThis.setTimeout !== real.setTimeout)
      throw new Error('a simulation is running already in this process, or fake timers are on: end that first')
    this.#installed = true
    const start = (act: (...args: unknown[]) => void, ms: number, args: unknown[], every: boolean) => {
      const delay = Math.max(1, Number(ms) || 0)
      return new TimerHandle(this, () => this.set(() => act(...args), delay, every ? delay : undefined))
    }
    // Real timers that were set before the simulation started can still be cleared.
    const stop = (clear: (handle: never) => void) => (handle: unknown) => {
      if (handle instanceof TimerHandle) handle.clear()
      else clear(handle as never)
    }
    const globals = globalThis as unknown as Record<string, unknown>
    globals.setTimeout = (act: () => void, ms: number, ...args: unknown[]) => start(act, ms, args, false)
    globals.setInterval = (act: () => void, ms: number, ...args: unknown[]) => start(act, ms, args, true)
    globals.setImmediate = (act: (...args: unknown[]) => void, ...args: unknown[]) =>
      new TimerHandle(this, () => this.set(() => act(...args), 0))
    globals.clearTimeout = stop(real.clearTimeout)
    globals.clearInterval = stop(real.clearInterval)
    globals.clearImmediate = stop(real.clearImmediate)
    globals.Date = virtualDate(() => Math.floor(this.#now))
    performance.now = () => this.elapsed()
    // All timeouts share one error, because creating an error captures a stack trace that is rarely read.
    const timeout = new DOMException('The operation was aborted due to timeout', 'TimeoutError')
    AbortSignal.timeout = (ms: number) => {
      const controller = new AbortController()
      this.set(() => controller.abort(timeout), ms)
      return controller.signal
    }
    Math.random = random
  }

  uninstall(): void {
    if (!this.#installed) return
    this.#installed = false
    const { now, abortTimeout, ...timers } = real
    Object.assign(globalThis, timers)
    performance.now = now
    AbortSignal.timeout = abortTimeout
  }
}

/** Runs `act` in a real `setImmediate` callback, after Node has run all pending promise and `nextTick` callbacks. */
export function nextTurn(act: () => void): void {
  real.setImmediate(act)
}

/** Imitates the parts of Node's timer objects that libraries use. */
class TimerHandle {
  readonly #time: VirtualTime
  readonly #start: () => VirtualTimer
  #timer: VirtualTimer | undefined

  constructor(time: VirtualTime, start: () => VirtualTimer) {
    this.#time = time
    this.#start = start
    this.#timer = start()
  }

  clear(): void {
    this.#time.clear(this.#timer)
    this.#timer = undefined
  }

  close(): this {
    this.clear()
    return this
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }

  hasRef(): boolean {
    return true
  }

  refresh(): this {
    this.#time.clear(this.#timer)
    this.#timer = this.#start()
    return this
  }

  [Symbol.dispose](): void {
    this.clear()
  }
}

function virtualDate(now: () => number): DateConstructor {
  return class VirtualDate extends real.Date {
    constructor(...args: []) {
      super(...((args.length === 0 ? [now()] : args) as [number]))
    }

    static override now(): number {
      return now()
    }
  } as unknown as DateConstructor
}
