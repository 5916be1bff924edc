/** Deadlines for real processes. They only guard against hanging, so a busy machine gets more time. */
import { availableParallelism, loadavg } from 'node:os'

/** A waiter that hangs still fails after this many times its deadline. */
const stretchMax = 8

/** `ms` on a quiet machine; a multiple of it while more processes want to run than there are processors. */
export function stretched(ms: number): number {
  const [load = 0] = loadavg()
  return ms * Math.min(stretchMax, Math.max(1, load / availableParallelism()))
}

/** Polls `condition` until it is truthy; rejects after `stretched(ms)`. For states that no event reports. */
export async function until<T>(
  condition: () => T | Promise<T>,
  ms = 5_000,
  what = String(condition),
): Promise<NonNullable<T>> {
  const begun = performance.now()
  for (;;) {
    const value = await condition()
    if (value) return value
    const waitedMs = performance.now() - begun
    if (waitedMs >= ms && waitedMs >= stretched(ms)) throw new Error(`not so after ${Math.round(waitedMs)} ms: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
}
