/** Temporary queues of simulated peers, as protocols use them. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { TemporaryQueue } from '../../../node/messaging/queue/temporary/queue.ts'
import type { TemporaryQueues } from '../../../node/messaging/queue/temporary/queues.ts'
import type { SharedQueue, TemporaryRecord } from '../../../node/messaging/queue/temporary/shared-queue.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { temporaryOf } from './temporary-queues.ts'

const test = suite('temporary queues of several peers')

/** Runs `act` once inside the peer's process. */
function within<T>(peer: SimulatedPeer, act: (temporary: TemporaryQueues) => Promise<T> | T): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  let isOver = false
  peer.run(async (inside) => {
    if (isOver) return
    isOver = true
    await Promise.resolve(act(temporaryOf(inside))).then(resolve, reject)
  })
  return promise
}

async function declare(peer: SimulatedPeer, name?: string): Promise<TemporaryQueue> {
  const queue = await within(peer, (temporary) => temporary.declare(name, { prefix: 'amq.gen-' }))
  assert.ok(queue)
  return queue
}

const send = (peer: SimulatedPeer, name: string, text: string) =>
  within(peer, (temporary) => temporary.send(name, new Uint8Array(Buffer.from(text))))

/** What comes to the queue, acknowledged at once. */
function textsOf(queue: TemporaryQueue): string[] {
  const texts: string[] = []
  queue.consume({
    hasRoom: () => true,
    onRecord: (record) => {
      texts.push(Buffer.from(record.value).toString())
      record.ack()
    },
  })
  return texts
}

test('programs on any peer send to a queue by its name, and their messages keep their order', () =>
  simulate({ peers: 3, seed: 1 }, async (world) => {
    const [a, b, c] = world.peers
    const own = await declare(a)
    const chosen = await declare(b, 'replies')
    assert.is(await within(a, (temporary) => temporary.declare('replies')), undefined, 'the name is taken')
    const [toOwn, toChosen] = [textsOf(own), textsOf(chosen)]
    const numbers = Array.from({ length: 50 }, (_, n) => n)
    for (const peer of [a, b, c])
      for (const n of numbers) for (const name of [own.name, 'replies']) void send(peer, name, `${peer.name} ${n}`)
    await world.sleep(2_000)
    for (const texts of [toOwn, toChosen])
      for (const peer of [a, b, c])
        assert.equal(
          texts.filter((text) => text.startsWith(peer.name)),
          numbers.map((n) => `${peer.name} ${n}`),
        )
    chosen.delete()
    await world.sleep(100)
    for (const peer of [a, b, c]) assert.is(await send(peer, 'replies', 'late'), undefined, 'it is gone')
    assert.ok(await declare(c, 'replies'))
  }))

test('queues that are bound alike get a message once, wherever it is published', () =>
  simulate({ peers: 3, seed: 2 }, async (world) => {
    const [a, b, c] = world.peers
    const news = await a.exchange('news', { type: 'topic' })
    const atC = await c.exchange('news')
    const queues = await Promise.all([declare(a), declare(a), declare(b)])
    await Promise.all(queues.map((queue) => queue.bind('news', { route: 'eu.*' })))
    await queues[0]?.bind('news', { route: '#' })
    const [shown] = await c.exchanges()
    assert.equal(
      new Set(shown?.bindings.map(({ name, route }) => `${route} ${name}`)),
      new Set([`eu.* ${a.id}`, `eu.* ${b.id}`, `# ${a.id}`]),
    )
    const texts = queues.map(textsOf)
    assert.is((await news.publish('from a', { route: 'eu.a' })).queues, 3)
    assert.is((await atC.publish('from c', { route: 'eu.c' })).queues, 2, 'those of another peer count as one')
    await world.sleep(1_000)
    for (const each of texts) assert.equal(each, ['"from a"', '"from c"'])
    queues[2]?.delete()
    await queues[1]?.unbind('news', { route: 'eu.*' })
    await world.sleep(100)
    assert.is((await atC.publish('again', { route: 'eu.c' })).queues, 1)
    await world.sleep(1_000)
    assert.equal(
      texts.map((each) => each.length),
      [3, 2, 2],
    )
  }))

/** Takes up to `credit` records and leaves them to the test. */
function consumerOf(credit = 10) {
  const got: TemporaryRecord[] = []
  let held = 0
  const settle = (how: 'ack' | 'nack' | 'reject') => {
    for (const record of got.splice(0)) {
      held--
      record[how]()
    }
  }
  let isQueueGone = false
  return {
    credit,
    hasRoom: () => held < credit,
    onRecord(record: TemporaryRecord) {
      held++
      got.push(record)
    },
    onQueueGone() {
      isQueueGone = true
    },
    texts: () => got.map(({ value, redelivered }) => `${Buffer.from(value)}${redelivered ? ' again' : ''}`),
    settle,
    get isQueueGone() {
      return isQueueGone
    },
  }
}

