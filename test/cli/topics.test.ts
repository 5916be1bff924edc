/** Settings of topics, and deleting topics, queues and groups, from the command line. */
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import * as assert from 'uvu/assert'
import { periodText } from '../../cli/options/argument.ts'
import { linesOf, main, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli topics')
const slow = { deadlineMs: 120_000 }

test('a duration is told as it was given', () => {
  assert.equal([604_800_000, 5_400_000, 1_500, 0.5].map(periodText), ['7d', '90m', '1500ms', '0.5ms'])
})

test(
  'a topic has settings, which are changed one by one',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', ['--no-discovery'])
    const set = async (...args: string[]) =>
      JSON.parse((await ok(peer.run(['topic', 'set', 'audit', '--json', ...args]))).stdout.toString())
    const retention = { maxAgeMs: 604_800_000, maxBytes: 1e9, maxRecords: 500 }
    const all = ['--max-age', '7d', '--max-bytes', '1GB', '--max-records', '500', '--keep', '3']
    assert.equal(await set(...all), { retention, keep: 3 })
    assert.equal(await set('--max-age', 'none', '--keep', 'none'), { retention: { maxBytes: 1e9, maxRecords: 500 } })
    assert.is((await set('--compact')).compact, true)
    assert.is((await set('--no-compact')).compact, undefined)
    await ok(peer.run(['pub', 'audit', 'x']))
    const shown = JSON.parse((await ok(peer.run(['topic', 'show', 'audit', '--json']))).stdout.toString())
    assert.equal([shown.name, shown.records, shown.settings.retention.maxRecords, shown.groups], ['audit', 1, 500, []])
    const unclear = await peer.run(['topic', 'set', 'audit', '--max-age', '30'])
    assert.equal([unclear.code, unclear.stderr.includes('30d')], [2, true])
    assert.is((await peer.run(['topic', 'show', 'other'])).code, 2)
  },
  slow,
)

test(
  'what others may need is deleted only with --yes where nobody can be asked, and then everywhere',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const one = await here.up('one', ['--no-discovery'])
    const two = await here.up('two', ['--no-discovery', '--join', one.addresses[0] ?? ''])
    const refused = async (says: RegExp, ...args: string[]) => {
      const { code, stderr } = await one.run(args)
      assert.is(code, 2, stderr)
      assert.match(stderr, says)
    }
    const topics = async () => (await two.client.topics()).map(({ name }) => String(name))
    await ok(one.run(['pub', 'orders', 'x']))
    await ok(one.run(['queue', 'send', 'jobs', 'x', 'y']))
    await ok(one.run(['topic', 'set', 'unused']))

    const consumer = two.start(['consume', 'orders', '--group', 'work', '--from', 'earliest'])
    const members = async () => (await one.client.groups('orders'))[0]?.members.length
    await until(async () => (await members()) === 1, 20_000, 'the other peer knows the consumer')
    await refused(/group work on orders has 1 consumer: give --yes/, 'group', 'delete', 'orders', 'work')
    await refused(/orders has 1 record, 1 consumer in group work: give --yes/, 'topic', 'delete', 'unused', 'orders')
    await refused(/queue jobs has 2 messages/, 'queue', 'delete', 'jobs')
    await refused(/there is no topic ordres/, 'topic', 'delete', 'ordres', 'orders', '--yes')
    assert.ok((await topics()).includes('orders'))

    await ok(one.run(['group', 'delete', 'orders', 'work', '--yes']))
    const ended = await consumer.ended
    assert.equal([ended.code, linesOf(ended.stdout)], [1, ['x']])
    await ok(one.run(['queue', 'delete', 'jobs', '--yes']))
    await ok(one.run(['topic', 'delete', 'unused']))
    const { stdout } = await ok(one.run(['topic', 'delete', 'orders', '--yes', '--json']))
    assert.is(stdout.toString(), '{"deleted":"orders"}\n')
    const left = async () => (await topics()).filter((name) => ['orders', 'jobs', 'unused'].includes(name)).length === 0
    await until(left, 20_000, 'the other peer has deleted them too')
  },
  slow,
)

const asking = 'on a terminal the command asks, and deletes only after a yes'
if (!existsSync('/usr/bin/script')) test.skip(asking, 'there is no script(1) to make a terminal')
else
  test(
    asking,
    async (tools) => {
      const here = new Neighbourhood(tools)
      const peer = await here.up('only', ['--no-discovery'])
      await ok(peer.run(['pub', 'orders', 'x']))
      const answer = async (typed: string) => {
        const command = `'${process.execPath}' '${main}' topic delete orders --data '${peer.data}'`
        const terminal = spawn('script', ['-qec', command, '/dev/null'])
        tools.use(() => void terminal.kill())
        terminal.stdout.once('data', () => terminal.stdin.write(typed))
        const said = await text(terminal.stdout)
        assert.match(said, 'orders has 1 record. Delete it on all peers?')
        return said
      }
      assert.match(await answer('\n'), 'nothing was deleted')
      assert.is((await peer.client.topics()).length, 1)
      assert.match(await answer('y\n'), 'deleted topic orders')
      assert.equal(await peer.client.topics(), [])
    },
    slow,
  )

test.run()
