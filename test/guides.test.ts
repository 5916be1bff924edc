/**
 * Plays each walkthrough of the manual as a reader does: all blocks in order, in one shell, in an empty directory.
 * - A block below a paragraph that says "Save … as `NAME`:" is written to the file NAME.
 * - An `sh` block is run. If a `text` block follows, the whole output must match it. Otherwise no command may fail.
 * - An `sh` block below a paragraph that says "Repeat … until" is run again until its output matches.
 * - In a `text` block, `…` matches any text within a line, and a line with only `…` matches any number of lines.
 * Two things differ from a reader's machine: ports are replaced with free ports, and `npm` installs this checkout's
 * packages without a registry. test/install/git.test.ts covers the real installation.
 */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { freePort } from '../sim/bench/systems/daemon.ts'
import { stretched } from '../sim/real/chaos/until.ts'
import { type Block, blocksOf, modules, pages, sandbox, walkthroughsOf } from './helper/manual.ts'
import { main } from './helper/process.ts'
import { suite, type TestTools } from './helper/suite.ts'
import { until } from './helper/until.ts'

interface Result {
  /** Standard output and standard error, interleaved as on a terminal. */
  output: string
  hasFailed: boolean
}

interface Shell {
  directory: string
  run(code: string): Promise<Result>
}

/** Only guards against a block that hangs, or whose output never matches. */
const blockMs = 90_000
const repeatPauseMs = 1_000
const portPattern = /(?<=127\.0\.0\.1:|localhost:|\/tcp\/)\d+/g
/** Bash's notice about a killed background job. The pages do not show such notices. */
const jobNotice = /^.*: line \d+: +\d+ Killed .*\n/gm

const test = suite('guides')
const guides = pages.flatMap((page) =>
  walkthroughsOf(page).map((text) => ({
    path: page.path,
    title: /^#+ (.*)/.exec(text)[1],
    // Empty lines stand for the text above, so that a failure names its line in the page.
    text: page.text.slice(0, page.text.indexOf(text)).replace(/.+/g, '') + text,
  })),
)

test('the walkthroughs are found', () => assert.ok(guides.length >= 11))

test('expected output matches whole lines, apart from ellipses and column widths', () => {
  assert.ok(matches('a (x1)   running\nb\nc\nend\n', 'a (…)  running\n…\nend\n'))
  assert.ok(matches('end\n', '…\nend\n'))
  assert.not(matches('one\nerror\n', 'one\n'))
  assert.not(matches('one\ntwo\n', 'o…o\n'))
  assert.not(matches('a-b\n', 'a.b\n'))
})

const hasBoto = spawnSync('python3', ['-c', 'import boto3']).status === 0
const runnable = guides.filter(({ text }) => hasBoto || !text.includes('import boto3'))
for (const { path } of guides.filter((guide) => !runnable.includes(guide)))
  test.skip(`${path} works as written`, 'python3 with boto3 is not here')

