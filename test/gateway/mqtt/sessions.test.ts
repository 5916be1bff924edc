/** What a session keeps when its connection ends at an awkward moment. */

import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { anybody } from '../../../node/broker/permissions.ts'
import { addSeen } from '../../../node/messaging/subject/seen.ts'
import { Session } from '../../../node/messaging/subject/session.ts'
import { Publishers } from '../../../node/messaging/topic/publishers.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { clusterOf, durable } from './client.ts'

const test = suite('gateway/mqtt')
const slow = { deadlineMs: 90_000 }

test(
  'a stored QoS 2 id marks a repeat only for the same message, whether or not its topic is an alias',
  async ({ use }) => {
    const { connect } = await clusterOf(use, 1)
    const [first, receiver] = [await connect(0, durable('p')), await connect(0)]
    await receiver.subscribe('#')
    const packet = { cmd: 'publish', topic: 'a', payload: 'on', qos: 2 }
    const sendTogether = async (client, packets) => {
      client.socket.cork()
      for (const [at, fields] of packets.entries()) client.send({ ...packet, messageId: at + 1, ...fields })
      client.socket.uncork()
      for (const _ of packets) await client.next('pubrec')
    }
    const [define, aliased] = [{ properties: { topicAlias: 1 } }, { topic: '', properties: { topicAlias: 1 } }]
    const request = (id: string) => ({ topic: 'r', properties: { correlationData: Buffer.from(id) } })
    await sendTogether(first, [define, aliased, { ...define, topic: 'b' }, aliased, request('1'), request('2')])
    assert.equal(await receiver.take(6), ['a on', 'a on', 'b on', 'b on', 'r on', 'r on'])
    // The client reuses ids that it never released, which is how an outdated session looks to a peer.
    const second = await connect(0, durable('p'))
    await sendTogether(second, [{}, define, aliased, { topic: 'b' }, request('1'), request('3')])
    await second.publish('end', 'mark')
    assert.equal(await receiver.take(1), ['a on'])
    assert.equal(await receiver.take(2), ['r on', 'end mark'])
  },
  slow,
)

test(
  'a repeated QoS 2 message waits for its copies even if its peer has the first attempt, and arrives once',
  async ({ use }) => {
    const { connect } = await clusterOf(use, 2)
    const [first, other, receiver] = [await connect(0, durable('p')), await connect(0, durable('o')), await connect(1)]
    await receiver.subscribe('t')
    const { onConfirmed } = Publishers.prototype
    const restore = () => Object.assign(Publishers.prototype, { onConfirmed })
    const withheld = []
    use(() => void restore())
    Publishers.prototype.onConfirmed = function (peer, topic, ...rest) {
      const pass = () => onConfirmed.call(this, peer, topic, ...rest)
      if (topic.startsWith('$subjects.')) withheld.push(pass)
      else pass()
    }
    const packet = { cmd: 'publish', topic: 't', payload: 'one', qos: 2, messageId: 1 }
    first.send(packet)
    assert.equal(await receiver.take(1), ['t one'])
    // These messages make the subscriber forget the id of the first attempt.
    for (let id = 1; id <= limits.subjectDedupIdsMax; id++) other.send({ ...packet, payload: 'x', messageId: id })
    await receiver.take(limits.subjectDedupIdsMax)
    const second = await connect(0, durable('p'))
    second.send({ ...packet, dup: true })
    second.send({ cmd: 'publish', topic: 't', payload: 'mark', qos: 1, messageId: 2 })
    const confirming = second.next('pubrec')
    assert.equal(await Promise.race([confirming, receiver.take(1)]), ['t mark'])
    restore()
    for (const pass of withheld) pass()
    await confirming
  },
  slow,
)

