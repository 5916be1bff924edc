/** The value of a record is one object, whatever handed the record out. */
import * as assert from 'uvu/assert'
import type { Message } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

interface Order {
  id: number
  checked?: boolean
}
type Read = Pick<Message<Order>, 'value' | 'headers' | 'toJSON'>

/** A record of each kind. All of them hold the same order. */
async function readAll(peer: SimulatedPeer): Promise<Record<string, Read | undefined>> {
  const topic = peer.topic<Order>('orders')
  const queue = peer.queue<Order>('jobs', { maxReceives: 1 })
  await topic.publish({ id: 1 }, { headers: { from: 'web' } })
  for (let i = 0; i < 2; i++) await queue.send({ id: 1 }, { headers: { from: 'web' } })
  const [browsed] = await queue.browse()
  const [received, refused] = await queue.receive({ max: 2, waitMs: 10_000 })
  await refused?.nack()
  assert.equal(await queue.receive({ waitMs: 2_000 }), [])
  const [dead] = await peer.queue<Order>('jobs.dead').receive({ waitMs: 10_000 })
  return {
    subscribed: await firstOf(topic.subscribe({ from: 'earliest' })),
    batched: (await firstOf(topic.subscribe({ from: 'earliest' }).batches()))?.[0],
    grouped: await firstOf(topic.group('work', { from: 'earliest' }).consume()),
    browsed,
    received,
    dead,
  }
}

async function firstOf<T>(records: AsyncIterable<T>): Promise<T | undefined> {
  for await (const record of records) return record
  return undefined
}

test('what a consumer writes into a value is there when it looks again, and where the record is written as JSON', () =>
  simulate({ peers: 1 }, async ({ peers: [peer] }) => {
    for (const [kind, record] of Object.entries(await readAll(peer))) {
      assert.ok(record, kind)
      assert.is(record.value, record.value, kind)
      assert.is(record.headers, record.headers, kind)
      record.value.checked = true
      assert.equal(record.value, { id: 1, checked: true }, kind)
      assert.equal(record.toJSON().value, { id: 1, checked: true }, kind)
      record.value = { id: 2 }
      assert.equal(JSON.parse(JSON.stringify(record)).value, { id: 2 }, kind)
    }
  }))

test('what one reader writes into a value no other reader sees', () =>
  simulate({ peers: 1 }, async ({ peers: [peer] }) => {
    const topic = peer.topic<Order>('orders')
    await topic.publish({ id: 1 })
    const mine = await firstOf(topic.subscribe({ from: 'earliest' }))
    if (mine) mine.value.checked = true
    const other = await firstOf(topic.subscribe({ from: 'earliest' }))
    assert.equal(other?.value, { id: 1 })
  }))

test.run()
