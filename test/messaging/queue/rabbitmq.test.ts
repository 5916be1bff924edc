/**
 * Queues after what RabbitMQ publishes of its own: "Consumer acknowledgements and publisher confirms" (CA, rabbitmq.com/docs/confirms),
 * "Consumer prefetch" (CP, …/docs/consumer-prefetch), "Negative acknowledgements" (NA, …/docs/nack), "Consumers" (C, …/docs/consumers),
 * "Work queues" (WQ, …/tutorials/tutorial-two-javascript). A record is sent on one peer and consumed on others.
 */
import * as assert from 'uvu/assert'
import type { Queue, QueueOptions, QueueRecord } from '../../../node/index.ts'
import type { SimulatedPeer } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { between, type Rule, testRules } from '../../helper/rules.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('rabbitmq')

/** A consumer on a peer, which settles what it gets when it is told to, or as `settle` says. */
class Consumer {
  readonly had: QueueRecord<number>[] = []
  readonly #stop = new AbortController()
  readonly #ended: Promise<unknown>

  constructor(queue: Queue<number>, prefetch: number, settle: (record: QueueRecord<number>) => unknown = () => {}) {
    this.#ended = (async () => {
      for await (const record of queue.consume({ concurrency: prefetch, signal: this.#stop.signal })) {
        this.had.push(record)
        void Promise.resolve(settle(record)).catch(() => undefined)
      }
    })().catch(() => undefined)
  }

  get values(): number[] {
    return this.had.map(({ value }) => value)
  }

  cancel(): Promise<unknown> {
    this.#stop.abort()
    return this.#ended
  }
}

const queueOf = (peer: SimulatedPeer, options: QueueOptions = {}) => peer.queue<number>('jobs', options)

async function sendMany(queue: Queue<number>, count: number, from = 0): Promise<number[]> {
  const values = Array.from({ length: count }, (_, i) => from + i)
  for (const value of values) await queue.send(value)
  return values
}

async function one(queue: Queue<number>, waitMs = 15_000): Promise<QueueRecord<number>> {
  const [record] = await queue.receive({ waitMs })
  assert.ok(record !== undefined, `nothing within ${waitMs} ms`)
  return record
}

const ascending = (values: readonly number[]) => values.toSorted((x, y) => x - y)
const ack = (record: QueueRecord<number>) => record.ack()

