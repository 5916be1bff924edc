/** What a queue promises under faults. Faults hit each peer in turn, so that they also hit the leader. */
import * as assert from 'uvu/assert'
import { GrapevineError } from '../../../node/base/errors.ts'
import { limits } from '../../../node/base/limits.ts'
import { simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { countsOf, range, takeAll, takeOne, valuesOf, withQueue } from './jobs.ts'

const test = suite('queue')
const unconfirmed = /^(ConfirmTimeout|NoMajority)$/

test('a peer that is cut off neither confirms nor delivers', () =>
  withQueue({}, async (queues, world) => {
    for (const [i, peer] of world.peers.entries()) {
      const [alone, other] = [queues[i], queues[(i + 1) % 3]]
      await alone.send(i)
      await world.partition([peer])
      const refused = [refusal(alone.receive()), refusal(alone.send('unknown', { timeoutMs: 25_000 }))]
      for (const { code } of await Promise.all(refused)) assert.match(code, unconfirmed)
      assert.equal(valuesOf(await takeAll(other)), [i])
      await world.heal()
      await alone.send('back')
      assert.is((await takeAll(alone)).at(-1).value, 'back')
    }
  }))

test('a receive ends with the reason of its signal, even if that is NoMajority', () =>
  withQueue({}, async ([queue], world) => {
    const [stop, data] = [new AbortController(), { log: '', partition: 0, missing: [] }]
    const refused = refusal(queue.receive({ waitMs: 20_000, signal: stop.signal }))
    await world.sleep(1_000)
    stop.abort(new GrapevineError('NoMajority', 'another call has failed', data))
    assert.is((await refused).message, 'another call has failed')
  }))

test('the first queue of a quiet cluster has three voters from its start', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    await world.sleep(20_000)
    await a.queue('jobs').send(1)
    await a.wipe()
    assert.is((await takeOne(b.queue('jobs'))).value, 1)
  }))

test('a queue that was created while a member was away gets three voters when the member is back', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    await a.queue('first').send(0)
    await c.crash()
    await world.sleep(20_000)
    await a.queue('jobs').send(1)
    await c.restart()
    await world.sleep(10_000)
    await a.wipe()
    assert.is((await takeOne(b.queue('jobs'))).value, 1)
  }))

test('after two orderly stops, the third peer confirms nothing', () =>
  withQueue({}, async ([, , queue], world) => {
    const [a, b] = world.peers
    await a.close()
    await queue.send(1)
    await world.sleep(20_000)
    await b.close()
    assert.match((await refusal(queue.send(2))).code, unconfirmed)
    await a.restart()
    assert.is((await takeOne(queue, 30_000)).value, 1)
  }))

test('after the loss of two replicas, the error names the command that brings the messages back', () =>
  withQueue({}, async ([queue], world) => {
    const [a, b, c] = world.peers
    await queue.send(1, { confirm: 2 })
    for (const peer of [b, c]) await peer.wipe()
    assert.is((await world.sleep(10_000).then(() => refusal(queue.receive()))).code, 'NoMajority')
    for (const _ of [b, c]) {
      const [, id] = /grapevine peer delete (\w+) --force/.exec((await refusal(queue.send(2))).message)
      await a.removePeer(id, { force: true })
    }
    assert.is((await takeOne(queue)).value, 1)
  }))

test('order, deduplication ids and receipts survive each crash', () => {
  const options = { fifo: true, keepInFlight: true, visibilityMs: 600_000 }
  return withQueue(options, async ([a], world) => {
    const send = (queue, n) => queue.send(n, { groupId: 'g', dedupId: `id${n}` })
    const first = await send(a, 0)
    const { receipt } = await takeOne(a)
    for (const [i, peer] of world.peers.entries()) {
      await peer.crash('power')
      const queue = world.peers[(i + 1) % 3].queue('jobs', options)
      await send(queue, i + 1)
      assert.is((await send(queue, 0)).index, first.index)
      assert.equal(await queue.receive({ waitMs: 4_000 }), [])
      await peer.restart()
      await world.sleep(3_000)
    }
    const queue = world.peers[2].queue('jobs', options)
    await queue.byReceipt(receipt).ack()
    assert.equal(valuesOf(await takeAll(queue)), [1, 2, 3])
  })
})

