/** `grapevine queue` as its users run it, one command after the other against a peer that runs. */
import * as assert from 'uvu/assert'
import type { QueueSummary } from '../../node/index.ts'
import { linesOf, Neighbourhood, ok } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('cli')
const alone = ['--no-discovery']
const slow = { deadlineMs: 240_000 }

test(
  'a queue is sent to, received from, settled by receipts, and looked after from the command line',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('only', alone)
    const queue = (...words: string[]) => peer.run(['queue', ...words])
    const stats = async () => {
      const { stdout } = await ok(queue('show', 'jobs', '--json'))
      const { ready, inFlight, delayed, dead } = JSON.parse(stdout.toString())
      return [ready, inFlight, delayed, dead]
    }
    const mistyped = await queue('purge', 'jbos')
    assert.equal([mistyped.code, mistyped.stderr.includes('there is no queue jbos')], [2, true])
    // Whoever comes first sets it up, and later commands take it as it is.
    await ok(queue('create', 'jobs', '--max-receives', '2', '--visibility', '5m'))
    const sent = await ok(peer.run(['queue', 'send', 'jobs', '--json'], 'one\ntwo\n'))
    assert.equal(JSON.parse(sent.stdout.toString()), { sent: 2, confirmed: 2, copies: 0 })
    await ok(queue('send', 'jobs', 'urgent', '--priority', '9', '--header', 'a=b'))
    await ok(queue('send', 'jobs', 'later', '--delay', '1h', '--visibility', '5m'))

    assert.equal(linesOf((await ok(queue('browse', 'jobs.dead'))).stdout), [])
    const listed: QueueSummary[] = JSON.parse((await ok(queue('list', '--json'))).stdout.toString())
    assert.equal(
      listed.map(({ name, records, dead }) => [name, records, dead]),
      [['jobs', 4, 0]],
    )
    const first = await ok(queue('receive', 'jobs', '--max', '2', '--wait', '20s', '--json'))
    const [urgent, one] = linesOf(first.stdout).map((line) => JSON.parse(line))
    assert.equal([urgent.value, urgent.headers.a, urgent.attempt, one.value], ['urgent', 'b', 1, 'one'])
    assert.equal(await stats(), [1, 2, 1, 0])
    await ok(queue('ack', 'jobs', urgent.receipt))
    const again = await queue('ack', 'jobs', urgent.receipt, '--json')
    assert.equal([again.code, JSON.parse(again.stdout.toString()).outcome], [1, 'settled'])
    assert.match(again.stderr, 'was already acknowledged or rejected')
    await ok(queue('ack', 'jobs', one.receipt, '--nack'))
    assert.equal(linesOf((await ok(queue('browse', 'jobs'))).stdout).sort(), ['later', 'one', 'two'])

    // `one` has its second and last time here.
    const second = await ok(queue('receive', 'jobs', '--max', '2', '--wait', '20s', '--json'))
    for (const { receipt } of linesOf(second.stdout).map((line) => JSON.parse(line)))
      await ok(queue('ack', 'jobs', receipt, '--nack'))
    assert.equal(linesOf((await ok(queue('receive', 'jobs', '--wait', '20s', '--ack'))).stdout), ['two'])
    const nothing = await queue('receive', 'jobs', '--wait', '1s')
    assert.equal([nothing.code, nothing.stdout.toString()], [1, ''])
    assert.equal(await stats(), [0, 0, 1, 1])
    assert.match((await ok(queue('redrive', 'jobs', '--to', 'jobs'))).stderr, 'resent 1 dead letter')
    const third = await ok(queue('receive', 'jobs', '--wait', '20s', '--json'))
    assert.match(
      (await ok(queue('ack', 'jobs', JSON.parse(third.stdout.toString()).receipt, '--reject'))).stderr,
      'rejected 1',
    )
    assert.equal(await stats(), [0, 0, 1, 1])
    assert.match((await ok(queue('redrive', 'jobs'))).stderr, 'resent 1 dead letter')
    assert.match((await ok(queue('purge', 'jobs'))).stderr, 'removed 2')

    const other = await queue('send', 'jobs', 'x', '--fifo', '--group-id', 'a')
    assert.is(other.code, 1)
    assert.match(other.stderr, 'queue jobs exists without `fifo`, which cannot change')
    assert.is((await queue('send', 'jobs', 'x', '--priority', '10')).code, 2)
    assert.is((await queue('send', 'jobs', 'x', '--delay', 'soon')).code, 2)

    // Only a queue in order has message groups.
    await ok(queue('send', 'steps', 'x', '--group-id', 'a'))
    await ok(queue('send', 'steps', 'y', '--group-id', 'a', '--fifo'))
    for (const [name, most] of [
      ['jobs', 3],
      ['jobs', 0],
      ['jobs', 3],
      ['steps', 3],
      ['steps', 2],
      ['steps', 3],
    ] as const) {
      const changed = await ok(queue('set', name, '--max-receives', String(most), '--json'))
      assert.is(JSON.parse(changed.stdout.toString()).maxReceives, most)
    }

    for (const asked of [['--keep-place'], ['--no-keep-place', '--max-length', '9'], ['--keep-place']]) {
      const { stdout } = await ok(queue('set', 'jobs', ...asked, '--json'))
      assert.is(JSON.parse(stdout.toString()).keepPlace, asked.includes('--keep-place'))
    }
    const shown = (await ok(queue('set', 'jobs', '--max-length', '0'))).stdout.toString()
    assert.match(shown, /keep place +yes/)
    assert.not.match(shown, /max length/)

    await ok(queue('create', 'bare'))
    assert.match((await ok(queue('create', 'bare'))).stderr, 'queue bare already exists')
    const held = await ok(queue('set', 'bare', '--paused', '--keep-in-flight', '--json'))
    assert.match(held.stdout.toString(), '"keepInFlight":true')
    assert.is(JSON.parse((await ok(queue('set', 'bare', '--json'))).stdout.toString()).paused, true)

    // Its input stays open, and is not read to no purpose.
    const sending = peer.start(['queue', 'send', 'jobs'])
    sending.stdin.write('last\n')
    await until(async () => (await peer.client.queue('jobs').stats()).ready === 1, 20_000, 'one is sent')
    await peer.kill()
    sending.stdin.write('lost\n')
    assert.is((await sending.ended).code, 1)
  },
  slow,
)

test.run()
