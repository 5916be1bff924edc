/** Changes of a queue that reach its waiting messages, or that arrive through several peers at once. */
import * as assert from 'uvu/assert'
import { changedRetention, expiryUnder } from '../../../node/messaging/lending/retention.ts'
import { openSqs } from '../../../node/streams.ts'
import { simulate } from '../../../sim/index.ts'
import { SqsClient } from '../../../sim/workload/gateway/sqs-client.ts'
import { Rng } from '../../../sim/world/random.ts'
import { suite } from '../../helper/suite.ts'
import { range, takeAll, valuesOf } from '../../messaging/queue/jobs.ts'

const test = suite('sqs')
const [second, day] = [1_000, 86_400_000]
const fifo = { FifoQueue: 'true', ContentBasedDeduplication: 'true' }

/** Runs a story on three simulated peers that serve SQS. The first argument of each helper is a peer's number. */
function withSqs(story) {
  return simulate({ peers: range(3).map(() => ({ expectPeers: 3 })), limitMs: 1_800_000 }, async (world) => {
    const [clients, peers] = [new Map(), new Map()]
    for (const [at, each] of world.peers.entries())
      each.run(async (peer) => {
        peers.set(at, peer)
        const { server } = await openSqs({ peer })
        clients.set(at, new SqsClient((socket) => server.emit('connection', socket), new Rng(at)))
      })
    const call = async (at, action, queue, input = {}) => {
      await world.until(() => clients.has(at))
      return clients.get(at).call(action, { QueueUrl: `/000000000000/${queue}`, QueueName: queue, ...input })
    }
    const isFifo = (queue) => queue.endsWith('.fifo')
    await story(world, {
      call,
      acked: (queue) =>
        [...peers.values()].reduce(
          (sum, peer) => sum + (peer.queue(queue, { fifo: isFifo(queue) }).flow.counts(0).acked?.[0] ?? 0),
          0,
        ),
      restart: (at) => {
        clients.delete(at)
        return world.peers[at].restart()
      },
      create: (queue, more) => call(0, 'CreateQueue', queue, { Attributes: { ...(isFifo(queue) && fifo), ...more } }),
      retain: (at, queue, seconds) =>
        call(at, 'SetQueueAttributes', queue, { Attributes: { MessageRetentionPeriod: String(seconds) } }),
      send: (at, queue, MessageBody) => call(at, 'SendMessage', queue, { MessageBody, MessageGroupId: MessageBody }),
      receive: async (at, queue, VisibilityTimeout = 1) => {
        const asked = { MaxNumberOfMessages: 10, WaitTimeSeconds: 2, VisibilityTimeout, AttributeNames: ['All'] }
        return (await call(at, 'ReceiveMessage', queue, asked)).Messages ?? []
      },
      open: (at, queue) => world.peers[at].queue(queue, { codec: 'text', fifo: isFifo(queue) }),
    })
  })
}

test('a raised retention period saves the waiting messages, but not beyond their own expiry', () =>
  withSqs(async (world, { create, retain, send, receive, open, restart }) => {
    const queues = ['jobs', 'jobs.fifo']
    const counts = (at) => Promise.all(queues.map(async (queue) => (await open(at, queue).stats()).records))
    const backlog = 5_500
    for (const queue of queues) await create(queue, { MessageRetentionPeriod: '60' })
    for (const queue of queues) {
      await send(0, queue, 'lent')
      assert.is((await receive(1, queue, 70)).length, 1)
      await send(1, queue, 'waiting')
      const handle = open(2, queue)
      const groupOf = (at) => (queue === 'jobs' ? {} : { groupId: `g${at % 500}` })
      await Promise.all(range(backlog).map((at) => handle.send(`m${at}`, groupOf(at))))
      await handle.send('own', { expiresMs: 60 * second, ...groupOf(0) })
      await handle.send('longer own', { expiresMs: 200 * second, ...groupOf(0) })
    }
    assert.equal(await counts(0), [backlog + 4, backlog + 4])
    await world.peers[0].crash()
    await world.sleep(15 * second)
    for (const queue of queues) await retain(2, queue, 600)
    await world.sleep(55 * second)
    // This peer has missed the change, and must expire nothing while it is cut off.
    await world.partition([world.peers[0]])
    await restart(0)
    assert.match((await receive(0, 'jobs').catch((error) => error)).message, 'cannot reach a majority')
    await world.heal()
    await world.connected()
    await world.sleep(10 * second)
    for (const at of range(3)) assert.equal(await counts(at), [backlog + 3, backlog + 3])
    for (const at of [1, 2]) await restart(at)
    await world.sleep(150 * second)
    for (const queue of queues) {
      const values = new Set(valuesOf(await takeAll(open(0, queue), { waitMs: 10_000 })))
      assert.equal([values.size, values.has('lent'), values.has('waiting')], [backlog + 2, true, true], queue)
    }
  }))

