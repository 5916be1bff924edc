/** A peer that stops closes connections. It never says that a queue is gone, or clients would not resume elsewhere. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { startGateway } from '../../node/gateway/http/server.ts'
import { serveMqtt } from '../../node/mqtt.ts'
import { servePulsar } from '../../node/pulsar.ts'
import { serveStomp } from '../../node/stomp.ts'
import { eventsOf, peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { conditionOf, connectTo as connectAmqp10, inboxOf } from './amqp10/client.ts'
import { connectTo, endpointOf, inMemory } from './amqp091/endpoint.ts'
import { TestClient } from './mqtt/client.ts'
import { endpointOf as openWireOf } from './openwire/endpoint.ts'
import { PulsarClient } from './pulsar/client.ts'
import { StompClient } from './stomp/client.ts'

const test = suite('gateway')

for (const steps of [['drain', 'close'], ['close']])
  test(`the consumers of all protocols lose only their connections at the peer's ${steps.join(' and ')}`, async ({
    use,
  }) => {
    const { peer, server } = await endpointOf(use)
    const [options, events, heard] = [{ peer, listen: '127.0.0.1:0' }, eventsOf(peer), []]
    const amqp = (await connectTo(use, { server })).on('close', (error) => heard.push(error?.code))
    const channel = await amqp.createChannel()
    for (const durable of [true, false]) {
      const { queue } = await channel.assertQueue(durable ? 'jobs' : 'replies', { durable, ...(!durable && inMemory) })
      await channel.consume(queue, () => heard.push(`${queue} cancelled`))
    }
    const amqp10 = await connectAmqp10(use, server)
    const { link } = await inboxOf(amqp10, 'jobs')
    const stomp = await StompClient.to(use, use(await serveStomp(options)))
    await stomp.ask('SUBSCRIBE', { id: 's', destination: '/queue/jobs' })
    const openWire = await (await openWireOf(use, { peer })).connect()
    await openWire.consume('jobs')
    const mqtt = use(await TestClient.connect(use(await serveMqtt(options)).address))
    await mqtt.subscribe('$share/g/jobs')
    const pulsar = await PulsarClient.open(use, use(await servePulsar(options)).endpoint)
    await pulsar.consumer('t', 's')

    for (const step of steps) await peer[step]()
    await until(() => heard.length > 0)
    assert.equal(heard, [320])
    await Promise.all([
      stomp.closed(),
      openWire.closed,
      until(() => conditionOf(amqp10) !== undefined && pulsar.socket.closed),
    ])
    assert.equal([conditionOf(amqp10), conditionOf(link)], ['amqp:connection:forced', undefined])
    assert.equal(
      stomp.frames.map(({ headers }) => headers.message),
      ['the peer is closing'],
    )
    assert.equal(
      openWire.others.map(({ kind }) => kind),
      ['WireFormatInfo', 'BrokerInfo'],
    )
    assert.is((await mqtt.next('disconnect')).reasonCode, 0x8b)
    assert.equal(
      events.filter(({ type }) => type === 'task-failed'),
      [],
    )
  })

test('a drained peer closes the connection of a publisher, instead of refusing its messages', async ({ use }) => {
  const { peer, server } = await endpointOf(use)
  const heard = []
  const amqp = (await connectTo(use, { server })).on('close', (error) => heard.push(error?.code))
  const channel = (await amqp.createConfirmChannel()).on('nack', () => heard.push('nack'))
  await channel.assertQueue('jobs')
  const send = (error?: Error) => error ?? heard[0] ?? channel.sendToQueue('jobs', Buffer.from('job'), {}, send)
  send()
  await peer.drain()
  await until(() => heard.length > 0)
  assert.equal(heard, [320])
})

test('a peer with an exclusive queue survives the time between its drain and its close', async ({ use }) => {
  const { peer, server } = await endpointOf(use)
  const events = eventsOf(peer)
  await (await (await connectTo(use, { server })).createChannel()).assertQueue('', { exclusive: true })
  await peer.drain()
  // The peer tries to read its inbox again after this time.
  await sleep(limits.groupRetryMs + 100)
  assert.not(events.some(({ type }) => type === 'task-failed'))
})

test('the local API closes, although a client asks for a WebSocket at that moment', async ({ use }) => {
  const gateway = await startGateway({ peer: await peerOf(use) })
  const [host, port] = gateway.address.split(':')
  const request = [
    'GET /v1/consume HTTP/1.1',
    `Host: ${gateway.address}`,
    `Authorization: Bearer ${gateway.token}`,
    'Connection: Upgrade',
    'Upgrade: websocket',
    'Sec-WebSocket-Version: 13',
    `Sec-WebSocket-Key: ${Buffer.alloc(16).toString('base64')}\r\n\r\n`,
  ].join('\r\n')
  const [late, open] = [0, 1].map(() => connect(Number(port), host).on('error', () => undefined))
  for (const socket of [late, open]) use(() => void socket.destroy())
  // Ending an open WebSocket takes a turn of the event loop, in which the other request arrives.
  late.write(request.slice(0, 20))
  open.write(request)
  await once(open, 'data')
  await sleep(20)
  late.write(request.slice(20))
  let isClosed = false
  void gateway.close().then(() => {
    isClosed = true
  })
  await until(() => isClosed, 5_000, 'the API has closed')
})

test.run()
