import type { WorkClock } from '../messaging/job/attempt.ts'

/** A client has no peer in its process, and so no clock port. */
export const processClock: WorkClock = {
  now: () => performance.now(),
  after(ms, act) {
    const timer = setTimeout(act, ms)
    return { cancel: () => clearTimeout(timer) }
  },
}
