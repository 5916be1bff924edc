/** Timeouts for waiting on real processes. They only guard against hangs, so they are extended on a busy machine. */
import { availableParallelism, loadavg } from 'node:os'

/** A timeout is extended by at most this factor, so that a wait that hangs still fails. */
const stretchMax = 8
const pauseMsMax = 250

/** Returns `ms`, multiplied by the load average per CPU if more processes are runnable than there are CPUs. */
export function stretched(ms: number): number {
  const [load = 0] = loadavg()
  return ms * Math.min(stretchMax, Math.max(1, load / availableParallelism()))
}

/** Polls `condition` until it is truthy, and rejects after `stretched(ms)`. Use it for states that no event reports. */
export async function until<T>(
  condition: () => T | Promise<T>,
  ms = 5_000,
  what = String(condition),
): Promise<NonNullable<T>> {
  const begun = performance.now()
  for (;;) {
    const asked = performance.now()
    const value = await condition()
    if (value) return value
    const waitedMs = performance.now() - begun
    if (waitedMs >= ms && waitedMs >= stretched(ms)) throw new Error(`not so after ${Math.round(waitedMs)} ms: ${what}`)
    // In a long wait, a costly condition must leave the CPU to the processes that it waits for.
    const pauseMs = Math.min(10 * (performance.now() - asked), waitedMs / 10, pauseMsMax)
    await new Promise((resolve) => setTimeout(resolve, Math.max(10, pauseMs)))
  }
}
