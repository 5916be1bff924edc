/** Reads the CPU time and memory use of a process from Linux's `/proc`. */
import { readdirSync, readFileSync } from 'node:fs'

/** The clock ticks per second in `/proc/PID/stat`. All common kernels use this value. */
const ticks = 100

export interface ProcessUse {
  at: number
  processorMs: number
  memoryBytes: number
  peakBytes: number
}

export function processUse(pid: number): ProcessUse {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  return {
    at: performance.now(),
    processorMs: processorMsIn(statOf(pid)),
    memoryBytes: Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) * 1_024,
    peakBytes: Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) * 1_024,
  }
}

/** Returns a function that adds up the CPU time of the processes that descend from this one now. */
export function processorMsOfChildren(): () => number {
  const all = readdirSync('/proc').flatMap((name) => {
    const fields = /^\d+$/.test(name) ? unlessEnded(() => statOf(Number(name))) : undefined
    return fields === undefined ? [] : [{ pid: Number(name), parent: Number(fields[1]) }]
  })
  const below = (parent: number): number[] =>
    all.flatMap((each) => (each.parent === parent ? [each.pid, ...below(each.pid)] : []))
  const pids = below(process.pid)
  return () => pids.reduce((sum, pid) => sum + (unlessEnded(() => processorMsIn(statOf(pid))) ?? 0), 0)
}

function statOf(pid: number): string[] {
  return readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? []
}

function processorMsIn(stat: readonly string[]): number {
  return ((Number(stat[11]) + Number(stat[12])) * 1_000) / ticks
}

function unlessEnded<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}
