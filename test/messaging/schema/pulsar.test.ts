/** Pulsar's types of schemas, its admin routes for schemas, and the effects of its policies on clients. */
import protobuf from 'protobufjs'
import descriptor from 'protobufjs/ext/descriptor.js'
import * as assert from 'uvu/assert'
import { joinKeyValue, pulsarTypes } from '../../../node/base/wire/schema.ts'
import { servePulsar } from '../../../node/pulsar.ts'
import { servePulsarAdmin } from '../../../node/pulsar-admin.ts'
import { PulsarClient } from '../../gateway/pulsar/client.ts'
import { acquainted, codeOf, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('schema')
const record = (...more: object[]) =>
  JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }, ...more] })
const [first, second] = [record(), record({ name: 'n', type: 'int', default: 0 })]
const breaking = record({ name: 'total', type: 'int' })
const avro = (schema: string) => ({ type: 'AVRO', schema, properties: { by: 'ann' } })
const pair = { 'key.schema.type': 'STRING', 'value.schema.type': 'AVRO', 'kv.encoding.type': 'INLINE' }

function schemaOf(type: string, data: string | Buffer = '', properties = {}) {
  const listed = Object.entries(properties).map(([key, value]) => ({ key, value }))
  return { name: 'n', type: pulsarTypes.indexOf(type), data: Buffer.from(data), properties: listed }
}

async function clientOf(use, peer) {
  return PulsarClient.open(use, use(await servePulsar({ peer, listen: '127.0.0.1:0' })).address)
}

async function adminOf(use, peer, headers = {}) {
  const { endpoint } = use(await servePulsarAdmin({ peer, listen: '127.0.0.1:0' }))
  return async (line: string, body?: unknown) => {
    const [method, path] = line.split(' ')
    const response = await fetch(`${endpoint}/admin/v2/${path}`, { method, headers, body: JSON.stringify(body) })
    return response.status === 200 ? response.json() : response.status
  }
}

function nativeProtobuf(): string {
  const { root } = protobuf.parse('syntax = "proto3"; package shop; message Order { int32 id = 1; }')
  const set = root.toDescriptor('proto3')
  const fileDescriptorSet = Buffer.from(descriptor.FileDescriptorSet.encode(set).finish()).toString('base64')
  return JSON.stringify({
    fileDescriptorSet,
    rootMessageTypeName: 'shop.Order',
    rootFileDescriptorName: set.file[0].name,
  })
}

test(
  "each of Pulsar's types is returned as it was registered, checks values and decodes them",
  async ({ use }) => {
    const peer = await peerOf(use)
    const client = await clientOf(use, peer)
    const hex = (digits: string) => Buffer.from(digits, 'hex')
    const types = [
      [schemaOf('STRING'), 'tea', '"tea"', hex('ff'), /not UTF-8/],
      [schemaOf('INT32'), hex('00000007'), '7', hex('07'), /INT32 takes 4/],
      [schemaOf('INT64'), hex('7fffffffffffffff'), '9223372036854775807', hex('07'), /INT64 takes 8/],
      [schemaOf('BOOLEAN'), hex('01'), 'true', hex('0101'), /BOOLEAN takes 1/],
      [schemaOf('DOUBLE'), hex('3ff8000000000000'), '1.5', hex('01'), /DOUBLE takes 8/],
      [schemaOf('JSON', first), '{"id":7}', '{"id":7}', '{"id":"x"}', /field id/],
      [schemaOf('AVRO', first), hex('0e'), '{"id":7}', hex('80'), /field id/],
      [schemaOf('PROTOBUF_NATIVE', nativeProtobuf()), hex('0807'), '{"id":7}', hex('0880'), /field id/],
      [
        schemaOf('KEY_VALUE', joinKeyValue('', first), pair),
        joinKeyValue('k', '\x0e'),
        '{"key":"k","value":{"id":7}}',
        joinKeyValue('k', ''),
        /field value.id/,
      ],
    ] as const
    for (const [schema, good, decoded, bad, reason] of types) {
      const topic = `t${schema.type}`
      const { send, schemaVersion } = await client.producer(topic, { schema })
      await peer.schemas().setRequired(topic, true)
      await send({ value: good, schemaVersion })
      assert.match(await send({ value: bad, schemaVersion }).then(String, String), reason)
      const { type, data } = (await client.request('getSchema', { topic })).schema
      assert.equal([type, data.toString('hex')], [schema.type, schema.data.toString('hex')])
      assert.is(await codeOf(client.consumer(topic, 'wrong', { schema: schemaOf('INT8') })), 'IncompatibleSchema')
      await client.consumer(topic, 'right', { schema })
      for await (const stored of peer.log(topic, { codec: 'bytes' }).read({ from: 'earliest' })) {
        assert.equal(await peer.schemas().decode(topic, [stored]), [decoded])
        break
      }
    }
  },
  { deadlineMs: 60_000 },
)

