/** Atomic commits and schedules, between simulated peers. */
import * as assert from 'uvu/assert'
import { isError } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('commit')
const slow = { deadlineMs: 240_000 }

const codeOf = (work: Promise<unknown>) => work.catch((error) => (isError(error) ? error.code : error))

/** Receives and acknowledges until the queue stays empty. */
async function drain<T>(peer: SimulatedPeer, name: string, waitMs = 2_000): Promise<T[]> {
  const values: T[] = []
  for (;;) {
    const records = await peer.queue<T>(name).receive({ max: 100, waitMs })
    if (records.length === 0) return values
    values.push(...records.map(({ value }) => value))
    await Promise.all(records.map((record) => record.ack()))
  }
}

test('a commit sends to queues and exchanges, and acknowledges a message that another peer received', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    await a.exchange('events', { type: 'fanout' })
    for (const name of ['audit', 'mail']) await a.queue(name).bind('events')
    await a.queue('orders').send('order')
    const ack = await a.queue('orders').receive({ waitMs: 5_000 })
    const send = [
      { queue: 'invoices', value: 'first' },
      { exchange: 'events', value: 'paid' },
      { queue: 'invoices', value: 'second' },
    ]
    await b.commit({ send, ack })
    assert.equal(await drain(c, 'invoices'), ['first', 'second'])
    for (const name of ['audit', 'mail']) assert.equal(await drain(c, name), ['paid'])
    assert.equal(await drain(c, 'orders', 40_000), [])
  }))

test('commits and schedules reach the queues and exchanges of all namespaces by their stored names', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const [shop, spaced, exchange] = ['vhost-shop.orders', 'vhost-_2f.a_20b', 'vhost-shop.events']
    await a.exchange(exchange, { type: 'fanout' })
    await a.queue(shop).bind(exchange)
    const queues = [shop, spaced, 'plain']
    await a.commit({ send: [...queues.map((queue) => ({ queue, value: 'now' })), { exchange, value: 'routed' }] })
    for (const queue of queues) await a.schedules.add({ queue, value: 'later' }, { delayMs: 10_000 })
    const id = await a.schedules.add({ queue: shop, value: 'cancelled' }, { delayMs: 11_000 })
    assert.equal((await a.schedules.list()).map(({ queue }) => queue).sort(), [...queues, shop].sort())
    assert.is(await a.schedules.cancel(id), true)
    await world.sleep(20_000)
    assert.equal(await drain(a, shop), ['now', 'routed', 'later'])
    for (const queue of [spaced, 'plain']) assert.equal(await drain(a, queue), ['now', 'later'])
    // No name in any namespace is stored like this, so no route leads to the queue.
    assert.is(await codeOf(a.commit({ send: [{ queue: 'vhost-shop._61', value: 1 }] })), 'InvalidOption')
  }))

test('a commit that is refused has no effect', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const orders = a.queue('orders', { visibilityMs: 5_000 })
    await orders.send('order')
    await a.queue('short', { maxLength: 2, overflow: 'reject-publish' }).stats()
    const ack = await orders.receive({ waitMs: 5_000 })
    const good = { queue: 'invoices', value: 1 }
    const refused = {
      NoExchange: [{ exchange: 'missing', value: 1 }],
      QueueTooLong: [1, 2, 3].map((value) => ({ queue: 'short', value })),
      RecordTooLarge: [{ queue: 'large', value: new Uint8Array(17 * 2 ** 20), codec: 'bytes' as const }],
      InvalidOption: [{ value: 1 }],
    }
    for (const [code, bad] of Object.entries(refused))
      assert.is(await codeOf(a.commit({ send: [good, ...bad], ack })), code)
    await a.queue('steps', { fifo: true }).stats()
    for (const bad of [{ groupId: 'g' }, { queue: 'steps', groupId: 'g', stickyGroup: 's' }])
      assert.is(await codeOf(a.commit({ send: [good, { ...good, ...bad }], ack })), 'InvalidOption')
    await a.commit({ send: [{ queue: 'steps', groupId: 'g', value: 1 }] })
    await world.sleep(6_000)
    assert.is(await codeOf(a.commit({ send: [good], ack })), 'TransactionAborted')
    for (const name of ['invoices', 'short']) assert.equal(await drain(a, name), [])
    assert.equal(await drain(a, 'orders'), ['order'])
  }))

