/**
 * Measures what one peer costs in simulated meshes of growing size. See docs/reference/performance.md, "Large meshes".
 *
 *   node --expose-gc --max-old-space-size=9000 --max-semi-space-size=128 --heap-growing-percent=20 \
 *     --external-memory-accounted-in-global-limit sim/bench/large-mesh.ts [PEERS...]
 *
 * Without the last option, the buffers of 1,000 peers make V8 spend most of its time on garbage collection.
 */
import { World } from '../world/world.ts'
import { Crowd, processorMs } from './large-mesh/crowd.ts'
import { measureDelivery } from './large-mesh/delivery.ts'
import { measureIdle } from './large-mesh/idle.ts'

const sizes = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [10, 100, 1_000]
const idleBytes = new Map<number, number>()

for (const size of sizes) {
  const report = (figures: object) => console.log(JSON.stringify({ peers: size, ...figures }, rounded))
  const bytesBefore = usedBytes()
  await new World({ seed: 'large-mesh' }).run(async (world) => {
    const crowd = new Crowd(world)
    report(await crowd.form(size))
    const idle = await measureIdle(crowd)
    idleBytes.set(size, idle.bytesPerSecond)
    report({ ...idle, memoryMB: (usedBytes() - bytesBefore) / size / 1e6 })
    report(await measureDelivery(crowd))
    report({ deathNoticedSeconds: await crowd.cutPowerOfOne() })
    report({ processorSeconds: processorMs() / 1_000, peakGB: process.resourceUsage().maxRSS / 1e6 })
  })
}

const growth = (idleBytes.get(1_000) ?? 0) / (idleBytes.get(100) ?? Number.POSITIVE_INFINITY)
if (growth > 2) {
  console.error(`Idle traffic at 1,000 peers is ${growth.toFixed(2)} times that at 100. The limit is 2.`)
  process.exitCode = 1
}

function usedBytes(): number {
  if (globalThis.gc === undefined) throw new Error('Run this benchmark with node --expose-gc.')
  globalThis.gc()
  // V8 frees the buffers of a collection in the background, and waits for that only at the next collection.
  globalThis.gc()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

function rounded(_key: string, value: unknown): unknown {
  return typeof value === 'number' ? Number(value.toPrecision(4)) : value
}