const prefetch: Rule<3>[] = [
  {
    rule: 'a consumer has at most as many unacknowledged deliveries as its prefetch count; each that it settles lets one more in',
    published:
      'CP: the most deliveries that may be unacknowledged; CA, Channel Prefetch: stops there until at least one is acknowledged',
    async holds(world) {
      const [a, b] = world.peers
      await sendMany(queueOf(a), 20)
      const consumer = new Consumer(queueOf(b), 4)
      await world.until(() => consumer.had.length === 4)
      await world.sleep(5_000)
      assert.is(consumer.had.length, 4)
      await consumer.had[2]?.ack()
      await world.until(() => consumer.had.length === 5, { withinMs: 2_000 })
      await consumer.had[0]?.nack({ delayMs: 60_000 })
      await world.until(() => consumer.had.length === 6, { withinMs: 2_000 })
      await world.sleep(5_000)
      assert.is(consumer.had.length, 6)
      assert.is(new Set(consumer.values).size, 6)
    },
  },
  {
    rule: 'the prefetch count is of each consumer by itself, on one peer and on several',
    published: 'CP: applied separately to each consumer',
    async holds(world) {
      const [a, b, c] = world.peers
      await sendMany(queueOf(a), 40)
      const consumers = [new Consumer(queueOf(b), 3), new Consumer(queueOf(b), 5), new Consumer(queueOf(c), 7)]
      await world.until(() => consumers.every(({ had }, i) => had.length === [3, 5, 7][i]))
      await world.sleep(10_000)
      assert.equal(
        consumers.map(({ had }) => had.length),
        [3, 5, 7],
      )
      assert.is(new Set(consumers.flatMap(({ values }) => values)).size, 15)
    },
  },
  {
    rule: 'a consumer without a prefetch count gets all there is, however much that is',
    published: 'CP: 0 means no limit',
    async holds(world) {
      const [a, b] = world.peers
      const values = Array.from({ length: 3_500 }, (_, i) => i)
      await a.topic<number>('jobs').publishMany(values.map((value) => ({ value })))
      const consumer = new Consumer(queueOf(b), Number.POSITIVE_INFINITY)
      await world.until(() => consumer.had.length === 3_500)
      await sendMany(queueOf(a), 1, 3_500)
      await world.until(() => consumer.had.length === 3_501, { withinMs: 1_000 })
      assert.equal(consumer.values, [...values, 3_500])
      await Promise.all(consumer.had.map(ack))
      await world.until(async () => (await queueOf(a).stats()).records === 0)
    },
  },
  {
    rule: 'with a prefetch count of 1, what comes goes to a worker that is not busy',
    published:
      'WQ, Fair dispatch: prefetch 1 gives a worker nothing new until it is through; the next goes to one that is not busy',
    seed: 2,
    async holds(world) {
      const [a, b, c] = world.peers
      const busy = new Consumer(queueOf(b), 1)
      await sendMany(queueOf(a), 1)
      await world.until(() => busy.had.length === 1)
      const idle = new Consumer(queueOf(c), 1, ack)
      await world.sleep(6_000)
      await sendMany(queueOf(a), 30, 1)
      await world.until(() => idle.had.length === 30, { withinMs: 20_000, what: 'the idle one does all the rest' })
      assert.is(busy.had.length, 1)
      await busy.had[0]?.ack()
    },
  },
  {
    rule: 'consumers of one queue compete: each message goes to one of them, on average as many to each',
    published: 'WQ, Round-robin dispatching: each message to one of the consumers, on average as many to each',
    async holds(world) {
      const peers = world.peers
      const slowly = async (record: QueueRecord<number>) => {
        await world.sleep(20)
        await record.ack()
      }
      const consumers = peers.map((peer) => new Consumer(queueOf(peer), 2, slowly))
      await world.sleep(10_000)
      const sent = await sendMany(queueOf(peers[0]), 150)
      await world.until(() => consumers.reduce((sum, { had }) => sum + had.length, 0) >= 150)
      await world.sleep(5_000)
      assert.equal(ascending(consumers.flatMap(({ values }) => values)), sent)
      for (const { had } of consumers) assert.ok(had.length > 25 && had.length < 80, `${had.length} of 150`)
    },
  },
]

