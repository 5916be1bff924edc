/** Queues between simulated peers, after what Amazon SQS, RabbitMQ and ActiveMQ say of theirs. */
import { randomBytes } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import * as assert from 'uvu/assert'
import { GrapevineError } from '../../../node/base/errors.ts'
import { limits } from '../../../node/base/limits.ts'
import type { Peer } from '../../../node/base/types.ts'
import { isError, type Queue, type QueueRecord } from '../../../node/index.ts'
import type { DeliveredRecord } from '../../../node/messaging/lending/client/delivered-record.ts'
import { headersOf } from '../../../node/messaging/lending/headers.ts'
import type { PublicQueue } from '../../../node/messaging/queue/queue.ts'
import { redrive } from '../../../node/messaging/queue/redrive.ts'
import { checkReceiveOptions, checkSendOptions } from '../../../node/messaging/queue/settings.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { valuesOf } from './jobs.ts'

const test = suite('queue')
const slow = { deadlineMs: 90_000 }

const byNumber = (x: number, y: number) => x - y

/** Receives until there is nothing more. */
async function drainOf<T>(queue: Queue<T>, settle = (record: QueueRecord<T>) => record.ack()): Promise<T[]> {
  const values: T[] = []
  for (;;) {
    const records = await queue.receive({ max: 10, waitMs: 1_000 })
    if (records.length === 0) return values
    for (const record of records) {
      values.push(record.value)
      await settle(record)
    }
  }
}

/** One of a queue that hands out each but once becomes a dead letter. */
async function killOne<T>(queue: Queue<T>): Promise<void> {
  await (await queue.receive({ waitMs: 10_000 }))[0]?.nack()
  assert.equal(await drainOf(queue), [])
}

/** `b` has thirty jobs in hands, for as long as it likes, of a queue that `a` and `c` have open as well. */
async function holdAll(world: SimulatedWorld<3>) {
  const [a, b, c] = world.peers
  const open = (peer: SimulatedPeer) => peer.queue<number>('jobs', { visibilityMs: 300_000 })
  await Promise.all([a, c].map((peer) => open(peer).receive()))
  for (let i = 0; i < 30; i++) await open(a).send(i)
  const records: QueueRecord<number>[] = []
  b.run(async () => {
    for await (const record of open(b).consume({ concurrency: 30 })) records.push(record)
  })
  await world.until(() => records.length === 30)
  return { a, b, c, open, records }
}

test('what is sent is received once, acknowledged, and gone', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<number>('jobs')
    for (let i = 0; i < 25; i++) await queue.send(i)
    const first = await queue.receive({ max: 10 })
    assert.is(first.length, 10)
    assert.equal((await queue.stats()).inFlight, 10)
    for (const record of first) await record.ack()
    const rest = await drainOf(queue)
    assert.equal(
      [...valuesOf(first), ...rest].sort((x, y) => x - y),
      Array.from({ length: 25 }, (_, i) => i),
    )
    const { records, ready, inFlight, delayed, dead } = await queue.stats()
    assert.equal(
      { records, ready, inFlight, delayed, dead },
      { records: 0, ready: 0, inFlight: 0, delayed: 0, dead: 0 },
    )
  }))

test('a long poll returns with the first record that comes, a short one at once', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs')
    assert.equal(await queue.receive(), [])
    const begun = world.now
    assert.equal(await queue.receive({ waitMs: 0 }), [])
    assert.ok(world.now - begun < 100)
    const waiting = queue.receive({ max: 10, waitMs: 20_000 })
    await world.sleep(3_000)
    const sent = world.now
    await queue.send('one')
    assert.equal(valuesOf(await waiting), ['one'])
    assert.ok(world.now - sent < 500, `${world.now - sent} ms`)
    const empty = world.now
    assert.equal(await queue.receive({ waitMs: 2_000 }), [])
    assert.ok(Math.abs(world.now - empty - 2_000) < 100)
    const stop = new AbortController()
    const aborted = queue.receive({ waitMs: 60_000, signal: stop.signal }).then(
      () => 'returned',
      () => 'rejected',
    )
    await world.sleep(100)
    stop.abort()
    assert.is(await aborted, 'rejected')
  }))

test('a record that is not acknowledged is visible again after the timeout, and not before; `extend` moves that', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs', { visibilityMs: 4_000 })
    await queue.send('one')
    const [first] = await queue.receive({ waitMs: 1_000 })
    const received = world.now
    assert.is(first?.attempt, 1)
    assert.equal(await queue.receive({ waitMs: 3_500 }), [])
    const [second] = await queue.receive({ waitMs: 5_000 })
    assert.ok(world.now - received >= 4_000 && world.now - received < 4_600, `${world.now - received} ms`)
    assert.is(second?.attempt, 2)
    const late = await refusal(first?.ack() ?? Promise.resolve())
    assert.is(late.code, 'LeaseLost', 'a receipt is worth nothing after a new receive')
    await second?.extend(9_000)
    assert.equal(await queue.receive({ waitMs: 8_500 }), [])
    assert.is((await queue.receive({ waitMs: 1_000 })).length, 1)
    const beyond = await refusal(second?.extend(13 * 3_600_000) ?? Promise.resolve())
    assert.is(beyond.code, 'InvalidOption')
  }))

test('refused and released records come again, at once or after a while', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs')
    await queue.send('one')
    const [first] = await queue.receive({ waitMs: 1_000 })
    await first?.release()
    const [second] = await queue.receive({ waitMs: 100 })
    assert.is(second?.attempt, 2)
    const refused = world.now
    await second?.nack({ delayMs: 5_000 })
    const [third] = await queue.receive({ waitMs: 20_000 })
    assert.is(third?.attempt, 3)
    assert.ok(world.now - refused >= 5_000 && world.now - refused < 5_500)
    await third?.ack()
  }))

test('a refused record waits for its time also where its peer is killed at once and comes back long after', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    await a.queue<string>('jobs').send('one')
    const [first] = await a.queue<string>('jobs').receive({ waitMs: 1_000 })
    const refused = world.now
    await first?.nack({ delayMs: 120_000 })
    await world.sleep(100)
    await a.crash()
    await world.sleep(80_000)
    await a.restart()
    const [second] = await a.queue<string>('jobs').receive({ waitMs: 60_000 })
    assert.is(second?.attempt, 2)
    assert.ok(world.now - refused >= 120_000 && world.now - refused < 121_000, `${world.now - refused} ms`)
  }))

test('delayed records wait for their time without keeping others waiting', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs')
    await queue.receive()
    // A peer's wall clock has whole milliseconds.
    const sent = Math.floor(world.now)
    await queue.send('later', { delayMs: 6_000 })
    await queue.send('now')
    assert.equal(valuesOf(await queue.receive({ max: 10, waitMs: 1_000 })), ['now'])
    await world.sleep(1_500)
    const { delayed, inFlight, ready } = await queue.stats()
    assert.equal([delayed, inFlight, ready], [1, 1, 0])
    assert.equal(valuesOf(await queue.receive({ max: 10, waitMs: 20_000 })), ['later'])
    assert.ok(world.now - sent >= 6_000 && world.now - sent < 6_500, `${world.now - sent} ms`)
  }))

test('what waits for its time is counted as delayed also where nobody receives', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs')
    await queue.send('later', { delayMs: 60_000 })
    await queue.send('now')
    const counts = await queue.stats()
    const listed = (await a.queues()).find(({ name }) => name === 'jobs')
    for (const each of [counts, listed]) assert.equal([each?.records, each?.ready, each?.delayed], [2, 1, 1])
  }))

test('a delay lasts as long as was asked for, also where the clock was set back', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs')
    await queue.receive()
    await a.setClock(-3_600_000)
    // Clocks of peers have whole milliseconds.
    const sent = Math.floor(world.now)
    await queue.send('later', { delayMs: 3_000 })
    assert.equal(valuesOf(await queue.receive({ waitMs: 10_000 })), ['later'])
    assert.ok(world.now - sent >= 3_000 && world.now - sent < 3_500, `${world.now - sent} ms`)
  }))

