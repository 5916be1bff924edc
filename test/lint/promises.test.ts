/** The lint rules for promises find planted mistakes, and accept the correct forms. */
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from '../helper/suite.ts'

const test = suite('lint')
const root = join(import.meta.dirname, '../..')

/** Bodies of async functions, each with the rule that must report it. */
const planted: [body: string, rule?: string][] = [
  ['work()', 'no-floating-promises'],
  ['void work()', 'no-floating-promises'],
  ['void work().then(() => 1)', 'no-floating-promises'],
  ['work().finally(() => 1)', 'no-floating-promises'],
  ['later(() => void work())', 'no-floating-promises'],
  ['later(async () => { await work() })', 'no-misused-promises'],
  ['const one = work(); await work(); await one', 'held-promise'],
  [
    'const all = []; for (const _ of [1, 2]) { await work(); all.push(work()) }; await Promise.all(all)',
    'held-promise',
  ],
  [
    'const all: Promise<void>[] = []; const settle = () => Promise.all(all); ' +
      'for (const _ of [1, 2]) { await work(); all.push(work()); if (all.length > 9) await settle() }',
    'held-promise',
  ],
  ['work().catch(() => undefined)', 'silent-catch'],
  ['work().catch((_error) => false)', 'silent-catch'],
  ['const skip = () => {}; work().then(skip, skip)', 'silent-catch'],
  ['try { await work() } catch { return 1 }', 'silent-catch'],
  ['try { await work() } catch { /* The reason. */ }'],
  ['try { await work() } catch { throw new Error() }'],
  ['work().catch((error) => String(error))'],
  ['await Promise.all([work(), work()])'],
  ['const one = work(); one.catch(String); await work(); await one'],
  ['for (const _ of [1, 2]) { const one = work(); await one; await work() }'],
  ['const all = []; for (const _ of [1, 2]) all.push(work()); await Promise.all(all)'],
]

test(
  'promises without a handler are reported, and no others',
  ({ dir }) => {
    const folder = dir()
    const lines = planted.map(([body], at) => `export async function planted${at}() { ${body} }`)
    const declared = ['declare function work(): Promise<void>', 'declare function later(act: () => void): void']
    writeFileSync(join(folder, 'planted.ts'), [...lines, ...declared].join('\n'))
    writeFileSync(join(folder, 'tsconfig.json'), '{ "compilerOptions": { "target": "es2024", "types": [] } }')
    const config = readFileSync(join(root, '.oxlintrc.json'), 'utf8')
    writeFileSync(join(folder, '.oxlintrc.json'), config.replace('./test/', `${root}/test/`))
    const env = { ...process.env, PATH: `${join(root, 'node_modules/.bin')}:${process.env.PATH}` }
    const args = [join(root, 'node_modules/oxlint/bin/oxlint'), '--format', 'unix', 'planted.ts']
    const { stdout } = spawnSync(process.execPath, args, { cwd: folder, env, encoding: 'utf8' })
    const found = [...stdout.matchAll(/^planted\.ts:(\d+):.*\(([\w-]+)\)\]$/gm)].map(([, at, rule]) => `${at} ${rule}`)
    const wanted = planted.flatMap(([, rule], at) => (rule === undefined ? [] : [`${at + 1} ${rule}`]))
    assert.equal(found.sort(), wanted.sort(), stdout)
  },
  { deadlineMs: 60_000 },
)

test.run()
