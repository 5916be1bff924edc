/** An operator's slip loses nothing, and the API says what has happened. */
import amqp from 'amqplib'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { connectPeer } from '../../node/index.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { ask, everything, queueNamesOf, start } from './guard/tools.ts'

const test = suite('gateway/slips')
const upTo = (count) => Array.from({ length: count }, (_, at) => at)
const valuesIn = async (queue) => (await queue.browse({ max: 1_000 })).map(({ value }) => value)

/** `call` and `get` ask as an administrator, and resolve with the answer. */
async function open(use, rights = {}, options = {}) {
  const started = await start(use, { ann: everything, ...rights }, {}, options)
  const { peer, base, listen } = started
  await peer.users.add('boss', { password: 'secret', administrator: true })
  const answer = async (route, input) => JSON.parse((await ask(base, 'boss', route, input)).text)
  const channel = async () => {
    const connection = await amqp.connect(`amqp://ann:secret@${(await listen('amqp')).address}`)
    connection.on('error', () => undefined)
    use(() => connection.close().catch(() => undefined))
    return connection.createConfirmChannel()
  }
  return {
    ...started,
    channel,
    call: (path, body) => answer(`POST /v1/${path}`, body),
    onQueue: (path, queue, more) => answer(`POST /v1/queue/${path}`, { queue, options: {}, ...more }),
    get: (path, query) => answer(`GET /v1/${path}`, query),
  }
}

async function fill(queue, count) {
  await Promise.all(upTo(count).map((value) => queue.send(value)))
}

async function kill(queue, count) {
  await fill(queue, count)
  const records = await queue.receive({ max: count, waitMs: 10_000 })
  await Promise.all(records.map((record) => record.reject()))
  await until(async () => (await queue.stats()).records === 0)
}

test('a new queue takes no name that is in use, and its deletion spares a topic of that name', async ({ use }) => {
  const { peer, onQueue, call, post } = await open(use)
  await peer.topic('records').publish(1)
  await peer.topic('grouped').group('work').status()
  await peer.queue('jobs').send(1)
  for (const name of ['records', 'grouped', 'jobs'])
    assert.match((await onQueue('configure', name, { isNew: true })).message, `${name} exists already`)
  assert.equal(await queueNamesOf(peer), ['jobs'])
  await peer.users.add('viewer', { password: 'secret', readOnly: true })
  assert.is((await post('viewer', 'queue/configure', { queue: 'fresh', options: {}, isNew: true })).status, 403)
  assert.equal(await onQueue('configure', 'fresh', { isNew: true }), {})
  assert.equal(await onQueue('configure', 'short', { isNew: true, change: { maxLength: 3 } }), { maxLength: 3 })
  assert.equal(await queueNamesOf(peer), ['fresh', 'jobs', 'short'])

  await peer.topic('grouped').publish(1)
  await onQueue('configure', 'grouped', { change: { maxLength: 3 } })
  await peer.exchange('all', { type: 'fanout' })
  await post('ann', 'exchange/bind', { exchange: 'all', to: 'queue', name: 'records' })
  await until(async () => (await queueNamesOf(peer)).includes('records'))
  for (const queue of ['grouped', 'records']) assert.equal(await call('queue/delete', { queue }), {})
  assert.equal(await queueNamesOf(peer), ['fresh', 'jobs', 'short'])
  assert.is((await peer.groups('grouped'))[0]?.lag, 1)
  assert.is((await peer.topics()).find(({ name }) => name === 'records')?.records, 1)
})

test("a user's binding for a queue with the name of a topic leaves the topic its records", async ({ use }) => {
  const { peer, call, post } = await open(use)
  const recordsOfTopic = async () => (await peer.topics()).find(({ name }) => name === 'records')?.records
  await peer.topic('records').publish(1)
  await peer.exchange('all', { type: 'fanout' })
  await post('ann', 'exchange/bind', { exchange: 'all', to: 'queue', name: 'records' })
  await until(async () => (await queueNamesOf(peer)).includes('records'))
  assert.equal(await valuesIn(peer.queue('records')), [1])
  assert.is(await recordsOfTopic(), 1)
  await call('queue/delete', { queue: 'records' })
  assert.is(await recordsOfTopic(), 1)
})

