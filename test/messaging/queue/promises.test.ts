/** What every durable queue promises. Each step uses another of three peers. */
import { isDeepStrictEqual } from 'node:util'
import * as assert from 'uvu/assert'
import { headersOf } from '../../../node/messaging/lending/headers.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { countsOf, range, sorted, takeAll, takeOne, valuesOf, withQueue } from './jobs.ts'

const test = suite('queue')

function promise(name, options, story) {
  test(name, () => withQueue(options, story), { deadlineMs: 60_000 })
}

promise('a message keeps its id and headers, and is settled by receipt', {}, async ([a, b, c]) => {
  const sent = await a.send({ n: 1 }, { headers: { trace: '7' } })
  assert.equal(valuesOf(await c.browse()), [{ n: 1 }])
  const got = await takeOne(b)
  assert.equal([got.value, got.headers, got.attempt], [{ n: 1 }, { trace: '7' }, 1])
  assert.equal([got.topic, got.feed, got.index], ['jobs', sent.feed, sent.index])
  await c.byReceipt(got.receipt).ack()
  assert.equal(await a.receive({ waitMs: 35_000 }), [])
})

promise('priority, delay, expiry and deduplication apply', {}, async ([a, b], world) => {
  await a.send('late', { delayMs: 8_000 })
  await a.send('plain', { dedupId: 'x' })
  await a.send('again', { dedupId: 'x' })
  await a.send('gone', { expiresMs: 200 })
  await a.send('urgent', { priority: 9 })
  await world.sleep(500)
  assert.equal(valuesOf(await takeAll(b, { waitMs: 2_500 })), ['urgent', 'plain'])
  assert.is((await takeOne(b)).value, 'late')
})

/** Sends messages in batches of 1,000, because a batch is always read whole. */
async function fill(world, count, options = {}) {
  const headers = headersOf(options, Date.now())
  for (let from = 0; from < count; from += 1_000)
    await world.peers[0].topic('jobs').publishMany(range(1_000, from).map((value) => ({ value, headers })))
}

promise('urgent messages overtake a long backlog', { strictPriority: true }, async ([a, b], world) => {
  await fill(world, 8_000)
  await fill(world, 4_000, { priority: 6 })
  await a.send('urgent', { priority: 9 })
  assert.equal(valuesOf(await takeAll(b)), ['urgent', ...range(4_000), ...range(8_000)])
})

promise('many delayed messages hold up no other message', {}, async ([a, b], world) => {
  const delayed = 22_000
  await fill(world, delayed, { delayMs: 3_600_000 })
  await a.send('sooner', { delayMs: 70_000 })
  await a.send('now')
  assert.equal(valuesOf(await takeAll(b)), ['now'])
  assert.equal(await countsOf(b), { ready: 0, inFlight: 0, delayed: delayed + 1, dead: 0 })
  assert.is((await takeOne(b, 70_000)).value, 'sooner')
})

promise('the counts of a long queue follow each change', { keepInFlight: true }, async ([a], world) => {
  const expect = async (ready, inFlight, delayed) => {
    assert.equal(await countsOf(a), { ready, inFlight, delayed, dead: 0 })
    assert.is((await world.peers[0].queues())[0].records, ready + inFlight + delayed)
  }
  await fill(world, 5_000)
  await a.send('urgent', { priority: 9, headers: { kind: 'urgent' } })
  await fill(world, 5_000, { expiresMs: 20_000 })
  await fill(world, 5_000, { delayMs: 10_000 })
  await expect(10_001, 0, 5_000)
  const [urgent] = await a.receive({ where: "kind = 'urgent'", waitMs: 5_000 })
  await expect(10_000, 1, 5_000)
  await urgent.ack()
  await expect(10_000, 0, 5_000)
  await world.sleep(10_000)
  await expect(15_000, 0, 0)
  await world.sleep(10_000)
  await expect(10_000, 0, 0)
  await a.purge()
  await expect(0, 0, 0)
})

promise('old jobs do not wait for a busy worker on another peer', { visibilityMs: 600_000 }, async ([a, b], world) => {
  const [busy, free] = world.peers
  const done = []
  busy.run(async (peer) => {
    for await (const _ of peer.queue('jobs').consume());
  })
  await a.send('long')
  await world.sleep(3_000)
  free.run(async (peer) => {
    for await (const job of peer.queue('jobs').consume()) {
      await world.sleep(50)
      done.push(job.value)
      await job.ack()
    }
  })
  await world.sleep(5_000)
  await Promise.all(range(60).map(() => a.send('old')))
  await Promise.all(range(400).map(() => b.send('new')))
  await world.until(() => done.length >= 90)
  assert.is(done.filter((value) => value === 'old').length, 60)
})

