/** The Query protocol, as older SDKs speak it; and requests that no SDK sends. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { SqsError } from '../../../node/gateway/sqs/error.ts'
import { attributesOf, headersOf, md5Of } from '../../../node/gateway/sqs/message-attributes.ts'
import { query } from '../../../node/gateway/sqs/query.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'
import { endpointOf } from './endpoint.ts'

const test = suite('sqs')

interface Answer {
  status: number
  text: string
}

async function post(url: string, body: string, headers: Record<string, string> = {}): Promise<Answer> {
  const response = await fetch(url, { method: 'POST', body, headers })
  return { status: response.status, text: await response.text() }
}

test('forms are answered in XML', async ({ use }) => {
  const { server } = await endpointOf(use)
  const ask = (parameters: Record<string, string>, path = '/') =>
    post(`${server.endpoint}${path}`, new URLSearchParams({ Version: '2012-11-05', ...parameters }).toString())
  const created = await ask({
    Action: 'CreateQueue',
    QueueName: 'jobs',
    'Attribute.1.Name': 'VisibilityTimeout',
    'Attribute.1.Value': '70',
  })
  const url = `${server.endpoint}/000000000000/jobs`
  const about = /<ResponseMetadata><RequestId>[0-9a-f-]{36}<\/RequestId><\/ResponseMetadata>/
  assert.match(created.text, about)
  assert.is(
    created.text.replace(about, ''),
    `<?xml version="1.0"?><CreateQueueResponse xmlns="http://queue.amazonaws.com/doc/2012-11-05/"><CreateQueueResult><QueueUrl>${url}</QueueUrl></CreateQueueResult></CreateQueueResponse>`,
  )
  await ask({
    Action: 'SendMessageBatch',
    QueueUrl: url,
    'SendMessageBatchRequestEntry.1.Id': 'a',
    'SendMessageBatchRequestEntry.1.MessageBody': '<1> & "2"\r',
    'SendMessageBatchRequestEntry.1.MessageAttribute.1.Name': 'size',
    'SendMessageBatchRequestEntry.1.MessageAttribute.1.Value.DataType': 'Number',
    'SendMessageBatchRequestEntry.1.MessageAttribute.1.Value.StringValue': '3',
  })
  // The queue may be in the path alone.
  const received = await ask(
    { Action: 'ReceiveMessage', WaitTimeSeconds: '5', 'MessageAttributeName.1': 'All', 'AttributeName.1': 'SenderId' },
    '/000000000000/jobs',
  )
  assert.match(received.text, '<Body>&lt;1&gt; &amp; &quot;2&quot;&#13;</Body>')
  assert.match(
    received.text,
    '<MessageAttribute><Name>size</Name><Value><DataType>Number</DataType><StringValue>3</StringValue></Value></MessageAttribute>',
  )
  assert.match(received.text, /<Attribute><Name>SenderId<\/Name><Value>12D3Koo\w+<\/Value><\/Attribute>/)
  const nothing = await ask({ Action: 'ReceiveMessage', QueueUrl: url })
  assert.match(nothing.text, '<ReceiveMessageResult/>')
  const refused = await ask({ Action: 'GetQueueUrl', QueueName: 'none' })
  assert.is(refused.status, 400)
  assert.match(refused.text, '<Error><Type>Sender</Type><Code>AWS.SimpleQueueService.NonExistentQueue</Code>')
})

test('forms may name anything, and malformed ones are refused', () => {
  const read = (form: string) => query.read(Buffer.from(form), {}, '/')
  const { input } = read('Action=X&__proto__.a=1&constructor=2&AttributeName=All&TagKey.2=b&TagKey.1=a')
  assert.equal(Object.keys(input).sort(), ['AttributeNames', 'TagKeys', '__proto__', 'constructor'])
  assert.equal([input.AttributeNames, input.TagKeys], [['All'], ['a', 'b']])
  assert.is(({} as { a?: string }).a, undefined)
  for (const form of [
    '',
    'Action=X&a=1&a=2',
    'Action=X&a=1&a.b=2',
    `Action=X&${'a.'.repeat(100)}=1`,
    'Action=X&Tag.1=a',
  ])
    assert.throws(() => read(form), undefined, form)
  assert.throws(() => read(`Action=X${'&a'.repeat(2_000)}`), /parameters/)
})

test('damaged forms throw only SqsError', () => {
  const entry = 'SendMessageBatchRequestEntry.1'
  const fields = ['Id=a', 'MessageBody=%C3%A4', 'MessageAttribute.1.Name=n', 'MessageAttribute.1.Value.DataType=String']
  const form = Buffer.from(`Action=SendMessageBatch&Tag.Key=k&${fields.map((field) => `${entry}.${field}`).join('&')}`)
  const draw = random(1)
  let refused = 0
  for (let round = 0; round < 3_000; round++)
    try {
      query.read(Buffer.from(mutated(draw, form, form)), {}, '/')
    } catch (error) {
      assert.instance(error, SqsError, error.stack)
      refused++
    }
  assert.ok(refused > 300 && refused < 2_900, `${refused} were refused`)
})

test('requests that no program of this machine sends are refused', async ({ use }) => {
  const { server } = await endpointOf(use)
  const { endpoint } = server
  const target = { 'x-amz-target': 'AmazonSQS.ListQueues' }
  assert.equal(await post(endpoint, '{}', target), { status: 200, text: '{}' })
  const statusOf = async (body: string, headers: Record<string, string>) => (await post(endpoint, body, headers)).status
  assert.is(await statusOf('{}', { ...target, origin: 'https://example.org' }), 403)
  assert.is(await statusOf('Action=ListQueues', { origin: 'null' }), 403)
  assert.is((await fetch(`${endpoint}/?Action=ListQueues`, { method: 'PUT' })).status, 400)
  assert.is(await statusOf('{', target), 400)
  assert.is(await statusOf('[]', target), 400)
  assert.is(await statusOf('{}', { 'x-amz-target': 'AmazonSQS.constructor' }), 400)
  assert.is(await statusOf('{"QueueUrl":{}}', { 'x-amz-target': 'AmazonSQS.SendMessage' }), 400)
  const large = await post(endpoint, 'x'.repeat(limits.sqsBodyBytesMax + 1), target).catch(() => ({ status: 413 }))
  assert.is(large.status, 413)
  assert.is(await statusOf('{}', target), 200)
})

test('message attributes have the checksums of AWS, and survive as headers', () => {
  const binary = Buffer.from('traceparent\x1e00-774062d6c37081a5a0b9b5b88e30627c-2d2482211f6489da-01')
  const cases = [
    ['ae7155c6026991b6d54b11589678bf9c', { Foo: { DataType: 'String', StringValue: 'Bar' } }],
    ['b5b40b60b7e6c5025a84b80c0734ccce', { 'grapevine-dedup': { DataType: 'String', StringValue: 'Bar' } }],
    ['8cbe4db156db8a94db8b801b7addb984', { attr1: { DataType: 'Binary', BinaryValue: binary.toString('base64') } }],
  ] as const
  for (const [sum, attributes] of cases) {
    assert.is(md5Of(attributes), sum)
    assert.equal(attributesOf(headersOf(attributes)), attributes)
  }
  assert.is(md5Of({}), undefined)
  // Headers of another program.
  assert.equal(attributesOf({ a: 'b', 'grapevine-sqs-types': '{', empty: '', 'a b': 'c' }), {
    a: { DataType: 'String', StringValue: 'b' },
  })
})

test.run()