test('a move stops at a full destination, also if two moves run at once', async ({ use }) => {
  const { peer, onQueue } = await open(use)
  const from = peer.queue('from')
  await fill(from, 30)
  for (const [to, change, count] of [
    ['dropping', { maxLength: 10 }, 10],
    ['refusing', { maxLength: 4, overflow: 'reject-publish' }, 4],
    ['delaying', { maxLength: 3, delayMs: 600_000 }, 3],
    ['small', { maxBytes: 5 }, 2],
  ]) {
    await peer.queue(to).configure(change)
    assert.equal(await onQueue('move', 'from', { to }), { count, stoppedBy: 'full' }, to)
    assert.equal(await onQueue('move', 'from', { to }), { count: 0, stoppedBy: 'full' }, to)
  }
  assert.equal(await valuesIn(peer.queue('dropping')), upTo(10))
  assert.equal(await valuesIn(from), upTo(30).slice(19))
  await peer.queue('shared').configure({ maxLength: 5 })
  const both = await Promise.all([1, 2].map(() => onQueue('move', 'from', { to: 'shared', max: 4 })))
  assert.equal([both[0].count + both[1].count, (await from.stats()).ready], [5, 6])
})

test('a message that a move leaves behind keeps its unlimited deliveries', async ({ use }) => {
  const { peer, onQueue, channel } = await open(use)
  const client = await channel()
  await client.assertQueue('from')
  await peer.queue('from').send(1)
  for (const _ of upTo(limits.queueReceives + 1)) client.nack(await until(() => client.get('from')))
  await until(async () => (await peer.queue('from').stats()).ready === 1)
  await peer.queue('to', { maxLength: 1 }).send(0)
  assert.equal(await onQueue('move', 'from', { to: 'to' }), { count: 0, stoppedBy: 'full' })
  await peer.queue('to').purge()
  assert.equal(await onQueue('move', 'from', { to: 'to' }), { count: 1 })
})

test('a move empties a paused queue, whose consumers get nothing', async ({ use }) => {
  const { peer, onQueue } = await open(use)
  const from = peer.queue('from')
  await peer.queue('to').configure({ maxReceives: 3 })
  const seen = []
  const stop = new AbortController()
  const consume = async () => {
    for await (const record of from.consume({ concurrency: 10, signal: stop.signal })) seen.push(record)
  }
  const consuming = consume().catch(() => undefined)
  await from.send('first', { stickyGroup: 'a' })
  await until(() => seen.length === 1)
  await seen[0].ack()
  await from.configure({ paused: true })
  await from.send('sticky', { stickyGroup: 'a' })
  await fill(from, 3)
  assert.equal(await onQueue('move', 'from', { to: 'to' }), { count: 4 })
  assert.is(seen.length, 1)

  await from.configure({ paused: false })
  await from.send('pausing')
  await until(() => seen.length === 2)
  await seen[1].nack({ pauseMs: 60_000 })
  assert.equal(await onQueue('move', 'from', { to: 'to' }), { count: 0, stoppedBy: 'paused' })
  stop.abort()
  await consuming
})

test('a redrive stops at a full destination, and neither it nor a move creates a queue', async ({ use }) => {
  const { peer, gateway, onQueue, post } = await open(use)
  const jobs = peer.queue('jobs')
  await kill(jobs, 30)
  await peer.queue('jobs.dead').configure({ paused: true })
  await jobs.configure({ maxLength: 10 })
  assert.equal(await onQueue('redrive', 'jobs'), { count: 10, stoppedBy: 'full' })
  const client = use(await connectPeer({ api: gateway.address, token: gateway.token }))
  for (const [at, queue] of [jobs, client.queue('jobs')].entries()) {
    await jobs.configure({ maxLength: 12 + 2 * at })
    const { code, data, message } = await refusal(queue.redrive())
    assert.equal([code, data], ['QueueTooLong', { queue: 'jobs', moved: 2 }])
    assert.match(message, 'is full')
  }
  assert.equal(await valuesIn(jobs), upTo(14))
  for (const path of ['queue/move', 'queue/redrive']) {
    const { status, text } = await post('ann', path, { queue: 'jobs', options: {}, to: 'mistyped' })
    assert.is(status, 400)
    assert.match(text, 'there is no such durable queue')
  }
  assert.equal(await queueNamesOf(peer), ['jobs', 'jobs.dead'])
  assert.equal(await jobs.stats().then(({ ready, dead }) => [ready, dead]), [14, 16])
})