test(
  'a client that exceeds the receive maximum is disconnected, and can then complete its messages one at a time',
  async ({ use }) => {
    const { connect } = await clusterOf(use, 1)
    const [first, receiver] = [await connect(0, durable('p')), await connect(0)]
    await receiver.subscribe('t')
    const last = first.connack.properties.receiveMaximum + 1
    const packetOf = (messageId: number) => ({ cmd: 'publish', topic: 't', payload: `${messageId}`, qos: 2, messageId })
    first.socket.cork()
    for (let id = 1; id <= last; id++) first.send(packetOf(id))
    first.socket.uncork()
    assert.is((await first.next('disconnect')).reasonCode, 0x93)
    const second = await connect(0, durable('p'))
    for (const messageId of [1, last]) {
      second.send(packetOf(messageId))
      await second.next('pubrec')
      second.send({ cmd: 'pubrel', messageId })
      await second.next('pubcomp')
    }
    assert.equal(
      await receiver.take(last),
      Array.from({ length: last }, (_, at) => `t ${at + 1}`),
    )
  },
  slow,
)

test(
  'a subscription with No Local does not get the will of its own client',
  async ({ use }) => {
    const { connect } = await clusterOf(use, 1)
    const first = await connect(0, { ...durable('d'), will: { topic: 't', payload: 'gone', qos: 1 } })
    const other = await connect(0)
    for (const client of [first, other]) await client.subscribe('t', { nl: true })
    first.close()
    assert.equal(await other.take(1), ['t gone'])
    await other.publish('t', 'mark')
    assert.equal(await (await connect(0, durable('d'))).take(1), ['t mark'])
  },
  slow,
)

test(
  'a peer that drains publishes the wills of its clients, and saves their progress',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use, 2)
    const device = await connect(0, { ...durable('d'), will: { topic: 'will', payload: 'gone', qos: 1, retain: true } })
    const other = await connect(1)
    await device.subscribe('t')
    await other.publish('t', 'one')
    assert.equal(await device.take(1), ['t one'])
    await device.ping()
    await peers[0].drain()
    const wills = await peers[1].subjects({ codec: 'text' }).retained('will')
    assert.equal(
      wills.map(({ value }) => value),
      ['gone'],
    )
    assert.is((await device.next('disconnect')).reasonCode, 0x8b)
    assert.is((await connect(0)).connack.reasonCode, 0x88)
    await other.publish('t', 'two')
    assert.equal(await (await connect(1, durable('d'))).take(1), ['t two'])
  },
  slow,
)

test(
  'a client that leaves while it receives retained values gets the rest when it returns',
  async ({ use }) => {
    const { connect } = await clusterOf(use, 2)
    const [sender, first] = [await connect(0), await connect(0, durable('d', { receiveMaximum: 1 }))]
    for (const name of ['a', 'b', 'c']) await sender.publish(`config/${name}`, name, { retain: true })
    await first.subscribe('config/#')
    await first.next('publish')
    await first.disconnect()
    await sender.publish('config/end', 'mark')
    const [second, got] = [await connect(1, durable('d')), new Set()]
    while (!got.has('config/end mark')) got.add((await second.take(1))[0])
    assert.equal([...got].sort(), ['config/a a', 'config/b b', 'config/c c', 'config/end mark'])
    await second.disconnect()
    await sender.publish('config/end', 'next')
    assert.equal(await (await connect(0, durable('d'))).take(1), ['config/end next'])
  },
  slow,
)

test(
  'a session resumes without a shared subscription that its user may no longer use, and keeps its messages',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use, 1)
    const { users } = peers[0]
    const all = { configure: '.*', write: '.*', read: '.*' }
    await users.add('ann', { password: 'secret' })
    await users.setRights('ann', '/', all)
    const login = { ...durable('d'), username: 'ann', password: Buffer.from('secret') }
    const first = await connect(0, login)
    await first.subscribe('$share/g/jobs')
    await first.disconnect()
    await until(async () => (await peers[0].subjects().subscribers())[0].peer === undefined)
    await users.setRights('ann', '/', { ...all, read: '^news$' })
    await peers[0].subjects().publish('jobs', 1)
    const second = await connect(0, login)
    assert.equal([await second.subscribe('news'), await second.subscribe('$share/g/jobs')], [1, 0x87])
    assert.equal(second.inbox, [])
    await users.setRights('ann', '/', all)
    await second.subscribe('$share/g/jobs')
    assert.equal(await second.take(1), ['jobs 1'])
  },
  slow,
)

