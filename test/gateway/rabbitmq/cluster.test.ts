/** RabbitMQ's statistics, rights and routing, with each client on another peer. */
import { isDeepStrictEqual } from 'node:util'
import { connect } from 'amqplib'
import * as assert from 'uvu/assert'
import { exportDefinitions, importDefinitions } from '../../../node/amqp.ts'
import { limits } from '../../../node/base/limits.ts'
import { friendly, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, endpointOf, received, refusalOf, textsOf } from '../amqp091/endpoint.ts'
import { apiOf } from './api.ts'

const test = suite('gateway')
const slow = { deadlineMs: 60_000 }
const everything = { configure: '.*', write: '.*', read: '.*' }
const as = (user) => ({ authorization: `Basic ${btoa(`${user}:${user}`)}` })

async function clusterOf(use) {
  const peers = await meshOf(use, 3)
  for (const peer of peers) await friendly(peer, 2)
  const ask = await apiOf(use, { peer: peers[2] })
  const [a, b] = [await endpointOf(use, peers[0]), await endpointOf(use, peers[1])]
  return { a, b, ask, get: async (path) => (await ask('GET', path))[1] }
}

function send(channel, exchange, key, text, options) {
  channel.publish(exchange, key, Buffer.from(text), options)
  return channel.waitForConfirms()
}

const countOf = async (channel, queue) => (await channel.checkQueue(queue)).messageCount

test(
  'the statistics count each message once, in every kind of queue and for every sender',
  async ({ use }) => {
    const { a, b, get } = await clusterOf(use)
    const [sender, worker] = [await channelTo(use, a), await channelTo(use, b)]
    await a.peer.queue('native').send(0)
    await sender.assertQueue('classic')
    await a.peer.queue('classic').send(0)
    await sender.assertQueue('brief', { durable: false, autoDelete: true })
    await send(sender, '', 'brief', '0')
    const queues = ['classic', 'native', 'brief']
    for (const queue of queues) await sender.bindQueue(queue, 'amq.fanout', '')
    for (const text of '123') await send(sender, 'amq.fanout', '', text)
    await send(sender, 'amq.direct', '', 'lost')
    await worker.prefetch(7)
    for (const queue of queues) {
      await until(() => worker.get(queue, { noAck: true }), 20_000)
      let seen = 0
      await worker.consume(queue, (message) => (++seen === 1 ? worker.nack(message) : seen < 4 && worker.ack(message)))
    }
    const stats = { publish: 4, deliver_get: 5, deliver: 4, get_no_ack: 1, redeliver: 1, ack: 2 }
    const columns = [
      'name,consumers,messages_ready,messages_unacknowledged',
      ...Object.keys(stats).map((name) => `message_stats.${name}`),
    ]
    const expected = queues.map((name) => ({
      name,
      consumers: 1,
      messages_ready: 0,
      messages_unacknowledged: 1,
      message_stats: stats,
    }))
    const list = () => get(`/queues/?columns=${columns}`)
    await until(async () => isDeepStrictEqual(await list(), expected), 15_000).catch(async () =>
      assert.equal(await list(), expected),
    )
    const {
      message_stats: { publish_in, publish_out },
    } = await get('/exchanges/%2F/amq.fanout')
    const { message_stats: all, object_totals: totals } = await get('/overview')
    assert.equal(
      [publish_in, publish_out, all.publish, all.drop_unroutable, all.ack, totals.channels],
      [3, 9, 5, 1, 6, 2],
    )
    assert.equal(
      (await get('/channels?sort=consumer_count&columns=confirm,prefetch_count,messages_unacknowledged'))[1],
      { confirm: true, prefetch_count: 7, messages_unacknowledged: 3 },
    )
    assert.equal(
      (await get('/queues/%2F/brief/bindings')).map(({ source }) => source),
      ['', 'amq.fanout'],
    )
    assert.is((await get('/queues/%2F/native')).consumer_details[0].channel_details.node, b.peer.id)
    const { leader, members, online } = await get('/queues/%2F/native')
    assert.equal([members.length, online, members.includes(leader)], [3, members, true])
    for (const { recv_oct, send_oct } of await get('/connections')) assert.ok(recv_oct > 200 && send_oct > 200)
    assert.equal(
      (await get('/nodes')).map(({ running, mem_used }) => running && mem_used > 0),
      [true, true, true],
    )
    assert.equal(await get('/aliveness-test/%2F'), { status: 'ok' })
    assert.is((await get('/health/checks/port-listener/1')).status, 'failed')
    await until(async () => {
      await send(sender, '', 'log', '4')
      return (await get('/queues/%2F/native')).message_stats.publish_details.rate > 0
    }, 20_000)

    const many = Math.ceil((3 * limits.inventoryPageBytes) / 300)
    await sender.assertQueue('own', { exclusive: true })
    for (let at = 0; at < many; at++) await sender.consume('own', () => undefined, { consumerTag: `${at}`.padEnd(200) })
    assert.is(new Set((await get('/consumers')).map(({ consumer_tag }) => consumer_tag)).size, many + 3)
  },
  slow,
)

