/** A site that breaks the rules is refused, and the other links go on. */
import { deflateRawSync } from 'node:zlib'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { LinkConnection } from '../../../node/broker/link/connection.ts'
import { encodeFrame } from '../../../node/broker/link/frames.ts'
import { encodeParcels } from '../../../node/messaging/forward/parcel.ts'
import { suite } from '../../helper/suite.ts'
import { collect, drain, link, linked, valuesOf } from './kit.ts'

const test = suite('link guards')

/** Gives `story` the connection of the site `odd`, on which it writes its own bytes. */
function withOddSite({ use }, story) {
  const { send } = LinkConnection.prototype
  const odd = { connection: undefined, onHello: undefined, answers: [] }
  LinkConnection.prototype.send = function (frame, payload) {
    if (frame.type === 'stored') odd.answers.push(frame)
    if (frame.type !== 'hello' || frame.link !== 'odd') return send.call(this, frame, payload)
    odd.connection = this
    if (odd.onHello?.() === undefined) send.call(this, frame, payload)
  }
  use(() => {
    LinkConnection.prototype.send = send
  })
  return linked({}, async (world, [hub], [site]) => {
    const other = await world.addPeer({ cluster: 'odd' })
    await link(world, hub, site, { in: ['queue:orders'] })
    await link(world, hub, other, { in: ['queue:orders', 'subject:a/{link}/#'], out: ['queue:jobs'] }, 'odd')
    const write = (bytes) => odd.connection.socket.send(bytes)
    let runs = 1_000
    const batch = (channel, parcels) => {
      const whole = parcels.map((each) => ({ origin: 'o', position: 0, value: Buffer.from('0'), headers: {}, ...each }))
      write(encodeFrame({ type: 'batch', channel, run: runs++, number: 0, isDeflated: false }, encodeParcels(whole)))
      return world.sleep(1_000)
    }
    await story({ world, hub, site, odd, write, batch })
    await site.queue('orders').send('goes on')
    assert.equal(valuesOf(await drain(hub, 'orders')), ['goes on'])
  })
}

const misbehaviourOf = ({ history }) => history.find(({ type }) => type === 'misbehaved')?.reason

test('other names are refused', (tools) =>
  withOddSite(tools, async ({ world, hub, odd, write, batch }) => {
    await hub.queue('payroll').send('secret')
    const subscription = hub.subjects().subscribe('#')
    await subscription.ready
    const published = collect(subscription)
    write(encodeFrame({ type: 'accepted', in: ['queue:payroll'], out: ['queue:payroll', 'subject:#'] }))
    for (const channel of ['queue:payroll', 'queue:jobs', 'topic:orders', 'log:new']) await batch(channel, [{}])
    for (const key of ['a/shop/x', 'a/odd/#', '$SYS/x', undefined]) await batch('subject', [{ key }])
    await world.sleep(10_000)
    assert.equal(
      odd.answers.map(({ count }) => count),
      Array(8).fill(0),
    )
    assert.equal([valuesOf(await drain(hub, 'payroll')), published], [['secret'], []])
    assert.not.ok((await hub.logs()).some(({ name }) => name === 'new'))
  }))

test("a forged origin neither names another link nor drops that link's messages", (tools) =>
  withOddSite(tools, async ({ hub, site, batch }) => {
    await site.queue('orders').send('first')
    const [{ id }] = await drain(hub, 'orders')
    assert.ok(id)
    const { send } = LinkConnection.prototype
    let sent = Buffer.alloc(0)
    LinkConnection.prototype.send = function (frame, payload) {
      if (frame.type === 'batch') sent = Buffer.from(payload)
      return send.call(this, frame, payload)
    }
    await site.queue('orders').send('second')
    await drain(hub, 'orders')
    const [, origin] = /"o":"([^"]+)"/.exec(sent.toString())
    const headers = { 'x-link': 'shop', 'grapevine-dead-topic': 'payroll' }
    await batch(
      'queue:orders',
      [2, 3, 4].map((position) => ({ origin, position, headers })),
    )
    const forged = await drain(hub, 'orders')
    assert.equal(
      forged.map(({ headers }) => [headers['x-link'], headers['grapevine-dead-topic']]),
      Array(3).fill(['odd', undefined]),
    )
  }))

const batchOf = (payload, isDeflated = false) =>
  encodeFrame({ type: 'batch', channel: 'queue:orders', run: 99, number: 0, isDeflated }, payload)
const faults = {
  'a length beyond the limit': [() => Buffer.from([255, 255, 255, 255]), 'invalid length'],
  'a frame that is no JSON': [() => Buffer.from([0, 0, 0, 6, 0, 0, 0, 2, 123, 123]), 'malformed'],
  'a frame without its fields': [() => encodeFrame({ type: 'batch' }), 'malformed'],
  "a frame of the hub's": [() => encodeFrame({ type: 'refused', reason: '' }), 'out of place'],
  'a batch without messages': [() => batchOf(Buffer.alloc(9)), 'malformed'],
  'a batch that expands too far': [
    () => batchOf(deflateRawSync(Buffer.alloc(limits.meshLinkFrameBytesMax + 1)), true),
    'too large',
  ],
  'frames without end': [() => Buffer.concat(Array(5_000).fill(encodeFrame({ type: 'ping' }))), 'without end'],
}

for (const [name, [bytesOf, reason]] of Object.entries(faults))
  test(`${name} ends the connection`, (tools) =>
    withOddSite(tools, async ({ world, hub, odd, write }) => {
      const { connection } = odd
      write(bytesOf())
      await world.until(() => connection.isEnded && misbehaviourOf(hub), { withinMs: 5_000 })
      assert.match(misbehaviourOf(hub), new RegExp(`^link odd: .*${reason}`))
    }))

test('a frame that never ends is given up', (tools) =>
  withOddSite(tools, async ({ world, odd, write }) => {
    const { connection } = odd
    write(Buffer.from([1, 0, 0, 0]))
    for (const end = world.now + 120_000; !connection.isEnded && world.now < end; await world.sleep(1_000))
      write(Buffer.alloc(1))
    assert.ok(connection.isEnded)
  }))

for (const [name, bytes, reason] of [
  ['a batch', batchOf(Buffer.alloc(9)), 'has not logged in'],
  ['a large frame', Buffer.from([0, 1, 0, 0]), 'invalid length'],
  ['silence', Buffer.alloc(1), undefined],
])
  test(`before the login, ${name} ends the connection`, (tools) =>
    withOddSite(tools, async ({ world, hub, odd, write }) => {
      const first = odd.connection
      odd.onHello = () => write(bytes) ?? true
      first.end('the test has ended it')
      await world.until(() => odd.connection !== first)
      const { connection } = odd
      await world.until(() => connection.isEnded, { withinMs: limits.meshLinkLoginMs + 1_000 })
      if (reason !== undefined) assert.match(misbehaviourOf(hub), reason)
    }))

test.run()
