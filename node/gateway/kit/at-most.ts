import type { Clock } from '../contract.ts'

/** Resolves when `work` has ended in any way, or after `ms`. The work goes on. */
export function atMost(clock: Clock, ms: number, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = clock.after(ms, resolve)
    const onEnded = () => {
      timer.cancel()
      resolve()
    }
    work.then(onEnded, onEnded)
  })
}
