/**
 * Plants one mistake at a time in a copy of the project, and says which seed finds it:
 * `node test/messaging/log/mistakes.ts [SEEDS=200] [NAME…]`. Exits with 1 if one is not found.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { switchOffAssertions } from '../../../sim/mutant/project-copy.ts'
import { mistakes } from './mistake-list.ts'

const root = join(import.meta.dirname, '../../..')
const [seeds = '200', ...names] = process.argv.slice(2)
const folder = mkdtempSync(join(tmpdir(), 'grapevine-mistakes-'))
try {
  for (const name of ['node', 'sim', 'test', 'package.json', 'tsconfig.json'])
    cpSync(join(root, name), join(folder, name), { recursive: true })
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  switchOffAssertions(folder)
  const missed: string[] = []
  for (const { name, why, file, find, replace, faults = [] } of mistakes) {
    if (names.length > 0 && !names.includes(name)) continue
    const path = join(folder, file)
    const text = readFileSync(path, 'utf8')
    writeFileSync(
      path,
      text.replace(find, () => replace),
    )
    const args = ['--no-warnings', join(folder, 'test/messaging/log/run.ts'), '1', seeds, '--first', ...faults]
    const { stdout, stderr, status } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 300_000 })
    writeFileSync(path, text)
    const reason = `${stdout}${stderr}`.split('\n').find((line) => /^\d+ |Error/.test(line)) ?? 'it hangs'
    if (status === 0) missed.push(name)
    console.log(`${name}: ${why}\n  ${status === 0 ? `not found in ${seeds} seeds` : `seed ${reason.slice(0, 160)}`}`)
  }
  console.log(missed.length === 0 ? 'all are found' : `not found: ${missed.join(', ')}`)
  process.exitCode = Math.sign(missed.length)
} finally {
  rmSync(folder, { recursive: true, force: true })
}