test('programs on other peers receive from a queue, share its messages, and give them back', () =>
  simulate({ peers: 3, seed: 6 }, async (world) => {
    const [a, b, c] = world.peers
    const queue = await within(a, (temporary) => temporary.declare('jobs', { about: '{"durable":false}' }))
    const open = (peer: SimulatedPeer) => within(peer, (temporary) => temporary.open('jobs') as SharedQueue)
    const [atB, atC] = [await open(b), await open(c)]
    assert.is(atB.about, '{"durable":false}')
    const news = await c.exchange('news', { type: 'fanout' })
    await atB.bind('news')
    assert.is((await news.publish('bound')).queues, 1)
    await atB.unbind('news')
    assert.is((await news.publish('unbound')).queues, 0)
    assert.is((await refusal(atB.bind('nowhere'))).code, 'RequestFailed')
    assert.is(await atB.purge(), 1)
    const [one, two] = [consumerOf(2), consumerOf(2)]
    const endOne = atB.consume(one)
    // The first consumer to arrive gets the first message.
    await world.sleep(500)
    atC.consume(two)
    await world.sleep(500)
    for (let n = 0; n < 6; n++) await send(c, 'jobs', String(n))
    await world.sleep(500)
    assert.equal(
      [one.texts(), two.texts()],
      [
        ['0', '2'],
        ['1', '3'],
      ],
    )
    assert.equal(await atB.counts(), { ready: 2, inFlight: 4, consumers: 2 })
    one.settle('ack')
    await world.sleep(500)
    assert.equal(one.texts(), ['4', '5'])
    endOne()
    one.settle('nack')
    two.settle('ack')
    await world.sleep(500)
    assert.equal(two.texts(), ['4 again', '5 again'])
    two.settle('ack')
    await send(b, 'jobs', 'last')
    await world.sleep(500)
    two.settle('nack')
    await c.crash()
    await world.sleep(40_000)
    const last = await atB.take()
    assert.equal([String(Buffer.from(last?.value ?? [])), last?.redelivered], ['last', true])
    last?.ack()
    assert.is(await atB.take(), undefined)
    assert.is(await atB.purge(), 0)
    await world.sleep(100)
    assert.equal(queue?.counts(), { ready: 0, inFlight: 0, consumers: 0 })
  }))

test(
  'every message is received, though peers with consumers crash, stand still and are cut off',
  () =>
    simulate({ peers: 3, seed: 9 }, async (world) => {
      const [a, b, c] = world.peers
      const queue = await declare(a, 'jobs')
      const received = new Set<string>()
      for (const peer of [b, c])
        peer.run((inside) => {
          const consume = () => {
            let held = 0
            const again = () => void setTimeout(consume, 500)
            const settle = (record: TemporaryRecord) => {
              held--
              if (world.random() < 0.2) return record.nack()
              received.add(Buffer.from(record.value).toString())
              record.ack()
            }
            const onRecord = (record: TemporaryRecord) => {
              held++
              setTimeout(() => settle(record), world.random() * 300)
            }
            const found = temporaryOf(inside).open('jobs')
            if (found === undefined) again()
            else found.consume({ credit: 5, hasRoom: () => held < 5, onRecord, onQueueGone: again })
          }
          consume()
        })
      let isOver = false
      const sent: string[] = []
      a.run(async (inside) => {
        for (; !isOver; await world.sleep(500)) {
          const text = String(sent.length)
          temporaryOf(inside).send('jobs', new Uint8Array(Buffer.from(text)))
          sent.push(text)
        }
      })
      await world.sleep(5_000)
      await b.crash()
      await world.sleep(20_000)
      await b.restart()
      await world.partition([c], [a, b])
      await world.sleep(20_000)
      await world.heal()
      await b.pause()
      await world.sleep(20_000)
      await b.resume()
      isOver = true
      await world.sleep(40_000)
      assert.equal([...received].sort(), sent.sort())
      assert.equal(queue.counts(), { ready: 0, inFlight: 0, consumers: 2 })
    }),
  { deadlineMs: 60_000 },
)

test('consumers on other peers hear that a queue was deleted, or went with its peer', () =>
  simulate({ peers: 3, seed: 7 }, async (world) => {
    const [a, b, c] = world.peers
    await declare(a, 'deleted')
    await declare(a, 'lost')
    const [deleted, lost] = [consumerOf(), consumerOf()]
    const open = (peer: SimulatedPeer, name: string) => within(peer, (temporary) => temporary.open(name) as SharedQueue)
    const atB = await open(b, 'deleted')
    atB.consume(deleted)
    ;(await open(b, 'lost')).consume(lost)
    await world.sleep(500)
    await (await open(c, 'deleted')).delete()
    await world.sleep(500)
    assert.equal([deleted.isQueueGone, lost.isQueueGone, atB.isDeleted], [true, false, true])
    assert.is((await refusal(Promise.resolve(atB.counts()))).code, 'TopicDeleted')
    await a.crash()
    await world.sleep(40_000)
    assert.ok(lost.isQueueGone)
    assert.is(await within(b, (temporary) => temporary.open('lost')), undefined)
  }))

