/** The priorities of consumers in a queue, with and without message groups. All times are virtual. */
import * as assert from 'uvu/assert'
import { sendHeaders } from '../../node/base/message/headers.ts'
import { withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'
import { clientOf, numbers, textOf } from './client.ts'

const test = suite('broker')

for (const [where, at] of [
  ['the same peer', 1],
  ['another peer', 2],
])
  test(`new groups go to the higher priority on ${where} until it is full, and old groups stay`, () =>
    withMesh(3, async ({ hosts, world }) => {
      const clients = hosts.map((host) => clientOf(host))
      await clients[0].declare('jobs', 'durable')
      /** A text's first letter is its group, except for `-`. */
      const send = async (...texts) => {
        for (const text of texts)
          await clients[0].send('jobs', [text], { headers: text[0] === '-' ? {} : { [sendHeaders.group]: text[0] } })
        await world.sleep(3_000)
      }
      const low = await clients[1].consume('jobs')
      await send('a1')
      const high = await clients[at].consume('jobs', { priority: 5, credit: 6, isAcking: false })
      await world.sleep(3_000)

      await send('b1', 'a2', 'c1', '-1', 'd1', 'a3', 'e1')
      assert.equal(high.texts().sort(), ['-1', 'b1', 'c1', 'd1', 'e1'])
      assert.equal(low.texts(), ['a1', 'a2', 'a3'])

      await send('f1')
      await send('b2', 'g1', '-2')
      assert.equal(high.texts().slice(5), ['f1'])
      assert.equal(low.texts().slice(3).sort(), ['-2', 'g1'])

      await high.grant(100)
      await world.sleep(3_000)
      await send('g2', 'h1')
      assert.equal(high.texts().slice(6), ['b2', 'h1'])
      await high.close()
      await send('i1')
      assert.ok(['g2', 'i1'].every((text) => low.texts().includes(text)))
    }))

test('the higher priority fills all its credit, also the part that it has freed while it waited', () =>
  withMesh(3, async ({ hosts, world }) => {
    const clients = hosts.map((host) => clientOf(host))
    await clients[0].declare('jobs', 'durable')
    const high = await clients[1].consume('jobs', { priority: 5, credit: 4, isAcking: false })
    const low = await clients[2].consume('jobs')
    await world.sleep(3_000)
    await clients[0].send('jobs', ['first'])
    await world.sleep(1_000)
    await hosts[1].within(() => high.got.pop().ack())
    await world.sleep(3_000)
    await clients[0].send('jobs', numbers(10))
    await world.sleep(3_000)
    assert.equal([high.got.length, low.got.length], [4, 6])
  }))

test('a backlog keeps the order of its groups while consumers of three priorities fill up and drain', () =>
  withMesh(3, async ({ hosts, world }) => {
    const clients = hosts.map((host) => clientOf(host))
    await clients[0].declare('jobs', 'durable')
    for (let n = 0; n < 200; n++)
      await clients[0].send('jobs', [`${n}`], { headers: { [sendHeaders.group]: `g${n % 20}` } })
    const done = []
    for (const [at, priority] of [0, 5, 5, 9].entries())
      await clients[at % 3].withQueue('jobs', (queue) => {
        const onDelivery = (record) =>
          void world.sleep(20).then(() => clients[at % 3].call(() => done.push(Number(textOf(record))) && record.ack()))
        return queue.consume(
          { credit: 2, isExclusive: false, priority },
          { hasRoom: () => true, onDelivery, onCancelled() {} },
        )
      })
    await world.until(() => done.length >= 200, { withinMs: 20_000, what: 'all messages' })
    await world.sleep(1_000)
    assert.equal(
      done.toSorted((a, b) => (a % 20) - (b % 20)),
      Array.from({ length: 200 }, (_, at) => (at % 10) * 20 + Math.floor(at / 10)),
    )
  }))

test.run()
