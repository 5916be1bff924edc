/** Queues through the local API of a real peer. */
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { deadLetterHeaders } from '../../node/base/message/headers.ts'
import { connectPeer, isError, type Peer, type QueueRecord, startGateway } from '../../node/index.ts'
import { codeOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('gateway')
const options = { visibilityMs: 3_000, maxReceives: 3 }
const slow = { deadlineMs: 60_000 }

/** A peer, and two clients of it. */
async function clients(use: TestTools['use']): Promise<[Peer, Peer, Peer]> {
  const peer = await peerOf(use)
  const gateway = use(await startGateway({ peer }))
  const connect = async () => use(await connectPeer({ api: gateway.address, token: gateway.token }))
  return [peer, await connect(), await connect()]
}

test(
  'a queue through the local API is as one in the process',
  async ({ use }) => {
    const [peer, one, other] = await clients(use)
    const queue = one.queue<{ n: number }>('jobs', options)
    const [early] = [await queue.receive()]
    assert.equal(early, [])
    const waiting = queue.receive({ max: 10, waitMs: 20_000 })
    await queue.send({ n: 1 }, { headers: { a: 'b' } })
    const [first] = await waiting
    assert.equal([first?.value, first?.attempt, first?.headers], [{ n: 1 }, 1, { a: 'b' }])
    assert.is((await queue.stats()).inFlight, 1)
    // Whoever shows the receipt may settle it.
    await other
      .queue('jobs', options)
      .byReceipt(first?.receipt ?? '')
      .extend(10_000)
    await other
      .queue('jobs', options)
      .byReceipt(first?.receipt ?? '')
      .ack()
    assert.is(await codeOf(first?.ack() ?? Promise.resolve()), 'LeaseLost')
    assert.is(await codeOf(queue.byReceipt('nothing').ack()), 'LeaseLost')

    await queue.send({ n: 2 }, { priority: 9, delayMs: 300 })
    const [second] = await queue.receive({ waitMs: 5_000 })
    await second?.nack({ delayMs: 100 })
    const [again] = await queue.receive({ waitMs: 5_000 })
    assert.is(again?.attempt, 2)
    await again?.release()
    const [third] = await queue.receive({ waitMs: 5_000 })
    await third?.nack()
    assert.equal(await queue.receive({ waitMs: 500 }), [])
    await until(async () => (await queue.stats()).dead === 1, 5_000, 'a dead letter')
    assert.is(await queue.redrive(), 1)
    await (await queue.receive({ waitMs: 5_000 }))[0]?.reject()
    assert.is(await queue.redrive(), 1)
    for await (const record of queue.consume()) {
      await record.reject()
      break
    }
    assert.is(await queue.redrive(), 1)
    assert.equal(
      (await queue.browse()).map(({ value }) => value),
      [{ n: 2 }],
    )
    assert.is(await queue.purge(), 1)
    assert.is((await queue.stats()).records, 0)

    await peer.topic<string>('jobs', { codec: 'text' }).publish('no json')
    await queue.send({ n: 3 })
    const records: QueueRecord<{ n: number }>[] = []
    await until(
      async () => {
        records.push(...(await queue.receive({ max: 5 })))
        return records.length > 0
      },
      5_000,
      'what can be read',
    )
    assert.equal(records[0]?.value, { n: 3 })
    await records[0]?.ack()
  },
  slow,
)

test(
  'consumers of a queue share it, and a client that is gone gives back what it took',
  async ({ use }) => {
    const [, one, other] = await clients(use)
    const seen: number[] = []
    const queue = one.queue<number>('jobs', { visibilityMs: 30_000 })
    for (let i = 0; i < 6; i++) await queue.send(i)
    const taken = other
      .queue<number>('jobs', { visibilityMs: 30_000 })
      .consume({ concurrency: 3 })
      [Symbol.asyncIterator]()
    assert.is((await taken.next()).done, false)
    await other.close()
    for await (const record of queue.consume({ concurrency: 2 })) {
      seen.push(record.value)
      await record.ack()
      if (seen.length === 6) break
    }
    assert.equal(seen.sort(), [0, 1, 2, 3, 4, 5])
  },
  slow,
)

test(
  'what was on its way to a client that wants no more was not tried',
  async ({ use }) => {
    const [, one] = await clients(use)
    const queue = one.queue<number>('jobs')
    for (let i = 0; i < 3; i++) await queue.send(i)
    for await (const record of queue.consume({ concurrency: 3 })) {
      await until(async () => (await queue.stats()).inFlight === 3)
      await record.nack()
      break
    }
    const attempts: number[] = []
    while (attempts.length < 3)
      for (const { attempt } of await queue.receive({ max: 3, waitMs: 5_000 })) attempts.push(attempt)
    assert.equal(attempts.sort(), [1, 1, 2])
  },
  slow,
)

test(
  'what was sent ahead to a client that works long on one job was not tried',
  async ({ use }) => {
    const [, one] = await clients(use)
    const queue = one.queue<number>('jobs', { visibilityMs: 700 })
    for (let i = 0; i < 3; i++) await queue.send(i)
    for await (const record of queue.consume({ concurrency: 3 })) {
      await until(async () => (await queue.stats()).inFlight === 3)
      await until(async () => {
        await record.extend(10_000)
        return (await queue.stats()).inFlight === 1
      })
      await record.ack()
      break
    }
    const attempts: number[] = []
    while (attempts.length < 2)
      for (const record of await queue.receive({ max: 2, waitMs: 5_000 })) {
        attempts.push(record.attempt)
        await record.ack()
      }
    assert.equal(attempts, [1, 1])
  },
  slow,
)

test(
  'what is too much for one answer was not tried',
  async ({ use }) => {
    const [, one] = await clients(use)
    const queue = one.queue<Uint8Array>('jobs', { codec: 'bytes' })
    for (let i = 0; i < 2; i++) await queue.send(new Uint8Array(limits.apiAnswerBytes / 2 + 1))
    for (let i = 0; i < 2; i++) {
      const records = await queue.receive({ max: 2, waitMs: 5_000 })
      assert.equal(
        records.map(({ attempt }) => attempt),
        [1],
      )
    }
  },
  slow,
)

test(
  'browsing shows also what is too much for one answer',
  async ({ use }) => {
    const [peer, one] = await clients(use)
    const queue = one.queue<Uint8Array>('jobs', { codec: 'bytes' })
    for (let i = 0; i < 3; i++) await queue.send(new Uint8Array(limits.apiAnswerBytes / 2 + 1).fill(i))
    const browsed = async (of: Peer, max?: number) =>
      (await of.queue<Uint8Array>('jobs', { codec: 'bytes' }).browse({ max })).map(({ value }) => value[0])
    assert.equal(await browsed(one), [0, 1, 2])
    assert.equal(await browsed(one, 2), [0, 1])
    // And where that API is of a peer in another process itself.
    const gateway = use(await startGateway({ peer: one }))
    const far = use(await connectPeer({ api: gateway.address, token: gateway.token }))
    assert.equal(await browsed(far), await browsed(peer))
  },
  slow,
)

test(
  'whoever waits for a record hears at once that the connection closes or drains',
  async ({ use }) => {
    const [, one, other] = await clients(use)
    await one.queue('jobs').receive()
    const waiting = [one, other].map((peer) => codeOf(peer.queue('jobs').receive({ waitMs: 10_000 })))
    await Promise.all([one.close(), other.drain()])
    assert.equal(await Promise.all(waiting), ['PeerClosed', 'PeerClosed'])
  },
  slow,
)

test(
  'what was received may be settled also after the connection has drained',
  async ({ use }) => {
    const [, one] = await clients(use)
    const queue = one.queue<number>('jobs')
    await queue.send(1)
    const [record] = await queue.receive({ waitMs: 5_000 })
    await one.drain()
    assert.is(await codeOf(queue.receive()), 'PeerClosed')
    await record?.ack()
    await one.close()
    assert.is(await codeOf(record?.ack() ?? Promise.resolve()), 'PeerClosed')
  },
  slow,
)

test(
  'a dead letter that is sent again by hand waits as it is asked to',
  async ({ use }) => {
    const [, one] = await clients(use)
    const queue = one.queue<number>('jobs')
    await queue.receive()
    await queue.send(1, { headers: { [deadLetterHeaders.reason]: 'max-receives' }, delayMs: 60_000 })
    await until(async () => (await queue.stats()).delayed === 1, 5_000, 'a record that waits')
  },
  slow,
)

test(
  'what is asked of a queue the wrong way is refused as in the process',
  async ({ use }) => {
    const [peer, one] = await clients(use)
    await peer.queue('jobs', { fifo: true }).receive()
    assert.throws(
      () => one.queue('jobs', { visibilityMs: 1 }),
      (error: unknown) => isError(error, 'InvalidOption'),
    )
    assert.is(await codeOf(one.queue('jobs', { fifo: false }).receive()), 'GroupConflict')
    const fifo = one.queue('jobs')
    assert.is(await codeOf(fifo.send(1)), 'InvalidOption')
    assert.is(await codeOf(fifo.receive({ max: 0 })), 'InvalidOption')
    const stop = new AbortController()
    const waiting = codeOf(fifo.receive({ waitMs: 60_000, signal: stop.signal }))
    stop.abort(new Error('enough'))
    assert.is(String(await waiting), 'Error: enough')
    await one.close()
    assert.is(await codeOf(fifo.receive()), 'PeerClosed')
  },
  slow,
)

test('a full queue refuses what a program sends over the local API, and purges only what waits', async ({ use }) => {
  const [peer, one] = await clients(use)
  const queue = one.queue<number>('short', { maxLength: 2, overflow: 'reject-publish' })
  await queue.send(1)
  const [first] = await queue.receive({ waitMs: 5_000 })
  for (const value of [2, 3]) await queue.send(value)
  assert.is(await codeOf(queue.send(4)), 'QueueTooLong')
  assert.is(await queue.purge({ keepInFlight: true }), 2)
  await queue.send(5)
  await first?.ack()
  assert.equal(
    (await peer.queue<number>('short').browse()).map(({ value }) => value),
    [5],
  )
})

test('a program may have any number of unsettled records over the local API', async ({ use }) => {
  const [peer, one] = await clients(use)
  const values = Array.from({ length: 1_500 }, (_, i) => i)
  await peer.topic<number>('many').publishMany(values.map((value) => ({ value })))
  const records: QueueRecord<number>[] = []
  for await (const record of one.queue<number>('many').consume({ concurrency: Number.POSITIVE_INFINITY }))
    if (records.push(record) === values.length) break
  assert.equal(
    records.map(({ value }) => value),
    values,
  )
  await Promise.all(records.map((record) => record.ack()))
  assert.is((await peer.queue('many').stats()).records, 0)
})

test('of two programs that are replaced one by one the later one says how the queue is set up', async ({ use }) => {
  const [peer, one, other] = await clients(use)
  const maxReceives = async () => (await peer.queue('jobs').stats()).settings.maxReceives
  const [before, after] = [one.queue('jobs', { maxReceives: 3 }), other.queue('jobs', { maxReceives: 9 })]
  await before.stats()
  assert.is(await maxReceives(), 3)
  await after.stats()
  for (let time = 0; time < 2; time++) {
    await before.stats()
    assert.is(await maxReceives(), 9, 'not what each request of the first would ask for')
    await after.stats()
  }
  const groups = [one, other].map((client, i) => client.topic('orders').group('work', { maxReceives: 3 + i }))
  const seen: number[] = []
  for (const group of [...groups, ...groups]) seen.push((await group.status()).settings.maxReceives)
  assert.equal(seen, [3, 4, 4, 4])
})

test('a send to a queue that another client has deleted creates it again, with its settings', async ({ use }) => {
  const peer = await peerOf(use)
  const { address: api, token } = use(await startGateway({ peer }))
  const jobs = use(await connectPeer({ api, token })).queue('jobs', { maxLength: 5 })
  await jobs.send(0)
  await peer.queue('jobs').delete()
  await Promise.all([1, 2, 3].map((value) => jobs.send(value)))
  assert.equal(
    (await peer.queue('jobs').browse()).map(({ value }) => value),
    [1, 2, 3],
  )
  assert.equal([await peer.queue('jobs').configure(), await peer.topics()], [{ maxLength: 5 }, []])
})

test.run()
