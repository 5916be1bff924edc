/** Patterns over the local API. */
import * as assert from 'uvu/assert'
import type { Message } from '../../node/base/types.ts'
import { connectPeer, startGateway } from '../../node/index.ts'
import { addressesOf, codeOf, friendly, peerOf, valuesOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('gateway')
const token = 'of a machine'

async function place(use: TestTools['use']) {
  const local = await peerOf(use)
  const gateway = use(await startGateway({ peer: local, token }))
  const remote = use(await connectPeer({ api: gateway.address, token }))
  return { local, gateway, remote }
}

function collect(records: AsyncIterable<Message<number>>): string[] {
  const all: string[] = []
  void (async () => {
    for await (const { topic, value } of records) all.push(`${topic} ${value}`)
  })()
  return all
}

test('a pattern reads many topics, and says which one each record is from', async ({ use }) => {
  const { local, remote } = await place(use)
  await local.topic('orders.eu').publish(1)
  const other = await peerOf(use, { join: await addressesOf(local) })
  await friendly(other)
  const subscription = use(remote.topic<number>('orders.*').subscribe({ name: 'billing', from: 'earliest' }))
  const got: string[] = []
  await other.topic('orders.us').publish(2)
  for await (const record of subscription) {
    got.push(`${record.topic} ${record.value}`)
    await record.ack()
    if (got.length === 2) break
  }
  assert.equal(got.sort(), ['orders.eu 1', 'orders.us 2'])
  await local.topic('orders.us').publish(3)
  assert.equal(await valuesOf(use(local.topic<number>('orders.*').subscribe({ name: 'billing' })), 1), [3])
})

test('it goes on in each topic after its connection was gone', async ({ use }) => {
  const { local, gateway, remote } = await place(use)
  const publish = (topic: string, value: number) => local.topic(`orders.${topic}`).publish(value)
  const subscription = remote.topic<number>('orders.*').subscribe()
  await subscription.ready
  const got = collect(subscription)
  await publish('eu', 1)
  await publish('us', 2)
  await until(() => got.length === 2)
  await gateway.close()
  await publish('eu', 3)
  await publish('new', 4)
  use(await startGateway({ peer: local, listen: gateway.address, token }))
  await until(() => got.length === 4)
  await publish('us', 5)
  await until(() => got.length === 5)
  assert.equal(got.sort(), ['orders.eu 1', 'orders.eu 3', 'orders.new 4', 'orders.us 2', 'orders.us 5'])
})

test('a group consumes many topics, and its dead letters are seen', async ({ use }) => {
  const { local, remote } = await place(use)
  for (const [value, name] of ['eu', 'us'].entries()) await local.topic(`orders.${name}`).publish(value)
  const group = remote.topic<number>('orders.*').group('billing', { from: 'earliest', maxReceives: 1 })
  const got: string[] = []
  for await (const record of group.consume({ concurrency: 2 })) {
    got.push(`${record.topic} ${record.value}`)
    await (record.value === 0 ? record.ack() : record.nack())
    if (got.length === 2) break
  }
  assert.equal(got.sort(), ['orders.eu 0', 'orders.us 1'])
  assert.equal(
    (await group.deadLetters()).map(({ topic, value }) => [topic, value]),
    [['orders.us.dead', 1]],
  )
  assert.is((await group.status()).lag, 0)
  await group.seek('earliest')
  assert.is((await group.status()).lag, 2)
})

test('what a pattern cannot do is refused as by a peer of this process', async ({ use }) => {
  const { local, remote } = await place(use)
  for (const peer of [local, remote]) {
    const orders = peer.topic('orders.*')
    assert.throws(() => peer.topic('or*'), /whole levels/)
    assert.throws(() => orders.subscribe({ from: 5 }), /offsets are those of one topic/)
    assert.throws(() => orders.respond(() => 1), /is a pattern/)
    assert.throws(() => peer.queue('orders.*'), /is a pattern/)
    assert.is(await codeOf(orders.publish(1)), 'InvalidTopic')
    assert.is(await codeOf(orders.publishMany([{ value: 1 }])), 'InvalidTopic')
  }
})

test.run()