test('a job lasts as long as was asked for, also where the clock of whoever hands it out was fast and is set right', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    await a.setClock(20_000)
    const queue = a.queue<string>('jobs')
    await queue.receive()
    await b.queue<string>('jobs').send('late', { expiresMs: 30_000 })
    await world.until(async () => (await queue.stats()).ready === 1)
    await a.setClock(-20_000)
    await world.sleep(15_000)
    assert.equal(valuesOf(await queue.receive({ waitMs: 1_000 })), ['late'])
  }))

test('times are kept as their sender meant them, whose clock is behind, on every peer', () =>
  simulate({ peers: [{ skewMs: -20_000 }, {}, {}] }, async (world) => {
    const [sender, receiver, other] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    const jobs = receiver.queue<string>('jobs')
    await jobs.receive()
    const sent = world.now
    await sender.queue('jobs').send('later', { delayMs: 3_000 })
    assert.equal(valuesOf(await jobs.receive({ waitMs: 10_000 })), ['later'])
    assert.ok(world.now - sent >= 3_000 && world.now - sent < 3_500, `${world.now - sent} ms`)
    await sender.queue('jobs').send('short', { expiresMs: 10_000 })
    assert.equal(valuesOf(await other.queue('jobs').receive({ waitMs: 5_000 })), ['short'])
  }))

test('times are kept as their sender meant them, whose clock is ahead', () =>
  simulate({ peers: [{ skewMs: 3_600_000 }, {}] }, async (world) => {
    const [sender, holder] = world.peers as [SimulatedPeer, SimulatedPeer]
    const jobs = holder.queue<string>('jobs')
    await jobs.receive()
    const sent = world.now
    await sender.queue('jobs').send('later', { delayMs: 3_000 })
    assert.equal(valuesOf(await jobs.receive({ waitMs: 10_000 })), ['later'])
    assert.ok(world.now - sent >= 3_000 && world.now - sent < 3_500, `${world.now - sent} ms`)
    await sender.queue('jobs').send('short', { expiresMs: 10_000 })
    await world.sleep(15_000)
    assert.equal(valuesOf(await jobs.receive({ waitMs: 1_000 })), [])
  }))

test('a delay is as long as was asked for, where the clock of its sender was an hour behind and has just been set', () =>
  simulate({ peers: [{ skewMs: -3_600_000 }, {}] }, async (world) => {
    const [sender, holder] = world.peers as [SimulatedPeer, SimulatedPeer]
    const jobs = holder.queue<string>('jobs')
    await jobs.receive()
    await world.sleep(5_000)
    await sender.setClock(3_600_000)
    const sent = world.now
    await sender.queue('jobs').send('later', { delayMs: 1_000 })
    assert.equal(valuesOf(await jobs.receive({ waitMs: 10_000 })), ['later'])
    assert.ok(world.now - sent >= 1_000, `${world.now - sent} ms`)
  }))

test('times are kept as their sender meant them after its clock was set back, until that has caught up and then', () =>
  simulate({ peers: [{ role: 'guest' }, {}] }, async (world) => {
    const [sender, holder] = world.peers as [SimulatedPeer, SimulatedPeer]
    const jobs = holder.queue<string>('jobs')
    await jobs.receive()
    await sender.queue('jobs').send('before', { expiresMs: 10_000 })
    assert.equal(valuesOf(await jobs.receive({ waitMs: 5_000 })), ['before'])
    await world.sleep(70_000)
    await sender.setClock(-200_000)
    for (const value of ['soon', 'long after']) {
      await world.sleep(value === 'soon' ? 2_000 : 210_000)
      const sent = world.now
      await sender.queue('jobs').send(value, { delayMs: 3_000, expiresMs: 10_000 })
      assert.equal(valuesOf(await jobs.receive({ waitMs: 10_000 })), [value])
      assert.ok(world.now - sent >= 3_000 && world.now - sent < 4_500, `${world.now - sent} ms`)
    }
  }))

test('the more urgent go first, and the least urgent are not starved', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<number>('jobs')
    await queue.send(0, { priority: 0 })
    for (let i = 0; i < 30; i++) await queue.send(9, { priority: 9 })
    await queue.send(4)
    await queue.receive({ max: 1 }).then(([record]) => record?.release())
    const order: number[] = []
    for (;;) {
      const [record] = await queue.receive({ waitMs: 200 })
      if (record === undefined) break
      order.push(record.value)
      await record.ack()
    }
    assert.is(order.length, 32)
    assert.ok(order.indexOf(0) < 12, `the oldest came as number ${order.indexOf(0)}`)
    assert.ok(order.slice(0, 8).every((priority) => priority > 0))
  }))

test('what expires while it waits to be asked for is not handed out', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs')
    await queue.send('first')
    const got: string[] = []
    for await (const job of queue.consume({ concurrency: 3 })) {
      got.push(job.value)
      if (job.value === 'first') {
        await queue.send('short', { expiresMs: 1_000 })
        await queue.send('long')
      }
      await world.sleep(2_000)
      await job.ack()
      if (job.value === 'long') break
    }
    assert.equal(got, ['first', 'long'])
    assert.is((await queue.stats()).records, 0)
  }))

test('what has expired is removed instead of received', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs')
    await queue.send('soon over', { expiresMs: 2_000 })
    await queue.send('stays')
    await world.sleep(5_000)
    assert.equal(await drainOf(queue), ['stays'])
    assert.is((await queue.stats()).records, 0)
  }))

test(
  'of what is sent twice under one id within five minutes one is received, on whatever peers',
  () =>
    simulate({ peers: 3, seed: 6 }, async (world) => {
      const [a, b, c] = world.peers
      const [qa, qb, qc] = [a, b, c].map((peer) => peer.queue<string>('jobs')) as [
        Queue<string>,
        Queue<string>,
        Queue<string>,
      ]
      await Promise.all([qa.receive(), qb.receive(), qc.receive()])
      for (let i = 0; i < 20; i++)
        await Promise.all([qa.send(`a${i}`, { dedupId: `${i}` }), qb.send(`b${i}`, { dedupId: `${i}` })])
      const first = await drainOf(qc)
      assert.equal(new Set(first.map((value) => value.slice(1))).size, 20)
      assert.is(first.length, 20)
      await qa.send('a0 again', { dedupId: '0' })
      assert.equal(await drainOf(qb), [])
      await b.crash()
      await world.sleep(10_000)
      await qa.send('a1 again', { dedupId: '1' })
      assert.equal(await drainOf(qc), [], 'also after a crash')
      await world.sleep(300_000)
      await qa.send('a2 later', { dedupId: '2' })
      assert.equal(await drainOf(qc), ['a2 later'])
      await world.until(async () => (await qa.stats()).records === 0)
    }),
  slow,
)

/** A queue from which records of six ids were received, in segments that are soon full. */
async function sixDone({ peers: [a] }: SimulatedWorld) {
  assert.ok(a !== undefined)
  const open = () => a.queue('jobs', { codec: 'bytes' })
  const send = (id: number) => open().send(randomBytes(2 ** 19), { dedupId: `${id}` })
  for (let id = 0; id < 6; id++) await send(id)
  assert.is((await drainOf(open())).length, 6)
  return { a, open, send }
}

test('ids tell duplicates also after a restart, of what was done long before it and has much behind it', () =>
  simulate({ peers: [{ retention: { maxBytes: 2 ** 23 } }], limitMs: 2_000_000 }, async (world) => {
    const { a, open, send } = await sixDone(world)
    await world.sleep(200_000)
    await a.restart()
    await send(0)
    assert.is((await drainOf(open())).length, 0)
  }))

test('a duplicate that waits for long is one also after a restart', () =>
  simulate({ peers: [{ retention: { maxBytes: 2 ** 23 } }], limitMs: 2_000_000 }, async (world) => {
    const { a, open, send } = await sixDone(world)
    await world.sleep(60_000)
    await send(0)
    await world.sleep(1_000_000)
    await a.restart()
    assert.is((await drainOf(open())).length, 0)
  }))