test(
  'a local-random exchange gives each message to one queue, and never to a temporary queue of another peer',
  async ({ use }) => {
    const { a, b, get } = await clusterOf(use)
    const [here, there] = [await channelTo(use, a), await channelTo(use, b)]
    await here.assertExchange('calls', 'x-local-random')
    const bound = async (channel, name) => {
      const { queue } = await channel.assertQueue(name, { exclusive: name === '' })
      await channel.bindQueue(queue, 'calls', '')
      return async () => (await channel.checkQueue(queue)).messageCount
    }
    const remote = await bound(there, '')
    let returned = 0
    here.on('return', () => returned++)
    await send(here, 'calls', 'any', 'a', { mandatory: true })
    assert.is(returned, 1)
    const local = [await bound(here, ''), await bound(here, ''), await bound(there, 'durable')]
    for (let sent = 0; sent < 90; sent++) await send(here, 'calls', 'any', 'b', { CC: ['other'] })
    const counts = () => Promise.all(local.map((count) => count()))
    await until(async () => (await counts()).reduce((sum, count) => sum + count) === 90)
    assert.equal([(await counts()).includes(0), await remote()], [false, 0])
    assert.equal(await get('/exchanges/%2F/calls?columns=type'), { type: 'x-local-random' })
    await here.assertQueue('quorum', { arguments: { 'x-queue-type': 'quorum' } })
    for (const refused of [
      (channel) => channel.bindQueue('durable', 'calls', '1'),
      (channel) => channel.bindQueue('quorum', 'calls', ''),
      (channel) => channel.bindExchange('amq.fanout', 'calls', ''),
      (channel) => channel.assertExchange('calls', 'x-consistent-hash'),
    ])
      assert.match(await refusalOf(refused(await channelTo(use, a))), 'PRECONDITION_FAILED')
  },
  slow,
)

test(
  'a delayed exchange routes each message when it is due, even if its first peer is gone',
  async ({ use }) => {
    const { a, b, get } = await clusterOf(use)
    const [sender, worker] = [await channelTo(use, a), await channelTo(use, b)]
    const given = { 'x-delayed-type': 'topic' }
    await sender.assertExchange('later', 'x-delayed-message', { arguments: given })
    await sender.assertQueue('jobs')
    await sender.bindQueue('jobs', 'later', 'job.*')
    await sender.bindExchange('later', 'amq.fanout', '')
    const delayed = (ms) => ({ headers: { 'x-delay': ms } })
    await send(sender, 'later', 'job.a', 'longest', delayed(limits.exchangeDelayMsMax))
    for (const ms of [limits.exchangeDelayMsMax + 1, -1]) await send(sender, 'later', 'job.a', 'now', delayed(ms))
    assert.equal(textsOf(await received(worker, 'jobs', 2)), ['now', 'now'])
    const sentAt = Date.now()
    for (const text of 'abcd') sender.publish('later', 'job.a', Buffer.from(text), delayed(1_000))
    await send(sender, 'amq.fanout', 'job.b', 'e', delayed('1000'))
    const got = []
    await worker.consume('jobs', ({ content }) => got.push([String(content), Date.now() - sentAt >= 1_000]))
    await a.peer.drain()
    await a.peer.close()
    await until(() => got.length >= 5, 40_000)
    assert.equal(
      got.sort(),
      Array.from('abcde', (text) => [text, true]),
    )
    assert.equal(await get('/exchanges/%2F/later?columns=type,arguments'), {
      type: 'x-delayed-message',
      arguments: given,
    })
    assert.match(await refusalOf(worker.assertExchange('later', 'topic')), "inequivalent arg 'type'")
  },
  slow,
)

