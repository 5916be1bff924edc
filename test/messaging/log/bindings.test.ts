/** Bindings from logs to queues and exchanges. */
import * as assert from 'uvu/assert'
import type { Log, Peer, Queue } from '../../../node/base/types.ts'
import { acquainted, codeOf, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { blockOf, partitionOf } from './block-tools.ts'

const test = suite('log bindings')
const slow = { deadlineMs: 180_000 }

async function take<T>(queue: Queue<T>, count: number) {
  const messages = []
  for await (const message of queue.consume()) {
    await message.ack()
    if (messages.push(message) === count) break
  }
  return messages
}

async function lagOf(log: Log<unknown>): Promise<number> {
  const [binding] = (await log.status()).bindings ?? []
  return (await log.group(binding?.group as string).status()).lag
}

test(
  'a queue gets every record while a peer stops',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const log = peers[0].log<number>('orders', { partitions: 3 })
    await log.create()
    await log.append(-1)
    await peers[1].log('orders').bind({ queue: 'jobs' })
    const append = (from: number) =>
      log.appendMany(Array.from({ length: 150 }, (_, n) => ({ value: from + n, key: `key-${n % 10}` })))
    await append(0)
    await until(async () => (await lagOf(log)) < 150, 60_000, 'the first records to be sent')
    await peers[1].close()
    await append(150)
    const seen = new Set<number>()
    for await (const message of peers[2].queue<number>('jobs').consume({ concurrency: 100 })) {
      assert.is(message.headers['x-log-key'], `key-${message.value % 10}`)
      void message.ack()
      if (seen.add(message.value).size === 300) break
    }
    assert.not(seen.has(-1))
  },
  slow,
)

test(
  'a binding continues after a restart, and ends when it is removed',
  async ({ use, dir }) => {
    const data = dir()
    const first = await peerOf(use, { data })
    await first.log('orders').create()
    await first.log('orders').append('before')
    await first.log('orders').bind({ queue: 'jobs', from: 'earliest' })
    await first.close()
    const peer = await peerOf(use, { data })
    const log = peer.log<string>('orders')
    await log.append('after')
    const messages = await take(peer.queue<string>('jobs'), 2)
    assert.equal(
      messages.map(({ value, headers }) => [value, headers['x-log'], headers['x-log-offset']]),
      [
        ['before', 'orders', '0'],
        ['after', 'orders', '1'],
      ],
    )
    await log.unbind({ queue: 'jobs' })
    await log.append('unbound')
    assert.is((await log.status()).bindings, undefined)
    await log.bind({ queue: 'jobs' })
    await log.append('bound again')
    assert.is((await take(peer.queue<string>('jobs'), 1))[0]?.value, 'bound again')
    await peer.queue('jobs').delete()
    await until(async () => (await log.status()).groups.length === 0, 30_000, 'the groups to be deleted')
    assert.is((await log.status()).bindings, undefined)
  },
  slow,
)

test(
  'an exchange in a namespace routes the records of a Kafka batch, with binary keys and large headers',
  async ({ use }) => {
    const peer = await peerOf(use)
    const shop = peer.namespace('shop')
    await shop.exchange('events', { type: 'topic' })
    await shop.queue('audit').bind('events', { route: 'orders' })
    await shop.log('orders').create()
    await shop.log('orders').bind({ exchange: 'events' })
    const [binding] = (await shop.log('orders').status()).bindings ?? []
    assert.equal([binding?.to, binding?.name], ['exchange', 'events'])
    await shop.log('orders').append('tea')
    assert.is((await take(shop.queue('audit'), 1))[0]?.value, 'tea')

    await peer.log('clicks').create()
    await peer.log('clicks').bind({ queue: 'clicks-jobs' })
    const header = (name: string, value: string) => [Buffer.from(name), Buffer.from(value)] as const
    const block = blockOf([
      { key: Buffer.alloc(5_000, 255), value: Buffer.from('a'), headers: [header('grapevine-expires', '1')] },
      { key: Buffer.alloc(5_000, 255), value: Buffer.from('b'), headers: [header('large', 'x'.repeat(100_000))] },
    ])
    await (await partitionOf(peer, 'clicks')).append(block, 30_000)
    const messages = await take(peer.queue('clicks-jobs', { codec: 'text' }), 2)
    assert.equal(
      messages.map(({ value }) => value[0]),
      ['a', 'b'],
    )
  },
  slow,
)

test(
  'records wait in the log while the queue is full',
  async ({ use }) => {
    const peer = await peerOf(use)
    const [log, queue] = [
      peer.log<number>('orders'),
      peer.queue<number>('jobs', { maxLength: 2, overflow: 'reject-publish' }),
    ]
    await Promise.all([log.create(), queue.stats()])
    await log.bind({ queue: 'jobs' })
    await log.appendMany([0, 1, 2, 3, 4].map((value) => ({ value, key: 'one' })))
    await until(async () => (await lagOf(log)) === 3, 30_000, 'two records to be sent')
    assert.equal(
      (await take(queue, 5)).map(({ value }) => value),
      [0, 1, 2, 3, 4],
    )
  },
  slow,
)

test(
  'a binary key reaches the queue, and an aborted transaction leaves no lag',
  async ({ use }) => {
    const peer = await peerOf(use)
    const log = peer.log('orders')
    await log.create()
    await log.bind({ queue: 'jobs' })
    const producer = peer.producer('shop')
    const record = { value: Buffer.from('1'), headers: [['x-log-key', Buffer.from('fake')]], time: 1_234 }
    await producer.transaction(async (tx) => {
      for (const key of [Buffer.from([0xff, 1]), Buffer.from([0, 7]), Buffer.from('zoë'), null])
        await tx.appendRaw(log, { ...record, key } as never)
    })
    const headers = (await take(peer.queue('jobs'), 4)).map((message) => message.headers)
    headers.sort((a, b) => Number(a['x-log-offset']) - Number(b['x-log-offset']))
    assert.equal(
      headers.map((each) => [each['x-log-key'], each['x-log-key-base64'], each['x-log-time']]),
      [
        [undefined, '/wE=', '1234'],
        [undefined, 'AAc=', '1234'],
        ['zoë', undefined, '1234'],
        [undefined, undefined, '1234'],
      ],
    )
    await until(async () => (await lagOf(log)) === 0, 60_000, 'the records to be acknowledged')
    const aborting = producer.transaction(async (tx) => {
      await tx.append(log, 2)
      await until(async () => (await log.status()).state[0]?.end === 6, 60_000, 'the record to be stored')
      throw new Error('abort')
    })
    await aborting.catch(() => undefined)
    await until(async () => (await log.status()).state[0]?.end === 7, 60_000, 'the marker to be stored')
    await until(async () => (await lagOf(log)) === 0, 60_000, 'the lag to be 0 again')
  },
  slow,
)

test('a binding needs exactly one destination, and an exchange must exist', async ({ use }) => {
  const peer: Peer = await peerOf(use)
  const log = peer.log('orders')
  assert.is(await codeOf(log.bind({ queue: 'jobs' })), 'NoLog')
  await log.create()
  const asked = [{}, { queue: 'a', exchange: 'b' }, { queue: 'a', route: 'r' }, { queue: '$own' }, { exchange: 'b' }]
  assert.equal(await Promise.all(asked.map((options) => codeOf(log.bind(options as never)))), [
    'InvalidOption',
    'InvalidOption',
    'InvalidOption',
    'InvalidTopic',
    'NoExchange',
  ])
})

test.run()
