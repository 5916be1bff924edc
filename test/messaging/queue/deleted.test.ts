/** A deleted queue leaves nothing behind on any peer, whatever was under way when it was deleted. */
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as assert from 'uvu/assert'
import { LogConsumer } from '../../../node/messaging/lending/client/consumer.ts'
import { LogQueue } from '../../../node/messaging/lending/client/queue.ts'
import { QueueLeader } from '../../../node/messaging/lending/leader/leader.ts'
import { SegmentLog } from '../../../node/storage/store/log.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import * as amqp from '../../gateway/amqp091/endpoint.ts'
import * as sqs from '../../gateway/sqs/endpoint.ts'
import { codeOf, meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')
const slow = { deadlineMs: 120_000 }

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

/** Remembers, weakly, every object on which this method is called. */
function track<T extends object>(prototype: T, method: keyof T, isTracked = (_: T) => true): Set<WeakRef<T>> {
  const [refs, seen] = [new Set<WeakRef<T>>(), new WeakSet<T>()]
  const original = prototype[method] as (...args: unknown[]) => unknown
  function tracking(this: T, ...args: unknown[]): unknown {
    if (!seen.has(this) && isTracked(this)) refs.add(new WeakRef(this))
    seen.add(this)
    return original.apply(this, args)
  }
  Object.assign(prototype, { [method]: tracking })
  return refs
}

const tracked: Record<string, Set<WeakRef<object>>> = {
  // Each peer has one topic of replies for all its temporary queues.
  log: track(SegmentLog.prototype, 'hideUpTo', ({ topic }) => !topic.startsWith('$replies.')),
  queue: track(LogQueue.prototype, 'ask'),
  leader: track(QueueLeader.prototype, 'act'),
  consumer: track(LogConsumer.prototype, 'next'),
}

/** The kinds of the tracked objects that a garbage collection leaves. */
function survivors(): string[] {
  collectGarbage()
  return Object.entries(tracked).flatMap(([kind, refs]) => [...refs].filter((ref) => ref.deref()).map(() => kind))
}

function forgetTracked(): void {
  for (const refs of Object.values(tracked)) refs.clear()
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

test(
  'senders, onlookers, consumers that are just joining and consumers that hear of it late keep nothing',
  () =>
    simulate({ peers: 3 }, async (world) => {
      const [sender, worker, late] = world.peers
      forgetTracked()
      const names = [...Array.from({ length: 18 }, (_, i) => `jobs-${i}`), 'x'.repeat(244)]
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
      assert.equal(survivors(), [])
    }),
  slow,
)

test(
  'a handle that was only sent to goes on working after its queue was deleted',
  () =>
    simulate({ peers: 2 }, async (world) => {
      const [sender, deleter] = world.peers
      const queue = sender.queue<string>('jobs')
      await queue.send('old')
      await deleter.queue('jobs').delete()
      await world.sleep(20_000)
      await queue.send('new')
      const [job] = await queue.receive({ waitMs: 10_000 })
      assert.is(job?.value, 'new')
      await sender
        .queue('jobs')
        .byReceipt(job?.receipt ?? '')
        .ack()
    }),
  slow,
)

test(
  'queues of AMQP and SQS are forgotten when another peer deletes them',
  async ({ use }) => {
    const [serving, deleting] = await meshOf(use, 2)
    const channel = await amqp.channelTo(use, await amqp.endpointOf(use, serving))
    const endpoint = await sqs.endpointOf(use, serving)
    forgetTracked()
    await channel.assertQueue('amqp-jobs', { durable: true })
    channel.sendToQueue('amqp-jobs', Buffer.from('job'))
    // The consumer stays until the queue is deleted.
    await new Promise((resolve) => channel.consume('amqp-jobs', resolve))
    channel.ackAll()
    await channel.assertQueue('in-memory', { durable: false, maxLength: 1_000_000 })
    await channel.deleteQueue('in-memory')
    await sqs.receiveFrom(endpoint, await sqs.queueIn(endpoint, 'sqs-jobs'), { WaitTimeSeconds: 0 })
    assert.equal([...new Set(survivors())], Object.keys(tracked))
    for (const name of ['amqp-jobs', 'sqs-jobs']) await deleting.queue(name).delete()
    for (let tries = 0; tries < 12 && survivors().length > 0; tries++) await sleep(3_000)
    assert.equal(survivors(), [])
  },
  slow,
)

test.run()
