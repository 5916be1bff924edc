import { execFileSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from './helper/suite.ts'
import { isSplit, select, tiers } from './tiers.ts'

const test = suite('tiers')
const root = join(import.meta.dirname, '..')
const read = (path: string) => readFileSync(join(root, path), 'utf8')
const all = globSync('{node,cli,sim,test}/**/*.test.*', { cwd: root }).sort()
const { scripts } = JSON.parse(read('package.json'))

function partsOf(command: string): string[] {
  const { alone, batches, parts } = select(root, command.match(/--\w+/g) ?? [])
  return [...alone, ...batches.flat()].flatMap((path) => {
    if (!isSplit(path)) return path
    return (parts.get(path) === 'whole' ? ['release', 'short'] : [parts.get(path)]).map((part) => `${path} ${part}`)
  })
}

test('CI and test:release together run every test once, and so does test:all', () => {
  const [ci] = read('.ci/run').match(/npm test .*/)
  const wanted = all.flatMap((path) => (isSplit(path) ? [`${path} release`, `${path} short`] : path))
  assert.equal([ci, scripts['test:release']].flatMap(partsOf).sort(), wanted)
  assert.equal(partsOf(scripts['test:all']).sort(), wanted)
  assert.ok(select(root, ci.match(/--\w+/g)).hasChecks)
})

test('each listed file exists, and is in one tier apart from release', () => {
  const { release, ...others } = tiers
  for (const listed of [Object.keys(release), Object.values(others).flatMap(Object.keys)])
    assert.equal(
      listed.sort(),
      all.filter((path) => listed.includes(path)),
    )
})

test('a missing tool excuses only its own tests', () => {
  const script = `set -euo pipefail; . .ci/tools
    has_program() { [ $1 != kcat ]; }; has_module() { [ $1 != pika ]; }
    excuse_missing_tools >&2; printf %s "$GRAPEVINE_SKIPS"`
  const skips = new RegExp(execFileSync('bash', ['-c', script], { cwd: root, encoding: 'utf8', stdio: 'pipe' }))
  for (const reason of ['kcat is not here', 'python3 with pika is not here']) assert.match(reason, skips)
  for (const reason of ['chromium is not installed', 'python3 with boto3 is not here']) assert.not.match(reason, skips)
})

test('npm test covers every module, every protocol and the workloads of the simulator', () => {
  const modules = globSync('test/{base,storage,network,cluster,messaging,peer,gateway}/*/*.test.ts', { cwd: root })
  const others = ['broker/', 'cli/', 'process/', 'released/', 'sim/workloads.test.ts'].map((name) => `test/${name}`)
  const { files, hasChecks } = select(root, [])
  const wanted = new Set([...modules.map((path) => path.replace(/[^/]+$/, '')), ...others])
  assert.equal(
    [...wanted].filter((start) => !files.some((path) => path.startsWith(start))),
    [],
  )
  assert.ok(hasChecks)
})

test('a mistyped tier or path is refused', () => {
  for (const arg of ['--lnog', 'test/nothing']) assert.throws(() => select(root, ['--main', arg]), /neither a tier/)
})

test.run()