test('what is sent under an id that is free again waits for nothing that was sent under it before', () =>
  simulate({ peers: 1, limitMs: 2_000_000 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs')
    for (const value of ['later', 'later again']) await queue.send(value, { dedupId: 'report', delayMs: 900_000 })
    await world.sleep(limits.queueDedupMs + 1_000)
    for (const value of ['now', 'now again']) await queue.send(value, { dedupId: 'report' })
    assert.equal(await drainOf(queue), ['now'])
    await world.sleep(600_000)
    assert.equal(await drainOf(queue), ['later'])
  }))

test('with fifo, ids are those of a message group', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs', { fifo: true })
    for (const groupId of ['x', 'y', 'x']) await queue.send(groupId, { groupId, dedupId: 'same' })
    assert.equal((await drainOf(queue)).sort(), ['x', 'y'])
    await world.until(async () => (await queue.stats()).records === 0)
  }))

test('with fifo, ids of two message groups are never one, whatever they are called', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs', { fifo: true })
    await queue.send('first', { groupId: 'photos/2024', dedupId: '1.jpg' })
    assert.equal(await drainOf(queue), ['first'])
    await world.sleep(15_000)
    await queue.send('second', { groupId: 'photos', dedupId: '2024/1.jpg' })
    assert.equal(await drainOf(queue), ['second'])
  }))

test('with fifo, one record of a message group at a time and in order, groups beside each other', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs', { fifo: true, visibilityMs: 5_000 })
    const missing = await refusal(queue.send('x'))
    assert.match(missing.message, /groupId/)
    for (const value of ['a1', 'a2', 'b1', 'a3']) await queue.send(value, { groupId: value.slice(0, 1) })
    const first = await queue.receive({ max: 10, waitMs: 1_000 })
    assert.equal(valuesOf(first).sort(), ['a1', 'b1'])
    assert.equal(await queue.receive({ max: 10, waitMs: 500 }), [], 'blocked while one of each group is in flight')
    await first.find(({ value }) => value === 'a1')?.nack({ delayMs: 1_000 })
    assert.equal(valuesOf(await queue.receive({ max: 10, waitMs: 2_000 })), ['a1'], 'not a2 before it')
    await world.sleep(5_500)
    const order: string[] = await drainOf(queue)
    assert.equal(
      order.filter((value) => value.startsWith('a')),
      ['a1', 'a2', 'a3'],
    )
  }))

test('what was received too often is a dead letter with its story, and `redrive` brings it back', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs', { maxReceives: 2 })
    await queue.send('bad', { headers: { trace: '7' } })
    for (let i = 0; i < 2; i++) await queue.receive({ waitMs: 1_000 }).then(([record]) => record?.nack())
    assert.equal(await queue.receive({ waitMs: 1_000 }), [])
    assert.is((await queue.stats()).dead, 1)
    const [letter] = await a.queue<string>('jobs.dead').browse()
    assert.is(letter?.value, 'bad')
    assert.is(letter?.headers['grapevine-dead-reason'], 'max-receives')
    assert.is(letter?.headers['grapevine-dead-attempts'], '2')
    assert.is(await queue.redrive(), 1)
    const [again] = await queue.receive({ waitMs: 1_000 })
    assert.equal([again?.value, again?.attempt, again?.headers], ['bad', 1, { trace: '7' }])
    await again?.ack()
    const { records, dead } = await queue.stats()
    assert.equal([records, dead], [0, 0])
  }))

test('acknowledged messages stay for the groups and subscriptions of the topic', () =>
  simulate({ peers: [{ retention: { maxBytes: 2 ** 23 } }] }, async (world) => {
    const [a] = world.peers
    assert.ok(a !== undefined)
    const read = new Map<string, number>()
    const reader = (name: string, records: AsyncIterable<{ ack(): Promise<void> }>) =>
      a.run(async () => {
        for await (const record of records) {
          read.set(name, (read.get(name) ?? 0) + 1)
          await record.ack()
        }
      })
    const options = { from: 'earliest' } as const
    const of = (name: string) => a.topic(name, { codec: 'bytes' })
    const named = of('named').subscribe({ ...options, name: 'audit' })
    await named.ready
    await named.close()
    await of('grouped').group('audit', options).status()
    const open = of('open').subscribe(options)
    await open.ready
    for (const name of ['named', 'grouped', 'open']) {
      const queue = a.queue(name, { codec: 'bytes' })
      for (let i = 0; i < 4; i++) await queue.send(randomBytes(2 ** 19))
      assert.is((await drainOf(queue)).length, 4)
    }
    await world.sleep(20_000)
    reader('named', of('named').subscribe({ name: 'audit' }))
    reader('grouped', of('grouped').group('audit', options).consume({ concurrency: 4 }))
    reader('open', open)
    await world.sleep(10_000)
    assert.equal(Object.fromEntries(read), { named: 4, grouped: 4, open: 4 })
  }))

test('a list of all queues opens none of them', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const counted = async (peer: SimulatedPeer) =>
      (await peer.queues()).map(({ name, records, ready, inFlight, dead }) => [name, records, ready, inFlight, dead])
    const jobs = a.queue<string>('jobs', { maxReceives: 1 })
    await jobs.send('one')
    await jobs.send('two')
    assert.is((await jobs.receive({ waitMs: 1_000 })).length, 1)
    await world.sleep(2_000)
    for (let i = 0; i < 5; i++)
      for (const peer of [a, b]) assert.equal(await counted(peer), [['jobs', 2, 1, 1, 0]], 'nothing is opened by it')
    const [record] = await jobs.receive({ waitMs: 1_000 })
    await record?.nack()
    assert.equal(await jobs.receive({ waitMs: 1_000 }), [])
    await world.sleep(2_000)
    for (const peer of [a, b])
      assert.equal(await counted(peer), [
        ['jobs', 1, 0, 1, 1],
        ['jobs.dead', 1, 1, 0, 0],
      ])
    const [letter] = await b.queue('jobs.dead').receive({ waitMs: 5_000 })
    await letter?.ack()
    await world.sleep(2_000)
    assert.equal(await counted(a), [
      ['jobs', 1, 0, 1, 0],
      ['jobs.dead', 0, 0, 0, 0],
    ])
  }))

test('what cannot be decoded goes to the dead letters and blocks nobody', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    await a.topic<string>('jobs', { codec: 'text' }).publish('{ no json')
    const queue = a.queue<string>('jobs')
    await queue.send('good')
    assert.equal(await drainOf(queue), ['good'])
    assert.is((await queue.stats()).dead, 1)
  }))

test('browsing receives nothing, and purging removes everything for everybody', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const queue = a.queue<number>('jobs')
    const other = b.queue<number>('jobs')
    for (let i = 0; i < 20; i++) await queue.send(i)
    const held = await queue.receive({ max: 3, waitMs: 1_000 })
    assert.is((await queue.browse()).length, 20)
    assert.is((await queue.browse({ max: 5 })).length, 5)
    const refused = await refusal((await queue.browse())[0]?.ack() ?? Promise.resolve())
    assert.match(refused.message, /browsing/)
    await world.sleep(1_500)
    assert.is(await queue.purge(), 20)
    assert.is((await a.queues())[0]?.inFlight, 0)
    await world.sleep(1_000)
    assert.equal(await drainOf(queue), [])
    assert.equal(await drainOf(other), [])
    await held[0]?.ack().catch(() => undefined)
    await queue.send(99)
    assert.equal(await drainOf(other), [99])
  }))

test('counting a queue makes no queue for its dead letters', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    for (const peer of [a, b]) assert.is((await peer.queue('jobs', { maxReceives: 1 }).stats()).dead, 0)
    await world.sleep(3_000)
    assert.equal(
      (await b.queues()).map(({ name }) => name),
      ['jobs'],
    )
    await a.queue('jobs').send(1)
    await killOne(a.queue('jobs'))
    await world.until(async () => (await b.queue('jobs').stats()).dead === 1, { withinMs: 3_000 })
  }))

