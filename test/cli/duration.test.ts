/** Times that no timer of the command waits for may be as long as one likes. */
import * as assert from 'uvu/assert'
import { age, delay, duration, period, start } from '../../cli/options/argument.ts'
import { after } from '../../cli/process/timer.ts'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'

const test = suite('cli')
const dayMs = 86_400_000

test('a period has no end, and a duration ends where one timer does', () => {
  for (const read of [period, age]) assert.equal(['30d', '730d'].map(read), [30 * dayMs, 730 * dayMs])
  assert.throws(() => duration('30d'), /at most 24d/)
  assert.equal(['30', '0.5', '30s'].map(period), [30_000, 500, 30_000])
  // Records would be gone before anybody notices that days were meant.
  assert.throws(() => age('30'), /30d/)
  for (const wrong of ['', '0', '0s', '-1d', '2y', '999999999999999d']) assert.throws(() => period(wrong), /730d/)
  const ago = start('365d') as Date
  assert.ok(Math.abs(Date.now() - 365 * dayMs - ago.getTime()) < 5_000)
  assert.equal(start('99999999d'), new Date(0))
})

test('a delay can be zero, and another time says that it cannot', () => {
  assert.equal(['0', '0s', '0ms', '0.0', '2m'].map(delay), [0, 0, 0, 0, 120_000])
  for (const wrong of ['', '-0', 'none']) assert.throws(() => delay(wrong), /Give a duration/)
  for (const read of [period, duration]) assert.throws(() => read('0s'), /cannot be zero/)
})

test('what waits for longer than a timer can does not end at once', async () => {
  let ended = 0
  const cancel = after(30 * dayMs, () => ended++)
  after(1, () => ended++)
  await new Promise((resolve) => setTimeout(resolve, 50))
  assert.is(ended, 1)
  cancel()
})

test(
  'a month is taken wherever a time is given',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', ['--no-discovery'])
    await ok(peer.run(['pub', 'readings', '21', '--timeout', '30d']))
    const read = ['sub', 'readings', '--from', '30d', '--count', '1', '--timeout', '30d']
    assert.equal(linesOf((await ok(peer.run(read))).stdout), ['21'])
    const work = ['consume', 'readings', '--group', 'work', '--from', '30d', '--count', '1', '--idle', '30d']
    assert.equal(linesOf((await ok(peer.run(work))).stdout), ['21'])
    await ok(peer.run(['group', 'seek', 'readings', 'work', '30d']))
    await ok(peer.run(['queue', 'send', 'reminders', 'pay', '--delay', '30d', '--expires', '60d']))
    await ok(peer.run(['queue', 'send', 'reminders', 'now']))
    const got = await ok(peer.run(['queue', 'receive', 'reminders', '--wait', '30d']))
    assert.equal(linesOf(got.stdout), ['now'])
    assert.is((await peer.client.queue('reminders').stats()).delayed, 1)
  },
  { deadlineMs: 120_000 },
)

test(
  "a delay of zero is taken wherever a delay is given, and overrides the queue's own",
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const queue = (...words) => ok(peer.run(['queue', ...words]))
    const receive = async () => JSON.parse((await queue('receive', 'jobs', '--wait', '20s', '--json')).stdout)
    await queue('create', 'jobs', '--message-delay', '1h', '--backoff', '1h')
    await queue('send', 'jobs', 'now', '--delay', '0')
    await queue('ack', 'jobs', (await receive()).receipt, '--nack', '--delay', '0s')
    assert.is((await receive()).attempt, 2)
    await queue('set', 'jobs', '--message-delay', '0', '--backoff', '0')
    await ok(peer.run(['schedule', 'add', 'later', '--queue', 'jobs', '--delay', '0']))
    assert.is((await receive()).value, 'later')
    assert.match((await peer.run(['queue', 'receive', 'jobs', '--wait', '0'])).stderr, 'no message was available')
  },
  { deadlineMs: 120_000 },
)

test.run()
