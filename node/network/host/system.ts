/** The real clock and random number generator. The simulator replaces both. */

import { randomBytes } from 'node:crypto'
import { performance as nodePerformance } from 'node:perf_hooks'
import { limits } from '../../base/limits.ts'
import type { Clock, Random, Timers } from '../../base/ports.ts'
import { warnOfFailure, withTasks } from '../../base/tasks.ts'

/** When long tasks must yield. Undefined until a task asks in this turn of the event loop. */
let sliceEndsAt: number | undefined
let yieldedTasks = 0
let handledEvents = 0

/**
 * Node fires a timer with a longer delay after 1 ms. A capped timer fires early too, so callers must check the clock.
 */
const timerMsMax = 2 ** 31 - 1

const systemTimers: Timers = {
  now: () => Date.now(),
  after(ms, act) {
    // Use `setImmediate`, because `setTimeout` always waits at least a millisecond.
    if (ms <= 0) {
      const turn = setImmediate(act)
      return { cancel: () => clearImmediate(turn) }
    }
    const timer = setTimeout(act, Math.min(ms, timerMsMax))
    return { cancel: () => clearTimeout(timer) }
  },
  every(ms, act) {
    const timer = setInterval(act, ms)
    return { cancel: () => clearInterval(timer) }
  },
  breathe() {
    const now = performance.now()
    if (sliceEndsAt === undefined) beginSlice(now + limits.turnMs)
    return now < (sliceEndsAt as number) ? undefined : nextSlice(now)
  },
  isSaturated,
  isOverloaded: () => recentLoad() >= limits.overloadedShare,
  isReceiving() {
    if (!isSaturated()) return false
    const before = handledEvents
    // Bun does not count its events.
    handledEvents = nodePerformance.nodeTiming.uvMetricsInfo?.events ?? 0
    return handledEvents > before
  },
}

function isSaturated(): boolean {
  return recentLoad() >= limits.saturatedShare
}

function beginSlice(endsAt: number): void {
  if (sliceEndsAt === undefined)
    setImmediate(() => {
      sliceEndsAt = undefined
    })
  sliceEndsAt = endsAt
}

/**
 * The tasks that have yielded share the next turn equally, so that a count of a backlog cannot starve a delivery. On a
 * busy peer they get up to half of the time, because reading from publishers never yields.
 */
async function nextSlice(yieldedAt: number): Promise<void> {
  yieldedTasks++
  await systemTurn()
  const now = performance.now()
  const turnMs = Math.min(limits.turnMsMax, Math.max(limits.turnMs, (now - yieldedAt) / 2))
  beginSlice(now + turnMs / yieldedTasks--)
}

export const systemClock: Clock = withTasks(systemTimers, warnOfFailure)

/**
 * A monotonic time in fractional milliseconds, for measuring durations. Setting the system clock does not affect it.
 */
export const stopwatch = (): number => performance.now()

function systemTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}

/** Bun's global `performance` lacks this function. */
const { eventLoopUtilization } = nodePerformance
let watched = eventLoopUtilization()
let watchedAt = performance.now()
let load = 0

/** The share of time in which the event loop was recently active. Time spent waiting for a CPU counts as work. */
function recentLoad(): number {
  const now = performance.now()
  if (now - watchedAt < limits.busyMs) return load
  load = eventLoopUtilization(watched).utilization
  watched = eventLoopUtilization()
  watchedAt = now
  return load
}

export function systemIsBusy(): boolean {
  return recentLoad() >= limits.busyShare
}

export function systemLoad(): () => number {
  let before = eventLoopUtilization()
  return () => {
    const { utilization } = eventLoopUtilization(before)
    before = eventLoopUtilization()
    return utilization
  }
}

const aloneMs = 2

/**
 * Returns a function to await before each write to a disk that completes writes immediately. The function yields to the
 * event loop between closely spaced writes, so that records published in the meantime form one batch. The first write
 * after a pause is not delayed.
 */
export function turnBetweenWrites(): () => Promise<void> {
  let last = Number.NEGATIVE_INFINITY
  return async () => {
    const now = performance.now()
    const isAlone = now - last > aloneMs
    last = now
    if (!isAlone) await systemTurn()
  }
}

export const systemRandom: Random = {
  float: () => Math.random(),
  bytes: (count) => new Uint8Array(randomBytes(count)),
}