test('purging leaves what consumers have, if it is asked to, and removes what came back', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const queueOf = (peer: SimulatedPeer) => peer.queue<number>('jobs', { visibilityMs: 60_000 })
    for (const peer of [a, b]) await queueOf(peer).receive()
    for (let i = 0; i < 40; i++) await queueOf(a).send(i)
    const held = [
      ...(await queueOf(a).receive({ max: 5, waitMs: 1_000 })),
      ...(await queueOf(b).receive({ max: 5, waitMs: 1_000 })),
    ]
    assert.is(held.length, 10)
    for (const i of [0, 9]) await held[i]?.nack()
    await world.sleep(1_500)
    assert.is(await queueOf(c).purge({ keepInFlight: true }), 32)
    for (const peer of world.peers) {
      const { ready, inFlight } = await queueOf(peer).stats()
      assert.equal([ready, inFlight], [0, 8])
    }
    await queueOf(a).send(99)
    assert.is(await queueOf(a).purge({ keepInFlight: true }), 1)
    for (const record of held.slice(1, 9)) await record.ack()
    assert.equal(await drainOf(queueOf(c)), [])
    assert.is((await queueOf(b).stats()).records, 0)
  }))

test('a queue is opened in another way by the last who says so, where that can be changed, and refused otherwise', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const first = a.queue('jobs', { visibilityMs: 5_000 })
    await first.receive()
    await a.queue('steps', { fifo: true }).stats()
    const conflict = await refusal((async () => b.queue('steps', { fifo: false }).receive())())
    assert.is(conflict.code, 'GroupConflict')
    assert.match(conflict.message, 'exists with `fifo`')
    const settingsAt = async (peer: SimulatedPeer) => {
      const { settings } = await peer.queue('jobs').stats()
      return [settings.visibilityMs, settings.maxReceives, settings.deadLetter]
    }
    assert.equal(await settingsAt(c), [5_000, 5, 'jobs.dead'], 'who asks for nothing takes it as it is')

    // One after the other is started anew with other options, and all go on.
    await b.queue('jobs', { visibilityMs: 60_000, maxReceives: 1, deadLetter: 'failed' }).receive()
    a.queue('jobs', { visibilityMs: 5_000 })
    await world.sleep(1_000)
    for (const peer of [a, b, c]) assert.equal(await settingsAt(peer), [60_000, 1, 'failed'])
    await c.queue('jobs', { maxReceives: 2 }).receive()
    await world.sleep(1_000)
    for (const peer of [a, b, c]) assert.equal(await settingsAt(peer), [60_000, 2, 'failed'])
    assert.equal((await c.queues()).find(({ name }) => name === 'jobs')?.settings.maxReceives, 2)
    await Promise.all([
      b.queue('jobs', { visibilityMs: 70_000 }).receive(),
      c.queue('jobs', { maxReceives: 3 }).receive(),
    ])
    await world.sleep(1_000)
    for (const peer of [a, b, c]) assert.equal(await settingsAt(peer), [70_000, 3, 'failed'])
    c.queue('jobs', { maxReceives: 2 })

    await b.queue('unread').send(1)
    const { settings } = await b.queue('unread', { maxReceives: 9 }).stats()
    assert.is(settings.maxReceives, 9, 'also where it was only sent to before')

    await first.send(1)
    const [job] = await first.receive({ waitMs: 10_000 })
    await world.sleep(50_000)
    await job?.ack()
    await first.send(2)
    for (let time = 0; time < 3; time++) for (const each of await first.receive({ waitMs: 10_000 })) await each.nack()
    const [dead] = await a.queue('failed').receive({ waitMs: 10_000 })
    assert.is(dead?.value, 2)
  }))

test('a record is sent with all its headers, whatever they are called', () => {
  const { headers = {} } = checkSendOptions({ headers: JSON.parse('{"__proto__":"x","a":"y"}') }, false)
  assert.equal(Object.keys(headers), ['__proto__', 'a'])
})

test('a queue is not asked the wrong way', () =>
  simulate({ peers: 1 }, async ({ peers: [a] }) => {
    const queue = a.queue('jobs')
    for (const wrong of [{ visibilityMs: 1 }, { fifo: 'yes' }, { maxReceive: 3 }, { codec: 'xml' }])
      assert.throws(
        () => a.queue('other', wrong as never),
        (error: unknown) => isError(error, 'InvalidOption'),
      )
    for (const wrong of [{ delayMs: -1 }, { priority: 10 }, { expiresMs: 0 }, { groupId: '' }, { dely: 1 }])
      assert.is((await refusal(queue.send(1, wrong as never))).code, 'InvalidOption')
    for (const wrong of [{ max: 0 }, { waitMs: -1 }])
      assert.is((await refusal(queue.receive(wrong))).code, 'InvalidOption')
  }))

test(
  'any peer receives, a crash in the middle loses nothing, and what the dead one had comes again',
  () =>
    simulate({ peers: 3, seed: 5 }, async (world) => {
      const [a, b, c] = world.peers
      const queues = world.peers.map((peer) => peer.queue<number>('jobs', { visibilityMs: 8_000 }))
      await Promise.all(queues.map((queue) => queue.receive()))
      for (let i = 0; i < 90; i++) await queues[i % 3]?.send(i)
      const done = new Set<number>()
      // What it acknowledges when it dies may be done without its having heard so; that nothing is left is asked at the end.
      let lastOfC: number | undefined
      const work = async (peer: typeof a) => {
        const queue = peer.queue<number>('jobs', { visibilityMs: 8_000 })
        for (;;) {
          for (const record of await queue.receive({ max: 5, waitMs: 5_000 })) {
            await world.sleep(50)
            if (peer === c) lastOfC = record.value
            await record.ack().then(
              () => done.add(record.value),
              () => undefined,
            )
          }
        }
      }
      for (const peer of [a, b, c]) void work(peer).catch(() => undefined)
      await world.sleep(500)
      await c.crash()
      const isDone = (value: number) => done.has(value) || value === lastOfC
      const all = Array.from({ length: 90 }, (_, i) => i)
      await world.until(() => all.every(isDone), { withinMs: 60_000, what: 'all are done' })
      await world.until(async () => (await a.queue('jobs', { visibilityMs: 8_000 }).stats()).records === 0)
    }),
  slow,
)

test(
  'one peer receives all messages, and refuses, extends or loses each of them',
  () =>
    simulate({ peers: 3, seed: 2 }, async (world) => {
      const [a, b, c] = world.peers
      const queues = [a, b, c].map((peer) => peer.queue<number>('jobs', { visibilityMs: 6_000, maxReceives: 100 }))
      const [qa, qb, qc] = queues as [Queue<number>, Queue<number>, Queue<number>]
      await Promise.all(queues.map((queue) => queue.receive()))
      for (let i = 0; i < 60; i++) await qa.send(i)
      const got = await qb.receive({ max: 20, waitMs: 1_000 })
      const seen = new Set(valuesOf(got))
      const more: QueueRecord<number>[] = []
      while (seen.size < 60) {
        const records = await qb.receive({ max: 60, waitMs: 5_000 })
        assert.ok(records.length > 0, `${seen.size} of 60 after 5 s`)
        for (const record of records) {
          assert.ok(!seen.has(record.value), `${record.value} came twice`)
          seen.add(record.value)
          more.push(record)
        }
      }
      assert.is(
        more.every(({ attempt, offset }) => attempt === 1 && offset >= 0 && offset < 60),
        true,
      )
      const [refused, left, ...rest] = more as [QueueRecord<number>, QueueRecord<number>, ...QueueRecord<number>[]]
      for (const record of [...got, ...rest.slice(1)]) await record.ack()
      await refused.nack()
      await rest[0]?.extend(20_000)
      const [again] = await qc.receive({ max: 1, waitMs: 5_000 })
      assert.equal([again?.value, again?.attempt], [refused.value, 2])
      await again?.ack()
      // What was neither acknowledged nor extended comes again after its time, the other stays with its receiver.
      await world.sleep(10_000)
      assert.equal(valuesOf(await qa.receive({ max: 10, waitMs: 3_000 })), [left.value])
      const timedOut = await refusal(left.ack())
      assert.is(timedOut.code, 'LeaseLost')
      await rest[0]?.ack()
      await world.sleep(2_000)
      assert.is((await qc.stats()).records, 1)
      assert.equal((await qc.stats()).inFlight, 1)
    }),
  slow,
)

