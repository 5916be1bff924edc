/** What the clients of the protocols see of a link. */
import { once } from 'node:events'
import { CreateQueueCommand, GetQueueAttributesCommand, SQSClient } from '@aws-sdk/client-sqs'
import { connect } from 'amqplib'
import { connectAsync } from 'mqtt'
import rhea from 'rhea'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../../node/amqp.ts'
import { serveKafka } from '../../../node/kafka.ts'
import { serveMqtt } from '../../../node/mqtt.ts'
import { serveSqs } from '../../../node/sqs.ts'
import * as kafka from '../../gateway/kafka/tools.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('link protocols')
const forged = { 'x-link': 'other', 'x-link-id': 'forged', own: 'kept' }

/** Returns the addresses of a gateway on the site and on the hub. */
async function gateways({ use, dir }, serve) {
  const hub = await peerOf(use, { data: dir(), linkListen: ['/ip4/127.0.0.1/tcp/0'] })
  const { invite } = await hub.links.invite('shop', { in: ['queue:orders', 'subject:a', 'log:prices'] })
  const site = await peerOf(use, { data: dir(), link: [invite] })
  const addressOf = async (peer) => use(await serve({ peer, listen: '127.0.0.1:0' })).address.replace(/^.*\/\//, '')
  return [await addressOf(site), await addressOf(hub)]
}

test("AMQP 0-9-1 gets the link's name in place of the sender's", async (tools) => {
  const open = async (address) => (await connect(`amqp://${address}`)).on('error', () => {}).createChannel()
  const [site, hub] = await Promise.all((await gateways(tools, serveAmqp)).map(open))
  site.sendToQueue('orders', Buffer.from('x'), { headers: { ...forged, count: 5 }, type: 'order' })
  const { properties } = await until(() => hub.get('orders'), 20_000, 'the message has arrived')
  assert.equal([properties.headers['x-link'], properties.headers['x-link-id']], ['shop', undefined])
  assert.equal([properties.headers.own, properties.headers.count, properties.type], ['kept', 5, 'order'])
})

test("AMQP 1.0 gets the link's name in place of the sender's", async (tools) => {
  const [site, hub] = (await gateways(tools, serveAmqp)).map((address) => {
    const [host, port] = address.split(':')
    return rhea
      .create_container()
      .connect({ host, port, reconnect: false })
      .on('disconnected', () => {})
      .on('connection_error', () => {})
  })
  const [sender, receiver] = [site.open_sender('orders'), hub.open_receiver('orders')]
  await once(sender, 'sendable')
  sender.send({ body: 'x', subject: 'order', application_properties: forged })
  const [{ message }] = await once(receiver, 'message')
  assert.equal([message.application_properties, message.subject], [{ 'x-link': 'shop', own: 'kept' }, 'order'])
  for (const connection of [site, hub]) connection.close()
})

test("MQTT 5 gets the link's name and the id in place of the sender's", async (tools) => {
  const open = (address) => connectAsync(`mqtt://${address}`, { protocolVersion: 5, reconnectPeriod: 0 })
  const [site, hub] = await Promise.all((await gateways(tools, serveMqtt)).map(open))
  await hub.subscribeAsync('a', { qos: 1 })
  const arrived = once(hub, 'message')
  const sent = { payloadFormatIndicator: true, contentType: 'text/plain', userProperties: forged }
  await site.publishAsync('a', 'x', { qos: 1, properties: sent })
  const [, , { properties }] = await arrived
  const { 'x-link-id': id, ...others } = properties.userProperties
  assert.match(id, /^\w+\/\d+$/)
  assert.equal(
    { ...properties, userProperties: others },
    { ...sent, userProperties: { own: 'kept', 'x-link': 'shop' } },
  )
  await Promise.all([site.endAsync(), hub.endAsync()])
})

test('the first CreateQueue gives its attributes to a queue that the link has created', async (tools) => {
  for (const address of await gateways(tools, serveSqs)) {
    const credentials = { accessKeyId: 'any', secretAccessKey: 'any' }
    const sqs = new SQSClient({ endpoint: `http://${address}`, region: 'eu-west-1', credentials })
    const create = (VisibilityTimeout) =>
      sqs.send(new CreateQueueCommand({ QueueName: 'orders', Attributes: { VisibilityTimeout } }))
    const { QueueUrl } = await create('60')
    const { Attributes } = await sqs.send(new GetQueueAttributesCommand({ QueueUrl, AttributeNames: ['All'] }))
    assert.is(Attributes.VisibilityTimeout, '60')
    assert.is(await create('70').catch(({ name }) => name), 'QueueNameExists')
    sqs.destroy()
  }
})

test("a log that the link has created gets the source's configs for retention and compaction", async (tools) => {
  const [site, hub] = await Promise.all(
    (await gateways(tools, serveKafka)).map((each) => kafka.connect(tools.use, each)),
  )
  const configs = {
    'cleanup.policy': 'compact,delete',
    'retention.ms': '3000000000',
    'delete.retention.ms': '604800000',
    'min.compaction.lag.ms': '600000',
    'max.message.bytes': '3000000',
  }
  await until(async () => (await kafka.alter(site, 'topic', 'prices', configs)) === 'OK')
  await kafka.produce(site, 'prices', [{ key: 'tea', value: '3' }])
  await until(async () => (await kafka.contentsOf(hub, 'prices')) === 'tea=3', 20_000)
  assert.equal(await kafka.configsOf(hub, 'topic', 'prices'), configs)
})

test.run()
