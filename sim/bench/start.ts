/**
 * Measures the startup of in-memory peers, each in a new process. Prints the resident memory and the time until
 * `createPeer` resolves, including module loading. On a busy machine, compare the CPU time instead.
 * Usage: `node sim/bench/start.ts [RUNS=10] [CHECKOUT]`, after `npm run build` in the checkout.
 */
import { execFileSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

const [runs = '10', checkout = join(import.meta.dirname, '../..')] = process.argv.slice(2)
const door = pathToFileURL(join(resolve(checkout), 'dist/node/index.js')).href

const program = `
  const began = performance.now()
  const { createPeer } = await import(${JSON.stringify(door)})
  await createPeer({ discover: false })
  const ms = performance.now() - began
  const { user, system } = process.cpuUsage()
  console.log(JSON.stringify({ ms, processorMs: (user + system) / 1000, residentMiB: process.memoryUsage.rss() / 2 ** 20 }))
  process.exit()`

type Figure = 'ms' | 'processorMs' | 'residentMiB'

const starts = Array.from({ length: Number(runs) }, (): Record<Figure, number> => {
  const args = ['--input-type=module', '--eval', program]
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' }))
})
for (const figure of ['ms', 'processorMs', 'residentMiB'] as const) {
  const sorted = starts.map((start) => start[figure]).sort((a, b) => a - b)
  const median = sorted[Math.floor(sorted.length / 2)]
  console.log(`${figure}: ${sorted[0]?.toFixed(0)} least, ${median?.toFixed(0)} median`)
}