test(
  'a receiver keeps its messages when another peer dies',
  () =>
    simulate({ peers: 3, seed: 4 }, async (world) => {
      const [a, b, c] = world.peers
      const options = { visibilityMs: 30_000 }
      const queues = [a, b, c].map((peer) => peer.queue<number>('jobs', options))
      const [qa, qb] = queues as [Queue<number>, Queue<number>]
      await Promise.all(queues.map((queue) => queue.receive()))
      for (let i = 0; i < 30; i++) await qb.send(i)
      const got: QueueRecord<number>[] = []
      while (got.length < 30) got.push(...(await qb.receive({ max: 30, waitMs: 5_000 })))
      await c.crash()
      await world.sleep(12_000)
      assert.equal(await qa.receive({ max: 30, waitMs: 1_000 }), [], 'all of it is in flight')
      for (const record of got) await record.ack()
      await world.until(async () => (await qa.stats()).records === 0)
    }),
  slow,
)

test(
  'a consumer keeps its messages when the other peers die and come back',
  () =>
    simulate({ peers: 3, seed: 5 }, async (world) => {
      const { a, c, open, records } = await holdAll(world)
      for (const peer of [a, c]) await peer.crash()
      await world.sleep(1_000)
      for (const peer of [a, c]) await peer.restart()
      for (const end = world.now + 15_000; world.now < end; await world.sleep(500))
        for (const peer of [a, c]) assert.equal(valuesOf(await open(peer).receive({ max: 10, waitMs: 500 })), [])
      assert.is(records.length, 30)
    }),
  slow,
)

test(
  'the messages of a dead consumer come again within seconds, whatever their visibility timeout is',
  () =>
    simulate({ peers: 3, seed: 5 }, async (world) => {
      const { a, b, c, open, records } = await holdAll(world)
      await b.crash()
      const crashed = world.now
      const again: number[] = []
      await world.until(async () => {
        for (const peer of [a, c]) again.push(...(await drainOf(open(peer))))
        return again.length >= 30
      })
      assert.equal(again.sort(byNumber), valuesOf(records).sort(byNumber))
      assert.ok(world.now - crashed < 15_000, `after ${world.now - crashed} ms`)
    }),
  slow,
)

test('an acknowledgement outlives its receiver, also where nobody heard it for a while', () =>
  simulate({ peers: 3, seed: 5 }, async (world) => {
    const [a, b] = world.peers
    const open = (peer: SimulatedPeer) => peer.queue<number>('jobs', { visibilityMs: 6_000 })
    await Promise.all([a, b].map((peer) => open(peer).receive()))
    await open(b).send(1)
    const [record] = await open(a).receive({ waitMs: 5_000 })
    await world.cut(a, b, { oneWay: true })
    const over = record?.ack().then(() => a.crash())
    await world.sleep(2_000)
    await world.heal()
    await over
    assert.equal(await open(b).receive({ waitMs: 20_000 }), [])
  }))

test('a consumer that has stopped to ask keeps its message', () =>
  simulate({ peers: 3, seed: 5 }, async (world) => {
    const [a, b, c] = world.peers
    const open = (peer: SimulatedPeer) => peer.queue<number>('jobs', { visibilityMs: 300_000 })
    await Promise.all([a, c].map((peer) => open(peer).receive()))
    await open(a).send(0)
    const had: QueueRecord<number>[] = []
    b.run(async () => {
      for await (const record of open(b).consume({ concurrency: 2 })) {
        had.push(record)
        await new Promise(() => {})
      }
    })
    await world.until(() => had.length === 1)
    for (let i = 1; i < 20; i++) await open(a).send(i)
    await world.sleep(30_000)
    await had[0]?.ack()
  }))

test(
  'the messages of a consumer come again at once when its peer restarts',
  () =>
    simulate({ peers: 3, seed: 5 }, async (world) => {
      const { b, records } = await holdAll(world)
      await b.crash()
      await world.sleep(1_000)
      await b.restart()
      await world.until(() => new Set(valuesOf(records.slice(30))).size === 30, { withinMs: 10_000 })
      await world.sleep(5_000)
      assert.is(records.length, 60, 'and what it has received since stays with it')
    }),
  slow,
)

test(
  'a peer that drains keeps its messages until they are done, and they come again when it dies',
  () =>
    simulate({ peers: 3, seed: 5 }, async (world) => {
      const { a, b, c, open, records } = await holdAll(world)
      const drained = b.drain().catch(() => undefined)
      await world.sleep(12_000)
      for (const record of records.splice(0, 15)) await record.ack()
      await b.crash()
      await drained
      const again: number[] = []
      for (const end = world.now + 12_000; world.now < end && again.length < 15; )
        for (const peer of [a, c]) again.push(...(await drainOf(open(peer))))
      assert.equal(again.sort(byNumber), valuesOf(records).sort(byNumber))
    }),
  slow,
)

test(
  'messages stay with their consumer when another peer dies, and come again when its own peer dies as well',
  () =>
    simulate({ peers: 5, seed: 5 }, async (world) => {
      const { a, b, c, open, records } = await holdAll(world)
      await a.crash()
      const again: number[] = []
      const lookFor = async (ms: number) => {
        for (const end = world.now + ms; world.now < end && again.length < 30; await world.sleep(200))
          again.push(...(await drainOf(open(c))))
      }
      await lookFor(12_000)
      assert.equal(again, [])
      await a.restart()
      await b.crash()
      await lookFor(15_000)
      assert.equal(again.sort(byNumber), valuesOf(records).sort(byNumber))
    }),
  slow,
)

test(
  'a receiver gives back and extends as before when another peer has died',
  () =>
    simulate({ peers: 3, seed: 5 }, async (world) => {
      const [a, b, c] = world.peers
      const open = (peer: typeof a) => peer.queue<number>('jobs', { visibilityMs: 40_000 })
      await Promise.all([a, b, c].map((peer) => open(peer).receive()))
      for (let i = 0; i < 30; i++) await open(a).send(i)
      const had: QueueRecord<number>[] = []
      await world.until(async () => had.push(...(await open(b).receive({ max: 10 }))) === 30)
      await a.crash()
      await world.sleep(10_000)
      const [refused, extended] = [had.slice(0, 15), had.slice(15)]
      for (const record of refused) await record.nack()
      for (const record of extended) await record.extend(120_000)
      assert.equal((await drainOf(open(c))).sort(byNumber), valuesOf(refused).sort(byNumber))
      await world.sleep(50_000)
      assert.equal(await drainOf(open(c)), [])
      for (const record of extended) await record.ack()
      await world.until(async () => (await open(c).stats()).records === 0)
    }),
  slow,
)

test(
  'a consumer takes what others cannot work off, no more than it may have at once, and returns what it has not looked at',
  () =>
    simulate({ peers: 3, seed: 3 }, async (world) => {
      const [a, b, c] = world.peers
      const open = (peer: typeof a) => peer.queue<number>('jobs', { visibilityMs: 300_000 })
      const consume = (peer: typeof a, concurrency: number, settle: (record: QueueRecord<number>) => unknown) => {
        const had: QueueRecord<number>[] = []
        const stop = new AbortController()
        void (async () => {
          for await (const record of open(peer).consume({ concurrency, signal: stop.signal })) {
            had.push(record)
            await settle(record)
          }
        })()
        return { had, stop: () => stop.abort() }
      }
      const busy = consume(b, 1, () => {})
      for (let i = 0; i < 40; i++) await open(a).send(i)
      await world.until(() => busy.had.length === 1)
      const other = consume(c, 4, () => {})
      await world.until(() => other.had.length === 4)
      await world.sleep(5_000)
      assert.equal([busy.had.length, other.had.length], [1, 4])
      for (const record of other.had.slice(0, 3)) await record.ack()
      await world.until(() => other.had.length === 7)
      const first = consume(c, 1, () => new Promise(() => {}))
      await world.until(() => first.had.length === 1)
      const hanging = consume(a, 5, () => new Promise(() => {}))
      await world.until(() => hanging.had.length === 1)
      await world.sleep(2_000)
      for (const { stop } of [hanging, busy, other]) stop()
      for (const record of [busy, first, hanging].flatMap(({ had }) => had).concat(other.had.slice(3)))
        await record.ack()
      const rest = consume(a, 8, (record) => record.ack())
      await world.until(() => rest.had.length >= 30)
      await world.sleep(2_000)
      const all = [busy, other, first, hanging, rest].flatMap(({ had }) => valuesOf(had))
      assert.equal([all.length, new Set(all).size], [40, 40])
    }),
  slow,
)

