/** An acknowledgement is confirmed like a publish, so it survives its peer. */
import * as assert from 'uvu/assert'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('acknowledgements')
const count = 300
const toTopic = (peer, value: number) => peer.topic('orders').publish(value)
const toQueue = (peer, value: number) => peer.queue('orders').send(value)
const group = (peer) => peer.topic('orders').group('billing', { from: 'earliest' })

async function* byReceipt(queue) {
  for (;;)
    for (const { value, receipt } of await queue.receive({ waitMs: 20_000 }))
      yield { value, ack: () => queue.byReceipt(receipt).ack() }
}

const readers = {
  'a durable subscription': [toTopic, (peer) => peer.topic('orders').subscribe({ name: 'billing', from: 'earliest' })],
  'a group': [toTopic, (peer) => group(peer).consume()],
  'a queue': [toQueue, (peer) => peer.queue('orders').consume()],
  'a receipt': [toQueue, (peer) => byReceipt(peer.queue('orders'))],
  'a durable subscriber of subjects': [
    (peer, value: number) => peer.subjects().publish('orders', value),
    (peer) => peer.subjects().subscribe('orders', { name: 'billing' }),
  ],
}

/** Opens the reader on the first host, and sends the records through the second. */
async function begin([first, second], [send, open], values: number) {
  const records = await on(first, async (peer) => {
    const opened = open(peer)
    await opened.ready
    return opened[Symbol.asyncIterator]()
  })
  await on(second, (peer) => Promise.all(Array.from({ length: values }, (_, value) => send(peer, value))))
  return () => on(first, async () => (await records.next()).value)
}

for (const [name, reader] of Object.entries(readers))
  for (const options of [{}, { ephemeral: true }])
    test(`what ${name} has acknowledged does not return after its peer is killed${options.ephemeral ? ', in memory' : ''}`, () =>
      withMesh(
        3,
        async ({ hosts, world }) => {
          const next = await begin(hosts, reader, count)
          const acknowledged = new Set<number>()
          while (acknowledged.size < 200) {
            const record = await next()
            await on(hosts[0], () => record.ack())
            acknowledged.add(record.value)
          }
          hosts[0].crash('killed')
          await world.sleep(3_000)
          const rest = new Set<number>()
          await on(hosts[1], async (peer) => {
            for await (const record of reader[1](peer)) {
              assert.not.ok(acknowledged.has(record.value), `${record.value} has returned`)
              await record.ack()
              if (rest.add(record.value).size + acknowledged.size === count) break
            }
          })
        },
        { options },
      ))

for (const [name, reader] of Object.entries(readers))
  test(`an acknowledgement of ${name} fails on a peer that is cut off`, () =>
    withMesh(3, async ({ hosts, world }) => {
      const record = await (await begin(hosts, reader, 1))()
      cutOff(world, hosts[0])
      const expected = name.startsWith('a durable') ? 'ConfirmTimeout' : 'NoMajority'
      assert.is(await on(hosts[0], () => record.ack().catch(({ code }) => code)), expected)
    }))

test('every gap of a durable subscription survives its peer', () =>
  withMesh(3, async ({ hosts, world }) => {
    const reader = readers['a durable subscription']
    const next = await begin(hosts, reader, 2 * count)
    const acks: Promise<void>[] = []
    for (let at = 0; at < 2 * count; at++) {
      const record = await next()
      if (at % 2 === 0) acks.push(on(hosts[0], () => record.ack()))
    }
    await Promise.all(acks)
    hosts[0].crash('killed')
    await world.sleep(3_000)
    await on(hosts[1], async (peer) => {
      for await (const { value } of reader[1](peer)) {
        assert.is(value % 2, 1)
        if (value === 2 * count - 1) break
      }
    })
  }))

test.run()