const requeue: Rule<3>[] = [
  {
    rule: 'a delivery that is rejected with requeue goes to the next consumer that is ready, marked as redelivered',
    published: 'NA; CA: basic.nack and basic.reject with requeue',
    async holds(world) {
      const [a, b, c] = world.peers
      await sendMany(queueOf(a), 1)
      const first = await one(queueOf(b))
      assert.is(first.attempt, 1, 'the first delivery is not marked')
      const waiting = one(queueOf(c))
      await world.sleep(2_000)
      await first.nack()
      const rejected = world.now
      const second = await waiting
      between(world.now - rejected, 0, 1_500)
      assert.equal([second.value, second.attempt], [0, 2])
    },
  },
  {
    rule: 'with `keepPlace`, requeued messages go back to their original position, from any consumer in any order',
    published: 'NA: placed at its original position, if possible',
    async holds(world) {
      const [a, b] = world.peers
      const queue = queueOf(b, { keepPlace: true })
      const sent = await sendMany(queueOf(a), 12)
      const early = new Consumer(queue, 4)
      await world.until(() => early.had.length === 4)
      const late = new Consumer(queue, 4)
      await world.until(() => late.had.length === 4)
      await Promise.all([early.cancel(), late.cancel()])
      for (const i of [2, 0, 3, 1]) await late.had[i]?.release()
      for (const i of [3, 0, 1, 2]) await early.had[i]?.nack()
      const got: number[] = []
      while (got.length < 12) {
        const record = await one(queue)
        got.push(record.value)
        await record.ack()
      }
      assert.equal(got, sent)
      const { settings } = await queueOf(a).stats()
      assert.is(settings.keepPlace, true, 'the setting holds for all peers')
    },
  },
  {
    rule: 'a message that is requeued again and again with `keepPlace` keeps the others waiting, until it is a dead letter',
    published: 'NA: a loop of requeueing and redelivery; quorum queues: x-delivery-limit',
    async holds(world) {
      const [a] = world.peers
      const queue = queueOf(a, { keepPlace: true, maxReceives: 3 })
      await sendMany(queue, 2)
      const got: number[] = []
      while (got.length < 4) {
        const record = await one(queue)
        got.push(record.value)
        await (record.value === 0 ? record.nack() : record.ack())
      }
      assert.equal(got, [0, 0, 0, 1])
    },
  },
  {
    rule: 'unlike RabbitMQ, a requeued message usually goes behind those that are ready, so that one which always fails holds up no others; with `fifo` it keeps its place',
    published: 'NA: placed at its original position, if possible',
    async holds(world) {
      const [a, b] = world.peers
      await sendMany(queueOf(a), 5)
      await world.until(async () => (await queueOf(b).stats()).records === 5)
      const first = await one(queueOf(b))
      await first.nack()
      const rest: number[] = []
      for (let i = 0; i < 5; i++) rest.push((await one(queueOf(b))).value)
      assert.is(rest.at(-1), first.value)
      assert.is(new Set(rest).size, 5)

      const ordered = a.queue<number>('ordered', { fifo: true })
      for (let i = 0; i < 3; i++) await ordered.send(i, { groupId: 'one' })
      const receiver = b.queue<number>('ordered', { fifo: true })
      await (await one(receiver)).nack()
      assert.is((await one(receiver)).value, 0)
    },
  },
  {
    rule: 'a message that is rejected without requeue is dead-lettered at once, by its consumer, a borrower, or with its receipt on any peer',
    published: 'CA: requeue false discards or dead-letters',
    async holds(world) {
      const [a, b, c] = world.peers
      const options = { visibilityMs: 3_000 }
      await sendMany(queueOf(a, options), 4)
      const consumer = new Consumer(queueOf(b, options), 3)
      await world.until(() => consumer.had.length === 3)
      await consumer.had[0]?.reject()
      assert.is((await refusal(consumer.had[0]?.ack() ?? Promise.resolve())).code, 'LeaseLost')
      await queueOf(c, options)
        .byReceipt(consumer.had[1]?.receipt ?? '')
        .reject()
      await consumer.cancel()
      // The consumer has let these expire.
      for (const peer of [c, a]) await (await one(queueOf(peer, options))).reject()
      await world.until(async () => (await queueOf(a, options).stats()).records === 0)
      assert.is((await queueOf(a, options).stats()).dead, 4)
      const letters = await a.queue<number>('jobs.dead').receive({ max: 10, waitMs: 15_000 })
      assert.equal(ascending(letters.map(({ value }) => value)), [0, 1, 2, 3])
      const settled = consumer.values.slice(0, 2)
      for (const { headers, value } of letters) {
        const attempts = settled.includes(value) ? '1' : '2'
        assert.equal([headers['grapevine-dead-reason'], headers['grapevine-dead-attempts']], ['rejected', attempts])
      }
    },
  },
  {
    rule: 'without a queue for dead letters, rejected messages and those delivered too often are discarded',
    published: 'CA: requeue false discards or dead-letters; quorum queues: x-delivery-limit',
    async holds(world) {
      const [a, b] = world.peers
      const options = { dropDead: true, maxReceives: 1 }
      await sendMany(queueOf(a, options), 2)
      await (await one(queueOf(b, options))).reject()
      await (await one(queueOf(b, options))).nack()
      await world.until(async () => (await queueOf(a, options).stats()).records === 0)
      assert.is((await queueOf(a, options).stats()).dead, 0)
    },
  },
  {
    rule: 'unlike RabbitMQ, what is given back untried counts as handed out too, so that a message which nobody can take does not go round for ever',
    published: 'NA (4.3): nack does not count as a failed delivery, reject does; quorum queues: x-delivery-limit',
    async holds(world) {
      const [a, b] = world.peers
      const options = { maxReceives: 3 }
      await sendMany(queueOf(a, options), 1)
      for (const attempt of [1, 2, 3]) {
        const record = await one(queueOf(b, options))
        assert.is(record.attempt, attempt)
        await record.release()
      }
      assert.equal(await queueOf(b, options).receive({ waitMs: 3_000 }), [])
      await world.until(async () => (await queueOf(b, options).stats()).dead === 1)
    },
  },
  {
    rule: 'when a consumer is lost, all it had not acknowledged is requeued and delivered to others as redelivered',
    published: 'CA, When Consumers Fail or Lose Connection: Automatic Requeueing',
    seed: 3,
    async holds(world) {
      const [a, b, c] = world.peers
      const sent = await sendMany(queueOf(a), 12)
      const lost = new Consumer(queueOf(b), 6)
      await world.until(() => lost.had.length === 6)
      await lost.had[0]?.ack()
      await lost.had[1]?.ack()
      await world.until(() => lost.had.length === 8)
      await world.sleep(1_500)
      await b.crash()
      const other = new Consumer(queueOf(c), 20, ack)
      await world.until(async () => (await queueOf(c).stats()).records === 0)
      const settled = lost.values.slice(0, 2)
      const pending = lost.values.slice(2)
      assert.equal(
        ascending(other.values),
        sent.filter((value) => !settled.includes(value)),
      )
      for (const { value, attempt } of other.had) assert.is(attempt, pending.includes(value) ? 2 : 1, `${value}`)
    },
  },
  {
    rule: 'a consumer that was cancelled gets nothing more, and may still settle what it has; what it does not settle is requeued when its time is over',
    published:
      'C, Cancelling: what was delivered before may still be acknowledged; CA: requeued when the channel is closed',
    async holds(world) {
      const [a, b, c] = world.peers
      const options = { visibilityMs: 8_000 }
      await sendMany(queueOf(a, options), 6)
      const first = new Consumer(queueOf(b, options), 4)
      await world.until(() => first.had.length === 4)
      await first.cancel()
      const cancelled = world.now
      await first.had[0]?.ack()
      const second = new Consumer(queueOf(c, options), 6, ack)
      await world.until(() => second.had.length === 2, { withinMs: 6_000, what: 'what it had not' })
      await world.until(() => second.had.length === 5)
      between(world.now - cancelled, 6_000, 12_000)
      assert.is(first.had.length, 4)
      assert.not(second.values.includes(first.had[0]?.value ?? -1))
      await world.until(async () => (await queueOf(a, options).stats()).records === 0)
    },
  },
  {
    rule: 'a delivery that is not acknowledged within the timeout is requeued, also while its consumer goes on',
    published: 'C, Acknowledgement Timeout: requeued when a delivery is not acknowledged in time',
    async holds(world) {
      const [a, b] = world.peers
      const options = { visibilityMs: 4_000 }
      await sendMany(queueOf(a, options), 3)
      const consumer = new Consumer(queueOf(b, options), 3, (record) => (record.attempt > 1 ? record.ack() : undefined))
      await world.until(() => consumer.had.length === 6)
      assert.equal(ascending(consumer.values), [0, 0, 1, 1, 2, 2])
      await world.until(async () => (await queueOf(a, options).stats()).records === 0)
    },
  },
]