test('what was put back unseen was not tried', () =>
  simulate({ peers: 3, seed: 5 }, async (world) => {
    const { records } = await holdAll(world)
    for (const record of [...records]) (record as DeliveredRecord<number>).returnUnused()
    await world.until(() => records.length === 60)
    assert.ok(records.every(({ attempt }) => attempt === 1))
  }))

test('messages that arrive between two polls are delivered once', () =>
  simulate({ peers: 2, seed: 6, network: { delayMs: 1 } }, async (world) => {
    const [a, b] = world.peers
    const [sent, received] = [a, b].map((peer) => peer.queue<number>('jobs')) as [Queue<number>, Queue<number>]
    await sent.receive()
    const attempts: number[] = []
    b.run(async () => {
      for (;;) {
        for (const record of await received.receive({ max: 10, waitMs: 5_000 })) {
          attempts.push(record.attempt)
          await record.ack()
        }
      }
    })
    await world.sleep(3_000)
    for (let i = 0; i < 60; i++) {
      void sent.send(i)
      await world.sleep(6)
    }
    await world.until(() => attempts.length === 60)
    assert.equal(attempts, new Array(60).fill(1))
  }))

test('what a receiver leaves waiting goes to others', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const [first, second] = [a, b].map((peer) => peer.queue<number>('jobs')) as [Queue<number>, Queue<number>]
    await first.receive()
    const records = first.consume({ concurrency: 10 })[Symbol.asyncIterator]()
    const one = records.next()
    await world.sleep(3_000)
    for (let i = 0; i < 10; i++) await first.send(i)
    await (await one).value.ack()
    await (await records.next()).value.ack()
    await world.sleep(20_000)
    assert.is((await drainOf(second)).length, 8)
  }))

test('a queue that nobody uses any more falls silent, and who receives again gets what came meanwhile', () =>
  simulate({ peers: 2, limitMs: 900_000 }, async (world) => {
    const queues = world.peers.map((peer) => peer.queue<string>('jobs'))
    const [first, second] = queues as [Queue<string>, Queue<string>]
    const stored = () => Promise.all(world.peers.map(async (peer) => (await peer.status()).bytes.stored))
    const isSilent = async () => {
      const before = await stored()
      await world.sleep(5_000)
      return isDeepStrictEqual(await stored(), before)
    }
    await Promise.all(queues.map((queue) => queue.receive()))
    await first.send('later', { delayMs: 340_000 })
    await world.sleep(330_000)
    assert.is((await second.stats()).delayed, 1, 'it is known for as long as it waits')
    const [later] = await second.receive({ waitMs: 20_000 })
    assert.is(later?.value, 'later')
    await later?.ack()
    await world.sleep(330_000)
    assert.ok(await isSilent())
    await first.send('one')
    const asked = world.now
    assert.equal(valuesOf(await second.receive({ waitMs: 5_000 })), ['one'])
    assert.ok(world.now - asked < 3_000, `${world.now - asked} ms`)
  }))

test('a peer that nobody asks any more leaves what waits there to one that works, also while others wait for their time', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const [asked, working] = [a, b].map((peer) => peer.queue<string>('jobs')) as [Queue<string>, Queue<string>]
    await Promise.all([asked.receive(), working.receive()])
    await asked.send('tomorrow', { delayMs: 86_400_000 })
    for (let i = 0; i < 200; i++) await asked.send('one of many', { confirm: 0 })
    const urgent: string[] = []
    b.run(async () => {
      for await (const record of working.consume()) {
        if (record.value === 'urgent') urgent.push(record.id)
        await world.sleep(1_000)
        await record.ack()
      }
    })
    await world.sleep(20_000)
    for (let i = 0; i < 10; i++) await asked.send('urgent', { priority: 9 })
    await world.sleep(15_000)
    assert.is(urgent.length, 10)
  }))

for (const how of ['killed', 'closed'] as const)
  test(`who receives again after a rest gets what is ready, also where the last receiver was ${how} meanwhile`, () =>
    simulate({ peers: 3 }, async (world) => {
      const [a, b] = world.peers
      await b.queue('jobs').receive()
      await world.sleep(330_000)
      await a.queue('jobs').send('one')
      const [one] = await a.queue('jobs').receive({ waitMs: 5_000 })
      await one?.ack()
      await b.queue('jobs').send('two')
      await (how === 'killed' ? a.crash() : a.close())
      await world.sleep(45_000)
      assert.equal(valuesOf(await b.queue<string>('jobs').receive()), ['two'])
    }))

test('whoever comes to a queue may acknowledge what it receives first', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers.map((peer) => peer.queue<number>('jobs')) as [Queue<number>, Queue<number>]
    await a.receive()
    for (let i = 0; i < 5; i++) await a.send(i)
    const records = await b.receive({ max: 5 })
    assert.ok(records.length > 0)
    for (const record of records) await record.ack()
  }))

test('whoever is cut off from the majority of a queue is told so', () =>
  simulate({ peers: 3 }, async (world) => {
    const queues = world.peers.map((peer) => peer.queue('jobs'))
    for (const queue of queues) await queue.receive()
    // A call fails at a tick of the logs, so the bound below holds only if it begins less than 100 ms before one.
    await world.sleep(5_050)
    await world.partition([world.peers[2]])
    await world.sleep(10_000)
    const asked = world.now
    const stop = new AbortController()
    const stopped = queues[2]?.receive({ waitMs: 5_000, signal: stop.signal })
    stop.abort(new Error('enough'))
    const reason = await stopped?.catch((error) => error)
    assert.is(reason, stop.signal.reason)
    assert.is(world.now, asked)
    assert.is((await refusal(queues[2].receive())).code, 'NoMajority')
    assert.ok(world.now - asked < limits.coordinatorCallMs + 100, `${world.now - asked} ms`)
  }))

test('purging leaves nothing behind that a message group would wait for', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const [sent, received] = [a, b].map((peer) => peer.queue<number>('jobs', { fifo: true }))
    await Promise.all([sent?.receive(), received?.receive()])
    for (let group = 0; group < 10; group++) await sent?.send(1, { groupId: `${group}`, delayMs: 3_600_000 })
    await world.sleep(2_000)
    assert.is(await sent?.purge(), 10)
    await world.sleep(2_000)
    for (let group = 0; group < 10; group++) await sent?.send(2, { groupId: `${group}` })
    assert.equal(received && (await drainOf(received)), new Array(10).fill(2))
  }))

test('while its peer drains, what was received can be acknowledged, and nobody begins anew', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<number>('jobs', { visibilityMs: 300_000 })
    await queue.send(1)
    const [record] = await queue.receive({ waitMs: 5_000 })
    const begun = world.now
    const drained = a.drain()
    await world.sleep(1_000)
    assert.is((await refusal(a.queue<number>('jobs', { visibilityMs: 300_000 }).receive())).code, 'PeerClosed')
    await a
      .queue<number>('jobs', { visibilityMs: 300_000 })
      .byReceipt(record?.receipt ?? '')
      .ack()
    await drained
    assert.ok(world.now - begun < 5_000, `${world.now - begun} ms`)
  }))

test('whoever acknowledges a second time by one receipt is told that it is done', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = world.peers[0].queue<number>('jobs')
    await queue.send(1)
    const [record] = await queue.receive({ waitMs: 5_000 })
    const ack = () => queue.byReceipt(record?.receipt ?? '').ack()
    await ack()
    assert.match((await refusal(ack())).message, 'was already acknowledged or rejected')
  }))

