/** The limits that the manual states for SQS, STOMP, OpenWire and AMQP: the last value that works, and the next one. */
import { SendMessageCommand, SQSClient } from '@aws-sdk/client-sqs'
import rhea from 'rhea'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../node/amqp.ts'
import { serveSqs } from '../../node/sqs.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { connectTo, senderOf } from './amqp10/client.ts'
import { channelTo } from './amqp091/endpoint.ts'
import { propertiesOf } from './openwire/client.ts'
import { endpointOf as openWireEndpointOf } from './openwire/endpoint.ts'
import { endpointOf, queueIn, receiveFrom } from './sqs/endpoint.ts'
import { frameOf, StompClient, serverOf } from './stomp/client.ts'

const test = suite('gateway')
const [KiB, MiB] = [1_024, 1_048_576]
const x = (length: number) => 'x'.repeat(length)
const numbered = (length: number, entryOf) => Array.from({ length }, (_, at) => entryOf(`e${at}`))

/** `ask` resolves if the value is accepted. */
async function assertEdge(what: string, last: number, ask, refusal: RegExp, step = 1) {
  await ask(last).catch((error) => assert.unreachable(`${what}: ${last} was refused: ${error.message}`))
  const outcome = await ask(last + step).then(
    () => 'accepted',
    (error) => error.message,
  )
  assert.match(outcome, refusal, `${what}: ${last + step}: ${outcome.slice(0, 200)}`)
}

/** Converts the input of an action into the parameters of the Query protocol. */
function formOf(input, prefix = '') {
  return Object.entries(input).flatMap(([name, value]) => {
    if (typeof value !== 'object') return [[prefix + name, String(value)]]
    if (name === 'Value') return formOf(value, `${prefix}Value.`)
    const key = name === 'Tags' ? 'Key' : 'Name'
    const items = name === 'Entries' ? value : Object.entries(value).map(([text, Value]) => ({ [key]: text, Value }))
    const single = name === 'Entries' ? 'SendMessageBatchRequestEntry' : name.slice(0, -1)
    return items.flatMap((item, at) => formOf(item, `${prefix}${single}.${at + 1}.`))
  })
}

const requests = {
  json: (Action, input) => ({ headers: { 'x-amz-target': `AmazonSQS.${Action}` }, body: JSON.stringify(input) }),
  query: (Action, input) => ({ body: new URLSearchParams(formOf({ Action, ...input })) }),
}
const text = (StringValue: string) => ({ DataType: 'String', StringValue })

test('the limits of SQS hold in both of its protocols', async ({ use }) => {
  const endpoint = await endpointOf(use)
  for (const [protocol, requestOf] of Object.entries(requests)) {
    const QueueUrl = await queueIn(endpoint, protocol)
    const call = (action, inputOf) => async (value) => {
      const request = requestOf(action, { QueueUrl, ...inputOf(value) })
      const response = await fetch(endpoint.server.endpoint, { method: 'POST', ...request })
      const body = await response.text()
      if (!response.ok) throw new Error(`${response.status} ${body}`)
    }
    const send = (more) => call('SendMessage', (value) => ({ MessageBody: 'x', ...more(value) }))
    const batch = (entriesOf) => call('SendMessageBatch', (value) => ({ Entries: entriesOf(value) }))
    const receive = (name) => call('ReceiveMessage', (value) => ({ [name]: value }))
    const set = (name) => call('SetQueueAttributes', (value) => ({ Attributes: { [name]: String(value) } }))
    const tag = (tagsOf) => call('TagQueue', (value) => ({ Tags: tagsOf(value) }))
    const named = (count, value) => Object.fromEntries(numbered(count, (name) => [name, value]))
    const halves = (bytes) => [MiB / 2, bytes - MiB / 2].map((size, at) => ({ Id: `e${at}`, MessageBody: x(size) }))
    for (const [what, last, ask, step] of [
      ['size', MiB, send((size) => ({ MessageBody: x(size) }))],
      ['size in escapes', MiB, send((size) => ({ MessageBody: '\n'.repeat(size) }))],
      ['delay', 900, send((DelaySeconds) => ({ DelaySeconds }))],
      ['attributes', 10, send((count) => ({ MessageAttributes: named(count, text('x')) }))],
      ['attribute name', 256, send((length) => ({ MessageAttributes: { [x(length)]: text('x') } }))],
      ['group id', 128, send((length) => ({ MessageGroupId: x(length) }))],
      ['batch', 10, batch((count) => numbered(count, (Id) => ({ Id, MessageBody: 'x' })))],
      ['batch size', MiB, batch(halves)],
      ['batch id', 80, batch((length) => [{ Id: x(length), MessageBody: 'x' }])],
      ['wait', 20, receive('WaitTimeSeconds')],
      ['received messages', 10, receive('MaxNumberOfMessages')],
      ['visibility', 43_200, receive('VisibilityTimeout')],
      ['longest retention', 1_209_600, set('MessageRetentionPeriod')],
      ['shortest retention', 60, set('MessageRetentionPeriod'), -1],
      ['smallest size limit', KiB, set('MaximumMessageSize'), -1],
      ['queue delay', 900, set('DelaySeconds')],
      ['queue name', 80, call('CreateQueue', (length) => ({ QueueName: x(length) }))],
      ['tag value', 256, tag((length) => ({ e0: x(length) }))],
      ['tags', 50, tag((count) => named(count, 'x'))],
    ])
      await assertEdge(`${protocol}, ${what}`, last, ask, /^400 /, step)
  }
})