test('a change with a missing or invalid dead-letter exchange changes nothing', async ({ use }) => {
  const { peer, onQueue } = await open(use)
  await peer.queue('jobs').configure({ maxLength: 5 })
  for (const [wrong, code] of [
    [{ deadLetterExchange: 'missing' }, 'NoExchange'],
    [{ deadLetterExchange: 'no name' }, 'InvalidTopic'],
    [{ deadLetterRoute: 'alone' }, 'InvalidOption'],
  ])
    for (const queue of ['jobs', 'absent'])
      assert.is((await onQueue('configure', queue, { change: { maxLength: 7, ...wrong } })).code, code)
  assert.equal([await queueNamesOf(peer), await onQueue('configure', 'jobs')], [['jobs'], { maxLength: 5 }])
  // A declaration may name a missing exchange, and the queue's other settings can still change.
  await peer.queue('early', { deadLetterExchange: 'later' }).stats()
  const change = { maxLength: 7, deadLetterExchange: 'later' }
  assert.equal(await onQueue('configure', 'early', { change }), change)
})

test('a dead-letter exchange in use is kept, and its letters are not counted for another queue', async ({ use }) => {
  const { peer, call, get } = await open(use)
  await peer.exchange('failures', { type: 'fanout' })
  const failed = peer.queue('failed')
  await failed.bind('failures')
  await kill(peer.queue('plain', { deadLetter: 'failed' }), 2)
  const routed = peer.queue('routed', { deadLetterExchange: 'failures' })
  await kill(routed, 3)
  await until(async () => (await failed.stats()).ready === 5)
  assert.is((await get('queues', { name: 'plain' }))[0].dead, 2)
  const remove = () => call('exchange/delete', { exchange: 'failures' })
  assert.match((await remove()).message, 'the dead letters of a queue, which would be lost')
  await routed.configure({ deadLetterExchange: null })
  await remove()
  assert.not.ok((await peer.exchanges()).some(({ name }) => name === 'failures'))
})

test('a group is not moved to a future time', async ({ use }) => {
  const { peer, call } = await open(use)
  const group = peer.topic('news').group('work')
  await peer.log('events').create()
  const seeks = (time) => [
    call('group/seek', { topic: 'news', group: 'work', options: {}, to: { time } }),
    call('log/group/seek', { log: 'events', group: 'work', to: { time } }),
  ]
  for (const { message } of await Promise.all(seeks(Date.now() + 3_600_000))) assert.match(message, 'in the future')
  // The caller's clock may be a little ahead.
  assert.equal(await Promise.all(seeks(Date.now() + limits.clockAheadMsMax / 2)), [{}, {}])
  await peer.topic('news').publish(1)
  assert.is((await group.status()).lag, 1)
})

test('the reader of a link or a binding is changed only with its owner', async ({ use }) => {
  const { peer, call } = await open(use, {}, { linkListen: ['/ip4/127.0.0.1/tcp/0'] })
  const events = peer.log('events')
  await events.create()
  await events.bind({ queue: 'jobs' })
  await peer.subjects().bindLog('events', 'a/#')
  await peer.links.invite('shop', { out: ['subject:#', 'topic:news', 'log:events'] })
  const [{ group: bound }] = (await events.status()).bindings
  const sessionOf = async () => (await peer.subjects().subscribers()).find(({ name }) => name.startsWith('log/'))
  const { name: session } = await until(sessionOf)
  const ofLink = [
    ['subject/delete-subscriber', { name: 'link/shop' }],
    ['subscription/delete', { topic: 'news', name: 'link-shop' }],
    ['subscription/delete', { topic: '*', name: 'link-shop' }],
    ['log/group/seek', { log: 'events', group: 'link-shop', to: 'latest' }],
    ['log/group/delete', { log: 'events', group: 'link-shop' }],
  ]
  for (const request of ofLink) assert.match((await call(...request)).message, /the link shop.*grapevine link set/)
  assert.match((await call('subject/delete-subscriber', { name: session })).message, 'grapevine subject unbind')
  for (const [path, more] of [['delete'], ['seek', { to: 'latest' }]])
    assert.match((await call(`log/group/${path}`, { log: 'events', group: bound, ...more })).message, 'log unbind')
  assert.equal(await call('subscription/delete', { topic: 'other', name: 'link-shop' }), {})
  await peer.links.configure('shop', { out: [] })
  for (const request of ofLink) assert.is((await call(...request)).message, undefined, request[0])
})