test('a record that is settled is settled by its receipt too, and the other way round', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = world.peers[0].queue<number>('jobs')
    for (let i = 0; i < 2; i++) await queue.send(i)
    const [one, two] = await queue.receive({ max: 2, waitMs: 5_000 })
    assert.ok(one !== undefined && two !== undefined)
    await one.ack()
    assert.match((await refusal(queue.byReceipt(one.receipt).ack())).message, 'was already acknowledged or rejected')
    await queue.byReceipt(two.receipt).nack({ delayMs: 1_000 })
    assert.match((await refusal(two.ack())).message, 'was already acknowledged or rejected')
  }))

test('a record that was acknowledged too late is not called settled afterwards', () =>
  simulate({ peers: 3, seed: 5 }, async (world) => {
    const late = [...(await holdAll(world)).records]
    for (const record of late) await record.extend(500)
    await world.sleep(1_000)
    for (let time = 0; time < 2; time++)
      for (const record of late) assert.match((await refusal(record.ack())).message, 'was not acknowledged in time')
  }))

test('whatever is wrong with what a sender or receiver asks for, it is told what the option takes', () => {
  const send = (options: object) => () => checkSendOptions(options, false)
  const receive = (options: object) => () => checkReceiveOptions(options)
  for (const [ask, message] of [
    [send({ headers: { a: 1 } }), 'option `headers` is {"a":1}: it takes an object of texts'],
    [send({ confirm: -1 }), "option `confirm` is -1: it takes 'auto' or a whole number from 0"],
    [send({ priority: 1.5 }), 'option `priority` is 1.5: it takes a whole number from 0 to 9, the most urgent'],
    [send({ groupId: '' }), 'option `groupId` is "": it takes a text of 1 to 1,024 characters'],
    [
      send({ groupId: 'a' }),
      'option `groupId` is given, but only a queue with `fifo` has message groups: open the queue with `fifo`',
    ],
    [receive({ waitMs: -1 }), 'option `waitMs` is -1: it takes milliseconds from 0'],
  ] as const)
    assert.throws(ask, (error: Error) => error.message === message)
})

test('a dead letter that is sent again by hand waits as it is asked to', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs', { maxReceives: 1 })
    await queue.send('one')
    await (await queue.receive({ waitMs: 5_000 }))[0]?.nack()
    assert.equal(await queue.receive({ waitMs: 2_000 }), [])
    const [letter] = await a.queue<string>('jobs.dead').receive({ waitMs: 10_000 })
    assert.is(letter?.value, 'one')
    await queue.send('one', { headers: letter?.headers ?? {}, delayMs: 60_000 })
    assert.equal(await queue.receive({ waitMs: 50_000 }), [])
    assert.is((await queue.receive({ waitMs: 20_000 })).length, 1)
  }))

test('dead letters are redriven by a peer that knows nothing of them yet', () =>
  simulate({ peers: [{ name: 'ann' }, { name: 'bob', keep: 0, role: 'guest' }] }, async (world) => {
    const [ann, bob] = world.peers
    assert.ok(ann !== undefined && bob !== undefined)
    const options = { maxReceives: 1 }
    const queue = ann.queue<string>('jobs', options)
    await queue.send('one')
    await (await queue.receive({ waitMs: 5_000 }))[0]?.nack()
    assert.equal(await queue.receive({ waitMs: 2_000 }), [])
    assert.is((await queue.stats()).dead, 1)
    assert.is(await bob.queue<string>('jobs', options).redrive(), 1)
  }))

test('whoever browses a part at a time has no more than that in memory', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const inside = await new Promise<Peer>((resolve) => a.run(resolve))
    const queue = inside.queue<number>('jobs') as PublicQueue<number>
    await Promise.all(Array.from({ length: 9 }, (_, i) => queue.send(i)))
    const browsed = async (offset: number, bytes: number) =>
      (await queue.browsePart({ max: 8, offset, bytesMax: bytes })).map(({ value }) => value)
    assert.equal(await browsed(0, 100), [0, 1, 2, 3, 4, 5, 6, 7])
    assert.equal(await browsed(2, 3), [2, 3, 4, 5], 'and the one that is too much')
    assert.equal(await browsed(6, 0), [6, 7], 'one at the least')
    assert.equal(await browsed(8, 0), [8])
    assert.equal(await browsed(9, 0), [])
  }))

test('a peer that is new to a queue counts, shows and purges all that is in it', () => {
  const guest = (name: string) => ({ name, keep: 0, role: 'guest' as const })
  return simulate({ peers: [{ name: 'ann' }, guest('bob'), guest('cat'), guest('dan')] }, async (world) => {
    const [ann, bob, cat, dan] = world.peers
    assert.ok(ann && bob && cat && dan)
    const open = (peer: SimulatedPeer) => peer.queue<string>('jobs', { maxReceives: 1 })
    await open(ann).send('dead')
    await killOne(open(ann))
    for (let i = 0; i < 20; i++) await open(ann).send(randomBytes(50_000).toString('hex'))
    const { records, dead } = await open(bob).stats()
    assert.equal([records, dead], [20, 1])
    assert.is((await open(cat).browse()).length, 20)
    assert.is(await open(dan).purge(), 20)
    await world.sleep(1_000)
    assert.is((await open(ann).stats()).records, 0)
  })
})

/** A queue with these dead letters, and one of another queue. */
function redriven(values: string[], publish: (value: string) => Promise<void>) {
  const headers = { 'grapevine-dead-topic': 'jobs', 'grapevine-dead-group': '_queue' }
  const dead = new Set(values)
  const extend = async () => {}
  const returnUnused = () => {}
  const receive = async () => [
    ...[...dead].map((value) => ({ value, headers, extend, returnUnused, ack: async () => dead.delete(value) })),
    { headers: {}, returnUnused },
  ]
  const parts = {
    dead: { name: 'jobs.dead', receive, backend: { has: async () => dead.size > 0 } },
    targetOf: (its) => (its === headers ? { topic: { publish }, group: '_queue' } : undefined),
  }
  const queue = { redrive: () => redrive(parts, Number.POSITIVE_INFINITY) }
  return { queue, dead }
}

test('a dead letter is sent again once, also where that fails for another', async () => {
  const sent: string[] = []
  const { queue } = redriven(['one', 'two', 'three'], async (value) => {
    if (value === 'two' && sent.length < 2) throw new GrapevineError('QueueFull', 'full', { limitBytes: 1 })
    sent.push(value)
  })
  assert.is(await queue.redrive(), 3)
  assert.equal(sent, ['one', 'three', 'two'])
})

test('a dead letter that was sent again and that nobody confirms stays one', async () => {
  const sent: string[] = []
  const about = { wanted: 1, copies: 0, timeoutMs: 1, feed: '', seq: 1 }
  const { queue, dead } = redriven(['one', 'two'], async (value) => {
    sent.push(value)
    if (value === 'one') throw new GrapevineError('ConfirmTimeout', 'nobody has it yet', about)
  })
  assert.is(await queue.redrive(), 1)
  assert.equal([sent, [...dead]], [['one', 'two'], ['one']])
  assert.is((await refusal(queue.redrive())).code, 'ConfirmTimeout')
})

test('a dead letter that became one once more is redriven to where it was, and from there to where it came from', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const options = { maxReceives: 1 }
    const [queue, dead] = [a.queue<string>('jobs', options), a.queue<string>('jobs.dead', options)]
    await queue.send('one', { headers: { trace: '7' } })
    for (const from of [queue, dead]) await killOne(from)
    assert.is(await dead.redrive(), 1)
    assert.is(await queue.redrive(), 1)
    const [again] = await queue.receive({ waitMs: 10_000 })
    assert.equal([again?.value, again?.headers], ['one', { trace: '7' }])
  }))

test('a dead letter of a dead letter that is sent again by hand waits as it is asked to', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const options = { maxReceives: 1 }
    const [queue, dead] = [a.queue<string>('jobs', options), a.queue<string>('jobs.dead', options)]
    await queue.send('one')
    for (const from of [queue, dead]) await killOne(from)
    const [letter] = await a.queue<string>('jobs.dead.dead').receive({ waitMs: 10_000 })
    assert.is(letter?.value, 'one')
    await queue.send('one', { headers: letter?.headers ?? {}, delayMs: 60_000 })
    assert.equal(await queue.receive({ waitMs: 50_000 }), [])
  }))