const acknowledgement: Rule<3>[] = [
  {
    rule: 'a delivery is settled once: what is done to it again is an error, and does nothing',
    published: 'CA, Double acking and unknown tags',
    async holds(world) {
      const [a, b] = world.peers
      await sendMany(queueOf(a), 2)
      const acknowledged = await one(queueOf(b))
      await acknowledged.ack()
      const refused = await one(queueOf(b))
      await refused.nack({ delayMs: 3_000 })
      for (const record of [acknowledged, refused])
        for (const again of [
          () => record.ack(),
          () => record.nack(),
          () => record.extend(1_000),
          () => record.release(),
        ])
          assert.is((await refusal(again())).code, 'LeaseLost')
      const again = await one(queueOf(b))
      assert.equal([again.value, again.attempt], [refused.value, 2])
      await again.ack()
      await world.until(async () => (await queueOf(a).stats()).records === 0)
    },
  },
  {
    rule: 'deliveries may be acknowledged in any order',
    published: 'CA: acknowledgements in any order',
    async holds(world) {
      const [a, b, c] = world.peers
      await sendMany(queueOf(a), 20)
      const consumer = new Consumer(queueOf(b), 20)
      await world.until(() => consumer.had.length === 20)
      for (const record of consumer.had.toReversed()) await record.ack()
      for (const peer of [a, b, c]) await world.until(async () => (await queueOf(peer).stats()).records === 0)
      assert.equal(await queueOf(c).receive({ waitMs: 2_000 }), [])
    },
  },
  {
    rule: 'what was delivered too often is dead-lettered, and its headers tell why, from where and how often',
    published:
      'rabbitmq.com/docs/quorum-queues, Poison message handling: dead-lettered when the delivery count exceeds the limit',
    async holds(world) {
      const [a, b, c] = world.peers
      const options = { maxReceives: 2, deadLetter: 'jobs.poison' }
      const { feed, index } = await queueOf(a, options).send(7, { headers: { trace: 'x' } })
      for (const peer of [b, c]) await (await one(queueOf(peer, options))).nack()
      assert.equal(await queueOf(b, options).receive({ waitMs: 2_000 }), [])
      const { headers, value } = await one(a.queue<number>('jobs.poison'))
      assert.is(value, 7)
      assert.equal(
        ['trace', 'grapevine-dead-reason', 'grapevine-dead-topic', 'grapevine-dead-attempts'].map(
          (name) => headers[name],
        ),
        ['x', 'max-receives', 'jobs', '2'],
      )
      assert.equal([headers['grapevine-dead-feed'], headers['grapevine-dead-index']], [feed, String(index)])
    },
  },
]