test(
  'a delayed exchange delays a dead letter once, and a full queue holds up no other queue',
  async ({ use }) => {
    const { a, b } = await clusterOf(use)
    const [sender, worker] = [await channelTo(use, a), await channelTo(use, b)]
    await sender.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } })
    const full = { 'x-max-length': 1, 'x-overflow': 'reject-publish' }
    const queues = { again: {}, full, quorum: { ...full, 'x-queue-type': 'quorum' } }
    for (const [queue, given] of Object.entries(queues)) {
      await sender.assertQueue(queue, { arguments: given })
      await sender.bindQueue(queue, 'later', '')
      if (queue !== 'again') await send(sender, '', queue, 'first')
    }
    await sender.assertQueue('jobs', { deadLetterExchange: 'later' })
    await send(sender, '', 'jobs', 'job', { headers: { 'x-delay': 1_000 } })
    const [job] = await received(worker, 'jobs', 1)
    const rejectedAt = Date.now()
    worker.reject(job, false)
    const [{ properties }] = await received(worker, 'again', 1)
    assert.ok(Date.now() - rejectedAt >= 1_000)
    assert.equal([properties.headers['x-delay'], properties.headers['x-first-death-queue']], [-1_000, 'jobs'])
    for (const queue of ['full', 'quorum']) assert.equal(textsOf(await received(worker, queue, 2)), ['first', 'job'])
  },
  slow,
)

test(
  'a consumer gets messages only while the consumers with a higher priority are full',
  async ({ use }) => {
    const { a, b } = await clusterOf(use)
    for (const [at, [high, low]] of [
      [5, 0],
      [0, -1],
    ].entries()) {
      const [first, second, queue] = [await channelTo(use, a), await channelTo(use, b), `jobs${at}`]
      const [held, others] = [[], []]
      await second.assertQueue(queue)
      await first.prefetch(10)
      await second.consume(queue, (message) => others.push(message), { priority: low, noAck: true })
      await first.consume(queue, (message) => held.push(message), { priority: high })
      const sendAll = async (count) => {
        const before = held.length + others.length
        for (let i = 0; i < count; i++) await send(second, '', queue, 'job')
        await until(() => held.length + others.length === before + count, 30_000)
      }
      await first.checkQueue(queue)
      await sendAll(9)
      assert.is(others.length, 0)
      await sendAll(11)
      assert.equal([held.length, others.length], [10, 10])
      first.ackAll()
      await first.close()
      await sendAll(5)
      assert.is(others.length, 15)
    }
  },
  slow,
)

test(
  'a named queue without `durable` is an ordinary queue, unless its arguments bound it',
  async ({ use }) => {
    const { a, b, get } = await clusterOf(use)
    const sender = await channelTo(use, a)
    const given = { plain: {}, short: { maxLength: 5 }, now: { messageTtl: 0 }, own: { autoDelete: true } }
    for (const [queue, options] of Object.entries(given))
      await sender.assertQueue(queue, { durable: false, ...options })
    assert.equal(
      (await a.peer.queues()).map(({ name }) => name),
      ['plain'],
    )
    await send(sender, '', 'plain', '7')
    assert.match(await refusalOf(sender.assertQueue('plain')), "inequivalent arg 'durable'")
    assert.is((await get('/queues/%2F/plain')).durable, false)
    assert.equal((await get('/definitions')).queues, [])
    await a.peer.close()
    assert.is((await b.peer.queue('plain').receive({ waitMs: 30_000 }))[0]?.value, 7)
  },
  slow,
)

test(
  'a peer that does not store a queue lists its messages too',
  async ({ use }) => {
    const peers = await meshOf(use, 4)
    for (const peer of peers) await friendly(peer, 3)
    // Each peer stores about three quarters of the queues, chosen by chance, and must lack one.
    const names = [...'abcdefghijklmnopqrstuvwxyz']
    for (const name of names) await peers[0].queue(name).send(0)
    const ask = await apiOf(use, { peer: peers[2] })
    await until(async () => (await peers[2].queues()).length === names.length)
    const counts = async () => (await ask('GET', '/queues'))[1].map(({ messages }) => messages).join('')
    await until(async () => (await counts()) === '1'.repeat(names.length), 20_000)
  },
  slow,
)

