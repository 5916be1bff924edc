/** A deleted queue leaves nothing behind on any peer, whatever was under way when it was deleted. */
import { queryObjects } from 'node:v8'
import * as assert from 'uvu/assert'
import { AmqpQueue } from '../../node/gateway/amqp091/queue.ts'
import { GroupState } from '../../node/group/journal/group-state.ts'
import { SegmentLog } from '../../node/store/log.ts'
import { Publisher } from '../../node/topic/publisher.ts'
import { type SimulatedPeer, simulate } from '../../sim/index.ts'
import * as amqp from '../gateway/amqp091/endpoint.ts'
import * as sqs from '../gateway/sqs/endpoint.ts'
import { codeOf, meshOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('queue')
const slow = { deadlineMs: 120_000 }
const kinds = { logs: SegmentLog, publishers: Publisher, groups: GroupState, amqp: AmqpQueue }

/** How many objects of each kind this process has after a garbage collection. */
function census(): string {
  const counts = Object.entries(kinds).map(([name, kind]) => `${queryObjects(kind, { format: 'count' })} ${name}`)
  return counts.join(', ')
}

function consumeUntilDeleted(peer: SimulatedPeer, names: readonly string[]): void {
  peer.run((inside) =>
    Promise.all(
      names.map(async (name) => {
        const consume = async () => {
          for await (const job of inside.queue(name).consume()) await job.ack()
        }
        assert.is(await codeOf(consume()), 'TopicDeleted')
      }),
    ),
  )
}

test('queues of AMQP and SQS are forgotten when another peer deletes them', async ({ use }) => {
  const [serving, deleting] = await meshOf(use, 2)
  const channel = await amqp.channelTo(use, await amqp.endpointOf(use, serving))
  const endpoint = await sqs.endpointOf(use, serving)
  const before = census()
  await channel.assertQueue('amqp-jobs', { durable: true })
  channel.sendToQueue('amqp-jobs', Buffer.from('job'))
  await amqp.received(channel, 'amqp-jobs', 1)
  channel.ackAll()
  await channel.assertQueue('in-memory', { durable: false })
  await channel.deleteQueue('in-memory')
  await sqs.receiveFrom(endpoint, await sqs.queueIn(endpoint, 'sqs-jobs'), { WaitTimeSeconds: 0 })
  assert.is.not(census(), before)
  for (const name of ['amqp-jobs', 'sqs-jobs']) await deleting.queue(name).delete()
  await until(() => census() === before, 60_000, `no more than ${before}`)
}, slow)

test('senders, onlookers, consumers that are just joining and consumers that hear of it late keep nothing', () =>
  simulate({ peers: 3 }, async (world) => {
    const [sender, worker, late] = world.peers
    const before = census()
    const names = [...Array.from({ length: 20 }, (_, i) => `jobs-${i}`), 'x'.repeat(244)]
    consumeUntilDeleted(late, names.slice(-3))
    for (const name of names) await sender.queue(name).send('later', { delayMs: 500_000 })
    await world.sleep(3_000)
    await sender.queues()
    await world.partition([late])
    consumeUntilDeleted(worker, names)
    await world.sleep(5)
    await Promise.all(names.map((name) => sender.queue(name).delete()))
    await world.sleep(4_000)
    await world.heal()
    await world.sleep(60_000)
    assert.is(census(), before)
  }), slow)

test('a handle that was only sent to goes on working after its queue was deleted', () =>
  simulate({ peers: 2 }, async (world) => {
    const [sender, deleter] = world.peers
    const queue = sender.queue<string>('jobs')
    await queue.send('old')
    await deleter.queue('jobs').delete()
    await world.sleep(20_000)
    await queue.send('new')
    const [job] = await queue.receive({ waitMs: 10_000 })
    assert.is(job?.value, 'new')
    await sender.queue('jobs').byReceipt(job?.receipt ?? '').ack()
  }), slow)

test.run()