promise('a failing message dies and is redriven', { visibilityMs: 1_000, maxReceives: 2 }, async ([a, b, c], world) => {
  await a.send('one', { headers: { trace: '7' } })
  const [first, second] = [await takeOne(b), await takeOne(b)]
  assert.is(second.attempt, 2)
  assert.is((await refusal(first.ack())).code, 'LeaseLost')
  await second.nack()
  await world.until(async () => isDeepStrictEqual(await countsOf(c), { ready: 0, inFlight: 0, delayed: 0, dead: 1 }))
  assert.is(await c.redrive(), 1)
  const again = await takeOne(b)
  assert.equal([again.value, again.attempt, again.headers.trace], ['one', 1, '7'])
})

promise('a FIFO group waits for its message in flight', { fifo: true }, async ([a, b, c]) => {
  for (const n of range(3)) await a.send(n, { groupId: 'g' })
  const first = await takeOne(b)
  assert.equal(await c.receive({ waitMs: 3_000 }), [])
  await first.nack()
  assert.equal(valuesOf(await takeAll(c, { runs: true })), [0, 1, 2])
})

promise('a selector passes over other messages, and a purge removes them', {}, async ([a, b, c], world) => {
  for (const n of range(6)) await a.send(n, { headers: { n: String(n) } })
  assert.equal(valuesOf(await takeAll(b, { where: 'n > 3' })), [4, 5])
  assert.is(await c.purge(), 4)
  await world.sleep(500)
  assert.equal(await b.receive(), [])
})

promise('a full queue refuses', { maxLength: 2, overflow: 'reject-publish' }, async ([a, b]) => {
  for (const n of range(2)) await a.send(n)
  assert.is((await refusal(a.send(2))).code, 'QueueTooLong')
  assert.equal(valuesOf(await takeAll(b)), [0, 1])
  await a.send(3)
})

promise(
  'a full queue refuses the rest of a bulk',
  { maxLength: 5, overflow: 'reject-publish' },
  async ([a, b], world) => {
    await a.send(0)
    const bulk = world.peers[0].topic('jobs').publishMany(range(20, 1).map((value) => ({ value })))
    assert.is((await refusal(bulk)).code, 'QueueTooLong')
    assert.equal(sorted(valuesOf(await takeAll(b))), range(5))
  },
)

promise('a full queue drops its head', { maxLength: 2, keepDropped: true }, async ([a, b], world) => {
  for (const n of range(5)) await a.send(n)
  await world.until(async () => (await b.stats()).dead === 3)
  assert.equal(sorted(valuesOf(await takeAll(b))), [3, 4])
})

promise('consumers share messages from every kind of sender', {}, async ([a], world) => {
  const [sender, ...workers] = world.peers
  const got = workers.map(() => [])
  for (const [i, worker] of workers.entries())
    worker.run(async (peer) => {
      for await (const job of peer.queue('jobs').consume({ concurrency: 5 })) {
        got[i].push(job.value)
        await job.ack()
      }
    })
  const exchange = await sender.exchange('all', { type: 'fanout' })
  await a.bind('all')
  await world.sleep(4_000)
  await Promise.all(range(20).map((n) => a.send(n)))
  await sender.topic('jobs').publishMany(range(20, 20).map((value) => ({ value })))
  await sender.publish('jobs', 40)
  await exchange.publish(41)
  await world.until(() => got.flat().length >= 42)
  assert.equal(sorted(got.flat()), range(42))
  assert.ok(got.every(({ length }) => length > 0))
})

promise('a pause survives a power cut of all peers', {}, async ([a, b], world) => {
  await a.send(0)
  const held = await takeOne(b)
  assert.equal(await a.configure({ paused: true }), { paused: true })
  await a.send(1)
  await held.ack()
  assert.equal(await b.receive({ waitMs: 3_000 }), [])
  for (const peer of world.peers) await peer.crash('power')
  for (const peer of world.peers) await peer.restart()
  const [first, second] = world.peers.map((peer) => peer.queue('jobs'))
  assert.equal(await first.receive({ waitMs: 15_000 }), [])
  const waiting = takeOne(first)
  await second.configure({ paused: false })
  assert.is((await waiting).value, 1)
})

