import * as assert from 'uvu/assert'
import { acquainted, meshOf } from '../../helper/mesh.ts'
import { createQueue } from '../../helper/queue.ts'
import { suite } from '../../helper/suite.ts'
import { endpointOf as amqpEndpointOf, channelTo } from '../amqp091/endpoint.ts'
import { frameOf, type Received, StompClient, serverOf } from './client.ts'

const test = suite('stomp')
const jobs = { destination: '/queue/jobs' }
const idOf = (message: Received | undefined) => ({ id: message?.headers.ack ?? '' })

async function sendAll(client: StompClient, headers: Record<string, string>, texts: string[]): Promise<void> {
  await Promise.all(texts.map((text) => client.ask('SEND', headers, text)))
}

test("a message keeps ActiveMQ's headers, its own headers and its bytes", async ({ use }) => {
  const client = await StompClient.to(use, await serverOf(use))
  const given = {
    ...jobs,
    ...{ priority: '7', persistent: 'true', timestamp: '5', expires: String(Date.now() + 600_000), type: 'order' },
    ...{ 'correlation-id': 'c', 'reply-to': '/topic/answers', 'content-type': 'text/x', JMSXGroupID: 'g' },
    ...{ 'a\\cb': ' x\\ny\\\\z\\c ', 'grapevine-not-before': '99999999999999', 'content-length': '3' },
  }
  await client.ask('SEND', given, Buffer.of(1, 0, 255))
  await client.ask('SUBSCRIBE', { ...jobs, id: 's' })
  const first = await client.next()
  await client.ask('SEND', jobs, 'ünï')
  const second = await client.next()
  const { 'message-id': id, ...headers } = first.headers
  assert.equal(headers, { ...given, subscription: 's' })
  assert.match(id ?? '', /^ID/)
  assert.equal([...first.body], [1, 0, 255])
  assert.equal([second.text, second.headers['content-length'], second.headers.priority], ['ünï', undefined, '4'])
})

test('ack:client is cumulative, client-individual is not, and the rest comes again', async ({ use }) => {
  const server = await serverOf(use)
  for (const [ack, left] of [
    ['client', ['c']],
    ['client-individual', ['a', 'c']],
  ] as const) {
    const queue = { destination: `/queue/${ack}`, id: 's', ack }
    const first = await StompClient.to(use, server)
    await sendAll(first, { destination: queue.destination }, ['a', 'b', 'c'])
    await first.ask('SUBSCRIBE', queue)
    const messages = await first.messages(3)
    await first.ask('ACK', idOf(messages[1]))
    assert.match(await first.refusalOf('ACK', idOf(messages[1])), 'unexpected ACK')
    first.socket.destroy()
    const second = await StompClient.to(use, server)
    await second.ask('SUBSCRIBE', queue)
    const again = await second.messages(left.length)
    assert.equal(
      again.map(({ text, headers }) => [text, headers.redelivered]),
      left.map((text) => [text, 'true']),
    )
  }
})

test('clients of 1.0 and 1.1 acknowledge by message id, and NACK makes a dead letter', async ({ use }) => {
  const server = await serverOf(use)
  const oldest = await StompClient.to(use, server, { 'accept-version': '1.0' })
  await oldest.ask('SEND', { destination: 'plain', note: ' a\\c:b' }, 'one')
  await oldest.ask('SUBSCRIBE', { destination: 'plain', ack: 'client' })
  const { headers } = await oldest.next()
  assert.equal([headers.note, headers.destination, headers.subscription], ['a\\c:b', '/queue/plain', undefined])
  await oldest.ask('ACK', { 'message-id': headers['message-id'] ?? '' })
  await oldest.ask('UNSUBSCRIBE', { destination: 'plain' })
  const client = await StompClient.to(use, server, { 'accept-version': '1.0,1.1' })
  await client.ask('SEND', { ...jobs, persistent: 'true' }, 'poison')
  await client.ask('SUBSCRIBE', { ...jobs, id: 's', ack: 'client' })
  await client.ask('NACK', { subscription: 's', 'message-id': (await client.next()).headers['message-id'] ?? '' })
  await client.ask('SUBSCRIBE', { destination: '/queue/ActiveMQ.DLQ', id: 'dead' })
  const dead = await client.next()
  assert.equal([dead.text, dead.headers['original-destination']], ['poison', '/queue/jobs'])
})

