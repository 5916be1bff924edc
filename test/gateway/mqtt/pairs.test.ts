/** MQTT has no queues of its own, so its row in the table of protocol pairs goes through subjects and bindings. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import * as amqp from '../amqp091/endpoint.ts'
import * as sqs from '../sqs/endpoint.ts'
import { clusterOf } from './client.ts'

const test = suite('gateway/mqtt')

test(
  'queues of other protocols receive MQTT messages under their own rules, and MQTT receives what they send',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use)
    const device = await connect(0)
    const channel = await amqp.channelTo(use, await amqp.endpointOf(use, peers[1]))
    const endpoint = await sqs.endpointOf(use, peers[2])
    const subjects = peers[1].subjects({ codec: 'text' })
    await channel.assertQueue('dead')
    await channel.assertQueue('short', { messageTtl: 200, deadLetterExchange: '', deadLetterRoutingKey: 'dead' })
    await sqs.queueIn(endpoint, 'polled')
    for (const queue of ['short', 'polled']) await subjects.bind(queue, 'up/#')
    const properties = {
      contentType: 'text/plain',
      correlationData: Buffer.from('c1'),
      userProperties: { room: 'hall' },
    }
    await device.publish('up/1', 'reading', { properties })

    const dead = await until(() => channel.get('dead', { noAck: true }), 30_000)
    const { contentType, correlationId, headers } = dead.properties
    assert.equal([`${dead.content}`, contentType, correlationId, headers.room], ['reading', 'text/plain', 'c1', 'hall'])
    const asked = { WaitTimeSeconds: 1, MessageAttributeNames: ['All'] }
    const polled = await until(async () => (await sqs.receiveFrom(endpoint, 'polled', asked))[0], 30_000)
    assert.equal([polled.Body, polled.MessageAttributes.room.StringValue], ['reading', 'hall'])

    await device.subscribe('$share/g/down')
    await subjects.publish('down', 'api', { headers: { room: 'api' } })
    await channel.checkQueue('$share/g/down')
    channel.sendToQueue('$share/g/down', Buffer.from('amqp'), { headers: { room: 'amqp' } })
    const got = [await device.next('publish'), await device.next('publish')]
    assert.equal(
      got.map(({ topic, payload, properties }) => `${topic} ${payload} ${properties.userProperties.room}`).sort(),
      ['down amqp amqp', 'down api api'],
    )
  },
  { deadlineMs: 120_000 },
)

test(
  'a subscriber never gets a character in a topic or a property for which clients close the connection',
  async ({ use }) => {
    const { connect, peers } = await clusterOf(use, 1)
    const [sender, receiver] = [await connect(0), await connect(0)]
    await receiver.subscribe('#')
    const refused = sender.publish('t', '', { properties: { userProperties: { trace: 'a\nb' } } })
    assert.is(await refused.catch(async () => (await sender.next('disconnect')).reasonCode), 0x81)
    await peers[0].subjects().publish('c++/no#1\t\uFFFF', 1, { headers: { trace: 'a\nb\0c' } })
    const { topic, properties } = await receiver.next('publish')
    assert.equal([topic, properties.userProperties.trace], ['c__/no_1__', 'a b c'])
  },
  { deadlineMs: 60_000 },
)

test.run()
