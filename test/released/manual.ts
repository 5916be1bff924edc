/** Runs the programs of the last release's manual against the current code, with that release's own tests. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as assert from 'uvu/assert'
import type { Suite } from '../helper/suite.ts'
import { lastRelease } from './checkout.ts'

interface Change {
  page: string
  before: string
  after: string
  why: string
}

/** Every change that a program of that manual needs. Each one is a break, and belongs in the changelog. */
const changes: Change[] = [
  {
    page: 'test/docs.test.ts',
    before: String.raw`shared +\d +\d+\/64 +0`,
    after: String.raw`shared +\d +- +0`,
    why: 'groups on topics have no slots',
  },
  {
    page: 'docs/start/work-queue.md',
    before: 'any order  60 s\n',
    after: 'any order  60 s\njobs.dead 1 0 0 0 any order 30 s\n',
    why: 'a dead-letter queue is listed like any queue',
  },
  {
    page: 'docs/operate/backup.md',
    before: 'recovered: partition 0 of log accounts continues at offset 1, and loses any later records …\n',
    after: '…\n',
    why: 'restored logs recover by themselves once all members run',
  },
]

const root = join(import.meta.dirname, '../..')
/** These helpers stay today's. They lead the release's tests to the current code and to the current runner. */
const currentHelpers = ['package', 'process', 'suite', 'until']

/** Declares and starts the tests of `test/NAME` of the last release. */
export async function runReleasedTests(test: Suite, name: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-manual-'))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  const paths = ['package.json', 'README.md', 'docs', 'test/helper/manual.ts', `test/${name}`]
  try {
    const archive = execFileSync('git', ['archive', lastRelease, ...paths], {
      cwd: root,
      maxBuffer: 2 ** 28,
      stdio: 'pipe',
    })
    execFileSync('tar', ['-x', '-C', folder], { input: archive })
  } catch {
    return test.skip(`the manual of ${lastRelease}`, `the history of this clone does not have ${lastRelease}`)
  }
  for (const path of ['node_modules', 'sim', ...currentHelpers.map((helper) => `test/helper/${helper}.ts`)])
    symlinkSync(join(root, path), join(folder, path))
  for (const { page, before, after } of changes.filter(({ page }) => existsSync(join(folder, page)))) {
    const text = readFileSync(join(folder, page), 'utf8')
    assert.ok(text.includes(before), `${page} of ${lastRelease} does not contain: ${before}`)
    writeFileSync(
      join(folder, page),
      text.replaceAll(before, () => after),
    )
  }
  await import(pathToFileURL(join(folder, 'test', name)).href)
}