test(
  'an application can publish the headers of a message again, and the copy is neither retained nor a duplicate',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use, 1)
    const subjects = peers[0].subjects({ codec: 'text' })
    const [sender, receiver] = [await connect(0, durable('p')), await connect(0)]
    await receiver.subscribe('#')
    await subjects.bind('work', 'in')
    await sender.publish('in', 'x', { qos: 2, retain: true })
    const [record] = await peers[0].queue('work', { codec: 'text' }).receive({ waitMs: 30_000 })
    await subjects.publish('out', record.value, { headers: record.headers })
    await subjects.publish('end', 'mark')
    assert.equal(await receiver.take(2), ['in x', 'out x'])
    assert.equal(
      (await subjects.retained('#')).map(({ subject, headers }) => [subject, headers]),
      [['in', {}]],
    )
  },
  slow,
)

for (const origin of ['this release', 'an earlier release'])
  test(
    `a shared subscription of ${origin} delivers a message however often its member disconnects`,
    async ({ use }) => {
      const { connect, peers } = await clusterOf(use, 1)
      const earlier = {
        kind: 'durable',
        rules: { deadLetter: 'drop', keepPlace: true },
        protocol: 'mqtt',
        settings: {},
      }
      if (origin !== 'this release') await peers[0].broker.enter(anybody, '/').queues.declare('$share/g/jobs', earlier)
      const first = await connect(0, durable('worker'))
      await first.subscribe('$share/g/jobs')
      await first.publish('jobs', 'job')
      await first.disconnect()
      for (let count = 0; count < 8; count++) {
        const worker = await connect(0, durable('worker'))
        assert.is(String((await worker.next('publish')).payload), 'job')
        await worker.disconnect()
      }
    },
    slow,
  )

test(
  'a takeover publishes a will without a delay, and a moving member keeps its shared subscription',
  async ({ use }) => {
    const { connect } = await clusterOf(use)
    const watcher = await connect(0)
    await watcher.subscribe('wills')
    for (const [id, willDelayInterval] of Object.entries({ delayed: 600, prompt: 0 })) {
      await connect(1, {
        ...durable(id),
        will: { topic: 'wills', payload: id, qos: 1, properties: { willDelayInterval } },
      })
      await connect(2, durable(id))
    }
    assert.equal(await watcher.take(1), ['wills prompt'])
    for (let round = 0; round < 6; round++) {
      const worker = await connect(round % 3, { clientId: 'worker' })
      assert.is(await worker.subscribe('$share/g/jobs'), 1)
      await watcher.publish('jobs', `${round}`)
      assert.equal(await worker.take(1), [`jobs ${round}`])
      worker.close()
    }
  },
  slow,
)

test('a ping overtakes subscriptions that wait, and these share their writes', async ({ use }) => {
  const client = await (await clusterOf(use, 1)).connect(0, { ...durable('hub'), keepalive: 60 })
  const [{ save }, disk] = [Session.prototype, Promise.withResolvers()]
  let writes = 0
  use(() => Object.assign(Session.prototype, { save }))
  Session.prototype.save = function () {
    writes++
    return disk.promise.then(() => save.call(this))
  }
  for (let id = 1; id <= 500; id++)
    client.send({ cmd: 'subscribe', messageId: id, subscriptions: [{ topic: `t/${id}`, qos: id % 3 }] })
  await client.ping()
  disk.resolve()
  for (let id = 1; id <= 500; id++) {
    const { messageId, granted } = await client.next('suback')
    assert.equal([messageId, granted], [id, [id % 3]])
  }
  assert.ok(writes <= 2, `${writes} writes`)
})