test('a record keeps its value and headers however often it becomes a dead letter', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const [ping, pong] = [
      a.queue<string>('ping', { maxReceives: 1, deadLetter: 'pong' }),
      a.queue<string>('pong', { maxReceives: 1, deadLetter: 'ping' }),
    ]
    const headers = { constructor: '7', trace: 'x'.repeat(limits.headerBytesMax - 2_000) }
    await ping.send('one', { headers })
    for (const from of [ping, pong, ping, pong, ping, pong]) await killOne(from)
    const [letter] = await ping.receive({ waitMs: 10_000 })
    assert.is(letter?.value, 'one')
    for (const [name, value] of Object.entries(headers)) assert.is(letter?.headers[name], value)
  }))

/** As an upload is cut into pieces, and what is told of one. The headers of `noise` cannot be compressed. */
const noise = Array.from({ length: limits.headerBytesMax - 10 }, (_, i) =>
  String.fromCharCode((i * i * 31 + (i >> 3)) % 128),
).join('')
const large: [string, Uint8Array, Record<string, string>][] = [
  ['value', new Uint8Array(limits.recordBytesMax).fill(7), {}],
  ['headers', new Uint8Array(1), { token: randomBytes(48_000).toString('base64'), a: 'é' }],
  ['headers that cannot be compressed', new Uint8Array(1), { noise }],
]
for (const [what, value, headers] of large)
  test(`a job with the largest ${what} that a queue takes is whole when it is redriven`, () =>
    simulate({ peers: 2, network: { bytesPerSecond: 1e9 } }, async (world) => {
      const [a, b] = world.peers
      const options = { maxReceives: 1, codec: 'bytes' } as const
      const queue = a.queue<Uint8Array>('jobs', options)
      await queue.send(value, { headers })
      await killOne(queue)
      const [letter] = await b.queue<Uint8Array>('jobs.dead', options).browse()
      assert.is(letter?.value.length, value.length)
      if (!('noise' in headers)) assert.equal({ ...letter?.headers, ...headers }, letter?.headers)
      assert.is(await queue.redrive(), 1)
      const [again] = await queue.receive({ waitMs: 10_000 })
      assert.equal([again?.value, again?.headers], [value, headers])
    }))

test('what a queue adds to a record is not counted, whatever it is asked for', () =>
  simulate({ peers: 1 }, async ({ peers: [a] }) => {
    const queue = a.queue<Uint8Array>('jobs', { codec: 'bytes' })
    const headers = { token: 'x'.repeat(limits.headerBytesMax - 10) }
    const value = new Uint8Array(limits.recordBytesMax - limits.headerBytesMax)
    const asked = { priority: 9, dedupId: 'd'.repeat(1_000), expiresMs: 60_000 }
    await queue.send(value, { headers, ...asked })
    const [record] = await queue.receive({ waitMs: 10_000 })
    assert.is(record?.value.length, value.length)
    assert.is(record?.headers.token, headers.token)
    assert.is(record?.headers['grapevine-priority'], '9')
    const more = new Uint8Array(limits.recordBytesMax + 1)
    const error = await refusal(queue.send(more, asked))
    assert.equal(error.data, { bytes: more.length, limitBytes: limits.recordBytesMax })
  }))

/** A dead letter as earlier versions wrote one that had become too large, of a job that is done. */
async function letterWithoutValue(peer: SimulatedPeer, value: Uint8Array, headers: Record<string, string>) {
  const sent = { headers: { ...headers, ...headersOf({ priority: 7, dedupId: 'one' }, 0) } }
  const { feed, index } = await peer.topic('jobs', { codec: 'bytes' }).publish(value, sent)
  const queue = peer.queue<Uint8Array>('jobs', { codec: 'bytes' })
  await peer.queue('jobs.dead').receive()
  await (await queue.receive({ waitMs: 10_000 }))[0]?.ack()
  const about = { reason: 'max-receives', group: '_queue', topic: 'jobs', feed, index: `${index}`, attempts: '5' }
  const its = Object.fromEntries(Object.entries(about).map(([name, text]) => [`grapevine-dead-${name}`, text]))
  await peer.topic('jobs.dead', { codec: 'bytes' }).publish(new Uint8Array(0), { headers: its })
  return queue
}

test('a dead letter that was written without its value is redriven as the job that it was', () =>
  simulate({ peers: 1 }, async ({ peers: [a] }) => {
    const queue = await letterWithoutValue(a, Uint8Array.of(7), { trace: '1' })
    assert.is(await queue.redrive(), 1)
    const [again] = await queue.receive({ waitMs: 10_000 })
    assert.equal([again?.value, again?.headers], [Uint8Array.of(7), { trace: '1', 'grapevine-priority': '7' }])
  }))

test('a dead letter of which no value is left is not sent as an empty job, and the others are', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = await letterWithoutValue(a, Uint8Array.of(7), {})
    const lost = {
      'grapevine-dead-topic': 'jobs',
      'grapevine-dead-group': '_queue',
      'grapevine-dead-feed': '0'.repeat(32),
    }
    await a.topic('jobs.dead', { codec: 'bytes' }).publish(new Uint8Array(0), { headers: lost })
    const error = await refusal(queue.redrive())
    assert.match(error.message, /^1 dead letters of jobs have no value.* 1 others were sent again/)
    assert.equal(
      (await queue.receive({ max: 9, waitMs: 10_000 })).map(({ value }) => value),
      [Uint8Array.of(7)],
    )
    assert.is((await queue.stats()).dead, 1)
  }))

test('a job that was empty is redriven as that', () =>
  simulate({ peers: 1 }, async ({ peers: [a] }) => {
    const queue = a.queue<string>('jobs', { codec: 'text', maxReceives: 1 })
    await queue.send('')
    await killOne(queue)
    await queue.purge()
    assert.is(await queue.redrive(), 1)
    assert.is((await queue.receive({ waitMs: 10_000 }))[0]?.value, '')
  }))

test('redriving one queue leaves the dead letters of another alone', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const options = { maxReceives: 1, deadLetter: 'failed' }
    const [bills, mails] = [a.queue<string>('bills', options), a.queue<string>('mails', options)]
    await bills.send('one')
    await (await bills.receive({ waitMs: 5_000 }))[0]?.nack()
    assert.equal(await bills.receive({ waitMs: 2_000 }), [])
    for (let i = 0; i < 8; i++) assert.is(await mails.redrive(), 0)
    assert.is((await bills.stats()).dead, 1)
    assert.is(await bills.redrive(), 1)
  }))

test('what others have among the same dead letters is not tried by a redrive', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const [bills, mails] = ['bills', 'mails'].map((name) =>
      a.queue<string>(name, { maxReceives: 1, deadLetter: 'failed' }),
    ) as [Queue<string>, Queue<string>]
    for (const queue of [bills, mails]) {
      await queue.send(queue.name)
      await (await queue.receive({ waitMs: 5_000 }))[0]?.nack()
      assert.equal(await queue.receive({ waitMs: 2_000 }), [])
    }
    assert.is(await mails.redrive(), 1)
    const [letter] = await a.queue<string>('failed').receive({ waitMs: 5_000 })
    assert.equal([letter?.value, letter?.attempt], ['bills', 1])
  }))

test('redriving a queue leaves the dead letters of groups on its topic alone', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<string>('jobs')
    await queue.send('one')
    assert.equal(await drainOf(queue), ['one'])
    a.run(async () => {
      const billing = a.topic('jobs').group('billing', { from: 'earliest', maxReceives: 1 })
      for await (const record of billing.consume()) await record.nack()
    })
    await world.until(async () => (await a.queue('jobs.dead').stats()).records === 1)
    assert.is((await queue.stats()).dead, 0)
    assert.is(await queue.redrive(), 0)
    assert.equal(await drainOf(queue), [])
  }))

test('consume hands out as receive does', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<number>('jobs')
    for (let i = 0; i < 10; i++) await queue.send(i)
    const seen: number[] = []
    for await (const record of queue.consume({ concurrency: 4 })) {
      seen.push(record.value)
      await record.ack()
      if (seen.length === 10) break
    }
    assert.is(new Set(seen).size, 10)
  }))

test.run()