const order: Rule<3>[] = [
  {
    rule: 'unlike RabbitMQ, only a queue with `fifo` promises the order of sending, and promises it to any number of consumers',
    published: `rabbitmq.com/docs/queues, Message Ordering: in the order of one channel's publishing, to one consumer`,
    async holds(world) {
      const [a, ...workers] = world.peers
      const options = { fifo: true }
      const got: number[] = []
      for (const peer of workers)
        new Consumer(queueOf(peer, options), 5, async (record) => {
          got.push(record.value)
          await world.sleep(30)
          await record.ack()
        })
      await world.sleep(8_000)
      for (let i = 0; i < 40; i++) await queueOf(a, options).send(i, { groupId: 'one' })
      await world.until(() => got.length === 40)
      assert.equal(
        got,
        Array.from({ length: 40 }, (_, i) => i),
      )
    },
  },
  {
    rule: 'with `strictPriority`, less urgent messages wait until there are no more urgent ones',
    published: 'rabbitmq.com/docs/priority: the higher ones first, always',
    async holds(world) {
      const [a, b] = world.peers
      const queue = queueOf(b, { strictPriority: true })
      for (let i = 0; i < 30; i++) await queueOf(a).send(i % 10, { priority: i % 10 })
      await world.until(async () => (await queue.stats()).records === 30)
      await (await one(queue)).release()
      const got: number[] = []
      while (got.length < 30) {
        const record = await one(queue)
        got.push(record.value)
        await record.ack()
      }
      assert.equal(got, ascending(got).reverse())
    },
  },
  {
    rule: 'unlike RabbitMQ, which starves them, less urgent messages usually get one turn in ten behind more urgent ones',
    published: 'rabbitmq.com/docs/priority: the higher ones first, always',
    async holds(world) {
      const [a, b] = world.peers
      await queueOf(a).send(0, { priority: 0 })
      for (let i = 0; i < 30; i++) await queueOf(a).send(9, { priority: 9 })
      await queueOf(a).send(4)
      await world.until(async () => (await queueOf(b).stats()).records === 32)
      await (await one(queueOf(b))).release()
      const got: number[] = []
      while (got.length < 32) {
        const record = await one(queueOf(b))
        got.push(record.value)
        await record.ack()
      }
      assert.ok(got.indexOf(0) < 12, `the oldest came as number ${got.indexOf(0)}`)
      assert.ok(got.slice(0, 8).every((priority) => priority > 0))
      assert.ok(got.indexOf(4) > 20, `the next one as number ${got.indexOf(4)}`)
    },
  },
  {
    rule: 'an expired message is delivered to nobody and removed; it is a dead letter only with `keepDropped`',
    published: 'rabbitmq.com/docs/ttl, Per-Message TTL: dead-lettered where a queue for that is set',
    async holds(world) {
      const [a, b, c] = world.peers
      await queueOf(a).send(1, { expiresMs: 2_000 })
      await queueOf(a).send(2)
      await world.sleep(5_000)
      assert.is((await queueOf(c).stats()).ready, 1)
      const stays = await one(queueOf(b))
      assert.is(stays.value, 2)
      await stays.ack()
      assert.equal(await queueOf(c).receive({ waitMs: 2_000 }), [])
      await world.until(async () => (await queueOf(c).stats()).records === 0)
      assert.is((await queueOf(c).stats()).dead, 0)
    },
  },
  {
    rule: 'a message is dead-lettered when it expires, also where nobody consumes, and does not count as ready after that',
    published: 'rabbitmq.com/docs/dlx: the message expires due to per-message TTL; the usual way to delay a message',
    async holds(world) {
      const [a, b, c] = world.peers
      const waiting = queueOf(a, { keepDropped: true, deadLetter: 'due' })
      const due = new Consumer(b.queue<number>('due'), 10, ack)
      await waiting.send(0)
      await world.sleep(10_000)
      const sent = world.now
      await waiting.send(2, { expiresMs: 2_000 })
      await waiting.send(1, { expiresMs: 1_000 })
      await world.until(() => due.had.length === 1)
      between(world.now - sent, 1_000, 1_300)
      assert.is((await queueOf(c).stats()).ready, 2)
      await world.until(() => due.had.length === 2)
      between(world.now - sent, 2_000, 2_300)
      assert.equal(due.values, [1, 2])
      assert.equal(
        due.had.map(({ headers }) => headers['grapevine-dead-reason']),
        ['expired', 'expired'],
      )
      assert.is((await queueOf(c).stats()).ready, 1)
    },
  },
  {
    rule: 'a message that expires while a consumer has it stays with that, and is dead-lettered when it comes back',
    published: 'rabbitmq.com/docs/ttl: messages that are delivered do not expire',
    async holds(world) {
      const [a, b, c] = world.peers
      const options = { keepDropped: true }
      await sendMany(queueOf(a, options), 0)
      for (const value of [0, 1, 2]) await queueOf(a).send(value, { expiresMs: 4_000 })
      const own = await queueOf(b, options).receive({ max: 2, waitMs: 3_000 })
      const borrowed = await queueOf(c, options).receive({ max: 2, waitMs: 3_000 })
      const [first, ...others] = [...own, ...borrowed]
      assert.is(others.length, 2)
      await world.sleep(5_000)
      await first?.ack()
      for (const record of others) await record.nack()
      await world.until(async () => (await queueOf(a).stats()).dead === 2, { withinMs: 5_000 })
      assert.is((await queueOf(a).stats()).records, 0)
    },
  },
]

