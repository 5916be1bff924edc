import type { Clock } from '../../node/base/ports.ts'
import { Tasks } from '../../node/base/tasks.ts'
import { systemClock } from '../../node/network/host/system.ts'

export interface HandClock extends Clock {
  /** Moves on, calling what falls due in its order. */
  pass(ms: number): void
  /** Moves on and calls nothing yet, as while a long computation runs. */
  stand(ms: number): void
  readonly timers: number
}

/** Turns the unexpected error of a background task into an unhandled rejection. */
function failTest(task: string, cause: unknown): never {
  throw new Error(`cannot ${task}`, { cause })
}

/** A clock that moves when it is told to. */
export function handClock(start = 1_700_000_000_000): HandClock {
  let now = start
  const waiting = new Set<{ at: number; every: number | undefined; act: () => void }>()
  const add = (ms: number, every: number | undefined, act: () => void) => {
    const timer = { at: now + ms, every, act }
    waiting.add(timer)
    return { cancel: () => void waiting.delete(timer) }
  }
  return {
    tasks: new Tasks({ after: (ms, act) => add(ms, undefined, act) }, failTest),
    now: () => now,
    after: (ms, act) => add(ms, undefined, act),
    every: (ms, act) => add(ms, ms, act),
    breathe: () => undefined,
    pass(ms) {
      const end = now + ms
      for (;;) {
        const [next] = [...waiting].filter(({ at }) => at <= end).sort((a, b) => a.at - b.at)
        if (next === undefined) break
        now = Math.max(now, next.at)
        if (next.every === undefined) waiting.delete(next)
        else next.at += next.every
        next.act()
      }
      now = end
    },
    stand(ms) {
      now += ms
    },
    get timers() {
      return waiting.size
    },
  }
}

/** The real clock, ahead by as much as it was moved on. Timers keep their time. */
export function movableClock(): Clock & { pass(ms: number): void } {
  let aheadMs = 0
  return {
    ...systemClock,
    now: () => systemClock.now() + aheadMs,
    pass(ms) {
      aheadMs += ms
    },
  }
}

export const turns = async () => {
  for (let i = 0; i < 5; i++) await new Promise<void>((resolve) => setImmediate(resolve))
}
