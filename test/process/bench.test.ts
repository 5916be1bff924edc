import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as assert from 'uvu/assert'
import type { SavedResult } from '../../sim/bench/saved-results.ts'
import { suite } from '../helper/suite.ts'

const test = suite('process')
const bench = join(import.meta.dirname, '../../sim/bench/main.ts')
const earlier = join(import.meta.dirname, '../../sim/bench/kept.json')
const run = (...args: string[]) => runWith({}, ...args)
const runWith = (env: NodeJS.ProcessEnv, ...args: string[]) =>
  promisify(execFile)(process.execPath, [bench, ...args], { env: { ...process.env, ...env } })

test(
  'the benchmark measures, keeps what it measured, shows it, and says what changed since',
  async ({ dir }) => {
    const folder = dir()
    const [savedFile, page] = [join(folder, 'kept.json'), join(folder, 'page.html')]
    const few = ['publish-one', '--only', 'grapevine', 'fdatasync', '--quick', '--rounds', '1']
    // Exits with 1 where a ratio is not what it is to be, which on a busy machine it may not be.
    const { stdout, stderr } = await run(
      ...few,
      '--against',
      earlier,
      '--json',
      '--save',
      savedFile,
      '--html',
      page,
    ).catch((error) => error)
    const { rows, machine } = JSON.parse(stdout) as SavedResult
    assert.equal(
      rows.map(({ system }) => system),
      ['grapevine', 'fdatasync'],
    )
    for (const { medians } of rows) assert.ok((medians[''] ?? 0) > 0)
    assert.ok(machine.cores > 0)
    assert.match(readFileSync(page, 'utf8'), 'fdatasync')
    assert.match(stderr, /half within of grapevine is .* was /)
  },
  { deadlineMs: 90_000 },
)

test('the benchmark refuses what it does not know, says what there is, and leaves the old page', async ({ dir }) => {
  const page = join(dir(), 'page.html')
  writeFileSync(page, 'old')
  const { code, stderr } = await run('--html', page, 'nothing').catch((error) => error)
  assert.is(code, 2)
  assert.match(stderr, 'fan-out-100')
  assert.is(readFileSync(page, 'utf8'), 'old')
})

test('the benchmark refuses a delay of syncs that would miss one of the systems', async () => {
  const { code, stderr } = await run('publish', '--sync-delay', '5').catch((error) => error)
  assert.is(code, 2)
  assert.match(stderr, 'cannot slow jetstream')
})

test('the benchmark names the library that a comparison lacks', async () => {
  const { code, stderr } = await runWith({ ACTIVEMQ_CLASSPATH: '' }, 'jms').catch((error) => error)
  assert.is(code, 1)
  assert.match(stderr, 'grapevine is left out: ActiveMQ (ACTIVEMQ_CLASSPATH)')
})

test('the benchmark leaves the manual alone if a system is not installed', async () => {
  const before = readFileSync(earlier, 'utf8')
  const { code, stderr } = await runWith({ ACTIVEMQ_CLASSPATH: '' }, '--page', 'jms').catch((error) => error)
  assert.is(code, 1)
  assert.match(stderr, 'jms: not written to the page')
  assert.is(readFileSync(earlier, 'utf8'), before)
})

test('the benchmark refuses to count copies where nobody gets any', async () => {
  const { code, stderr } = await run('copies', '--peers', '1').catch((error) => error)
  assert.is(code, 2)
  assert.match(stderr, 'from 2')
})

test('the benchmark fails where a system has no turn that did not', async ({ dir }) => {
  const env = { TMPDIR: join(dir(), 'missing') }
  const few = ['publish-one', '--only', 'fdatasync', '--quick', '--rounds', '1']
  const { code, stderr } = await runWith(env, ...few).catch((error) => error)
  assert.is(code, 1)
  assert.match(stderr, 'fdatasync failed')
})

test('the benchmark says at once of a file that it cannot read or write', async ({ dir }) => {
  for (const option of ['--against', '--save', '--html']) {
    const path = join(dir(), 'no', 'such', 'file')
    const { code, stderr } = await run('publish-one', option, path).catch((error) => error)
    assert.is(code, 2)
    assert.match(stderr, 'no such file or directory')
    assert.not.match(stderr, /\n +at /)
  }
})

test.run()
