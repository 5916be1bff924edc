import { readFileSync } from 'node:fs'
import { connect as connectTls } from 'node:tls'
import { type Message, default as rhea } from 'rhea'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../../node/amqp.ts'
import { limits } from '../../../node/base/limits.ts'
import { closeConnection, conditionOf, connectTo, eventOf, inboxOf, senderOf } from '../../gateway/amqp10/client.ts'
import { endpointOf, refusalOf } from '../../gateway/amqp091/endpoint.ts'
import { certificates } from '../../gateway/certificates.ts'
import { acquainted, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('client')
const { message: sections, filter } = rhea
const plain = (value: unknown) => JSON.parse(JSON.stringify(value))

test('rhea gets every kind of message as it was sent, also through small frames', async ({ use }) => {
  const { server } = await endpointOf(use)
  const send = await senderOf(await connectTo(use, server), 'jobs')
  const messages: Message[] = [
    {
      body: 'ünï',
      ...{ message_id: 7, correlation_id: 'c', subject: 's', reply_to: 'answers', group_id: 'g' },
      application_properties: { a: 1, b: -1.5, c: [1, 'x'], d: new Date(5), e: null },
      message_annotations: { 'x-opt-note': 'n' },
      footer: { sum: 1 },
    },
    { body: sections.data_section(Buffer.alloc(300_000, 7)) },
    { body: sections.data_sections([Buffer.of(1), Buffer.of(2)]) },
    { body: sections.sequence_section([1, 'two']) },
    { body: { id: 1, tags: ['a'], at: new Date(5) } },
    { body: { text: 'only' } },
    ...[5, true, Buffer.of(0, 255), ['a'], '', null].map((body) => ({ body })),
  ]
  for (const message of messages) await send(message)
  const small = { max_frame_size: 512 }
  const inbox = await inboxOf(await connectTo(use, server, small), 'jobs')
  for (const sent of messages) {
    const { durable, priority, delivery_count, ...got } = (await inbox.next()).message
    assert.equal([durable, priority, delivery_count], [false, 4, 0])
    assert.equal(plain(got), plain(sections.decode(sections.encode(sent))))
  }
})

test('each outcome has its effect, and credit limits the deliveries', async ({ use }) => {
  const connection = await connectTo(use, (await endpointOf(use)).server)
  const send = await senderOf(connection)
  await send({ to: 'jobs', body: 'one', durable: true, absolute_expiry_time: new Date(Date.now() + 600_000) })
  await send({ to: 'queue://jobs', body: 'two', durable: true })
  assert.is(await refusalOf(send({ body: 'lost' })), 'amqp:precondition-failed')
  const inbox = await inboxOf(connection, { source: 'jobs', credit_window: 0, autoaccept: false })
  const pull = async () => {
    inbox.link.add_credit(1)
    const got = await inbox.next()
    return { seen: [got.message.body, got.message.delivery_count], delivery: got.delivery }
  }
  const two = { seen: ['two', 0] }
  const first = await pull()
  const second = await pull()
  assert.equal([first.seen, second.seen], [['one', 0], two.seen])
  first.delivery.release()
  const released = await pull()
  assert.equal(released.seen, ['one', 0])
  released.delivery.modified({ delivery_failed: true })
  const failed = await pull()
  assert.equal(failed.seen, ['one', 1])
  failed.delivery.reject()
  const { message: dead } = await (await inboxOf(connection, 'ActiveMQ.DLQ')).next()
  assert.equal([dead.body, dead.absolute_expiry_time], ['one', undefined])
  second.delivery.accept()
  await send({ to: 'jobs', body: 'three' })
  inbox.link.add_credit(5)
  inbox.link.drain_credit()
  await eventOf(inbox.link, 'receiver_drained')
  assert.equal(
    inbox.arrived.map(({ message }) => message.body),
    ['three'],
  )
})

test('a message that is settled without an outcome comes again only after its link has ended', async ({ use }) => {
  const connection = await connectTo(use, (await endpointOf(use)).server)
  const send = await senderOf(connection, 'jobs')
  const inbox = await inboxOf(connection, { source: 'jobs', autoaccept: false })
  await send({ body: 'one' })
  ;(await inbox.next()).delivery.update(true)
  for (const body of ['two', 'three']) {
    await send({ body })
    const { message, delivery } = await inbox.next()
    assert.is(message.body, body)
    delivery.accept()
  }
  inbox.link.close()
  const { message } = await (await inboxOf(connection, 'jobs')).next()
  assert.equal([message.body, message.delivery_count], ['one', 1])
})

test('closing a connection counts its unsettled deliveries, and closing a link does not', async ({ use }) => {
  const { server } = await endpointOf(use)
  const connection = await connectTo(use, server)
  await (await senderOf(connection, 'jobs'))({ body: 'one' })
  const open = () => inboxOf(connection, { source: 'jobs', autoaccept: false })
  const first = await open()
  await first.next()
  first.link.close()
  assert.is((await (await open()).next()).message.delivery_count, 0)
  await closeConnection(connection)
  assert.is((await (await inboxOf(await connectTo(use, server), 'jobs')).next()).message.delivery_count, 1)
})

test('the status names a client by its container id, unless the id is generated', async ({ use }) => {
  const { server, peer } = await endpointOf(use)
  await inboxOf(await connectTo(use, server, { container_id: 'billing east' }), 'jobs')
  await connectTo(use, server)
  const [served] = (await peer.status()).serves ?? []
  assert.equal(
    served?.clients.map(({ name, waiting }) => `${name} ${waiting}`),
    ['billing_east 1', 'amqp/1.0 0'],
  )
})

test('a subscriber to a topic gets released and failed messages again, in order', async ({ use }) => {
  const connection = await connectTo(use, (await endpointOf(use)).server)
  const inbox = await inboxOf(connection, { source: 'topic://news', credit_window: 0, autoaccept: false })
  const send = await senderOf(connection, 'topic://news')
  for (const body of ['a', 'b', 'c', 'd']) await send({ body })
  inbox.link.add_credit(3)
  const [a, b, c] = [await inbox.next(), await inbox.next(), await inbox.next()]
  c.delivery.release()
  b.delivery.accept()
  a.delivery.modified({ delivery_failed: true })
  await send({ body: 'e' })
  inbox.link.add_credit(3)
  const again = [await inbox.next(), await inbox.next(), await inbox.next()]
  assert.equal(
    again.map(({ message }) => `${message.body}${message.delivery_count}`),
    ['a1', 'c0', 'd0'],
  )
})

test('a refused link gets its error, and the connection goes on', async ({ use }) => {
  const connection = await connectTo(use, (await endpointOf(use)).server)
  assert.is(await refusalOf(senderOf(connection, 'temp-queue://gone')), 'amqp:not-found')
  const { link } = await inboxOf(connection, { source: { address: 'jobs', filter: filter.selector('a >') } })
  assert.is(await until(() => conditionOf(link), 10_000, 'the error'), 'amqp:invalid-field')
  const large = { body: Buffer.alloc(limits.amqp10MessageBytesMax) }
  assert.is(await refusalOf((await senderOf(connection, 'jobs'))(large)), 'amqp:link:message-size-exceeded')
  await (await senderOf(connection, 'jobs'))({ body: 'small' })
  assert.equal(await (await inboxOf(connection, 'jobs')).bodies(1), ['small'])
})

test('users log in by password or certificate, and their permissions and namespaces apply', async ({ use }) => {
  const { old: ours, renewed: theirs } = certificates
  const peer = await peerOf(use)
  for (const name of ['ann', 'new.grapevine.test']) {
    await peer.users.add(name, { password: 'wonderland' })
    await peer.users.setRights(name, 'shop', { configure: '^jobs$', write: '^jobs$', read: '^$' })
  }
  const server = use(await serveAmqp({ peer, listen: '127.0.0.1:0', tls: { ...ours, ca: theirs.cert } }))
  const secure = {
    transport: 'tls',
    ca: readFileSync(ours.cert),
    hostname: 'vhost:shop',
    servername: 'localhost',
  } as const
  const ann = { ...secure, username: 'ann', password: 'wonderland' }
  for (const wrong of [{ ...ann, password: 'wrong' }, { ...secure, username: 'ann' }, secure])
    await refusalOf(connectTo(use, server, wrong))
  const elsewhere = await connectTo(use, server, { ...ann, hostname: 'localhost' })
  assert.is(await until(() => conditionOf(elsewhere), 10_000, 'the error'), 'amqp:unauthorized-access')
  const certified = { ...secure, cert: readFileSync(theirs.cert), key: readFileSync(theirs.key) }
  for (const options of [ann, certified, { ...certified, enable_sasl_external: true }]) {
    const connection = await connectTo(use, server, options)
    await (await senderOf(connection, 'jobs'))({ body: 'one' })
    assert.is(await refusalOf(senderOf(connection, 'other')), 'amqp:unauthorized-access')
    const { link } = await inboxOf(connection, 'jobs')
    assert.is(await until(() => conditionOf(link), 10_000, 'the error'), 'amqp:unauthorized-access')
  }
  assert.is((await peer.namespace('shop').queue('jobs', { codec: 'text' }).browse()).length, 3)
})

test('a client whose certificate names no user is asked only for its password', async ({ use }) => {
  const { old: ours, renewed: theirs } = certificates
  const peer = await peerOf(use)
  await peer.users.add('ann', { password: 'wonderland' })
  const server = use(await serveAmqp({ peer, listen: '127.0.0.1:0', tls: { ...ours, ca: theirs.cert } }))
  const offer = async () => {
    const [ca, cert, key] = [ours.cert, theirs.cert, theirs.key].map((file) => readFileSync(file))
    const socket = connectTls({
      port: Number(server.address.split(':')[1]),
      host: '127.0.0.1',
      servername: 'localhost',
      ca,
      cert,
      key,
    })
    use(() => socket.destroy())
    let received = ''
    socket.on('data', (data) => (received += data)).write('AMQP\x03\x01\x00\x00')
    await until(() => received.includes('PLAIN'), 10_000, 'the mechanisms')
    return received
  }
  assert.not.match(await offer(), 'EXTERNAL')
  await peer.users.add('new.grapevine.test', { password: 'unused' })
  assert.match(await offer(), 'EXTERNAL')
})

test(
  'selectors, dynamic nodes and durable subscriptions work across three peers',
  async ({ use }) => {
    const peers = await meshOf(use, 3)
    await acquainted(peers)
    const servers = await Promise.all(peers.map(async (peer) => (await endpointOf(use, peer)).server))
    const on = (at: number, options = {}) => connectTo(use, servers[at] as { address: string }, options)
    const [asking, answering] = [await on(0), await on(1)]
    const send = await senderOf(asking)

    const answers = await inboxOf(asking, { source: { dynamic: true } as never })
    const large = await inboxOf(answering, { source: { address: 'jobs', filter: filter.selector('amount > 100') } })
    for (const amount of [5, '500', 500])
      await send({
        to: 'jobs',
        reply_to: answers.link.source.address,
        application_properties: { amount },
        body: amount,
      })
    const { message: request } = await large.next()
    assert.is(request.body, 500)
    await (await senderOf(answering, request.reply_to))({ body: 'answer' })
    assert.equal(await answers.bodies(1), ['answer'])
    assert.equal(await (await inboxOf(await on(2), 'jobs')).bodies(2), [5, '500'])

    const durable = { name: 'all', source: { address: 'topic://prices', durable: 2, expiry_policy: 'never' } }
    const away = await on(1, { container_id: 'shop' })
    await inboxOf(away, durable)
    await closeConnection(away)
    await send({ to: 'topic://prices', body: 3, durable: true })
    assert.equal(await (await inboxOf(await on(2, { container_id: 'shop' }), durable)).bodies(1), [3])
  },
  { deadlineMs: 90_000 },
)

test.run()
