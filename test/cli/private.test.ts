/** What the command leaves on a machine that has other accounts, and what `up` refuses without any option. */
import { execFileSync } from 'node:child_process'
import { chmodSync, closeSync, mkdirSync, openSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { tokenIn } from '../../cli/connect/folder.ts'
import { clientsAt } from '../gateway/sns/clients.ts'
import { main, Neighbourhood } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')
const slow = { deadlineMs: 60_000 }
const modeOf = (path: string) => statSync(path).mode & 0o777

test('a compile cache that others can write to is not used', ({ dir }) => {
  const { NODE_COMPILE_CACHE: _, ...env } = process.env
  for (const mode of [0o777, 0o700]) {
    const TMPDIR = dir()
    const cache = join(TMPDIR, `grapevine-compile-cache-${process.getuid?.()}`)
    mkdirSync(cache)
    chmodSync(cache, mode)
    execFileSync(process.execPath, [main, '--version'], { env: { ...env, TMPDIR } })
    assert.equal([readdirSync(TMPDIR).length, readdirSync(cache).length > 0], [1, mode === 0o700])
  }
})

test(
  'a shortened token is replaced, and the file of an export is private',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const first = await here.up('peer', ['--no-discovery'])
    await first.stop()
    writeFileSync(join(first.data, 'token'), 'ab')
    const { data } = await here.up('peer', ['--no-discovery'])
    assert.match((await tokenIn(data)) ?? '', /^[\da-f]{64}$/)

    const file = join(tools.dir(), 'definitions.yaml')
    const output = openSync(file, 'w')
    tools.use(() => closeSync(output))
    chmodSync(file, 0o644)
    execFileSync(process.execPath, [main, 'export', '--data', data], { stdio: ['ignore', output, 'inherit'] })
    assert.is(modeOf(file), 0o600)
  },
  slow,
)

test(
  'up refuses encryption that it cannot give, unless it has --no-strict',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const outcomeWith = async (name: string, ...more: string[]) => {
      const { events } = await here.up(name, ['--no-discovery', '--serve', 'sqs=127.0.0.1:0', ...more])
      const { sqs } = clientsAt(tools.use, events[0]?.serves.sqs)
      return sqs.createQueue({ QueueName: 'jobs', Attributes: { KmsMasterKeyId: 'key' } }).then(() => 'created', String)
    }
    assert.match(await outcomeWith('usual'), 'does not encrypt')
    assert.is(await outcomeWith('lenient', '--no-strict'), 'created')
  },
  slow,
)

test.run()
