/** Reads the CPU time and memory use of a process from Linux's `/proc`. */
import { readFileSync } from 'node:fs'

/** The clock ticks per second in `/proc/PID/stat`. All common kernels use this value. */
const ticks = 100

export interface ProcessUse {
  at: number
  processorMs: number
  memoryBytes: number
  peakBytes: number
}

export function processUse(pid: number): ProcessUse {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
  const status = readFileSync(`/proc/${pid}/status`, 'utf8')
  return {
    at: performance.now(),
    processorMs: ((Number(fields[11]) + Number(fields[12])) * 1_000) / ticks,
    memoryBytes: Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) * 1_024,
    peakBytes: Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) * 1_024,
  }
}
