/** Measures the time until `createPeer` resolves in a new process, including the loading of modules. */
import { execFileSync } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import type { Comparison } from '../compare.ts'
import { builtFile, checkouts, versionAt } from '../systems/package.ts'

const programOf = (entry: string) => `
  const began = performance.now()
  const { createPeer } = await import(${JSON.stringify(pathToFileURL(entry).href)})
  await createPeer({ discover: false })
  const time = performance.now() - began
  const { user, system } = process.cpuUsage()
  console.log(JSON.stringify({ time, CPU: (user + system) / 1000, memory: process.memoryUsage.rss() / 2 ** 20 }))
  process.exit()`

export function startComparison(): Comparison<keyof typeof checkouts> {
  return {
    name: 'start',
    title: 'Start of an embedded peer',
    figures: [
      { name: 'time', unit: ' ms', better: 'less' },
      { name: 'CPU', unit: ' ms', better: 'less' },
      { name: 'memory', unit: ' MiB', better: 'less' },
    ],
    systems: ['grapevine', 'grapevine-before'],
    aims: [{ of: 'grapevine', figure: 'time', to: 'grapevine-before', ratio: 1 }],
    about: (name) => ({
      client: 'the built package',
      durability: 'only in memory',
      needs: 'a built checkout in GRAPEVINE_BEFORE',
      version: () => versionAt(checkouts[name]),
    }),
    async turn(name) {
      const args = ['--input-type=module', '--eval', programOf(builtFile('node/index.js', checkouts[name]))]
      const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' }
      const figures = JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8', env }))
      return { figures, beside: 'without a compile cache' }
    },
  }
}
