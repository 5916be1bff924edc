/** Details in which programs notice Amazon's answers. */
import * as sqs from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { DeliveredRecord } from '../../../node/messaging/lending/client/delivered-record.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { arnOf, endpointOf, queueIn, receiveFrom, refusalOf } from './endpoint.ts'

const test = suite('sqs')
const text = (StringValue: string) => ({ DataType: 'String', StringValue })

test('an asterisk asks for all attributes, and the trace header of a request is kept', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const QueueUrl = await queueIn(endpoint, 'events', { VisibilityTimeout: '0' })
  const MessageAttributes = { kind: text('paid'), 'trace.parent': text('00-1') }
  await fetch(endpoint.server.endpoint, {
    method: 'POST',
    headers: { 'x-amz-target': 'AmazonSQS.SendMessage', 'x-amzn-trace-id': 'Root=1-2' },
    body: JSON.stringify({ QueueUrl, MessageBody: 'x', MessageAttributes }),
  })
  for (const name of ['All', '.*', '*']) {
    const asked = { MessageAttributeNames: [name], MessageSystemAttributeNames: ['AWSTraceHeader' as const] }
    const [message] = await receiveFrom(endpoint, QueueUrl, { ...asked, WaitTimeSeconds: 20 })
    assert.equal([message?.MessageAttributes, message?.Attributes], [MessageAttributes, { AWSTraceHeader: 'Root=1-2' }])
  }
})

test('attributes may fill the message, also as a dead letter', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const lost = await queueIn(endpoint, 'lost')
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: arnOf('lost'), maxReceiveCount: 1 })
  const QueueUrl = await queueIn(endpoint, 'jobs', { RedrivePolicy, VisibilityTimeout: '0' })
  const MessageAttributes = {
    small: text('seen by all'),
    large: text('é'.repeat(250_000)),
    bytes: { DataType: 'Binary.png', BinaryValue: new Uint8Array(548_000).fill(200) },
  }
  await endpoint.client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'größe', MessageAttributes }))
  const [record] = await endpoint.peer.queue('jobs', { codec: 'bytes' }).browse()
  assert.is(record?.headers.small, 'seen by all')
  for (const url of [QueueUrl, lost]) {
    const [message] = await receiveFrom(endpoint, url, { MessageAttributeNames: ['All'], WaitTimeSeconds: 20 })
    const { small, large, bytes } = message?.MessageAttributes ?? {}
    assert.equal([message?.Body, small, large], ['größe', MessageAttributes.small, MessageAttributes.large])
    assert.ok(Buffer.from(bytes?.BinaryValue ?? []).equals(MessageAttributes.bytes.BinaryValue))
  }
})

test('attributes of a queue are checked together, and come back in the form of SQS', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { client } = endpoint
  const QueueUrl = await queueIn(endpoint, 'mails')
  const set = (Attributes: Record<string, string>) =>
    client.send(new sqs.SetQueueAttributesCommand({ QueueUrl, Attributes }))
  const get = async (...AttributeNames: sqs.QueueAttributeName[]) =>
    (await client.send(new sqs.GetQueueAttributesCommand({ QueueUrl, AttributeNames }))).Attributes
  const encryption = () => get('KmsMasterKeyId', 'KmsDataKeyReusePeriodSeconds', 'SqsManagedSseEnabled')
  await set({ KmsMasterKeyId: 'key' })
  const withKey = { KmsMasterKeyId: 'key', KmsDataKeyReusePeriodSeconds: '300', SqsManagedSseEnabled: 'false' }
  assert.equal(await encryption(), withKey)
  await set({ KmsMasterKeyId: '', KmsDataKeyReusePeriodSeconds: '900' })
  assert.equal(await encryption(), { SqsManagedSseEnabled: 'false' })
  const both = { KmsMasterKeyId: 'key', SqsManagedSseEnabled: 'true' }
  assert.match(await refusalOf(set(both)), /^InvalidAttributeName/)
  assert.match(await refusalOf(queueIn(endpoint, 'other', both)), /^InvalidAttributeName/)
  const perGroup = { FifoQueue: 'true', FifoThroughputLimit: 'perMessageGroupId' }
  assert.match(await refusalOf(queueIn(endpoint, 'other.fifo', perGroup)), /^InvalidAttributeValue/)

  await queueIn(endpoint, 'lost')
  const given = {
    DelaySeconds: '007',
    Policy: '{ "Statement": [ ] }',
    RedrivePolicy: `{ "maxReceiveCount": "4", "deadLetterTargetArn": "${arnOf('lost')}" }`,
  }
  await set(given)
  assert.equal(await get('DelaySeconds', 'Policy', 'RedrivePolicy'), {
    DelaySeconds: '7',
    Policy: '{"Statement":[]}',
    RedrivePolicy: `{"deadLetterTargetArn":"${arnOf('lost')}","maxReceiveCount":4}`,
  })
  assert.is(await queueIn(endpoint, 'mails', given), QueueUrl)
  assert.match(await refusalOf(queueIn(endpoint, 'mails', { DelaySeconds: '8' })), /^QueueNameExists/)
})

test('a queue that is its own dead-letter queue keeps its messages', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const QueueUrl = await queueIn(endpoint, 'jobs', { VisibilityTimeout: '0' })
  const Attributes = { RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf('jobs'), maxReceiveCount: 1 }) }
  await endpoint.client.send(new sqs.SetQueueAttributesCommand({ QueueUrl, Attributes }))
  await endpoint.client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'x' }))
  for (let i = 0; i < 3; i++) assert.is((await receiveFrom(endpoint, QueueUrl, { WaitTimeSeconds: 20 })).length, 1)
})

test('a receive that outlasts a visibility timeout of zero does not fail', async ({ use }) => {
  const endpoint = await endpointOf(use)
  await queueIn(endpoint, 'lost')
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: arnOf('lost'), maxReceiveCount: 1 })
  const QueueUrl = await queueIn(endpoint, 'jobs', { RedrivePolicy, VisibilityTimeout: '0' })
  let letters = 0
  for (const [method, VisibilityTimeout, count] of [
    ['release', undefined, 1],
    ['extend', 30, 0],
  ]) {
    const real = DeliveredRecord.prototype[method]
    const restore = () => Object.assign(DeliveredRecord.prototype, { [method]: real })
    use(restore)
    DeliveredRecord.prototype[method] = async function (...given) {
      restore()
      await until(async () => (await endpoint.peer.queue('lost').stats()).records > letters)
      letters++
      return real.apply(this, given)
    }
    await endpoint.client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'x' }))
    assert.is((await receiveFrom(endpoint, QueueUrl, { VisibilityTimeout, WaitTimeSeconds: 20 })).length, count)
  }
})

test.run()
