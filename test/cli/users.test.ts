/** `grapevine user`, with a running peer. */
import * as assert from 'uvu/assert'
import { certificates } from '../gateway/certificates.ts'
import { Neighbourhood, ok } from '../helper/process.ts'
import { createQueue } from '../helper/queue.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')

test(
  'users are added with a password from stdin, get rights, and are removed',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const users = (args: string, input = '') => peer.run(['user', ...args.split(' ')], input)
    const json = async (args: string, input?: string) =>
      JSON.parse((await ok(users(`${args} --json`, input))).stdout.toString())
    const empty = await users('create ann')
    assert.equal([empty.code, empty.stderr.includes('there is no password')], [2, true])
    assert.is((await json('create ann --sqs', 'wonderland\r\n')).sqs, true)
    assert.is((await json('password ann', 'looking glass\n')).sqs, true)
    assert.is((await json('password ann --no-sqs', 'looking glass\n')).sqs, false)
    await ok(users('set-permissions ann --namespace shop --read ^jobs$'))
    assert.match((await ok(users('list'))).stdout.toString(), /^ann +password +shop +- +- +\^jobs\$$/m)
    assert.equal((await json('clear-permissions ann --namespace shop')).rights, [])
    assert.equal(await json('delete ann'), { deleted: 'ann' })
  },
  { deadlineMs: 240_000 },
)

test(
  'commands log in over TLS, and the role outlasts a crash',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const { cert, key } = certificates.old
    const up = () =>
      here.up('only', ['--no-discovery', '--api', '127.0.0.1:0?tls', '--tls-cert', cert, '--tls-key', key])
    const first = await up()
    await ok(first.run(['user', 'create', 'eye', '--read-only'], 'secret'))
    await first.client.queue('jobs').send(1)
    await createQueue(first.client.queue('jobs'))
    await first.kill()
    const { remote } = (await up()).events[0] as unknown as { remote: string }
    const env = { GRAPEVINE_PASSWORD: 'secret', GRAPEVINE_CA: cert }
    const run = (...args: string[]) =>
      here.start([...args, '--api', remote.replace('//', '//eye@')], undefined, { env }).ended
    const [shown, purged] = await Promise.all([
      ok(run('queue', 'show', 'jobs', '--json')),
      run('queue', 'purge', 'jobs', '--yes'),
    ])
    assert.is(JSON.parse(shown.stdout.toString()).ready, 1)
    assert.match(purged.stderr, 'the user "eye" is refused: it needs the permission read on "jobs"')
  },
  { deadlineMs: 240_000 },
)

test.run()
