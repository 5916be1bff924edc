/** Measures the memory of the process for its watermark. */
import { totalmem } from 'node:os'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { limits } from '../../base/limits.ts'
import { cgroupMemoryBytes } from './cgroup.ts'
import { stopwatch } from './system.ts'

let allowed = { bytes: 0, readAt: Number.NEGATIVE_INFINITY }

/** Returns the memory of the container or the machine. A container can be resized while it runs. */
export function allowedMemoryBytes(): number {
  const now = stopwatch()
  if (now - allowed.readAt >= limits.memoryLimitReadMs)
    allowed = { bytes: Math.min(totalmem(), cgroupMemoryBytes()), readAt: now }
  return allowed.bytes
}

let oldSpaceBytes: number | undefined

/** V8 ends the process when its old generation is full, however much memory is free. */
export function heapMemory(): { bytes: number; bytesMax: number } {
  const { used_heap_size: bytes, heap_size_limit: limitBytes } = getHeapStatistics()
  oldSpaceBytes ??= oldSpaceBytesOf(limitBytes, [process.env.NODE_OPTIONS, ...process.execArgv].join(' '))
  return { bytes, bytesMax: oldSpaceBytes }
}

/** V8 reports one limit for both generations. The young one has three semi-spaces, and by default a small share. */
export function oldSpaceBytesOf(limitBytes: number, flags: string): number {
  const last = (name: string) => Number([...flags.matchAll(new RegExp(`--${name}=([\\d.]+)`, 'g'))].at(-1)?.[1])
  const youngBytes = 3 * last('max.semi.space.size') * 2 ** 20 || limitBytes / 10
  return (
    (last('max.old.space.size.percentage') / 100) * allowedMemoryBytes() ||
    last('max.old.space.size') * 2 ** 20 ||
    limitBytes - youngBytes
  )
}

/** The allocator keeps freed buffers for later use, so the resident size alone would stay high after a purge. */
export function usedMemoryBytes(): number {
  const { used_heap_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics()
  return Math.min(process.memoryUsage.rss(), Math.round(limits.memoryResidentFactorMax * (heapBytes + bufferBytes)))
}

let collect: (() => void) | undefined

export function collectGarbage(): void {
  if (collect === undefined) {
    setFlagsFromString('--expose-gc')
    collect = runInNewContext('gc') as () => void
  }
  collect()
}