test(
  'bindings with different arguments are different bindings',
  async ({ use }) => {
    const { a, b } = await clusterOf(use)
    const [owner, channel] = [await channelTo(use, a), await channelTo(use, b)]
    const all = [{ x: 1, y: 2 }, {}, { x: 2 }]
    const routes = async (queue) => {
      await send(channel, 'amq.direct', queue, 'a')
      return (await channel.purgeQueue(queue)).messageCount
    }
    for (const queue of ['durable', 'brief']) {
      await owner.assertQueue(queue, { durable: queue === 'durable', autoDelete: queue === 'brief' })
      for (const given of all) await channel.bindQueue(queue, 'amq.direct', queue, given)
      for (const given of [{ y: 2, x: 1 }, { x: 2 }, {}]) {
        assert.is(await routes(queue), 1)
        await channel.unbindQueue(queue, 'amq.direct', queue, given)
      }
      assert.is(await routes(queue), 0)
    }
    // The JavaScript API has no arguments, and stores a binding as released versions did.
    await b.peer.queue('durable').bind('amq.direct', { route: 'durable' })
    await channel.unbindQueue('durable', 'amq.direct', 'durable', { x: 1 })
    assert.is(await routes('durable'), 0)
    await channel.bindQueue('durable', 'amq.direct', 'durable', { x: 1 })
    await b.peer.queue('durable').unbind('amq.direct', { route: 'durable' })
    assert.is(await routes('durable'), 0)
  },
  slow,
)

test(
  'a queue on a log prefers the consumer with the higher priority',
  async ({ use }) => {
    const { a, b } = await clusterOf(use)
    const [low, high] = [await channelTo(use, a), await channelTo(use, b)]
    await high.prefetch(3)
    for (const singleActive of [false, true]) {
      const [queue, got] = [`jobs-${singleActive}`, []]
      await a.peer.queue(queue).configure({ singleActive })
      await low.consume(queue, () => got.push('low'))
      await high.consume(queue, () => got.push('high'), { priority: 5 })
      await high.checkQueue(queue)
      for (const text of 'abcd') low.sendToQueue(queue, Buffer.from(text))
      await low.waitForConfirms()
      await until(() => got.length >= (singleActive ? 3 : 4), 20_000)
      assert.equal(
        [got.sort().join(), await countOf(low, queue)],
        singleActive ? ['high,high,high', 1] : ['high,high,high,low', 0],
      )
    }
  },
  slow,
)

test("a policy applies to its kind of queue, raises the default delivery limit, and yields to the operator's", async ({
  use,
}) => {
  const endpoint = await endpointOf(use)
  const [ask, channel] = [await apiOf(use, endpoint), await channelTo(use, endpoint)]
  for (const type of ['classic', 'quorum']) await channel.assertQueue(type, { arguments: { 'x-queue-type': type } })
  const put = (path, target, definition) => ask('PUT', path, { pattern: '', 'apply-to': target, definition })
  const limitsOf = async () =>
    (await endpoint.peer.queues()).map(({ settings }) => [settings.maxLength, settings.maxReceives])
  await put('/policies/%2F/a', 'exchanges', { 'max-length': 1 })
  await put('/policies/%2F/p', 'queues', { 'max-length': 2 })
  await put('/policies/%2F/p', 'quorum_queues', { 'max-length': 5, 'delivery-limit': 50 })
  assert.equal(await limitsOf(), [
    [undefined, 0],
    [5, 51],
  ])
  await put('/operator-policies/%2F/p', 'queues', { 'max-length': 7, 'delivery-limit': 30 })
  assert.equal(await limitsOf(), [
    [7, 31],
    [5, 31],
  ])
  const [definitions, peer] = [await exportDefinitions(endpoint), await peerOf(use)]
  assert.equal((await importDefinitions({ peer, definitions })).skipped, [])
  assert.equal(await exportDefinitions({ peer }), definitions)
  await ask('DELETE', '/operator-policies/%2F/p')
  await put('/policies/%2F/p', 'quorum_queues', { 'delivery-limit': -1 })
  assert.equal(await limitsOf(), [
    [undefined, 0],
    [undefined, 0],
  ])
})

