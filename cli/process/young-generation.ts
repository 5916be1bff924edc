/**
 * Limits the memory in which V8 keeps new objects. By default, a busy peer's young generation grows to 128 MiB, which
 * makes the peer no faster than half of that. With much less, messages in flight survive it, and cause full
 * collections. `--max-semi-space-size` cannot be set in a running process, so this file switches V8's growth factor on
 * and off instead.
 */
import { PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'

/** The size doubles, so it stops at 64 MiB. */
const growingBytesMax = 48 * 2 ** 20

/** Node 22 has a small young generation by default, and a size that the user has chosen is left alone. */
const isLimited =
  Number.parseInt(process.versions.node, 10) >= 24 &&
  !/semi.space/.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`)

/** Call this before the program is loaded, because V8 does not give the memory back while the process is busy. */
export function holdYoungGeneration(): void {
  if (isLimited) allowGrowth(false)
}

/** Call this after the program is loaded, because cached code is valid only while V8's flags stay the same. */
export function limitYoungGeneration(): void {
  if (!isLimited) return
  let isGrowing = false
  new PerformanceObserver(() => {
    const bytes = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')?.space_size ?? 0
    const mayGrow = bytes < growingBytesMax
    if (mayGrow !== isGrowing) allowGrowth(mayGrow)
    isGrowing = mayGrow
  }).observe({ type: 'gc' })
}

function allowGrowth(isAllowed: boolean): void {
  setFlagsFromString(`--semi-space-growth-factor=${isAllowed ? 2 : 1}`)
}
