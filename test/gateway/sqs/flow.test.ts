/** Programs written for Amazon SQS, with its unmodified SDK, beside programs of our own. */
import * as sqs from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { endpointOf, queueIn, receiveFrom, refusalOf } from './endpoint.ts'

const test = suite('sqs')
const patient = { deadlineMs: 60_000 }

test('a message is sent, received, and gone once it is deleted', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { client, server } = endpoint
  const QueueUrl = await queueIn(endpoint, 'jobs')
  assert.is(QueueUrl, `${server.endpoint}/000000000000/jobs`)
  const MessageAttributes = {
    name: { DataType: 'String', StringValue: 'Zoë' },
    size: { DataType: 'Number.int', StringValue: '3' },
    raw: { DataType: 'Binary', BinaryValue: Uint8Array.of(0, 255) },
  }
  const sent = await client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'hé <&>', MessageAttributes }))
  assert.match(sent.MessageId ?? '', /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-8[0-9a-f]{3}-[0-9a-f]{12}$/)

  const [message] = await receiveFrom(endpoint, QueueUrl, { MessageAttributeNames: ['All'] })
  assert.equal([message?.MessageId, message?.Body], [sent.MessageId, 'hé <&>'])
  assert.equal(message?.MessageAttributes?.raw?.BinaryValue, Uint8Array.of(0, 255))
  assert.equal(message?.MessageAttributes?.size, MessageAttributes.size)
  assert.is(message?.MD5OfMessageAttributes, sent.MD5OfMessageAttributes)

  const { ReceiptHandle } = message ?? {}
  await client.send(new sqs.ChangeMessageVisibilityCommand({ QueueUrl, ReceiptHandle, VisibilityTimeout: 0 }))
  const [again] = await receiveFrom(endpoint, QueueUrl)
  assert.is(again?.MessageId, sent.MessageId)
  const deletion = { QueueUrl, ReceiptHandle: again?.ReceiptHandle }
  await client.send(new sqs.DeleteMessageCommand(deletion))
  // Programs delete twice when an answer was lost.
  await client.send(new sqs.DeleteMessageCommand(deletion))
  assert.equal(await receiveFrom(endpoint, QueueUrl, { WaitTimeSeconds: 0 }), [])
})

test('each entry of a batch succeeds or fails by itself', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { client } = endpoint
  const QueueUrl = await queueIn(endpoint, 'jobs')
  const bodies = ['one', 'two', '\u0000']
  const Entries = bodies.map((MessageBody, at) => ({ Id: `m${at}`, MessageBody }))
  const sent = await client.send(new sqs.SendMessageBatchCommand({ QueueUrl, Entries }))
  assert.equal(
    sent.Successful?.map(({ Id }) => Id),
    ['m0', 'm1'],
  )
  assert.equal(
    sent.Failed?.map(({ Id, Code, SenderFault }) => [Id, Code, SenderFault]),
    [['m2', 'InvalidMessageContents', true]],
  )
  const received = await receiveFrom(endpoint, QueueUrl)
  assert.equal(received.map(({ Body }) => Body).sort(), ['one', 'two'])
  const receipts = received.map(({ ReceiptHandle }, at) => ({ Id: `r${at}`, ReceiptHandle }))
  const extended = await client.send(
    new sqs.ChangeMessageVisibilityBatchCommand({
      QueueUrl,
      Entries: receipts.map((entry) => ({ ...entry, VisibilityTimeout: 60 })),
    }),
  )
  // Programs ask whether there is such a list.
  assert.equal([extended.Successful?.length, 'Failed' in extended], [2, false])
  const deleted = await client.send(
    new sqs.DeleteMessageBatchCommand({ QueueUrl, Entries: [...receipts, { Id: 'x', ReceiptHandle: 'nonsense' }] }),
  )
  assert.equal([deleted.Successful?.length, deleted.Failed?.[0]?.Code], [2, 'ReceiptHandleIsInvalid'])
})