test('a transaction is whole or absent, and its acknowledgements free the prefetch', async ({ use }) => {
  const client = await StompClient.to(use, await serverOf(use))
  const [results, transaction] = [{ destination: '/queue/results' }, { transaction: 't' }]
  await sendAll(client, jobs, ['a', 'b'])
  await client.ask('SUBSCRIBE', { ...jobs, id: 's', ack: 'client-individual', 'activemq.prefetchSize': 1 })
  await client.ask('BEGIN', transaction)
  const first = await client.next()
  await client.ask('ACK', { ...idOf(first), ...transaction })
  const second = await client.next()
  await client.ask('SEND', { ...results, ...transaction }, 'aborted')
  await client.ask('ABORT', transaction)

  await client.ask('BEGIN', transaction)
  await client.ask('SEND', { ...results, ...transaction }, 'half')
  await client.refusalOf('SEND', { destination: '/queue/a.*', ...transaction })
  assert.match(await client.refusalOf('COMMIT', transaction), 'the transaction was aborted')

  await client.ask('BEGIN', transaction)
  for (const message of [first, second]) await client.ask('ACK', { ...idOf(message), ...transaction })
  await client.ask('SEND', { ...results, ...transaction }, 'committed')
  await client.ask('COMMIT', transaction)
  await client.ask('UNSUBSCRIBE', { id: 's' })
  await client.ask('SEND', jobs, 'next')
  for (const [queue, text] of [
    [results, 'committed'],
    [jobs, 'next'],
  ] as const) {
    await client.ask('SUBSCRIBE', { ...queue, id: text })
    assert.is((await client.next()).text, text)
  }
})

test('an ACK after UNSUBSCRIBE has no effect, and makes its transaction fail', async ({ use }) => {
  const server = await serverOf(use)
  const client = await StompClient.to(use, server)
  const waiting = async () => (await server.peer.status()).serves?.[0]?.clients[0]?.waiting
  await client.ask('SEND', jobs, 'job')
  await client.ask('SUBSCRIBE', { ...jobs, id: 's', ack: 'client' })
  const late = idOf(await client.next())
  assert.is(await waiting(), 1)
  await client.ask('UNSUBSCRIBE', { id: 's' })
  assert.is(await waiting(), 0)
  await client.ask('ACK', late)

  const transaction = 't'
  await client.ask('BEGIN', { transaction })
  await client.ask('SEND', { destination: '/queue/results', transaction }, 'result')
  assert.match(await client.refusalOf('ACK', { ...late, transaction }), 'has ended')
  assert.match(await client.refusalOf('COMMIT', { transaction }), 'aborted')
  assert.equal(await server.peer.queue('results').browse(), [])
  await client.ask('SUBSCRIBE', { ...jobs, id: 's' })
  assert.equal(await client.texts(1), ['job'])
})

test('a browser lists the messages without taking them, and a delayed message waits', async ({ use }) => {
  const client = await StompClient.to(use, await serverOf(use))
  await sendAll(client, jobs, ['a', 'b'])
  await client.ask('SUBSCRIBE', { ...jobs, id: 'look', browser: 'true' })
  const listed = await client.messages(3)
  assert.equal(
    listed.map(({ text, headers }) => headers.browser ?? text),
    ['a', 'b', 'end'],
  )
  await client.ask('SEND', { ...jobs, AMQ_SCHEDULED_DELAY: 600_000 }, 'much later')
  await client.ask('SEND', { ...jobs, AMQ_SCHEDULED_DELAY: 50 }, 'later')
  await client.ask('SUBSCRIBE', { ...jobs, id: 'take' })
  assert.equal(await client.texts(3), ['a', 'b', 'later'])
})

test("selectors see the sender's priority and the id that a browser shows, in every kind of queue", async ({ use }) => {
  const server = await serverOf(use)
  const channel = await channelTo(use, await amqpEndpointOf(use, server.peer))
  await channel.assertQueue('quorum', { arguments: { 'x-queue-type': 'quorum' } })
  await channel.assertQueue('ranked', { maxPriority: 3 })
  await createQueue(server.peer.queue('logged'))
  const client = await StompClient.to(use, server)
  for (const destination of ['/queue/quorum', '/queue/ranked', '/queue/logged']) {
    for (const priority of '459') await client.ask('SEND', { destination, priority }, priority)
    await client.ask('SUBSCRIBE', { destination, id: `browser ${destination}`, browser: 'true' })
    const id = (await client.messages(4)).find(({ text }) => text === '5')?.headers['message-id']
    for (const [selector, priority] of [
      ['JMSPriority > 5', '9'],
      [`JMSMessageID = '${id}'`, '5'],
      ['JMSPriority = 4 AND JMSMessageID IS NOT NULL', '4'],
    ]) {
      await client.ask('SUBSCRIBE', { destination, id: `${destination} ${priority}`, selector })
      const { text, headers } = await client.next()
      assert.equal([text, headers.priority], [priority, priority], `${destination}: ${selector}`)
    }
  }
  for (const destination of ['/topic/news', '/temp-queue/replies']) {
    await client.ask('SUBSCRIBE', { destination, id: destination, selector: "JMSMessageID LIKE 'ID:%'" })
    await client.ask('SEND', { destination }, destination)
    assert.is((await client.next()).text, destination)
  }
})