test('SQS attributes fit into the headers up to 60 KiB, and come back whole beyond that', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const QueueUrl = await queueIn(endpoint, 'jobs')
  for (const bytes of [60 * KiB, 60 * KiB + 1]) {
    const MessageAttributes = { a: text(x(bytes - 1)) }
    await endpoint.client.send(new SendMessageCommand({ QueueUrl, MessageBody: 'b', MessageAttributes }))
    const [{ headers }] = await endpoint.peer.queue('jobs', { codec: 'text' }).browse()
    assert.is(headers['grapevine-body-bytes'], bytes > 60 * KiB ? '1' : undefined)
    const [message] = await receiveFrom(endpoint, QueueUrl, { MessageAttributeNames: ['All'] })
    assert.equal([message.Body, message.MessageAttributes], ['b', MessageAttributes])
    await endpoint.peer.queue('jobs').purge()
  }
})

test('a presigned URL is valid for up to a week, and its user is the sender', async ({ use }) => {
  const peer = await peerOf(use)
  const server = use(await serveSqs({ peer, listen: '127.0.0.1:0', users: { ann: 'secret' } }))
  const credentials = { accessKeyId: 'ann', secretAccessKey: 'secret' }
  const client = new SQSClient({ endpoint: server.endpoint, region: 'eu-west-1', credentials })
  use(() => client.destroy())
  const QueueUrl = await queueIn({ client }, 'jobs')
  const query = { Action: 'SendMessage', QueueUrl, MessageBody: 'a' }
  const request = { method: 'GET', path: '/', headers: { host: server.address }, query }
  const signed = await (await client.config.signer()).presign(request, { expiresIn: 604_800 })
  const ask = async (seconds) => {
    const response = await fetch(
      `${server.endpoint}/?${new URLSearchParams({ ...signed.query, 'X-Amz-Expires': seconds })}`,
    )
    if (!response.ok) throw new Error(await response.text())
  }
  await assertEdge('validity', 604_800, ask, /up to 604800/)
  const [message] = await receiveFrom({ client }, QueueUrl, { MessageSystemAttributeNames: ['SenderId'] })
  assert.is(message.Attributes.SenderId, 'ann')
})

test('a STOMP frame has up to 15.5 MiB, and 1,000 headers of 256 KiB in all', async ({ use }) => {
  const server = await serverOf(use)
  const given = { destination: '/queue/q', receipt: 'r' }
  const ask = (frameFor) => async (value) => {
    const client = await StompClient.to(use, server)
    client.socket.write(frameFor(value))
    await until(() => client.frames.length > 0, 15_000, 'an answer')
    if (client.frames[0].command !== 'RECEIPT') throw new Error(client.frames[0].text)
  }
  const withBody = (bytes) => frameOf('SEND', given, x(bytes))
  const withCount = (count) => frameOf('SEND', { ...given, ...Object.fromEntries(numbered(count - 2, (e) => [e, 1])) })
  // The empty line and the zero byte that end a frame do not count.
  const withHead = (bytes) =>
    frameOf('SEND', { ...given, a: x(bytes + 2 - frameOf('SEND', { ...given, a: '' }).length) })
  await assertEdge('body', 15.5 * MiB, ask(withBody), /body is larger/)
  await assertEdge('headers', 1_000, ask(withCount), /at most 1000 headers/)
  await assertEdge('head', 256 * KiB, ask(withHead), /headers are larger/)
})

test('a JMS message has almost 16 MiB with 1 MiB of properties, and the name of a queue has 255 bytes', async ({
  use,
}) => {
  const client = await (await openWireEndpointOf(use, { peer: await peerOf(use) })).connect()
  const overhead = propertiesOf({ a: x(100_000) }).length - 100_000
  const withProperties = (bytes) => client.send('q', '', { properties: propertiesOf({ a: x(bytes - overhead) }) })
  await assertEdge('body', 16 * MiB - 80 * KiB, (bytes) => client.send('q', x(bytes)), /a message can have at most/)
  await assertEdge('properties', MiB, withProperties, /properties can have at most/)
  await assertEdge('name', 255, (bytes) => client.send(x(bytes), ''), /InvalidDestinationException/)
})

test('the sizes of AMQP 0-9-1 and 1.0 hold at their edges', async ({ use }) => {
  const peer = await peerOf(use)
  const server = use(await serveAmqp({ peer, listen: '127.0.0.1:0' }))
  const publish = async (queue, body, options = {}) => {
    const channel = await channelTo(use, { peer, server })
    await channel.assertQueue(queue)
    await new Promise((resolve, reject) => {
      channel.on('error', reject)
      channel.sendToQueue(queue, body, options, (error) => error ?? resolve())
    })
  }
  await assertEdge('0-9-1', 16 * MiB - 64 * KiB, (bytes) => publish('q', Buffer.alloc(bytes)), /larger than/)
  for (const bytes of [46 * KiB, 46 * KiB + 1]) {
    // The property flags, the length of the table, and the name, type and length of its field take 13 bytes.
    await publish(`p${bytes}`, Buffer.from('b'), { headers: { a: x(bytes - 13) } })
    const [{ headers }] = await peer.queue(`p${bytes}`, { codec: 'bytes' }).browse()
    assert.is(headers['grapevine-body-bytes'], bytes > 46 * KiB ? '1' : undefined)
  }
  const connection = await connectTo(use, server)
  const overhead = rhea.message.encode({ body: Buffer.alloc(KiB) }).length - KiB
  const send = async (bytes) => (await senderOf(connection, 'q'))({ body: Buffer.alloc(bytes - overhead) })
  await assertEdge('1.0', 15.5 * MiB, send, /message-size-exceeded/)
})

test.run()