test('a lowered retention period removes the waiting messages for good', () =>
  withSqs(async (world, { create, retain, send, receive, open }) => {
    const queues = ['unread', 'read', 'read.fifo']
    const counts = (at) => Promise.all(queues.map(async (queue) => (await open(at, queue).stats()).records))
    for (const queue of queues) {
      await create(queue)
      await send(0, queue, 'old')
      if (queue !== 'unread') assert.is((await receive(1, queue)).length, 1)
      await retain(2, queue, 60)
    }
    assert.equal(await counts(1), [1, 1, 1])
    await world.sleep(62 * second)
    assert.equal(await counts(1), [0, 0, 0])
    for (const queue of queues) {
      await retain(0, queue, 600)
      assert.equal(await receive(1, queue), [], queue)
    }
  }))

test("dead letters follow their queue's retention period, and an application's rule leaves waiting messages alone", () =>
  withSqs(async (world, { create, retain, send, receive, open }) => {
    const cases = [
      { dead: 'raised', from: 60, to: 600, left: 1 },
      { dead: 'raised.fifo', from: 60, to: 600, left: 1 },
      { dead: 'lowered', from: 600, to: 60, left: 0 },
      { dead: 'lowered.fifo', from: 600, to: 60, left: 0 },
    ]
    await create('configured', { MessageRetentionPeriod: '60' })
    await send(0, 'configured', 'a')
    await open(1, 'configured').configure({ expiresMs: 600 * second })
    await send(1, 'configured', 'b')
    const fail = async ({ dead, from, to }) => {
      await create(dead, { MessageRetentionPeriod: String(from) })
      const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:r:0:${dead}`, maxReceiveCount: 1 })
      await create(`to-${dead}`, { RedrivePolicy, MessageRetentionPeriod: '60' })
      await send(1, `to-${dead}`, 'a')
      const [original] = await receive(0, `to-${dead}`)
      assert.equal(await receive(0, `to-${dead}`), [])
      const [letter] = await receive(2, dead)
      if (!dead.endsWith('.fifo')) assert.is(letter.Attributes.SenderId, original.Attributes.SenderId)
      await retain(2, dead, to)
    }
    await Promise.all(cases.map(fail))
    await world.sleep(125 * second)
    for (const { dead, left } of cases) assert.is((await receive(1, dead)).length, left, dead)
    assert.equal(valuesOf(await takeAll(open(2, 'configured'))), ['b'])
  }))

test('a message of an earlier release follows the retention period if its expiry came from an earlier period', () => {
  const retention = changedRetention(undefined, { ms: 14 * day, beforeMs: 4 * day, now: 11 * day })
  const expiry = (until, headers = {}) => expiryUnder(retention, { headers, until, storedAt: 10 * day + 20 })
  assert.equal([expiry(14 * day), expiry(13 * day)], [24 * day, 13 * day])
  const dead = { 'grapevine-dead-reason': 'max-receives', 'grapevine-dead-time': String(9 * day) }
  assert.equal([expiry(13 * day, dead), expiry(12 * day, dead)], [23 * day, 12 * day])
  // This message has outlived its first expiry in a FIFO queue, and its age starts again as a dead letter.
  const late = { ...dead, 'grapevine-sqs-sequence': '1', 'grapevine-expires': String(day) }
  assert.equal([expiry(5 * day, late), expiry(2 * day, late)], [24 * day + 20, 11 * day + 20])
})

test('concurrent changes of permissions all take effect', () =>
  withSqs(async (world, { call, create }) => {
    await create('jobs')
    const add = (at, Label) => call(at, 'AddPermission', 'jobs', { Label, AWSAccountIds: ['1'], Actions: ['*'] })
    const expect = async (labels) => {
      await world.sleep(2 * second)
      for (const at of range(3)) {
        const { Attributes } = await call(at, 'GetQueueAttributes', 'jobs', { AttributeNames: ['Policy'] })
        const { Statement } = JSON.parse(Attributes?.Policy ?? '{"Statement":[]}')
        assert.equal(Statement.map(({ Sid }) => Sid).sort(), labels)
      }
    }
    await expect([])
    await Promise.all([add(0, 'a'), add(1, 'b'), add(2, 'c'), add(2, 'd')])
    await expect(['a', 'b', 'c', 'd'])
    const remove = (at, Label) => call(at, 'RemovePermission', 'jobs', { Label })
    await Promise.all([remove(0, 'a'), remove(1, 'b'), add(2, 'e')])
    await expect(['c', 'd', 'e'])
    await call(0, 'SetQueueAttributes', 'jobs', { Attributes: { Policy: '{"Statement":[{"Sid":"a"}]}' } })
    await expect(['a'])
  }))

test('a repeated delete is no second acknowledgement', () =>
  withSqs(async (world, { call, create, send, receive, acked }) => {
    for (const queue of ['jobs', 'jobs.fifo']) {
      await create(queue)
      for (const body of 'ab') await send(0, queue, body)
      await world.sleep(second)
      const messages = await receive(0, queue, 60)
      if (messages.length < 2) messages.push(...(await receive(0, queue, 60)))
      const { ReceiptHandle } = messages[1]
      if (queue === 'jobs') await call(0, 'ChangeMessageVisibility', queue, { ReceiptHandle, VisibilityTimeout: 0 })
      for (const at of [0, 0, 1])
        for (const { ReceiptHandle } of messages) await call(at, 'DeleteMessage', queue, { ReceiptHandle })
      assert.is(acked(queue), 2, queue)
    }
  }))

test.run()