for (const { path, title, text } of runnable)
  test(
    `${path}: "${title}" works as written, and cleans up`,
    async (tools) => {
      const shell = startShell(tools)
      const blocks = blocksOf(await withFreePorts(text))
      for (let block = blocks.shift(); block; block = blocks.shift()) {
        const place = `${path}:${block.line}`
        const [, file] = /\bsave .* as `([^`]+)`:$/i.exec(block.lead) ?? []
        if (file !== undefined) writeFileSync(join(shell.directory, file), block.code)
        else {
          assert.is(block.language, 'sh', `${place}: this block is neither run, nor saved, nor the output of a command`)
          const expected = blocks[0]?.language === 'text' ? blocks.shift()?.code : undefined
          await play(shell, block, expected, place)
        }
      }
      assert.equal(readdirSync(shell.directory), [], 'files are left after the clean-up')
      assert.is((await shell.run('jobs -r')).output, '', 'processes are left after the clean-up')
    },
    { deadlineMs: 300_000 },
  )

async function play(shell: Shell, { code, lead }: Block, expected: string | undefined, place: string): Promise<void> {
  const isRepeated = /\brepeat\b.*\buntil\b/i.test(lead)
  const began = performance.now()
  for (;;) {
    const { output, hasFailed } = await shell.run(code)
    if (expected === undefined ? !hasFailed : matches(output, expected)) return
    const waitedMs = performance.now() - began
    if (!isRepeated || waitedMs > stretched(blockMs))
      throw new Error(`${place}:\n${code}\nprinted:\n${output}\nexpected:\n${expected ?? 'exit code 0'}`)
    // Each attempt starts processes, so attempts become rarer the longer the wait lasts.
    await sleep(Math.max(repeatPauseMs, waitedMs / 5))
  }
}

function matches(output: string, expected: string): boolean {
  const linesOf = (text: string) => text.split('\n').flatMap((line) => line.trim().replace(/\s+/g, ' ') || [])
  const patternOf = (line: string) =>
    line === '…' ? '(?:.*\n)*' : `${line.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replaceAll('…', '.*')}\n`
  const pattern = new RegExp(`^${linesOf(expected).map(patternOf).join('')}$`)
  return pattern.test(linesOf(output).reduce((text, line) => `${text}${line}\n`, ''))
}

/** Starts Bash in an empty directory. The shell and everything that it starts are killed after the test. */
function startShell({ dir, use }: TestTools): Shell {
  const [home, directory] = [dir(), dir()]
  const env = sandbox(home, main)
  const bash = spawn('bash', [], { cwd: directory, env, detached: true, stdio: ['pipe', 'pipe', 'inherit'] })
  const exited = once(bash, 'exit')
  use(async () => {
    // The shell leads its own process group.
    if (bash.pid !== undefined && bash.exitCode === null && bash.signalCode === null) process.kill(-bash.pid, 'SIGKILL')
    await exited
  })
  let statuses = ''
  bash.stdout.on('data', (piece) => {
    statuses += piece
  })
  // The EXIT trap ends the peers if this process dies, which closes the shell's input.
  bash.stdin.write(`trap 'kill -9 -$$' EXIT\ntrap 'failed=1' ERR\n${npmFunction(home)}\n`)
  let count = 0
  const run = async (code: string) => {
    const at = count++
    const [script, outputFile] = [join(home, `block-${at}.sh`), join(home, `block-${at}.txt`)]
    writeFileSync(script, code)
    bash.stdin.write(`failed=0; . '${script}' < /dev/null > '${outputFile}' 2>&1; printf $failed\n`)
    const status = await until(() => statuses[at], blockMs, `this block has ended:\n${code}`)
    return { output: readFileSync(outputFile, 'utf8').replace(jobNotice, ''), hasFailed: status !== '0' }
  }
  return { directory, run }
}

/** A shell function that stands in for `npm`. `npm install NAME` copies a package that re-exports our own module. */
function npmFunction(home: string): string {
  const store = join(home, 'packages')
  for (const [name, url] of Object.entries(modules)) {
    mkdirSync(join(store, name), { recursive: true })
    writeFileSync(join(store, name, 'package.json'), '{ "type": "module", "exports": "./index.js" }')
    writeFileSync(join(store, name, 'index.js'), `export * from '${url}'`)
  }
  return `npm() {
    case "$1 $2" in 'init --yes' | 'pack git+URL' | 'install --global') return ;; esac
    local name=\${2/git+URL/grapevine}
    test "$1" = install && mkdir -p "node_modules/$name" && cp -R '${store}'/"$name"/. "node_modules/$name"
  }`
}

async function withFreePorts(text: string): Promise<string> {
  const free = new Map<string, number>()
  for (const port of new Set(text.match(portPattern))) free.set(port, await freePort())
  return text.replace(portPattern, (port) => String(free.get(port)))
}

test.run()
