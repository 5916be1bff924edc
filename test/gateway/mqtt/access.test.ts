/** Users, permissions, TLS and bad input. */
import { readFileSync } from 'node:fs'
import fc from 'fast-check'
import { connectAsync } from 'mqtt'
import { generate } from 'mqtt-packet'
import * as assert from 'uvu/assert'
import { MqttError } from '../../../node/gateway/mqtt/errors.ts'
import { headersOf } from '../../../node/gateway/mqtt/properties.ts'
import { PacketReader } from '../../../node/gateway/mqtt/reader.ts'
import { serveMqtt } from '../../../node/mqtt.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { certificates } from '../certificates.ts'
import { clusterOf, TestClient } from './client.ts'

const test = suite('gateway/mqtt')
const slow = { deadlineMs: 60_000 }
const budget = { keep: () => true, release() {}, onProgress() {} }

test(
  'a user needs the password, and reaches only the permitted topics of the own namespace',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use, 1)
    const { users } = peers[0]
    await users.add('ann', { password: 'secret' })
    await users.setRights('ann', 'shop', { write: '^out/', read: '^in/[^/]+$' })
    const login = { username: 'shop:ann', password: Buffer.from('secret') }
    for (const wrong of [
      {},
      { ...login, password: Buffer.from('no') },
      { ...login, username: 'ann' },
      { ...login, will: { topic: 'in/x', payload: '' } },
    ])
      assert.is((await connect(0, wrong)).connack.reasonCode, 0x87)
    assert.is((await connect(0, { protocolVersion: 4 })).connack.returnCode, 5)
    const ann = await connect(0, login)
    assert.equal(
      [await ann.publish('in/x', ''), await ann.publish('in/x', '', { qos: 2 }), await ann.publish('out/x', '')],
      [0x87, 0x87, 0],
    )
    assert.equal(
      [await ann.subscribe('#'), await ann.subscribe('$share/g/in/x'), await ann.subscribe('in/#')],
      [0x87, 0x87, 1],
    )
    await peers[0].subjects().publish('in/x', 'another namespace')
    const shop = peers[0].namespace('shop').subjects({ codec: 'text' })
    await shop.publish('in/too/deep', 'forbidden')
    await shop.publish('in/x', 'permitted')
    assert.equal(await ann.take(1), ['in/x permitted'])
    const old = await connect(0, { ...login, protocolVersion: 4 })
    await assert.is(await old.publish('in/x', '').catch(() => 'closed'), 'closed')
    await users.remove('ann')
    assert.is((await ann.next('disconnect')).reasonCode, 0x98)
  },
  slow,
)

test(
  'one port serves TLS and secure WebSocket, and no other address is served without a certificate',
  async ({ use }) => {
    const { servers, peers } = await clusterOf(use, 1, { tls: certificates.old, users: { ann: 'secret' } })
    assert.match(servers[0].endpoint, /^mqtts:/)
    for (const scheme of ['mqtts', 'wss']) {
      const options = {
        ca: readFileSync(certificates.old.cert),
        username: 'ann',
        password: 'secret',
        reconnectPeriod: 0,
      }
      const client = await connectAsync(`${scheme}://${servers[0].address}`, options)
      await client.publishAsync(scheme, 'x', { qos: 1, retain: true })
      await client.endAsync()
    }
    assert.is((await peers[0].subjects().retained('#')).length, 2)
    assert.is(
      await codeOf(serveMqtt({ peer: peers[0], listen: '0.0.0.0:0', users: { ann: 'secret' } })),
      'InvalidOption',
    )
  },
  slow,
)

test(
  'bad input gets its reason code, and closes only its own connection',
  async ({ use }) => {
    const { connect, servers } = await clusterOf(use, 1)
    const good = await connect(0)
    const publish = (fields) => generate({ cmd: 'publish', topic: 't', payload: '', ...fields }, { protocolVersion: 5 })
    const cases = [
      ['an oversized packet', Buffer.of(0x30, 0xff, 0xff, 0xff, 0x7f), 0x95],
      ['an endless length', Buffer.of(0x30, 0xff, 0xff, 0xff, 0xff), 0x81],
      ['QoS 3', Buffer.of(0x36, 0), 0x81],
      ['invalid UTF-8', Buffer.of(0x30, 4, 0, 1, 0xff, 0), 0x81],
      ['a null character', publish({ topic: 'a\0' }), 0x81],
      ['a wildcard', publish({ topic: 'a/+' }), 0x90],
      ['too many levels', publish({ topic: '/'.repeat(1_000) }), 0x90],
      ['a high alias', publish({ properties: { topicAlias: 60_000 } }), 0x94],
      ['an unknown alias', publish({ topic: '', properties: { topicAlias: 1 } }), 0x82],
      ['a repeated property', Buffer.of(0x30, 8, 0, 1, 0x74, 4, 1, 1, 1, 1), 0x82],
      ['a bad filter', Buffer.of(0x82, 8, 0, 1, 0, 0, 2, 0x61, 0x23, 0), 0x81],
      ['a second CONNECT', generate({ cmd: 'connect', protocolVersion: 5, clientId: 'x' }), 0x82],
    ]
    for (const [what, bytes, reason] of cases) {
      const client = await connect(0)
      client.socket.write(bytes)
      assert.is((await client.next('disconnect')).reasonCode, reason, what)
      await client.closed()
    }
    for (const first of [Buffer.of(0xc0, 0), Buffer.of(0x10, 0xff, 0xff, 0x7f)]) {
      const client = use(new TestClient(servers[0].address))
      client.socket.write(first)
      await client.closed()
    }
    await good.ping()
  },
  slow,
)

test('the reader finds the same packets however the bytes are split, and throws only MqttError for damaged bytes', () => {
  const properties = { contentType: 'a', userProperties: { a: '1', b: '2' }, messageExpiryInterval: 5 }
  const packets = [
    { cmd: 'connect', protocolVersion: 5, clientId: 'c', will: { topic: 'w', payload: 'x', properties } },
    { cmd: 'publish', topic: 'a/b', payload: Buffer.alloc(200), qos: 1, messageId: 1, properties },
    { cmd: 'subscribe', messageId: 2, subscriptions: [{ topic: '#', qos: 1 }] },
    { cmd: 'pingreq' },
  ]
  const bytes = Buffer.concat(packets.map((packet) => generate(packet, { protocolVersion: 5 })))
  const read = (input: Buffer, size: number) => {
    const [reader, found] = [new PacketReader(budget), []]
    for (let at = 0; at < input.length; at += size)
      reader.read(
        input.subarray(at, at + size),
        (packet) => found.push(packet.cmd) && headersOf(packet.will?.properties),
      )
    return found
  }
  for (const size of [1, 2, 3, 50, 1_000])
    assert.equal(
      read(bytes, size),
      packets.map(({ cmd }) => cmd),
    )
  const damage = fc.array(fc.tuple(fc.nat(bytes.length - 1), fc.nat(255)), { minLength: 1, maxLength: 4 })
  const survives = fc.property(damage, fc.integer({ min: 1, max: 400 }), (changes, size) => {
    const damaged = Buffer.from(bytes)
    for (const [at, value] of changes) damaged[at] = value
    try {
      read(damaged, size)
    } catch (error) {
      assert.instance(error, MqttError, String(error))
    }
    assert.is(read(bytes, 1_000).length, packets.length)
  })
  fc.assert(survives, { numRuns: 3_000 })
})

test.run()