/** Kills the committing peer `afterMs` into a commit, and returns whether the commit has happened. */
function killDuringCommit(peers: number, afterMs: number, downMs: number | undefined, isCut = false): Promise<boolean> {
  return simulate({ peers, seed: afterMs, limitMs: 3_600_000 }, async (world) => {
    const a = world.peers[0] as SimulatedPeer
    const reader = world.peers.at(-1) as SimulatedPeer
    await a.commit({ send: ['left', 'right'].map((queue) => ({ queue, value: 'earlier' })) })
    await a.queue('orders').send('order')
    const ack = await a.queue('orders').receive({ waitMs: 5_000 })
    const redelivered: unknown[] = []
    const watch = () =>
      reader.run(async () => {
        for await (const { value } of reader.queue('orders').consume()) redelivered.push(value)
      })
    if (reader !== a) watch()
    await world.sleep(3_000)
    if (isCut) await world.partition([a], world.peers.slice(1))
    let isConfirmed = false
    a.commit({ send: ['left', 'right'].map((queue) => ({ queue, value: 'new' })), ack }).then(
      () => {
        isConfirmed = true
      },
      () => undefined,
    )
    await world.sleep(afterMs)
    await a.crash()
    await world.sleep(downMs ?? 60_000)
    if (downMs !== undefined) await a.restart()
    if (reader === a) watch()
    await world.sleep(20_000)
    const isCommitted = redelivered.length === 0
    for (const name of ['left', 'right'])
      assert.equal(await drain(reader, name), isCommitted ? ['earlier', 'new'] : ['earlier'], `after ${afterMs} ms`)
    assert.ok(isCommitted || !isConfirmed)
    return isCommitted
  })
}

test(
  'a commit is whole or absent when its peer is killed for good at any moment',
  async () => {
    const outcomes = new Set<boolean>()
    for (const afterMs of [0, 10, 20, 30, 40, 50, 60, 80, 100, 150])
      outcomes.add(await killDuringCommit(3, afterMs, undefined))
    outcomes.add(await killDuringCommit(3, 10, undefined, true))
    assert.is(outcomes.size, 2)
  },
  slow,
)

test(
  'a commit is whole or absent when the only peer is killed, and returns after the deduplication window',
  async () => {
    const outcomes = new Set<boolean>()
    for (const afterMs of [0, 1, 2, 3, 4, 6, 8, 12, 20, 40]) outcomes.add(await killDuringCommit(1, afterMs, 1_800_000))
    assert.is(outcomes.size, 2)
  },
  slow,
)

for (const [when, disturb] of Object.entries({
  'just after another peer has restarted': async (_, [, b]) => {
    await b.crash()
    await b.restart()
  },
  'before its last packets leave': (world, [a, ...others]) => world.partition([a], others),
}))
  test(
    `a message is processed once if its peer is killed during the commit, ${when}, and returns`,
    async () => {
      for (const afterMs of [1, 4, 100])
        await simulate({ peers: 3, seed: afterMs }, async (world) => {
          const [a, , c] = world.peers
          await a.commit({ send: ['left', 'right'].map((queue) => ({ queue, value: 'earlier' })) })
          await a.queue('orders').send('order')
          const ack = await a.queue('orders').receive({ waitMs: 5_000 })
          const send = [{ queue: 'left', value: 'result' }]
          await world.sleep(3_000)
          await disturb(world, world.peers)
          const committing = codeOf(a.commit({ send, ack }))
          await world.sleep(afterMs)
          await a.crash()
          await committing
          for (const again of await c.queue('orders').receive({ waitMs: 20_000 }))
            await c.commit({ send, ack: [again] })
          await world.heal()
          await a.restart()
          assert.equal(await drain(c, 'left', 20_000), ['earlier', 'result'], `after ${afterMs} ms`)
        })
    },
    slow,
  )