test('a listed binding can be removed, and a predeclared exchange cannot', async ({ use }) => {
  const { peer, call, get, channel } = await open(use)
  const client = await channel()
  await client.assertQueue('jobs')
  await client.assertExchange('next', 'fanout')
  const bindingsOf = async () => (await get('exchanges')).find(({ name }) => name === 'amq.headers').bindings
  await client.bindQueue('jobs', 'amq.headers', '', { size: 5, isUrgent: true })
  await client.bindExchange('next', 'amq.headers', '', { size: 5 })
  await client.unbindQueue('jobs', 'amq.headers', '', { size: '5', isUrgent: 'true' })
  const listed = await bindingsOf()
  assert.is(listed.length, 2)
  for (const { to, name, ...options } of listed)
    for (const isRemoved of [true, false])
      assert.equal(await call('exchange/unbind', { exchange: 'amq.headers', to, name, options }), { isRemoved })
  await client.bindQueue('jobs', 'amq.headers', '', { size: 5 })
  await peer.queue('jobs').unbind('amq.headers', { headers: { size: '5' } })
  assert.equal(await bindingsOf(), [])
  assert.match((await call('exchange/delete', { exchange: 'amq.headers' })).message, 'predeclared')
})

test('the inventory names the client of basic.get, and each queue is found by its name', async ({ use }) => {
  const { peer, get, channel } = await open(use)
  const client = await channel()
  await kill(peer.queue('jobs'), 1)
  await fill(peer.queue('jobs'), 2)
  for (const _ of upTo(2)) await client.get('jobs')
  const [{ consumers }] = (await peer.inventory()).queues
  assert.equal(
    consumers.map(({ protocol, user, unacknowledged }) => [protocol, user, unacknowledged]),
    [['AMQP 0-9-1', 'ann', 2]],
  )
  await client.assertQueue('passing', { autoDelete: true, durable: false })
  await client.assertQueue('lasting', { autoDelete: true })
  for (const name of ['passing', 'lasting']) client.sendToQueue(name, Buffer.from('1'))
  await client.waitForConfirms()
  const found = async (name) => (await get('queues', { name })).map(({ ready, isTemporary }) => [ready, isTemporary])
  assert.equal(await found('passing'), [[1, true]])
  for (const name of ['lasting', 'jobs.dead']) assert.equal(await found(name), [[1, undefined]], name)
  assert.equal(await found('absent'), [])
})

test('queues that share a dead-letter queue count only their own dead letters', async ({ use }) => {
  const { peer, onQueue } = await open(use)
  await kill(peer.queue('a', { deadLetter: 'failed' }), 3)
  await kill(peer.queue('b', { deadLetter: 'failed' }), 4)
  const counts = async () => [
    (await Promise.all(['a', 'b'].map((name) => peer.queue(name).stats()))).map(({ dead }) => dead),
    (await peer.queues()).slice(0, 2).map(({ dead }) => dead),
    (await peer.inventory()).queues.slice(0, 2).map(({ deadLetters }) => deadLetters),
  ]
  assert.equal(await counts(), Array(3).fill([3, 4]))
  await peer.queue('b').redrive({ max: 3 })
  assert.equal((await counts()).slice(0, 2), Array(2).fill([3, 1]))

  await fill(peer.queue('failed'), limits.deadSummaryMessagesMax)
  const { groups, isComplete } = await onQueue('dead-summary', 'failed')
  assert.equal([groups[0], isComplete], [{ reason: 'unknown', count: limits.deadSummaryMessagesMax - 4 }, false])
  assert.is((await peer.queues())[0].dead, undefined)
})