test('a queue may be described as Python does, and its policy taken away', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { client } = endpoint
  const fifo = await queueIn(endpoint, 'jobs.fifo', { FifoQueue: 'True', ContentBasedDeduplication: 'True' })
  await client.send(new sqs.SendMessageCommand({ QueueUrl: fifo, MessageBody: 'x', MessageGroupId: 'a' }))
  const QueueUrl = await queueIn(endpoint, 'jobs')
  const set = (RedrivePolicy: string) =>
    client.send(new sqs.SetQueueAttributesCommand({ QueueUrl, Attributes: { RedrivePolicy } }))
  const policyTo = (queue: string) =>
    JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:eu-west-1:000000000000:${queue}`, maxReceiveCount: '42' })
  await queueIn(endpoint, 'lost')
  await set(policyTo('lost'))
  await set('')
  const asked = new sqs.GetQueueAttributesCommand({ QueueUrl, AttributeNames: ['All'] })
  assert.is((await client.send(asked)).Attributes?.RedrivePolicy, undefined)
})

test('a waiting receive gets the message as soon as it is there', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const QueueUrl = await queueIn(endpoint, 'jobs')
  await receiveFrom(endpoint, QueueUrl, { WaitTimeSeconds: 0 })
  const waiting = receiveFrom(endpoint, QueueUrl, { WaitTimeSeconds: 20 })
  // A receive that lasts its whole time returns after this one, which is empty after 15 s.
  const idle = receiveFrom(endpoint, await queueIn(endpoint, 'idle'), { WaitTimeSeconds: 15 }).catch(() => [])
  await endpoint.client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'now' }))
  assert.is((await Promise.race([waiting, idle]))[0]?.Body, 'now')
})

test('a client that hangs up while it waits takes no message with it', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { client } = endpoint
  const QueueUrl = await queueIn(endpoint, 'jobs')
  const hangUp = new AbortController()
  const waiting = client.send(new sqs.ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 }), {
    abortSignal: hangUp.signal,
  })
  setTimeout(() => hangUp.abort(), 300)
  assert.match(await refusalOf(waiting), /^AbortError/)
  await client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'x' }))
  const [message] = await receiveFrom(endpoint, QueueUrl, { MessageSystemAttributeNames: ['ApproximateReceiveCount'] })
  assert.equal(message?.Attributes, { ApproximateReceiveCount: '1' })
})

test('a message comes when its delay is over, and again when its visibility timeout is', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const QueueUrl = await queueIn(endpoint, 'jobs', { VisibilityTimeout: '1', DelaySeconds: '1' })
  const began = Date.now()
  await endpoint.client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'later' }))
  const options = { WaitTimeSeconds: 10, AttributeNames: ['ApproximateReceiveCount' as const] }
  const [first] = await receiveFrom(endpoint, QueueUrl, options)
  assert.ok(Date.now() - began >= 1_000)
  assert.equal(first?.Attributes, { ApproximateReceiveCount: '1' })
  const [second] = await receiveFrom(endpoint, QueueUrl, options)
  assert.equal(second?.Attributes, { ApproximateReceiveCount: '2' })
})

test('a message has the attributes that were asked for, and no others', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const QueueUrl = await queueIn(endpoint, 'jobs', { VisibilityTimeout: '0' })
  const text = (StringValue: string) => ({ DataType: 'String', StringValue })
  await endpoint.client.send(
    new sqs.SendMessageCommand({
      QueueUrl,
      MessageBody: 'x',
      MessageAttributes: { 'a.b': text('1'), 'a.c': text('2'), d: text('3') },
      MessageSystemAttributes: { AWSTraceHeader: text('Root=1') },
    }),
  )
  const askedFor = async (options: object) => {
    const [message] = await receiveFrom(endpoint, QueueUrl, options)
    return [Object.keys(message?.Attributes ?? {}).sort(), Object.keys(message?.MessageAttributes ?? {}).sort()]
  }
  assert.equal(await askedFor({}), [[], []])
  assert.equal(await askedFor({ MessageAttributeNames: ['a.*'] }), [[], ['a.b', 'a.c']])
  assert.equal(await askedFor({ MessageAttributeNames: ['d', 'e'] }), [[], ['d']])
  const all = [
    'AWSTraceHeader',
    'ApproximateFirstReceiveTimestamp',
    'ApproximateReceiveCount',
    'SenderId',
    'SentTimestamp',
  ]
  assert.equal(await askedFor({ MessageSystemAttributeNames: ['All'] }), [all, []])
  assert.equal(await askedFor({ AttributeNames: ['SenderId'] }), [['SenderId'], []])
})

test('queues are listed, described, changed, purged and deleted', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { client } = endpoint
  const QueueUrl = await queueIn(endpoint, 'jobs', { VisibilityTimeout: '50' })
  await queueIn(endpoint, 'mail')
  assert.is(await queueIn(endpoint, 'jobs', { VisibilityTimeout: '50' }), QueueUrl)
  assert.match(await refusalOf(queueIn(endpoint, 'jobs', { DelaySeconds: '9' })), /^QueueNameExists: .* DelaySeconds$/)
  const listed = await client.send(new sqs.ListQueuesCommand({ QueueNamePrefix: 'jo' }))
  assert.equal(listed.QueueUrls, [QueueUrl])
  const page = await client.send(new sqs.ListQueuesCommand({ MaxResults: 1 }))
  const rest = await client.send(new sqs.ListQueuesCommand({ MaxResults: 1, NextToken: page.NextToken }))
  assert.equal([...(page.QueueUrls ?? []), ...(rest.QueueUrls ?? [])], [QueueUrl, QueueUrl.replace('jobs', 'mail')])

  await client.send(new sqs.SetQueueAttributesCommand({ QueueUrl, Attributes: { VisibilityTimeout: '40' } }))
  await client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'one' }))
  await client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'two', DelaySeconds: 100 }))
  const names = ['VisibilityTimeout', 'ApproximateNumberOfMessages', 'ApproximateNumberOfMessagesDelayed'] as const
  const described = async () =>
    (await client.send(new sqs.GetQueueAttributesCommand({ QueueUrl, AttributeNames: [...names] }))).Attributes
  assert.equal((await described())?.VisibilityTimeout, '40')
  await receiveFrom(endpoint, QueueUrl)

  await client.send(new sqs.PurgeQueueCommand({ QueueUrl }))
  // Test suites purge before each test.
  await client.send(new sqs.PurgeQueueCommand({ QueueUrl }))
  assert.equal(await described(), {
    VisibilityTimeout: '40',
    ApproximateNumberOfMessages: '0',
    ApproximateNumberOfMessagesDelayed: '0',
  })
  await client.send(new sqs.DeleteQueueCommand({ QueueUrl }))
  assert.match(await refusalOf(client.send(new sqs.GetQueueUrlCommand({ QueueName: 'jobs' }))), /^QueueDoesNotExist/)
  const left = (await client.send(new sqs.ListQueuesCommand({}))).QueueUrls
  assert.equal(left, [QueueUrl.replace('jobs', 'mail')])
})

test('what SQS does not allow in a text comes in base64', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const queue = endpoint.peer.queue<Uint8Array>('raw', { codec: 'bytes' })
  const values = [Buffer.from([255, 0]), Buffer.from('a\u0001'), Buffer.from('tab\t')]
  for (const value of values) await queue.send(value, { headers: { odd: '\u0001', 'no name': 'x', kind: 'y' } })
  const { QueueUrl = '' } = await endpoint.client.send(new sqs.GetQueueUrlCommand({ QueueName: 'raw' }))
  const messages = []
  while (messages.length < 3)
    messages.push(...(await receiveFrom(endpoint, QueueUrl, { MessageAttributeNames: ['All'] })))
  assert.equal(messages.map(({ Body }) => Body).sort(), ['/wA=', 'YQE=', 'tab\t'])
  assert.equal(Object.keys(messages[0]?.MessageAttributes ?? {}), ['kind'])
})

test(
  'all peers have the queue with its settings, for SQS and for other programs',
  async ({ use }) => {
    const [a, b] = await meshOf(use, 2)
    const [here, there] = [await endpointOf(use, a), await endpointOf(use, b)]
    await queueIn(here, 'jobs', { MaximumMessageSize: '2000' })
    const { QueueUrl = '' } = await there.client.send(new sqs.GetQueueUrlCommand({ QueueName: 'jobs' }))
    const tooLarge = there.client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'x'.repeat(2_001) }))
    assert.match(await refusalOf(tooLarge), /shorter than 2000 bytes/)
    await there.client.send(
      new sqs.SendMessageCommand({
        QueueUrl,
        MessageBody: '{"n":1}',
        MessageAttributes: { kind: { DataType: 'String', StringValue: 'test' } },
      }),
    )
    const [record] = await a.queue<{ n: number }>('jobs').receive({ waitMs: 20_000 })
    assert.equal([record?.value, record?.headers.kind], [{ n: 1 }, 'test'])
    await record?.ack()
    await a.queue('jobs').send({ n: 2 }, { headers: { kind: 'ours' } })
    const [message] = await receiveFrom(there, QueueUrl, { WaitTimeSeconds: 20, MessageAttributeNames: ['kind'] })
    assert.equal([message?.Body, message?.MessageAttributes?.kind?.StringValue], ['{"n":2}', 'ours'])
    // Any endpoint deletes what another one delivered.
    const { ReceiptHandle } = message ?? {}
    await here.client.send(new sqs.DeleteMessageCommand({ QueueUrl, ReceiptHandle }))
    assert.is((await b.queue('jobs').stats()).records, 0)
  },
  patient,
)

test.run()