const length: Rule<3>[] = [
  {
    rule: 'a queue that is too long loses its oldest messages that no consumer has, as dead letters if it keeps them',
    published: 'rabbitmq.com/docs/maxlength: drops from the front; only ready messages count; dlx: maxlen',
    async holds(world) {
      const [a, b, c] = world.peers
      const options = { maxLength: 10, keepDropped: true }
      const queue = queueOf(a, options)
      await sendMany(queue, 10)
      const held = await queueOf(b, options).receive({ max: 3, waitMs: 5_000 })
      assert.is(held.length, 3)
      // From two peers.
      await sendMany(queue, 5, 10)
      await sendMany(queueOf(c), 5, 15)
      await world.until(async () => (await queueOf(c).stats()).ready === 10, { withinMs: 3_000 })
      for (const record of held) await record.ack()
      const left: number[] = []
      for (const record of await queueOf(b).receive({ max: 10, waitMs: 5_000 })) left.push(record.value)
      while (left.length < 10) left.push((await one(queueOf(b))).value)
      assert.equal(ascending(left), [10, 11, 12, 13, 14, 15, 16, 17, 18, 19])
      const letters = await a.queue<number>('jobs.dead').receive({ max: 100, waitMs: 5_000 })
      assert.equal(ascending([...letters, ...held].map(({ value }) => value)), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
      for (const { headers } of letters) assert.is(headers['grapevine-dead-reason'], 'maxlen')
    },
  },
  {
    rule: 'the bytes of a queue can be limited too, and its limits can be changed and removed',
    published: 'rabbitmq.com/docs/maxlength: the total of all message bodies',
    async holds(world) {
      const [a, b] = world.peers
      const queue = a.queue<string>('jobs', { maxBytes: 1_000 })
      for (let i = 0; i < 20; i++) await queue.send('x'.repeat(98))
      await world.until(async () => (await queue.stats()).ready === 10, { withinMs: 3_000 })
      await b.queue('jobs', { maxLength: 4 }).stats()
      await world.until(async () => (await queue.stats()).ready === 4, { withinMs: 5_000 })
      await b.queue('jobs', { maxLength: 0, maxBytes: 0 }).stats()
      // The peer that sends has to hear of it.
      await world.sleep(1_000)
      for (let i = 0; i < 20; i++) await queue.send('x'.repeat(98))
      await world.sleep(5_000)
      assert.equal([(await queue.stats()).ready, (await queue.stats()).dead], [24, 0])
    },
  },
  {
    rule: 'with `reject-publish`, a full queue refuses new messages until some are received',
    published: 'rabbitmq.com/docs/maxlength: reject-publish discards the most recently published, with a basic.nack',
    async holds(world) {
      const [a, b] = world.peers
      const options = { maxLength: 3, overflow: 'reject-publish' } as const
      const queue = queueOf(a, options)
      await sendMany(queue, 3)
      for (const peer of [a, b]) assert.is((await refusal(queueOf(peer, options).send(3))).code, 'QueueTooLong')
      await world.sleep(1_000)
      const uninformed = world.peers[2].queue(queue.name)
      assert.is((await refusal(uninformed.send(3))).code, 'QueueTooLong')
      const record = await one(queueOf(b))
      await queue.send(4)
      await record.ack()
      assert.is((await refusal(queue.send(5))).code, 'QueueTooLong')
      const left = [0, 1, 2, 4].filter((value) => value !== record.value)
      assert.equal(ascending((await queue.browse()).map(({ value }) => value)), left)
    },
  },
  {
    rule: 'a length limit stays when other rules are set at the same time',
    published: 'rabbitmq.com/docs/maxlength: the limit is an argument of the queue, beside its other arguments',
    async holds(world) {
      const queue = queueOf(world.peers[0], { maxLength: 1, overflow: 'reject-publish' })
      await Promise.all([queue.configure({ expiresMs: 60_000 }), queue.configure({ unusedMs: 90_000 })])
      const { expiresMs, unusedMs } = await queue.configure()
      assert.equal([expiresMs, unusedMs], [60_000, 90_000])
      await queue.send(0)
      assert.is((await refusal(queue.send(1))).code, 'QueueTooLong')
    },
  },
]

testRules(test, 3, [...prefetch, ...requeue, ...acknowledgement, ...order, ...length])
test.run()