promise('the back-off doubles up to its limit', { maxReceives: 0 }, async ([a, b], world) => {
  await a.configure({ backoffMs: 1_000, backoffMaxMs: 4_000 })
  await a.send(0)
  let message = await takeOne(b)
  for (const fullMs of [1_000, 2_000, 4_000, 4_000, 4_000]) {
    const start = world.now
    await message.nack()
    message = await takeOne(b)
    const ms = world.now - start
    assert.ok(ms >= fullMs / 2 && ms < fullMs + 500, `waited ${ms} of ${fullMs} ms`)
  }
})

promise('a delay of zero replaces the back-off', {}, async ([a, b], world) => {
  await a.configure({ backoffMs: 4_000 })
  await a.send(0)
  const message = await takeOne(b)
  const start = world.now
  await message.nack({ delayMs: 0 })
  await takeOne(b)
  assert.ok(world.now - start < 1_000)
})

promise('the topic of the queue shows its messages', {}, async ([a, b], world) => {
  const [, , reader] = world.peers
  const sent = await a.send(0)
  const [old, live] = [[], []]
  for (const [from, into] of Object.entries({ earliest: old, latest: live }))
    reader.run(async (peer) => {
      for await (const message of peer.topic('jobs').subscribe({ from })) into.push(message)
    })
  await world.sleep(2_000)
  await a.send(1)
  assert.equal(valuesOf(await takeAll(b)), [0, 1])
  assert.equal([valuesOf(old), valuesOf(live)], [[0, 1], [1]])
  assert.equal([old[0].feed, old[0].index], [sent.feed, sent.index])
})

promise('a commit acknowledges and sends', {}, async ([a, b], world) => {
  const results = world.peers[2].queue('results')
  await results.stats()
  await a.send(1)
  await world.peers[1].commit({ ack: [await takeOne(b)], send: [{ queue: 'results', value: 2 }] })
  assert.equal(valuesOf(await takeAll(results)), [2])
  assert.is((await a.stats()).records, 0)
})

promise('a deleted queue starts empty', {}, async ([a, b], world) => {
  const [, , peer] = world.peers
  const names = async () => (await peer.queues()).map(({ name }) => name)
  await a.send('old')
  assert.equal([await names(), await peer.logs()], [['jobs'], []])
  await b.delete()
  await world.until(async () => (await names()).length === 0)
  const again = peer.queue('jobs')
  await again.send('new')
  assert.equal(valuesOf(await takeAll(again)), ['new'])
})

promise('the count of a long queue follows duplicates and acknowledgements', {}, async ([a], world) => {
  await a.send('first', { dedupId: 'x' })
  await fill(world, 140_000)
  assert.is((await a.stats()).records, 140_001)
  await a.send('again', { dedupId: 'x' })
  await a.send('urgent', { priority: 9 })
  assert.is((await a.stats()).records, 140_002)
  let taken = 0
  for await (const message of a.consume({ concurrency: 500 })) {
    const acking = message.ack()
    if (++taken === 9_000) await acking
    if (taken === 9_000) break
  }
  await world.sleep(1_000)
  assert.is((await a.stats()).records, 131_002)
})

promise(
  'as in SQS, a FIFO group goes last after a timeout',
  { fifo: true, keepInFlight: true, visibilityMs: 1_000 },
  async ([a], world) => {
    for (const groupId of ['x', 'y']) await a.send(groupId, { groupId })
    assert.is((await takeOne(a)).value, 'x')
    await world.sleep(2_000)
    assert.equal(valuesOf(await takeAll(a)), ['y', 'x'])
  },
)

promise('the back-off also applies while other peers receive', { maxReceives: 0 }, async ([a, b, c], world) => {
  await a.configure({ backoffMs: 4_000 })
  for (const queue of [b, c, b, c]) await queue.receive({ waitMs: 2_000 })
  for (const value of range(10)) await a.send(value)
  const taken = []
  while (taken.length < 10) taken.push(await takeOne(c))
  await Promise.all(taken.map((message) => message.nack()))
  const start = world.now
  await takeOne(c)
  assert.ok(world.now - start > 1_500, `waited ${world.now - start} ms`)
})

test.run()