test(
  'finished commits leave the disk, and a peer that was down does not repeat them',
  () =>
    simulate({ peers: 3, limitMs: 3_600_000 }, async (world) => {
      const [a, b, c] = world.peers
      const send = (value: unknown) => a.commit({ send: ['left', 'right'].map((queue) => ({ queue, value })) })
      await send(0)
      await world.sleep(5_000)
      await send(1)
      await c.crash()
      const large = Array.from({ length: 40_000 }, () => world.random()).join()
      for (let i = 0; i < 6; i++) await send(large)
      for (const name of ['left', 'right']) assert.is((await drain(b, name)).length, 8)
      await world.sleep(900_000)
      // A queue keeps its last segment.
      const ofQueues = [...(await b.backUp()).files].filter(([path]) => path.startsWith('topics/=0logs'))
      const inQueues = ofQueues.reduce((sum, [path, { length }]) => sum + (path.endsWith('.seg') ? length : 0), 0)
      assert.ok((await b.status()).bytes.stored - inQueues < 100_000)
      await a.crash()
      await c.restart()
      await world.sleep(60_000)
      assert.equal(await drain(c, 'left'), [])
    }),
  slow,
)

test('a schedule repeats on time, and continues when the peer that stored it is killed', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    await a.queue('ticks').receive()
    const began = Date.now()
    const id = await a.schedules.add(
      { queue: 'ticks', value: 'tick' },
      { delayMs: 20_000, periodMs: 30_000, repeat: 3 },
    )
    const seconds: number[] = []
    c.run(async () => {
      for await (const record of c.queue('ticks').consume()) {
        assert.is(record.headers['grapevine-schedule'], id)
        seconds.push(Math.round((Date.now() - began) / 2_000) * 2)
        await record.ack()
      }
    })
    await world.until(() => seconds.length === 1)
    await world.sleep(5_000)
    await a.crash()
    const [listed] = await b.schedules.list()
    assert.equal([listed?.id, listed?.queue, listed?.sent], [id, 'ticks', 1])
    await world.sleep(200_000)
    assert.equal(seconds, [20, 50, 80, 110])
    assert.equal(await b.schedules.list(), [])
  }))

test('a cron schedule survives a restart, makes up for one missed time, and ends when it is cancelled', () =>
  simulate({ peers: 1, limitMs: 3_600_000 }, async (world) => {
    const [a] = world.peers
    const id = await a.schedules.add({ queue: 'ticks', value: 'tick' }, { cron: '* * * * *' })
    const nextAt = (await a.schedules.list())[0]?.nextAt ?? 1
    assert.is(nextAt % 60_000, 0)
    await a.crash()
    await world.sleep(nextAt - Date.now() + 610_000)
    await a.restart()
    await world.sleep(70_000)
    assert.is(await a.schedules.cancel(id), true)
    assert.is(await a.schedules.cancel(id), false)
    await world.sleep(180_000)
    assert.equal(await drain(a, 'ticks'), ['tick', 'tick'])
  }))

test('an invalid schedule is refused', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    for (const schedule of [
      { cron: 'often' },
      { cron: '0 0 31 2 *' },
      { repeat: -1 },
      { delayMs: -1 },
      { repeat: 1.5 },
      { periodMs: 1_000 },
      { delay: 1_000 } as object,
    ])
      assert.is(await codeOf(a.schedules.add({ queue: 'ticks', value: 1 }, schedule)), 'InvalidOption')
    assert.equal(await a.schedules.list(), [])
  }))

test.run()
