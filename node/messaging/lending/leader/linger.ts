import { limits } from '../../../base/limits.ts'
import type { Timer, Timers } from '../../../base/ports.ts'

/**
 * Calls `write` when acknowledgements that nobody awaits have waited long enough for their queue's next write. On a
 * saturated peer, that write comes later too.
 */
export function afterLinger(clock: Timers, write: () => void): Timer {
  let timer: Timer
  const wait = (waitedMs: number): void => {
    timer = clock.after(limits.queueLingerMs, () => {
      const totalMs = waitedMs + limits.queueLingerMs
      if (totalMs < limits.queueLingerMsMax && clock.isSaturated?.()) wait(totalMs)
      else write()
    })
  }
  wait(0)
  return { cancel: () => timer.cancel() }
}
