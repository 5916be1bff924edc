import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from './helper/suite.ts'
import { select, tiers } from './tiers.ts'

const test = suite('tiers')
const root = join(import.meta.dirname, '..')
const read = (path: string) => readFileSync(join(root, path), 'utf8')
const all = globSync('{node,cli,sim,test}/**/*.test.*', { cwd: root }).sort()
const { scripts } = JSON.parse(read('package.json'))

function filesOf(command: string): string[] {
  const { alone, batches } = select(root, command.match(/--\w+/g) ?? [])
  return [...alone, ...batches.flat()]
}

test('CI runs every test file once, and so does test:all', () => {
  const commands = read('.ci/run').match(/^npm (cit|test)\b.*/gm)
  assert.equal(commands.flatMap((command) => filesOf(`${scripts.test} ${command}`)).sort(), all)
  assert.equal(filesOf(scripts['test:all']).sort(), all)
})

test('each listed file exists, and is in one tier', () => {
  const listed = Object.values(tiers).flatMap(Object.keys).sort()
  assert.equal(
    listed,
    all.filter((path) => listed.includes(path)),
  )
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