test('the length limit is exact for concurrent senders', () =>
  withQueue({ maxLength: 10, overflow: 'reject-publish' }, async (queues) => {
    const outcomes = await Promise.allSettled(range(30).map((n) => queues[n % 3].send(n)))
    assert.is(outcomes.filter(({ reason }) => reason?.code === 'QueueTooLong').length, 20)
    for (const queue of queues) assert.equal(await countsOf(queue), { ready: 10, inFlight: 0, delayed: 0, dead: 0 })
  }))

test('a standby consumer takes over within a second of a crash', () =>
  withQueue({ maxReceives: 0 }, async ([a], world) => {
    await a.configure({ singleActive: true })
    const holders = []
    for (const peer of world.peers)
      peer.run(async (inside) => {
        for await (const _ of inside.queue('jobs').consume()) holders.push(peer)
      })
    for (const n of range(3)) await a.send(n)
    for (const round of range(4, 1)) {
      await world.sleep(5_000)
      assert.is(holders.length, round)
      const active = holders.at(-1)
      await active.crash()
      await world.until(() => holders.length > round, { withinMs: 1_000 })
      await active.restart()
    }
  }))

test(
  'one delayed message does not keep the acknowledged messages on disk',
  () =>
    withQueue({ codec: 'bytes' }, async ([a, b], world) => {
      const body = Uint8Array.from({ length: 900_000 }, () => world.random() * 256)
      await a.send(Uint8Array.of(7), { delayMs: 200_000 })
      for (const _ of range(80)) {
        await a.send(body)
        await (await takeOne(b)).ack()
      }
      for (const peer of world.peers)
        await world.until(async () => (await peer.status()).bytes.stored < 20e6, { withinMs: 120_000 })
      for (const peer of world.peers) await peer.crash('power')
      for (const peer of world.peers) await peer.restart()
      const queue = world.peers[2].queue('jobs', { codec: 'bytes' })
      assert.equal([...(await takeOne(queue, 200_000)).value], [7])
      assert.is((await queue.stats()).records, 1)
    }),
  { deadlineMs: 120_000 },
)

test(
  'redeliveries of one message do not fill the disk',
  () =>
    withQueue({ maxReceives: 0 }, async ([a], world) => {
      // The simulation restores the limits when it ends.
      Object.assign(limits, { queueCompactBytesMin: 20_000, segmentBytesMin: 4_096 })
      await a.send('poison')
      const [, , away] = world.peers
      await away.crash()
      for (const _ of range(300)) {
        await (await takeOne(a)).nack()
        await world.sleep(100)
      }
      await world.sleep(10_000)
      const { stored } = (await world.peers[0].status()).bytes
      assert.ok(stored < 50_000, `${stored} bytes`)
      await away.restart()
      await world.sleep(10_000)
      await world.peers[0].crash()
      const { value, attempt } = await takeOne(away.queue('jobs'))
      assert.equal([value, attempt], ['poison', 301])
    }),
  { deadlineMs: 60_000 },
)

test('a crash does not use up the attempts of messages beyond the concurrency', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    await a.topic('jobs').publishMany(range(2_000).map((value) => ({ value })))
    const seen = new Set()
    a.run(async (peer) => {
      if (seen.size > 0) return
      for await (const job of peer.queue('jobs', { maxReceives: 1 }).consume({ concurrency: 32 }))
        if (seen.add(job.value).size <= 1_000) void job.ack()
    })
    await world.until(() => seen.size === 1_032)
    await world.sleep(100)
    await a.crash().then(() => a.restart())
    for (const value of valuesOf(await takeAll(a.queue('jobs'), { waitMs: 15_000 }))) seen.add(value)
    assert.is(seen.size, 2_000)
  }))

test('the timeout of a send also applies while its queue cannot be created', () =>
  withQueue({}, async (_, world) => {
    const [a] = world.peers
    await world.partition([a])
    const start = world.now
    assert.match((await refusal(a.queue('new').send(1, { timeoutMs: 1_000 }))).code, unconfirmed)
    assert.ok(world.now - start < 1_500, `${world.now - start} ms`)
  }))

test.run()