test(
  'tags, topic permissions and limits of users hold on all peers',
  async ({ use }) => {
    const { a, b, ask, get } = await clusterOf(use)
    const tags = {
      guest: 'administrator',
      ann: 'management',
      eye: 'monitoring',
      pol: 'policymaker,impersonator',
      bob: '',
    }
    const routes = { user: 'ann', vhost: '/', exchange: 'amq.topic', write: '^{username}\\.', read: '^news\\.' }
    const [, { skipped }] = await ask('POST', '/definitions', {
      users: Object.entries(tags).map(([name, tags]) => ({ name, password: name, tags })),
      permissions: ['guest', 'ann', 'pol', 'bob'].map((user) => ({ user, ...everything })),
      topic_permissions: [routes, { ...routes, user: 'bob', write: '(' }],
      queues: [{ name: 'jobs' }, { name: 'secret', vhost: 'other' }],
    })
    assert.equal(
      skipped.map(({ what, name }) => `${what} ${name}`),
      ['topic permission bob'],
    )
    const policy = { pattern: 'x', definition: { 'max-length': 1 } }
    for (const [allowed, method, path, body] of [
      ['guest,ann,pol', 'GET', '/queues/%2F/jobs'],
      ['guest', 'GET', '/queues/other'],
      ['guest,eye', 'GET', '/nodes'],
      ['guest,ann,pol', 'POST', '/queues/%2F/jobs/get', {}],
      ['guest,pol', 'PUT', '/policies/%2F/p', policy],
      ['guest', 'PUT', '/operator-policies/%2F/p', policy],
      ['guest', 'GET', '/users'],
      ['guest', 'GET', '/definitions'],
    ]) {
      const admitted = []
      for (const user of Object.keys(tags)) if ((await ask(method, path, body, as(user)))[0] < 300) admitted.push(user)
      assert.is(admitted.join(), allowed, path)
    }
    assert.equal((await ask('GET', '/queues?columns=name', undefined, as('ann')))[1], [{ name: 'jobs' }])

    const namesFor = async (user, list) => (await ask('GET', list, undefined, as(user)))[1].map(({ name }) => name)
    assert.equal([await namesFor('eye', '/queues'), await namesFor('eye', '/vhosts')], [[], ['/', 'other']])

    const logIn = async (user, { server } = a) => {
      const connection = await connect(server.endpoint.replace('//', `//${user}:${user}@`))
      use(() => connection.close().catch(() => undefined))
      return connection.on('error', () => undefined)
    }
    const may = async (connection, act) =>
      act((await connection.createConfirmChannel()).on('error', () => undefined)).then(
        () => true,
        () => false,
      )
    const publishing = (key, options) => (channel) => send(channel, 'amq.topic', key, 'a', options)
    const binding = (key) => (channel) => channel.bindQueue('jobs', 'amq.topic', key)
    const ann = await logIn('ann')
    const acts = [
      publishing('ann.x'),
      binding('news.#'),
      publishing('bob.x'),
      publishing('ann.x', { CC: 'bob.x' }),
      binding('#'),
      (channel) => channel.bindExchange('amq.fanout', 'amq.topic', '#'),
    ]
    for (const [at, act] of acts.entries()) assert.is(await may(ann, act), at < 2, String(at))
    assert.not(await may(await logIn('bob'), publishing('bob.x')))
    assert.ok(await may(await logIn('pol'), publishing('any', { userId: 'ann' })))
    assert.is((await ask('DELETE', '/connections/username/ann', undefined, as('eye')))[0], 401)
    await ask('DELETE', '/topic-permissions/%2F/ann')
    assert.ok(await may(ann, publishing('bob.x')))

    await Promise.all([
      ask('PUT', '/user-limits/ann/max-connections', { value: 2 }),
      ask('PUT', '/user-limits/ann/max-channels', { value: 4 }),
    ])
    const second = await logIn('ann', b)
    await refusalOf(logIn('ann', b))
    await second.createChannel()
    await refusalOf(second.createChannel())
    await ask('DELETE', '/users/ann')
    await a.peer.users.add('ann')
    assert.equal(await get('/users/ann?columns=tags,limits'), { tags: [], limits: {} })
  },
  slow,
)

test.run()