test('the admin API manages the schemas of a topic through any peer, and deletes them with it', async ({ use }) => {
  const peers = await meshOf(use, 3)
  await acquainted(peers)
  const [a, b, c] = await Promise.all(peers.map((peer) => adminOf(use, peer)))
  const at = 'schemas/public/default/orders'
  assert.is(await a('GET schemas/public/missing/orders/schemas'), 404)
  assert.equal([await a(`GET ${at}/schema`), await a(`GET ${at}/schemas`)], [404, { getSchemaResponses: [] }])
  assert.equal(await a(`POST ${at}/schema`, avro(first)), { version: { version: 0 } })
  assert.equal(await b(`POST ${at}/compatibility`, avro(second)), {
    schemaCompatibilityStrategy: 'FULL',
    compatibility: true,
  })
  assert.equal(await b(`POST ${at}/schema`, avro(second)), { version: { version: 1 } })
  for (const route of ['schema', 'compatibility']) assert.is(await c(`POST ${at}/${route}`, avro(breaking)), 409)
  for (const body of [avro('{'), { type: 'XML' }]) assert.is(await c(`POST ${at}/schema`, body), 422)
  const { timestamp, ...shown } = await c(`GET ${at}-partition-1/schema/0`)
  assert.equal(shown, { version: 0, type: 'AVRO', data: first, properties: { by: 'ann' } })
  assert.ok(timestamp > 0)
  assert.equal(await c(`POST ${at}/version`, avro(second)), { version: 1 })
  assert.equal(await c(`POST ${at}/version`, avro(breaking)), { version: -1 })
  await c(`DELETE ${at}/schema`)
  assert.is(await a(`GET ${at}/schema`), 404)
  assert.equal(await a(`POST ${at}/schema`, avro(breaking)), { version: { version: 2 } })
  assert.is(await a('PUT persistent/public/default/orders'), 204)
  assert.is(await a('PUT persistent/public/default/orders/schemaCompatibilityStrategy', 'FORWARD'), 204)
  assert.is(await a('DELETE persistent/public/default/orders'), 204)
  assert.is(await b('GET persistent/public/default/orders/schemaCompatibilityStrategy?applied=true'), 'FULL')
  const both = { type: 'KEY_VALUE', schema: `{"key":"","value":${first}}`, properties: pair }
  assert.equal(await b(`POST ${at}/schema`, both), { version: { version: 0 } })
  assert.is((await c(`GET ${at}/schema`)).data, both.schema)
})

test('the policies on schemas decide which producers are accepted', async ({ use }) => {
  const peer = await peerOf(use)
  const [admin, client] = [await adminOf(use, peer), await clientOf(use, peer)]
  const [namespace, topic] = ['namespaces/public/default', 'persistent/public/default/orders']
  const produce = (text?: string) => codeOf(client.producer('orders', text ? { schema: schemaOf('AVRO', text) } : {}))
  const [accepted, refused] = ['none', 'IncompatibleSchema']
  assert.is(await admin(`GET ${namespace}/schemaCompatibilityStrategy`), 'UNDEFINED')
  await admin(`POST ${namespace}/schemaValidationEnforced`, true)
  assert.equal([await produce(), await produce(first), await produce()], [accepted, accepted, refused])
  await admin(`POST ${topic}/schemaValidationEnforced`, false)
  assert.is(await produce(), accepted)
  await admin(`POST ${namespace}/isAllowAutoUpdateSchema`, false)
  assert.equal([await produce(first), await produce(second)], [accepted, refused])
  await admin(`POST ${namespace}/isAllowAutoUpdateSchema`, true)
  await admin(`PUT ${namespace}/schemaAutoUpdateCompatibilityStrategy`, 'AutoUpdateDisabled')
  assert.is(await admin(`GET ${namespace}/schemaCompatibilityStrategy`), 'ALWAYS_INCOMPATIBLE')
  assert.equal([await produce(first), await produce(second)], [accepted, refused])
  await admin(`PUT ${topic}/schemaCompatibilityStrategy`, 'FORWARD_TRANSITIVE')
  assert.equal([await produce(breaking), await produce('"string"')], [accepted, refused])
  assert.is((await peer.schemas().list())[0].compatibility, 'forward-transitive')
  await admin(`DELETE ${topic}/schemaCompatibilityStrategy`)
  await admin(`PUT ${namespace}/schemaCompatibilityStrategy`, 'ALWAYS_COMPATIBLE')
  assert.is(await admin(`GET ${namespace}/schemaAutoUpdateCompatibilityStrategy`), 'AlwaysCompatible')
  assert.is(await produce('"string"'), accepted)
  assert.is(await admin(`PUT ${namespace}/schemaCompatibilityStrategy`, 'SOME'), 400)
})

test("a tenant's administrator reaches the schemas of its own tenant only", async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('root', { password: 'secret', administrator: true })
  for (const name of ['ann', 'bob']) await peer.users.add(name, { password: 'secret' })
  const login = (name: string) => adminOf(use, peer, { authorization: `Basic ${btoa(`${name}:secret`)}` })
  const [root, ann, bob] = await Promise.all(['root', 'ann', 'bob'].map(login))
  await root('PUT tenants/acme', { adminRoles: ['ann'] })
  await root('PUT tenants/zeta', { adminRoles: ['bob'] })
  await ann('PUT namespaces/acme/shop')
  assert.equal(await ann('POST schemas/acme/shop/orders/schema', avro(first)), { version: { version: 0 } })
  for (const line of ['GET schema', 'GET schemas', 'DELETE schema'])
    assert.is(await bob(line.replace(' ', ' schemas/acme/shop/orders/')), 401, line)
  assert.is(await bob('POST schemas/acme/shop/orders/schema', avro(second)), 401)
  assert.is(await bob('PUT namespaces/acme/shop/schemaCompatibilityStrategy', 'FULL'), 401)
})

test.run()