test('dead letters are grouped, and return to their sources however they have come', async ({ use }) => {
  const { peer, onQueue, post } = await open(use, { bob: { read: '.*', write: '^plain$' } })
  const failed = peer.queue('failed')
  const incoming = await peer.exchange('incoming', { type: 'direct' })
  await peer.exchange('failures', { type: 'fanout' })
  await failed.bind('failures')
  const routed = peer.queue('routed', { deadLetterExchange: 'failures', deadLetterRoute: 'dead' })
  await routed.bind('incoming', { route: 'orders' })
  for (const value of upTo(3)) await incoming.publish(value, { route: 'orders' })
  for (const record of await routed.receive({ max: 3, waitMs: 10_000 })) await record.reject()
  await until(async () => (await failed.stats()).ready === 3)
  await kill(peer.queue('plain', { deadLetter: 'failed' }), 2)
  const group = peer.topic('news').group('work', { deadLetter: 'failed', from: 'earliest' })
  await peer.topic('news').publish('news')
  for await (const record of group.consume()) {
    await record.reject()
    break
  }
  await until(async () => (await failed.stats()).ready === 6)
  await failed.send('stray')
  assert.equal(await onQueue('dead-summary', 'failed'), {
    groups: [
      { source: 'routed', reason: 'rejected', count: 3 },
      { source: 'plain', reason: 'rejected', count: 2 },
      { source: 'news', group: 'work', reason: 'rejected', count: 1 },
      { reason: 'unknown', count: 1 },
    ],
    isComplete: true,
  })
  const [, { headers, feed, index }] = (await onQueue('browse', 'failed')).records
  assert.equal([headers['grapevine-dead-topic'], headers['grapevine-dead-reason']], ['routed', 'rejected'])

  assert.equal(await onQueue('redrive-to-source', 'failed', { ids: [`${feed}/${index}`] }), { count: 1 })
  const [returned] = await routed.browse()
  assert.equal({ ...returned.headers }, { 'grapevine-exchange': 'incoming', 'grapevine-route': 'orders' })
  const asBob = () => post('bob', 'queue/redrive-to-source', { queue: 'failed', max: 1 })
  assert.equal(await asBob(), { status: 200, text: '{"count":1}' })
  await routed.configure({ maxLength: 2 })
  assert.equal(await onQueue('redrive-to-source', 'failed'), { count: 3, stoppedBy: 'full' })
  assert.match((await asBob()).text, /needs the permission write on .+routed/)
  assert.equal(await Promise.all([routed, peer.queue('plain'), failed].map(valuesIn)), [
    [1, 0],
    [0, 1],
    [2, 'stray'],
  ])
  assert.is((await group.status()).lag, 1)
  await routed.delete()
  assert.equal(await onQueue('redrive-to-source', 'failed'), { count: 0 })
  assert.equal(await queueNamesOf(peer), ['failed', 'plain'])
})

test('jobs are listed by their state, to the end of the list', async ({ use }) => {
  const { peer, onQueue } = await open(use)
  const jobs = peer.queue('jobs', { keepResultsMs: 600_000 })
  for (const jobId of ['done', 'broken', 'busy', 'unwanted', 'a', 'b', 'c']) await jobs.send(1, { jobId })
  await jobs.send(1)
  await jobs.send(1, { jobId: 'late', delayMs: 600_000 })
  const [done, broken] = await jobs.receive({ max: 3, waitMs: 10_000 })
  await done.ack({ result: 7 })
  await broken.reject({ reason: 'no stock' })
  await jobs.job('unwanted').cancel()
  await until(async () => (await jobs.stats()).dead === 1)
  const all = async (state) => {
    const found = []
    for (let from = 0; from !== undefined; ) {
      const page = await onQueue('jobs', 'jobs', { state, from, max: 2 })
      found.push(...page.jobs)
      from = page.next
    }
    return found
  }
  const ids = { waiting: 'abc', delayed: ['late'], active: ['busy'], completed: ['done'], failed: ['broken'] }
  for (const [state, wanted] of Object.entries({ ...ids, cancelled: ['unwanted'], 'waiting-children': [] }))
    assert.equal(await all(state), await Promise.all([...wanted].map((id) => jobs.job(id).status())), state)
  assert.equal(await onQueue('jobs', 'absent', { state: 'waiting' }), { jobs: [] })
})

test.run()
