import { limits } from './limits.ts'

/** Returns the part of a drain in which handlers may finish. The rest is for handing over their results. */
export function handlerMsOf(drainMs: number): number {
  return Math.max(Math.min(drainMs, limits.lastRecordMs), drainMs - (limits.drainMs - limits.lastRecordMs))
}
