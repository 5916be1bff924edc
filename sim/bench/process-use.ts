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

/** The CPU time of all running descendants of this process. */
export function childrenProcessorMs(): number {
  const all = readdirSync('/proc').flatMap((name) => {
    const fields = /^\d+$/.test(name) ? unlessEnded(() => statOf(Number(name))) : undefined
    return fields === undefined ? [] : [{ pid: Number(name), parent: Number(fields[1]), ms: processorMsIn(fields) }]
  })
  const below = (pid: number): number =>
    all.reduce((sum, each) => (each.parent === pid ? sum + each.ms + below(each.pid) : sum), 0)
  return below(process.pid)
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