test('a quick restart gives back the messages of its consumers, and ends the consumers of its queues', () =>
  simulate({ peers: 3, seed: 9 }, async (world) => {
    const [a, b] = world.peers
    const [atA] = [await declare(a, 'at-a'), await declare(b, 'at-b')]
    const open = (peer: SimulatedPeer, name: string) => within(peer, (temporary) => temporary.open(name) as SharedQueue)
    const [onA, fromA] = [consumerOf(), await open(a, 'at-b')]
    await within(a, () => fromA.consume(onA))
    for (const text of ['taken', 'consumed']) await send(a, 'at-a', text)
    const fromB = await open(b, 'at-a')
    await within(b, () => fromB.take())
    await within(b, () => fromB.consume(consumerOf()))
    await world.sleep(500)
    assert.equal(atA.counts(), { ready: 0, inFlight: 2, consumers: 1 })
    await b.crash()
    await b.restart()
    await world.sleep(limits.temporaryAbsentMs / 2)
    assert.equal(atA.counts(), { ready: 2, inFlight: 0, consumers: 0 })
    assert.ok(onA.isQueueGone)
  }))

test('a peer that is cut off cannot take a name from the majority', () =>
  simulate({ peers: 3, seed: 5 }, async (world) => {
    const [a, b, c] = world.peers
    await world.partition([a], [b, c])
    assert.is((await refusal(declare(a, 'replies'))).code, 'NoMajority')
    const texts = textsOf(await declare(b, 'replies'))
    await world.heal()
    await world.sleep(30_000)
    await send(c, 'replies', 'found')
    await world.sleep(1_000)
    assert.equal(texts, ['found'])
  }))

test('a queue stays while its peer is reached only through others, and goes at once if its peer stops', () =>
  simulate({ peers: 4, seed: 8 }, async (world) => {
    const [a, b] = world.peers
    await a.exchange('news', { type: 'fanout' })
    const queue = await declare(b, 'replies')
    await queue.bind('news')
    const texts = textsOf(queue)
    const consumer = consumerOf()
    await declare(a, 'jobs')
    ;(await within(b, (temporary) => temporary.open('jobs') as SharedQueue)).consume(consumer)
    await world.sleep(20_000)
    await world.cut(a, b)
    const sent = Array.from({ length: 100 }, (_, n) => String(n))
    for (const text of sent) {
      await send(a, 'replies', text)
      await world.sleep(300)
    }
    await world.sleep(20_000)
    assert.equal(texts, sent)
    assert.not(consumer.isQueueGone)
    await b.close()
    await world.sleep(1_000)
    assert.is(await send(a, 'replies', 'late'), undefined)
    assert.is((await (await a.exchange('news')).publish('late')).queues, 0)
  }))

test('queues and bindings of a peer that died count no longer, also once it is back', () =>
  simulate({ peers: 3, seed: 3 }, async (world) => {
    const [a, b] = world.peers
    const news = await a.exchange('news', { type: 'fanout' })
    const [own, chosen] = [await declare(b), await declare(b, 'replies')]
    await chosen.bind('news')
    assert.is((await news.publish(1)).queues, 1)
    await b.crash()
    await world.sleep(40_000)
    assert.is((await news.publish(2)).queues, 0)
    assert.is(await send(a, 'replies', 'lost'), undefined)
    assert.is(await send(a, own.name, 'lost'), undefined)
    await b.restart()
    await world.sleep(5_000)
    assert.is((await news.publish(3)).queues, 0)
    assert.is(await send(a, 'replies', 'lost'), undefined)
  }))

test(
  'a peer that was cut off for long is reached again, though others have removed its topic',
  () =>
    simulate({ peers: 3, seed: 4, limitMs: 3_600_000 }, async (world) => {
      const [a, b, c] = world.peers
      const own = await declare(b)
      const texts = textsOf(own)
      await send(a, own.name, 'first')
      await world.sleep(100)
      await world.partition([a, c], [b])
      await world.sleep(3 * limits.temporarySweepMs)
      assert.is(await send(a, own.name, 'lost'), undefined)
      await world.heal()
      await world.sleep(20_000)
      await send(a, own.name, 'second')
      await world.sleep(1_000)
      assert.equal(texts, ['first', 'second'])
    }),
  { deadlineMs: 60_000 },
)

test.run()
