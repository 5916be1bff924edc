/** Measures the memory of the process for its watermark. */
import { totalmem } from 'node:os'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { limits } from '../../base/limits.ts'

/** Returns the memory of the container or the machine. */
export function allowedMemoryBytes(): number {
  const allowed = process.constrainedMemory()
  return Math.min(totalmem(), allowed > 0 ? allowed : Number.POSITIVE_INFINITY)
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