for (const cutMs of [1_000, 25_000])
  test(`a peer that is cut off for ${cutMs} ms retains the will only of a client that has not connected elsewhere`, () =>
    withMesh(3, async ({ world, hosts: [a, b, c] }) => {
      const goOnline = (host, name) =>
        on(host, async (peer) => {
          const will = { subject: { name, retain: true }, headers: {}, body: btoa('"offline"'), delayMs: 0 }
          const { session } = await peer.broker
            .enter(anybody, '/')
            .subjects.session(name, { hasRoom: () => false }, { will, takesOver: true, onLost() {} })
          await peer.subjects().publish(name, 'online', { retain: true })
          return session
        })
      await goOnline(c, 'stays')
      const sessions = [await goOnline(a, 'moves'), await goOnline(a, 'dies')]
      await world.sleep(20_000)
      cutOff(world, a)
      await goOnline(b, 'moves')
      const released = on(a, () => Promise.all(sessions.map((session) => session.release())))
      await world.sleep(cutMs)
      cutOff(world)
      await Promise.all([released, world.sleep(60_000)])
      for (const host of [a, b]) {
        const values = await on(host, async (peer) =>
          (await peer.subjects().retained('#')).map(({ subject, value }) => `${subject} ${value}`),
        )
        assert.equal(values.sort(), ['dies offline', 'moves online', 'stays online'])
      }
    }))

for (const [cutMs, expected] of [
  [45_000, ['cut-off']],
  [limits.willCutOffMs + 45_000, ['cut-off', 'majority']],
])
  test(`after a partition of ${cutMs} ms, exactly the clients whose will was published must connect again`, () =>
    withMesh(3, async ({ world, hosts: [a, b] }) => {
      const [wills, lost] = [[], []]
      for (const [name, host] of Object.entries({ 'cut-off': a, majority: b }))
        await on(host, async (peer) => {
          const will = { subject: { name, retain: true, qos: 1 }, headers: {}, body: btoa('0'), delayMs: 0 }
          const onLost = (reason) => lost.push(`${name} ${reason}`) && session.release()
          const { session } = await peer.broker
            .enter(anybody, '/')
            .subjects.session(name, { hasRoom: () => false }, { will, takesOver: true, onLost })
        })
      on(b, async (peer) => {
        for await (const { subject } of peer.subjects().subscribe('#')) wills.push(subject)
      }).catch(() => undefined)
      await world.sleep(20_000)
      cutOff(world, a)
      await world.sleep(cutMs)
      cutOff(world)
      await world.sleep(60_000)
      assert.equal([wills, lost.sort()], [expected, expected.map((name) => `${name} will-sent`)])
    }))

test('a subscriber drops a late original however many retries have followed its own, and skips no other', async ({
  use,
}) => {
  const { connect } = await clusterOf(use, 1)
  const { nextDedupId } = Session.prototype
  const ids = []
  use(() => void Object.assign(Session.prototype, { nextDedupId }))
  Session.prototype.nextDedupId = function () {
    return ids[ids.push(nextDedupId.call(this)) - 1]
  }
  const client = await connect(0, durable('p'))
  const count = 3 * limits.subjectDedupIdsMax
  for (let messageId = 1; messageId <= count; messageId++)
    client.send({ cmd: 'publish', topic: 't', payload: 'x', qos: 2, messageId })
  await until(() => ids.length === count)
  const [seen, missing] = [{ ids: [], retries: [] }, ids[20]]
  for (const id of ids) if (id !== missing) assert.ok(addSeen(seen, id, true))
  assert.equal(
    ids.filter((id) => addSeen(seen, id, false)),
    [missing],
  )
})

test.run()
