/** Runs the guide's test of a worker under the real test runners, each in a process of its own. */
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { blocksOf, modules, root, textOf } from '../../helper/manual.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sim/story/runners')

const guide = textOf('docs/start/testing.md')
const example = blocksOf(guide).find(({ code }) => code.includes('world.playFaults()'))?.code ?? ''
const [, fix = ''] = guide.match(/The worker's fix: `(.*)`/) ?? []

/** A rejection that nobody handles must fail its run, and the runner must not hear of it. */
const further = `
test('the fixed worker passes', ${example
  .slice(example.indexOf('() =>'))
  .replace(/^ *charges\.push.*the bug.*$/m, fix)
  .replace("runs: 20, report: 'report.html'", 'runs: 3')}
test('a stray rejection fails its run', async () => {
  const run = simulate({ peers: 1 }, async (world) => {
    Promise.reject(new Error('stray'))
    await world.sleep(10)
  })
  await assert.rejects(run, /stray/)
})
test('the timers are real again', () => new Promise((resolve) => setTimeout(resolve, 5)))
`

/** The simulation never ends by itself. */
const endless = `simulate({ peers: 1, limitMs: Infinity, signal }, () => new Promise(() => undefined))`
const afterTimeout = `
test('a simulation runs after the timeout', () => simulate({ peers: 1 }, async () => undefined))
`

const runners = {
  'node:test': {
    args: ['--test', '--test-reporter=spec', 'worker.test.ts'],
    ending: `test('times out', { timeout: 200 }, ({ signal }) => ${endless})${afterTimeout}`,
    totals: /pass 4\n.*fail 1\n.*cancelled 1\n/,
  },
  vitest: {
    args: [join(root, 'node_modules/vitest/vitest.mjs'), 'run'],
    ending: `test('times out', { timeout: 200 }, ({ signal }) => ${endless})${afterTimeout}`,
    totals: /Tests +2 failed \| 4 passed \(6\)\n +Start at/,
  },
  uvu: { args: ['worker.test.ts'], ending: 'test.run()', totals: /Total: +4\n +Passed: +3\n/ },
}

/** Vitest leaves an installed package to Node, and must treat this checkout in the same way. */
const vitestConfig = `export default {
  test: { testTimeout: 120_000, server: { deps: { external: [/\\/(sim|node)\\/index\\./] } } },
}`

for (const [runner, { args, ending, totals }] of Object.entries(runners))
  test(
    `${runner} shows the guide's failure, gets its report, and passes the fixed worker`,
    async ({ dir, signal }) => {
      const folder = dir()
      const source = example
        .replace("'node:test'", `'${runner}'`)
        .replace("'grapevine/sim'", JSON.stringify(modules['grapevine/sim']))
      writeFileSync(join(folder, 'worker.test.ts'), source + further + ending)
      writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
      writeFileSync(join(folder, 'vitest.config.js'), vitestConfig)
      mkdirSync(join(folder, 'node_modules'))
      for (const name of ['vitest', 'uvu'])
        symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name), 'junction')
      const env = { ...process.env, NO_COLOR: '1' }
      const { code, output } = await new Promise<{ code: unknown; output: string }>((resolve) => {
        execFile(process.execPath, args, { cwd: folder, env, signal }, (error, out, err) =>
          resolve({ code: error?.code, output: out + err }),
        )
      })
      assert.is(code, 1, output)
      assert.match(output, totals, output)
      assert.match(output, /charged for \w+(,\w+){3}/, output)
      assert.match(output, /Seed \d+ fails with [1-3] of its \d+ random faults\./, output)
      assert.match(output, /seed: \d+,\s+faults: \[\s+\{ kind: '/, output)
      assert.match(readFileSync(join(folder, 'report.html'), 'utf8'), 'charging tea')
    },
    { deadlineMs: 120_000 },
  )

test.run()
