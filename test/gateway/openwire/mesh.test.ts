/** ActiveMQ's destinations through three peers. The tests in test/client/jms do the same with the real client. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { acquainted, addressesOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { ackTypes, at, type Client, type Consumer, propertiesOf } from './client.ts'
import { endpointOf, refusalOf, threeEndpoints } from './endpoint.ts'

const test = suite('gateway')
const slow = { deadlineMs: 120_000 }

async function browsed(client: Client, queue: string, selector?: string): Promise<string[]> {
  const browser = await client.consume(queue, { browser: true, selector, prefetchSize: 10_000 })
  await until(() => browser.inbox.at(-1) === null, 30_000, 'the end of the browser')
  await browser.close()
  return browser.inbox.flatMap((message) => message?.text ?? [])
}

test(
  'a queue redelivers only what the application saw, and moves only persistent poison to ActiveMQ.DLQ',
  async ({ use }) => {
    const [a, b, c] = await Promise.all((await threeEndpoints(use)).map(({ connect }) => connect()))
    for (const text of ['seen', 'unseen']) await a.send('jobs', text)
    await a.send('jobs', 'transient', { persistent: false })
    const first = await b.consume('jobs')
    const seen = await first.next()
    await first.next()
    await first.close(seen)
    const second = await c.consume('jobs')
    const again = [await second.next(), await second.next(), await second.next()]
    const counts = Object.fromEntries(again.map(({ text, redeliveryCounter }) => [text, redeliveryCounter]))
    assert.equal(counts, { seen: 1, unseen: 0, transient: 0 })
    for (const message of again.reverse())
      await second.ack(message, { ackType: message.text === 'unseen' ? ackTypes.individual : ackTypes.poison })
    const dead = await (await a.consume('ActiveMQ.DLQ')).next()
    assert.equal([dead.text, dead.originalDestination?.name], ['seen', 'jobs'])
    assert.equal(await browsed(c, 'ActiveMQ.DLQ'), ['seen'])
    assert.equal(await browsed(c, 'jobs'), [])
  },
  slow,
)

test(
  'a transaction takes effect at its commit, and a resend through another peer is delivered once',
  async ({ use }) => {
    const endpoints = await threeEndpoints(use)
    const [a, b, c] = await Promise.all(endpoints.map(({ connect }) => connect({ faultTolerant: true })))
    const resent = a.message('in', 'once')
    await a.request(resent)
    await b.request(resent)
    await b.send('in', 'last')
    const [input, output] = [await b.consume('in'), await c.consume('out,topic://audit')]
    const messages = [await input.next(), await input.next()]
    assert.equal(messages.map(({ text }) => text).sort(), ['last', 'once'])
    for (const end of ['rollback', 'commit'] as const) {
      const transaction = b.begin()
      await b.send('out,topic://audit', end, { transactionId: transaction.id })
      for (const message of messages) await input.ack(message, { transactionId: transaction.id })
      await transaction[end]()
    }
    assert.equal(await output.take(2), ['commit', 'commit'])
    const late = b.begin()
    await b.send('out', 'never', { transactionId: late.id })
    await input.ack(messages[0], { transactionId: late.id })
    assert.match(await refusalOf(late.commit()), 'javax.jms.TransactionRolledBackException')
    await b.send('out', 'end')
    assert.equal(await output.take(1), ['end'])
    assert.equal(input.inbox, [])
  },
  slow,
)

test(
  'a durable subscription and a virtual topic keep messages for a client that returns through another peer',
  async ({ use }) => {
    const [one, two, three] = await threeEndpoints(use)
    const durable = { subscriptionName: 's', selector: 'n > 1' }
    const [first, sender] = [await one.connect({ clientId: 'app' }), await two.connect()]
    await first.consume('topic://VirtualTopic.>', durable)
    await first.consume('Consumer.A.VirtualTopic.x', { prefetchSize: 0 })
    assert.match(await refusalOf(three.connect({ clientId: 'app' })), 'javax.jms.InvalidClientIDException')
    const unsubscribe = { kind: 'RemoveSubscriptionInfo', subscriptionName: 's' } as const
    assert.match(await refusalOf(first.request(unsubscribe)), 'is in use')
    await first.close()
    for (const n of [1, 2, 3]) await sender.send('topic://VirtualTopic.x', `${n}`, { properties: propertiesOf({ n }) })
    const second = await three.connect({ clientId: 'app' })
    const subscriber = await second.consume('topic://VirtualTopic.>', durable)
    assert.equal(await subscriber.take(2), ['2', '3'])
    assert.equal(await (await second.consume('Consumer.*.VirtualTopic.x')).take(3), ['1', '2', '3'])
    await subscriber.close()
    await second.request(unsubscribe)
    assert.match(await refusalOf(second.request(unsubscribe)), 'javax.jms.InvalidDestinationException')
  },
  slow,
)

test(
  'an exclusive consumer displaces the others, which take over in turn',
  async ({ use }) => {
    const [a, b, c] = await Promise.all((await threeEndpoints(use)).map(({ connect }) => connect()))
    const plain = await a.consume('q')
    const consumers = [await b.consume('q', { exclusive: true }), await c.consume('q?consumer.exclusive=true'), plain]
    for (const [round, consumer] of consumers.entries()) {
      const texts = Array.from({ length: 5 }, (_, n) => `${round}.${n}`)
      for (const text of texts) await a.send('q', text)
      assert.equal(await consumer.take(5), texts)
      await consumer.close()
    }
  },
  slow,
)

test(
  'temporary destinations are announced on all peers, belong to their connection, and follow it to another peer',
  async ({ use }) => {
    const [one, two, three] = await threeEndpoints(use)
    const [owner, other] = [await one.connect(), await two.connect()]
    const advisories = await other.consume('topic://ActiveMQ.Advisory.TempQueue,ActiveMQ.Advisory.TempTopic')
    const announced = async (consumer: Consumer) => {
      const { dataStructure: info } = await consumer.next()
      return info?.kind === 'DestinationInfo' && [info.destination, info.operationType]
    }
    for (const kind of ['temp-queue', 'temp-topic'] as const) {
      const name = await owner.createTemporary(kind)
      assert.equal(await announced(advisories), [at(name), 0])
      const replies = await owner.consume(name, { selector: "JMSCorrelationID = 'mine'" })
      for (const id of ['other', 'mine']) await other.send(name, id, { correlationId: id })
      assert.equal(await replies.take(1), ['mine'])
      assert.match(await refusalOf(other.consume(name)), 'belongs to another connection')
      if (kind === 'temp-queue') assert.equal(await browsed(owner, name), ['other'])
      const remove = { kind: 'DestinationInfo', destination: at(name), operationType: 1 } as const
      assert.match(await refusalOf(owner.request(remove)), 'has a consumer')
      await replies.close()
      await owner.request(remove)
      assert.equal(await announced(advisories), [at(name), 1])
      assert.match(await refusalOf(other.send(name, 'late')), 'DestinationDoesNotExistException')
      const producer = { kind: 'ProducerInfo', producerId: { kind: 'ProducerId' }, destination: at(name) } as const
      assert.match(await refusalOf(owner.request(producer)), 'DestinationDoesNotExistException')
    }
    const name = await owner.createTemporary('temp-queue', 1)
    const returned = await three.connect({ connectionId: { kind: 'ConnectionId', value: owner.id } })
    await returned.createTemporary('temp-queue', 1)
    await owner.close()
    const replies = await returned.consume(name)
    await other.send(name, 'moved')
    assert.equal(await replies.take(1), ['moved'])
  },
  slow,
)

test(
  'after the start of a peer, only the returns through the same peer count as redeliveries',
  async ({ use }) => {
    const endpoints = await threeEndpoints(use)
    const [a, b, c] = await Promise.all(endpoints.map(({ connect }) => connect()))
    const countsThrough = async (clients: Client[]) => {
      const counts = []
      for (const client of clients) {
        const consumer = await client.consume('jobs')
        const message = await consumer.next()
        await consumer.close(message)
        counts.push(message.redeliveryCounter)
      }
      return counts
    }
    // Peers without logs send no heartbeats, and that silence is no outage.
    await sleep(limits.logHeardMs)
    await a.send('jobs', 'job')
    await sleep(2 * limits.logTickMs)
    assert.equal(await countsThrough([a, b, a, b]), [0, 1, 2, 3])
    const peers = endpoints.map(({ peer }) => peer)
    await acquainted([...peers, await peerOf(use, { join: await addressesOf(peers[0]) })])
    assert.equal(await countsThrough([c, c, c, c]), [1, 1, 2, 3])
  },
  slow,
)

test(
  'a peer that keeps closing connections does not use up the redeliveries of prefetched messages',
  async ({ use }) => {
    const endpoints = await threeEndpoints(use)
    const counts = []
    for (let round = 0; round < 9; round++) {
      const { peer, connect } = endpoints[round % 3]
      const client = await connect()
      if (round === 0) await client.send('jobs', 'job')
      counts.push((await (await client.consume('jobs')).next()).redeliveryCounter)
      const { connections } = brokerOf(peer, 'openwire')
      for (const each of await connections.list()) await connections.close(each, 'maintenance')
      await client.closed
    }
    assert.equal(counts, [0, 1, 1, 1, 1, 1, 1, 1, 1])
  },
  slow,
)

test(
  'a commit of a message that was lost to another consumer ends the connection, so the client drops its stale copies',
  async ({ use }) => {
    const peer = await peerOf(use)
    const client = await (await endpointOf(use, { peer })).connect()
    await client.send('in', 'stale')
    const queue = peer.queue('in', { codec: 'bytes', visibilityMs: 200 })
    await queue.stats()
    const input = await client.consume('in', { prefetchSize: 1 })
    const message = await input.next()
    await (await queue.receive({ waitMs: 30_000 }))[0].ack()
    const transaction = client.begin()
    await input.ack(message, { transactionId: transaction.id })
    assert.match(await refusalOf(transaction.commit()), 'javax.jms.TransactionRolledBackException')
    await client.closed
  },
  slow,
)

test(
  'a message that returns to a connection that still holds it is not sent again, and the first copy settles it',
  async ({ use }) => {
    const peer = await peerOf(use)
    const client = await (await endpointOf(use, { peer })).connect()
    await client.send('in', 'prefetched')
    const queue = peer.queue('in', { codec: 'bytes', visibilityMs: 200 })
    await queue.stats()
    const first = await client.consume('in', { prefetchSize: 1 })
    const message = await first.next()
    const [taken] = await peer.queue('in', { codec: 'bytes', visibilityMs: 60_000 }).receive({ waitMs: 30_000 })
    await taken.nack({ delayMs: 0 })
    await client.send('in', 'later')
    // ActiveMQ's client would send a second copy to the dead letters, although it has not processed the first.
    const second = await client.consume('in')
    const later = await second.next()
    assert.is(later.text, 'later')
    await second.ack(later)
    const transaction = client.begin()
    await first.ack(message, { transactionId: transaction.id })
    assert.equal(await Promise.all([first.poll(500), second.poll(500)]), [undefined, undefined])
    await transaction.commit()
    await until(async () => {
      const { ready, inFlight } = await queue.stats()
      return ready + inFlight === 0
    })
  },
  slow,
)

test.run()