test('a message that an application forwards with a new priority has that priority', async ({ use }) => {
  const server = await serverOf(use)
  const client = await StompClient.to(use, server)
  await client.ask('SEND', { destination: '/queue/in', priority: '9' }, '1')
  const [{ value, headers }] = await server.peer.queue('in').receive({ waitMs: 10_000 })
  await server.peer.queue('out').send(value, { headers, priority: 2 })
  await client.ask('SUBSCRIBE', { destination: '/queue/out', id: 'out' })
  assert.is((await client.next()).headers.priority, '2')
})

test('the frames of a script that does not wait for answers all take effect', async ({ use }) => {
  const server = await serverOf(use)
  const sends = ['a', 'b'].map((text) => frameOf('SEND', jobs, text))
  new StompClient(use, server.address).socket.end(Buffer.concat([frameOf('CONNECT'), ...sends]))
  const client = await StompClient.to(use, server)
  await client.ask('SUBSCRIBE', { ...jobs, id: 's' })
  assert.equal(await client.texts(2), ['a', 'b'])
})

test(
  'selectors, topics, durable subscriptions and temporary queues work across three peers',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const servers = await Promise.all(peers.map((peer) => serverOf(use, { peer })))
    const on = (at: number, headers = {}) => StompClient.to(use, servers[at] as { address: string }, headers)
    const [sender, large, small] = [await on(0), await on(1), await on(2)]

    await large.ask('SUBSCRIBE', { ...jobs, id: 's', selector: 'amount > 100' })
    await small.ask('SUBSCRIBE', { ...jobs, id: 's', selector: 'amount <= 100' })
    for (const amount of ['5', '500', '20', '2000'])
      await sender.ask('SEND', { ...jobs, amount, 'reply-to': '/temp-queue/answers' }, amount)
    const requests = await large.messages(2)
    assert.equal(requests.map(({ text }) => text).sort(), ['2000', '500'])
    assert.equal((await small.texts(2)).sort(), ['20', '5'])
    assert.match(await small.refusalOf('SUBSCRIBE', { ...jobs, id: 'bad', selector: 'a >' }), 'the selector is invalid')

    const replyTo = requests[0]?.headers['reply-to'] ?? ''
    assert.match(replyTo, /^\/remote-temp-queue\//)
    await large.ask('SEND', { destination: replyTo }, 'answer')
    await sender.ask('SUBSCRIBE', { destination: '/temp-queue/answers', id: 'answers' })
    const answer = await sender.next()
    assert.equal([answer.text, answer.headers.destination], ['answer', '/temp-queue/answers'])

    const durable = { destination: '/topic/prices.>', id: 'd', 'activemq.subscriptionName': 'all' }
    const away = await on(1, { 'client-id': 'shop' })
    await away.ask('SUBSCRIBE', durable)
    const twin = new StompClient(use, servers[2]?.address ?? '')
    twin.write('CONNECT', { 'client-id': 'shop' })
    assert.match((await twin.next('ERROR')).text, 'already connected')
    await away.ask('DISCONNECT')
    await small.ask('SUBSCRIBE', { destination: '/topic/prices.*', id: 'live' })
    await sender.ask('SEND', { destination: '/topic/prices.tea', persistent: 'true' }, '3')
    const back = await on(2, { 'client-id': 'shop' })
    await back.ask('SUBSCRIBE', durable)
    for (const { text, headers } of [await small.next(), await back.next()])
      assert.equal([text, headers.destination], ['3', '/topic/prices.tea'])
    await back.ask('UNSUBSCRIBE', { id: 'd', 'activemq.subscriptionName': 'all' })
    await back.refusalOf('UNSUBSCRIBE', { id: 'd', 'activemq.subscriptionName': 'all' })
  },
  { deadlineMs: 90_000 },
)

test.run()
