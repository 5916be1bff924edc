/** What a subscribed queue gets when a client publishes. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { refusalOf } from '../sqs/endpoint.ts'
import { raw, servedBy } from './clients.ts'

const test = suite('sns')
const text = (StringValue) => ({ DataType: 'String', StringValue })

test('a queue gets the envelope, or with raw delivery the message and its attributes', async ({ use }) => {
  const at = await servedBy(use)
  const TopicArn = await at.topic('orders')
  await at.subscribe(TopicArn, 'wrapped')
  await at.subscribe(TopicArn, 'plain', raw)
  const MessageAttributes = { kind: text('new'), bytes: { DataType: 'Binary', BinaryValue: Uint8Array.of(2, 3, 4) } }
  const Message = JSON.stringify({ default: 'other', sqs: 'é <&>' })
  const asked = { TopicArn, Message, MessageStructure: 'json', Subject: 'Hi', MessageAttributes }
  const { MessageId } = await at.sns.publish(asked)
  const [[wrapped], [plain]] = await Promise.all([at.drain('wrapped', 1), at.drain('plain', 1)])
  assert.equal([plain.Body, plain.MessageAttributes], ['é <&>', MessageAttributes])
  const { Timestamp, SignatureVersion, Signature, SigningCertURL, UnsubscribeURL, ...rest } = JSON.parse(wrapped.Body)
  assert.equal(rest, {
    ...{ Type: 'Notification', MessageId, TopicArn, Subject: 'Hi', Message: 'é <&>' },
    MessageAttributes: { kind: { Type: 'String', Value: 'new' }, bytes: { Type: 'Binary', Value: 'AgME' } },
  })
  assert.is((await fetch(UnsubscribeURL)).status, 200)
  assert.is((await at.sns.listSubscriptions({})).Subscriptions.length, 1)
})

test('filter policies choose the queues, and publishing to the exchange bypasses none', async ({ use }) => {
  const at = await servedBy(use)
  const TopicArn = await at.topic('orders')
  await at.subscribe(TopicArn, 'red', { ...raw, FilterPolicy: '{"colour":["red"]}' })
  const FilterPolicy = '{"order":{"sum":[{"numeric":[">",9]}]}}'
  await at.subscribe(TopicArn, 'large', { ...raw, FilterPolicy, FilterPolicyScope: 'MessageBody' })
  const PublishBatchRequestEntries = [
    { Id: 'a', Message: 'no JSON', MessageAttributes: { colour: text('red') } },
    { Id: 'b', Message: '{"order":{"sum":10}}' },
    { Id: 'c', Message: '{"order":{"sum":9}}' },
  ]
  assert.is((await at.sns.publishBatch({ TopicArn, PublishBatchRequestEntries })).Successful.length, 3)
  assert.is((await (await at.peer.exchange('orders')).publish('x', { headers: { colour: 'red' } })).queues, 0)
  const received = await Promise.all([at.bodies('red', 1), at.bodies('large', 1)])
  assert.equal(received, [['no JSON'], ['{"order":{"sum":10}}']])
})

test('a queue that refuses a message fails the publish, and a retry in a FIFO topic makes no duplicate', async ({
  use,
}) => {
  const at = await servedBy(use)
  const TopicArn = await at.topic('orders.fifo', { ContentBasedDeduplication: 'true' })
  const names = ['small.fifo', 'other.fifo', 'standard']
  for (const name of names) await at.subscribe(TopicArn, name, raw)
  const limit = (MaximumMessageSize) =>
    at.sqs.setQueueAttributes({
      QueueUrl: `${at.endpoint}/000000000000/small.fifo`,
      Attributes: { MaximumMessageSize },
    })
  await limit('1024')
  const message = { Message: 'x'.repeat(2_000), MessageGroupId: 'g' }
  assert.match(await refusalOf(at.sns.publish({ TopicArn, ...message })), /^InvalidParameter.*Queue small\.fifo/)
  const { Failed } = await at.sns.publishBatch({ TopicArn, PublishBatchRequestEntries: [{ Id: 'a', ...message }] })
  assert.equal([Failed[0].Id, Failed[0].SenderFault], ['a', true])
  await limit('4096')
  await at.sns.publish({ TopicArn, ...message })
  assert.equal((await Promise.all(names.map((name) => at.bodies(name, 1)))).flat().length, 3)
})

test('a FIFO topic keeps the order, numbers its messages, and answers a duplicate like its original', async ({
  use,
}) => {
  const at = await servedBy(use)
  const TopicArn = await at.topic('orders.fifo')
  await at.subscribe(TopicArn, 'jobs.fifo')
  const entries = [...'abcdefghij'].map((Id) => ({ Id, Message: Id, MessageGroupId: 'g', MessageDeduplicationId: Id }))
  const { Successful } = await at.sns.publishBatch({ TopicArn, PublishBatchRequestEntries: entries })
  const again = await at.sns.publish({ TopicArn, Message: 'z', MessageGroupId: 'h', MessageDeduplicationId: 'a' })
  assert.equal([again.MessageId, again.SequenceNumber], [Successful[0].MessageId, Successful[0].SequenceNumber])
  const envelopes = (await at.bodies('jobs.fifo', 10)).map((body) => JSON.parse(body))
  assert.is(envelopes.map(({ Message }) => Message).join(''), 'abcdefghij')
  const numbers = envelopes.map(({ SequenceNumber }) => SequenceNumber)
  assert.equal(numbers, [...new Set(Successful.map(({ SequenceNumber }) => SequenceNumber))].sort())
  assert.match(await refusalOf(at.sns.publish({ TopicArn, Message: 'x' })), /MessageGroupId/)
  assert.match(await refusalOf(at.sns.publish({ TopicArn, Message: 'x', MessageGroupId: 'g' })), /DeduplicationId/)
})

test.run()
