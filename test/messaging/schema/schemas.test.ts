import * as assert from 'uvu/assert'
import { anybody } from '../../../node/broker/permissions.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import {
  checkConsumerSchema,
  checkValues,
  forPulsarConsumer,
  getSchema,
  schemaForProducer,
} from '../../../node/gateway/pulsar/schemas.ts'
import { Topics } from '../../../node/gateway/pulsar/topics.ts'
import { acquainted, codeOf, meshOf, peerOf } from '../../helper/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('schema')
const order = (...more: object[]) =>
  ({
    format: 'avro',
    schema: { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }, ...more] },
  }) as const

test('peers that register at the same time agree on the numbers, and namespaces stay apart', async ({ use }) => {
  const peers = await meshOf(use, 3)
  await acquainted(peers)
  const added = await Promise.all(
    peers.map((peer, at) => peer.schemas().register('o-value', order({ name: `f${at}`, type: 'int', default: 0 }))),
  )
  assert.equal(added.map(({ version }) => version).sort(), [1, 2, 3])
  for (const peer of peers) for (const each of added) assert.equal(await peer.schemas().byId(each.id), each)
  const refused = await refusal(peers[1].schemas().register('o-value', order({ name: 'total', type: 'int' })))
  assert.match(refused.message, /field total is not written, and has no default/)
  const shop = peers[2].namespace('shop').schemas()
  assert.is((await refusal(shop.byId(1))).code, 'NoSchema')
  await shop.register('o-value', order())
  await peers[2].namespaces.delete('shop', { force: true })
  await until(async () => (await shop.list()).length === 0, 10_000, 'the schemas are deleted')
})

test('a topic, queue or log refuses a value that does not fit, and names the field', async ({ use }) => {
  const peer = await peerOf(use)
  const schemas = peer.schemas()
  const definitions = {
    a: order(),
    j: { format: 'json', schema: { properties: { id: { type: 'integer' }, s: { pattern: '^(a+)+$' } } } },
    p: { format: 'protobuf', schema: 'syntax = "proto3"; message Order { int32 id = 1; }' },
  } as const
  for (const [name, definition] of Object.entries(definitions)) {
    await schemas.register(`${name}-value`, definition)
    await schemas.setRequired(name, true)
    const log = peer.log(name)
    await log.create()
    const exchange = await peer.exchange(`to-${name}`, { type: 'fanout' })
    await peer.queue(name).bind(`to-${name}`)
    const ways: ((value: unknown) => Promise<unknown>)[] = [
      (value) => peer.topic(name).publish(value),
      (value) => peer.topic(name).publishMany([{ value }]),
      (value) => peer.queue(name).send(value),
      (value) => exchange.publish(value),
      (value) => peer.commit({ send: [{ queue: name, value }] }),
      (value) => log.append(value),
      (value) => log.appendMany([{ value }]),
    ]
    for (const send of ways) {
      await send({ id: 1 })
      const { code, data } = await refusal(send({ id: 'one' }))
      assert.equal([code, Object(data).field], ['SchemaViolation', 'id'])
    }
  }
  assert.match((await refusal(peer.topic('j').publish({ s: `${'a'.repeat(99)}b` }))).message, /field s must match/)
  const framed = [Buffer.of(0, 0, 0, 0, 1, 14), Buffer.of(0, 0, 0, 0, 3, 0, 8, 7)].map((value) => ({ value }))
  assert.equal(await schemas.decode('a', framed), ['{"id":7}', '{"id":7}'])
  assert.is((await refusal(schemas.delete('a-value'))).code, 'SchemaRefused')
  await schemas.setRequired('a', false)
  await peer.topic('a').publish('anything')
})

test("Pulsar's topics number their schemas from 0, and need full compatibility", async ({ use }) => {
  const peer = await peerOf(use)
  const topic = await new Topics(brokerOf(peer, 'pulsar'), anybody).open('orders', 'write')
  const avro = (...more: object[]) => ({
    name: 'o',
    type: 4,
    data: Buffer.from(JSON.stringify(order(...more).schema)),
    properties: {},
  })
  assert.is(await schemaForProducer(topic, avro()), 0)
  assert.is(await schemaForProducer(topic, avro({ name: 'n', type: 'int', default: 0 })), 1)
  await checkConsumerSchema(topic, avro())
  assert.is(await codeOf(schemaForProducer(topic, avro({ name: 'm', type: 'int' }))), 'IncompatibleSchema')
  assert.is(await codeOf(checkConsumerSchema(topic, { ...avro(), type: 2 })), 'IncompatibleSchema')
  assert.equal(await getSchema(topic, 0), { schema: avro(), version: 0 })
  assert.equal(await forPulsarConsumer(topic, Buffer.of(0, 0, 0, 0, 1, 14)), { payload: Buffer.of(14), version: 0 })
  await peer.schemas().setRequired('orders', true)
  await checkValues(topic, [Buffer.of(14)], 0)
  assert.is(await codeOf(Promise.resolve(checkValues(topic, [Buffer.of(14)], 1))), 'NotAllowedError')
})

test.run()
