/** The seeds, folders and teardown that the scripts of the differential tests share. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestTools } from '../helper/suite.ts'

/** Expands a list such as `1-15,20`. */
export function seedsOf(ranges: string): number[] {
  return ranges.split(',').flatMap((range) => {
    const [first, last = first] = range.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, i) => first + i)
  })
}

/** Calls `act` for each seed, with up to `jobs` calls at a time. */
export async function eachSeed(
  seeds: readonly number[],
  jobs: number,
  act: (seed: number) => Promise<void>,
): Promise<void> {
  const left = [...seeds]
  const work = async () => {
    while (left.length > 0) await act(left.shift())
  }
  await Promise.all(Array.from({ length: jobs }, work))
}

/** When the process exits, the functions given to `use` run, and then the folders are removed. */
export function scriptTools(): Pick<TestTools, 'use' | 'dir'> {
  const root = mkdtempSync(join(tmpdir(), 'grapevine-differential-'))
  process.on('exit', () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }))
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))
  return {
    dir: () => mkdtempSync(join(root, 'run-')),
    use: (stop) => {
      process.prependListener('exit', stop)
      return stop
    },
  }
}
