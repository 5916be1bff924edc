/** What the commands tell an operator: warnings without a flood, and a data directory that reaches no peer. */
import { spawn, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { LogLimit } from '../../node/base/diagnosis/log-limit.ts'
import { limits } from '../../node/base/limits.ts'
import { linesOf, main } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli')
const run = (...args) => spawnSync(process.execPath, [main, ...args, '--no-discovery'], { encoding: 'utf8' })

test('a command warns of a new data directory, and each time that it reaches no peer', ({ dir }) => {
  const data = join(dir(), 'typo')
  const [first, second] = [
    run('pub', 'events', '1', '--data', data),
    run('queue', 'send', 'jobs', '1', '--quiet', '--data', data),
  ]
  assert.equal([first.status, second.status], [0, 0])
  assert.match(first.stderr, /warning: .* a new one was created\nwarning: no peer runs in this data directory/)
  assert.match(second.stderr, /^warning: no peer runs in this data directory[^\n]*\n$/)
  assert.match(run('inventory', 'queues', '--data', data).stdout, /^\/ +jobs +1 +0 +0 +\d+ s /m)
})

test('up writes a warning once to stderr, with and without --json', async ({ use }) => {
  const outputOf = async (...args) => {
    const child = spawn(process.execPath, [
      main,
      'up',
      '--ephemeral',
      '--no-discovery',
      '--max-memory',
      '32MiB',
      ...args,
    ])
    use(() => child.kill('SIGKILL'))
    const output = { stdout: '', stderr: '' }
    for (const name of ['stdout', 'stderr']) child[name].on('data', (chunk) => (output[name] += chunk))
    const closed = new Promise((resolve) => child.on('close', resolve))
    await until(
      () => output.stderr.includes('watermark') && /"ready"|This is peer/.test(output.stdout + output.stderr),
      30_000,
    )
    child.kill('SIGTERM')
    await closed
    return { ...output, warnings: linesOf(output.stderr).filter((line) => line.includes('watermark')) }
  }
  const [plain, json] = await Promise.all([outputOf(), outputOf('--json')])
  assert.equal([plain.stdout, plain.warnings.length, json.warnings.length], ['', 1, 1])
  assert.match(plain.warnings[0], 'limit reached')
  assert.is(JSON.parse(json.warnings[0]).type, 'limit-reached')
  for (const line of linesOf(json.stdout)) assert.ok(JSON.parse(line).event, line)
})

test('a warning that repeats is left out, and counted', () => {
  const limit = new LogLimit()
  for (let line = 0; line < limits.logLinesMax; line++) assert.is(limit.admit('full', line), 0)
  assert.equal([limit.admit('full', 50), limit.admit('other', 50)], [undefined, 0])
  assert.equal([limit.admit('full', limits.logLinesMs - 1), limit.admit('full', limits.logLinesMs)], [undefined, 2])
})

test.run()
