import { connect as connectAmqp } from 'amqplib'
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { unpackHeaders } from '../../../node/base/wire/pack.ts'
import { Access } from '../../../node/gateway/access.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { connectPeer, limits, startGateway } from '../../../node/index.ts'
import { eventsOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { PulsarClient } from '../pulsar/client.ts'
import { StompClient } from '../stomp/client.ts'
import { amazonOf, arnOf, ask, everything, outcomeOf, queueNamesOf, redriveTo, start } from './tools.ts'

const test = suite('gateway/guard/rights')
const own = { configure: '^ann-', write: '^ann-', read: '^ann-' }
const jobs = { queues: [{ name: 'jobs' }], exchanges: [{ name: 'all', type: 'fanout' }] }
const deadFrom = (topic) => ({ 'grapevine-dead-topic': topic, 'grapevine-dead-group': '_queue' })

test('a commit, a schedule and a binding create a queue only with the permission and within the quota', async ({
  use,
}) => {
  const { peer, post } = await start(
    use,
    { ann: { write: '.*', read: '.*' }, bob: everything },
    { ...jobs, logs: [{ name: 'events' }] },
  )
  // The topic takes one place of the quota.
  await peer.topic('news').publish(1)
  let maxQueues = 2
  for (const [path, body] of [
    ['commit', { send: [{ queue: 'a', value: '' }] }],
    ['schedule/add', { message: { queue: 'b', value: '' }, schedule: { delayMs: 1 } }],
    ['exchange/bind', { exchange: 'all', to: 'queue', name: 'c' }],
    ['subject/bind', { queue: 'd', filter: 'a' }],
    ['log/bind', { log: 'events', queue: 'e' }],
    ['group/seek', { topic: 'news', group: 'readers', options: { deadLetter: 'g' }, to: 'latest' }],
  ]) {
    await peer.users.setQuota('/', { maxQueues })
    assert.is((await post('bob', path, body)).status, 507, path)
    await peer.users.setQuota('/', { maxQueues: ++maxQueues })
    assert.is((await post('ann', path, body)).status, 403, path)
    assert.is((await post('bob', path, body)).status, 200, path)
    await until(async () => (await queueNamesOf(peer)).length === maxQueues - 1, 10_000, path)
    assert.is((await post('ann', path, body)).status, 200, `${path}, once the queue exists`)
  }
})

test('a flow and a job need the permissions for each queue that they touch', async ({ use }) => {
  const { peer, post } = await start(use, { ann: own }, jobs)
  const parentOf = (child) => ({ queue: 'ann-jobs', value: '', children: [child] })
  const commit = async (child) => (await post('ann', 'commit', { send: [parentOf(parentOf(child))] })).status
  assert.is(await commit({ queue: 'jobs', value: '' }), 403)
  assert.is(await commit({ queue: 'ann-jobs', value: 'not base64' }), 400)
  assert.is(await commit({ queue: 'ann-jobs', value: '' }), 200)
  assert.is((await peer.queue('jobs').stats()).records, 0)
  for (const path of ['job', 'job/children', 'job/cancel', 'job/retry'])
    assert.is((await post('ann', `queue/${path}`, { queue: 'jobs', options: {}, id: 'a' })).status, 403, path)
})

test('a user can cancel only their own schedules', async ({ use }) => {
  const { post } = await start(use, { ann: everything, bob: everything }, jobs)
  await post('ann', 'schedule/add', { message: { queue: 'jobs', value: '' }, schedule: { name: 'a', delayMs: 1e9 } })
  assert.match((await post('bob', 'schedule/cancel', { id: 'a' })).text, 'false')
  assert.match((await post('ann', 'schedule/cancel', { id: 'a' })).text, 'true')
})

test('the last place of a quota takes one queue, also from one commit or from concurrent requests', async ({ use }) => {
  const { peer, post, listen } = await start(use, { ann: everything })
  await peer.users.setQuota('/', { maxQueues: 1 })
  const send = [...'abc'].map((queue) => ({ queue, value: '' }))
  assert.is((await post('ann', 'commit', { send })).status, 507)
  const { sqs } = amazonOf(use, await listen('sqs'), 'ann')
  await Promise.all([...'def'].map((QueueName) => outcomeOf(sqs.createQueue({ QueueName }))))
  assert.is((await queueNamesOf(peer)).length, 1)
})

test('dead letters and alternate exchanges cannot carry away what the user may not read', async ({ use }) => {
  const { post } = await start(use, { ann: { ...everything, read: '^ann-|^.share' } }, jobs)
  for (const [path, body] of [
    ['queue/stats', { queue: 'jobs', options: { deadLetter: 'ann-copy' } }],
    ['queue/configure', { queue: 'jobs', options: {}, change: { deadLetterExchange: 'all' } }],
    ['exchange/configure', { exchange: 'all', settings: { alternate: 'ann-copy' } }],
    ['queue/browse', { queue: 'vhost-_2f._24share_2fa_2f_23', options: {} }],
  ])
    assert.match((await post('ann', path, body)).text, 'needs the permission read', path)
})

test('a Pulsar topic is created on first use only with the permission configure', async ({ use }) => {
  const { listen } = await start(use, { ann: { ...own, write: '.*' } })
  const client = await PulsarClient.open(use, (await listen('pulsar')).address, { token: 'ann:secret' })
  assert.match(await outcomeOf(client.producer('news')), 'AuthorizationError')
  await client.producer('ann-news')
})

test('messages for subjects that share a request keep their order, and fail one by one', async ({ use }) => {
  const { peer, gateway } = await start(use, { ann: { ...everything, write: '^(?!secret)' } }, jobs)
  await peer.subjects().bind('jobs', '#')
  const client = use(await connectPeer({ api: gateway.address, user: 'ann', password: 'secret' }))
  const subjects = client.subjects()
  const publishAll = (messages) => Promise.all(messages.map((each) => outcomeOf(subjects.publish(...each))))
  const huge = { headers: { large: 'x'.repeat(limits.headerBytesMax) } }
  const refused = await publishAll([
    ['a', 1],
    ['b', 2],
    ['secret', 0],
    ['a', 3],
  ])
  const failed = await publishAll([
    ['a', 4],
    ['b', 5],
    ['a', 0, huge],
    ['b', 6],
  ])
  for (const outcomes of [refused, failed])
    assert.equal(
      outcomes.map((each) => each === 'accepted'),
      [true, true, false, true],
      outcomes.join(),
    )
  for (const [value, options] of [[0, huge], ['x'.repeat(limits.recordBytesMax - 2)]])
    assert.is(await subjects.publish('a', value, options).catch(({ code }) => code), 'RecordTooLarge')
  const many = Array.from({ length: 2 * limits.apiSubjectMessagesMax }, (_, at) => 7 + at)
  await publishAll(many.map((value) => ['a', value]))
  const values = []
  for await (const record of peer.queue('jobs').consume({ concurrency: 1_000 })) {
    record.ack().catch(() => undefined)
    if (values.push(record.value) === 6 + many.length) break
  }
  assert.equal(values, [1, 2, 3, 4, 5, 6, ...many])
})

test("a user's messages lose the headers that the peer trusts, on every way into a queue", async ({ use }) => {
  const { peer, post, gateway } = await start(use, { ann: everything }, { ...jobs, logs: [{ name: 'events' }] })
  await peer.queue('jobs').bind('all')
  await peer.subjects().bind('jobs', 'a')
  const names = ['dead-topic', 'earlier-grapevine-dead-topic', 'more-routes', 'subject', 'for', 'copy-of']
  const headers = { ...Object.fromEntries(names.map((name) => [`grapevine-${name}`, 'forged'])), kept: 'yes' }
  const message = { queue: 'jobs', value: 'MQ==', headers }
  await post('ann', 'records', { topic: 'jobs', value: '1', headers })
  await post('ann', 'queue/send', { ...message, options: {} })
  await post('ann', 'commit', { send: [message, { ...message, children: [message] }] })
  await post('ann', 'schedule/add', { message, schedule: { delayMs: 1 } })
  await post('ann', 'exchange/publish', { exchange: 'all', value: '1', options: { headers } })
  await post('ann', 'subject/publish', { subject: 'a', value: '1', headers })
  const client = use(await connectPeer({ api: gateway.address, user: 'ann', password: 'secret' }))
  await client.topic('jobs').publish(1, { headers })
  await client.subjects().publish('a', 1, { headers })
  await client.log('events').append(1, { headers })
  for await (const record of client
    .log('events')
    .group('readers', { from: 'earliest', deadLetter: 'jobs' })
    .consume()) {
    await record.reject()
    break
  }
  const queue = peer.queue('jobs', { codec: 'bytes' })
  await until(async () => (await queue.browse()).length === 11)
  for (const { headers } of await queue.browse()) {
    assert.not.match(JSON.stringify(headers), 'forged')
    assert.is(headers.kept, 'yes')
  }
})

test("packed headers cannot hide one of Grapevine's own", () => {
  // The packed form of `grapevine-for: x` and `a: b`.
  assert.equal(unpackHeaders({ 'grapevine-headers': 'TpSo878tjk6e0G9lW;;FB\\ZMIAsClbCfCT*W1ILj(CC1)' }), { a: 'b' })
})

test('a token that is sent as the name of a user is not logged', async ({ use }) => {
  const { peer, post, gateway } = await start(use, {})
  const events = eventsOf(peer)
  assert.is((await post(gateway.token, 'link')).status, 401)
  assert.is((await until(() => events.find(({ type }) => type === 'login-refused'))).user, '')
})

test('a move task neither writes to nor reads from a queue that a forged dead letter names', async ({ use }) => {
  const { peer, listen } = await start(use, { ann: own })
  const { sqs } = amazonOf(use, await listen('sqs'), 'ann')
  const SourceArn = arnOf('ann-dead')
  await sqs.createQueue({ QueueName: 'ann-dead' })
  await sqs.createQueue({ QueueName: 'ann-jobs', Attributes: redriveTo('ann-dead') })
  const victims = ['vhost-shop.ann-orders', 'orders'].map((name) => peer.queue(name))
  // An earlier release has let these headers in. An empty value makes a redrive fetch the original.
  const dead = peer.topic('ann-dead', { codec: 'text' })
  for (const queue of victims) {
    await queue.send('private')
    const [{ feed, index }] = await queue.browse()
    await dead.publish('', {
      headers: { ...deadFrom(queue.name), 'grapevine-dead-feed': feed, 'grapevine-dead-index': `${index}` },
    })
  }
  await dead.publish('"own"', { headers: deadFrom('ann-jobs') })
  for (const DestinationArn of [undefined, arnOf('ann-jobs')]) {
    await sqs.startMessageMoveTask({ SourceArn, DestinationArn })
    await until(async () => (await sqs.listMessageMoveTasks({ SourceArn })).Results[0].Status === 'FAILED')
  }
  for (const queue of victims) assert.is((await queue.browse()).length, 1)
  assert.equal(
    (await peer.queue('ann-jobs').browse()).map(({ value }) => value),
    ['own'],
  )
})

test('a long poll, a request and a schedule end when their user has lost the permission', async ({ use }) => {
  const { peer, post } = await start(use, { ann: everything }, jobs)
  const events = eventsOf(peer)
  await post('ann', 'schedule/add', { message: { queue: 'ticks', value: '' }, schedule: { periodMs: 100, repeat: -1 } })
  const polled = post('ann', 'queue/receive', { queue: 'jobs', options: {}, max: 1, waitMs: 20_000 })
  await until(async () => JSON.stringify((await peer.status()).serves).includes('queue/receive'))
  await use(peer.topic('questions').respond(() => peer.users.setRights('ann', '/', own))).ready
  assert.is((await post('ann', 'request', { topic: 'questions', value: 'MQ==' })).status, 403)
  await peer.queue('jobs').send('private')
  assert.is((await polled).status, 403)
  assert.is((await peer.queue('jobs').receive({ waitMs: 20_000 }))[0].attempt, 1)
  await until(() => events.some(({ protocol }) => protocol === 'schedule'))
  await until(async () => (await peer.schedules.list()).length === 0)
})

test('a client on another address, or behind a proxy, cannot use the logged link or guess the token', async ({
  use,
}) => {
  let origin = ''
  const routes = (app) =>
    app.server.on('connection', (socket) => Object.defineProperty(socket, 'remoteAddress', { get: () => origin }))
  const gateway = use(await startGateway({ peer: await peerOf(use), plain: true, routes }))
  const post = async (path, body, more = {}) => {
    const headers = { 'content-type': 'application/json', authorization: 'Bearer wrong', ...more }
    return (
      await fetch(`http://${gateway.address}/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
    ).status
  }
  const word = gateway.link().split('#')[1]
  for (const [address, headers] of [
    ['192.0.2.1', { 'x-forwarded-for': '127.0.0.1' }],
    ['192.0.2.2'],
    ['127.0.0.1', { 'x-forwarded-for': '192.0.2.1' }],
  ]) {
    origin = address
    assert.is(await post('session', { word }, headers), 401)
    assert.is(await post('session', { word: gateway.link({ anywhere: true }).split('#')[1] }, headers), 200)
    for (let at = 0; at < limits.loginFailuresMax; at++) await post('link', {}, headers)
    assert.is(await post('link', {}, headers), 429)
  }
  assert.is(await post('session', { word }), 200)
})

test('guest signs requests only over loopback, and no-admin takes the administration from --user', async ({ use }) => {
  const { peer, listen } = await start(use, { guest: everything })
  const access = await Access.open('SQS', { listen: '127.0.0.1:0' }, brokerOf(peer, 'sqs'))
  use(() => access.close())
  assert.equal(
    ['::ffff:127.0.0.1', '192.0.2.1'].map((address) => access.userOf('guest', address)?.name),
    ['guest', undefined],
  )
  for (const [protocol, route] of [
    ['rabbitmq-api', 'GET /api/users'],
    ['pulsar-admin', 'GET /admin/v2/tenants'],
  ])
    for (const noAdmin of [false, true]) {
      const { endpoint } = await listen(protocol, { users: { shop: 'secret' }, noAdmin })
      assert.is((await ask(endpoint, 'shop', route)).status, noAdmin ? 401 : 200, route)
    }
})

test("a forbidden topic does not fail a client's later publishes to other topics", async ({ use }) => {
  const { gateway } = await start(use, { ann: own })
  const client = use(await connectPeer({ api: gateway.address, user: 'ann', password: 'secret' }))
  assert.match(await client.topic('secret').publish(1).catch(String), 'permission')
  for (let at = 0; at < 8; at++) await client.topic(`ann-${at}`).publish(1)
})

test("a user neither resumes nor deletes another user's MQTT session on forbidden subjects", async ({ use }) => {
  const { listen } = await start(use, { ann: own, bob: everything })
  const { endpoint } = await listen('mqtt')
  const connect = (username, clean = false) =>
    connectAsync(endpoint, { username, password: 'secret', clientId: 'one', clean, reconnectPeriod: 0 })
  const bob = await connect('bob')
  await bob.subscribeAsync('secret/#', { qos: 1 })
  await bob.endAsync()
  for (const clean of [false, true]) assert.match(await connect('ann', clean).catch(String), 'Not authorized')
  const again = await connect('bob')
  use(() => again.endAsync())
  assert.ok(again.connackPacket.sessionPresent)
})

test("a client's send creates a queue only with the permission and within the quota", async ({ use }) => {
  const { peer, gateway } = await start(use, { ann: { ...own, write: '.*' } }, jobs)
  const client = use(await connectPeer({ api: gateway.address, user: 'ann', password: 'secret' }))
  await peer.users.setQuota('/', { maxQueues: 1 })
  for (const [name, why] of Object.entries({ other: 'permission configure', 'ann-new': 'quota' })) {
    const send = () => outcomeOf(client.queue(name).send(0))
    for (const outcome of [...(await Promise.all([send(), send()])), await send()]) assert.match(outcome, why)
    assert.not.ok((await peer.topics()).some((topic) => topic.name === name))
  }
  await peer.queue('jobs').delete()
  await peer.queue('ann-new').send(0)
  await peer.queue('ann-new').delete()
  await client.queue('ann-new').send(1)
  assert.equal(await queueNamesOf(peer), ['ann-new'])
})

test("a client's send applies or refuses deadLetter, keeps its order, and finishes in a drain", async ({ use }) => {
  const { peer, gateway } = await start(use, { ann: { ...own, write: '.*' } })
  const client = use(await connectPeer({ api: gateway.address, user: 'ann', password: 'secret' }))
  await peer.queue('jobs', { deadLetter: 'failed' }).stats()
  await client.queue('jobs', { deadLetter: 'failed' }).send(1)
  assert.match(await outcomeOf(client.queue('jobs', { deadLetter: 'ann-dead' }).send(2)), 'permission configure')
  const sent = [{ deadLetter: 'ann-dead' }, {}, {}].map((options, at) => client.queue('ann-jobs', options).send(at))
  await client.drain()
  await Promise.all([client.close(), ...sent])
  const queue = peer.queue('ann-jobs')
  assert.is((await queue.stats()).settings.deadLetter, 'ann-dead')
  assert.is((await queue.browse()).map(({ value }) => value).join(), '0,1,2')
})

test('AMQP and STOMP name the missing permission', async ({ use }) => {
  const { listen } = await start(use, { ann: { write: '.*' } }, jobs)
  const amqp = await connectAmqp(`amqp://ann:secret@${(await listen('amqp')).address}`)
  use(() => amqp.close())
  const channel = (await amqp.createChannel()).on('error', () => {})
  assert.match(await outcomeOf(channel.get('jobs')), "read access to queue 'jobs' in vhost '/' refused for user 'ann'")
  const stomp = await StompClient.to(use, await listen('stomp'), { login: 'ann', passcode: 'secret' })
  assert.match(await outcomeOf(stomp.ask('SEND', { destination: '/queue/new' })), 'ann needs the permission configure')
})

test('a move task fails when its user loses a permission, and leaves the remaining messages', async ({ use }) => {
  const { peer, listen } = await start(use, { ann: own })
  const { sqs } = amazonOf(use, await listen('sqs'), 'ann')
  const [SourceArn, DestinationArn] = [arnOf('ann-dead'), arnOf('ann-jobs')]
  await sqs.createQueue({ QueueName: 'ann-dead' })
  await sqs.createQueue({ QueueName: 'ann-jobs', Attributes: redriveTo('ann-dead') })
  await Promise.all(Array.from({ length: 30 }, (_, at) => peer.queue('ann-dead').send(at)))
  await sqs.startMessageMoveTask({ SourceArn, DestinationArn, MaxNumberOfMessagesPerSecond: 1 })
  await peer.users.setRights('ann', '/', { ...own, write: '' })
  const task = await until(async () =>
    (await sqs.listMessageMoveTasks({ SourceArn })).Results.find(({ Status }) => Status === 'FAILED'),
  )
  assert.match(task.FailureReason, 'AccessDenied')
  assert.is((await peer.queue('ann-dead').browse()).length, 30 - task.ApproximateNumberOfMessagesMoved)
})

test.run()
