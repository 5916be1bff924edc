/** Seeded mutations for the gateways' small parsers. The parsers of frames have theirs beside their codecs' tests. */

import { parse as queryIn } from 'node:querystring'
import * as assert from 'uvu/assert'
import { deathsOf, withDeath } from '../../node/base/message/deaths.ts'
import { jmsHeadersOf, jmsPartsIn } from '../../node/base/message/jms.ts'
import { unpackContent } from '../../node/base/message/overflow.ts'
import { typedValueOf } from '../../node/base/message/values.ts'
import { jsonOf } from '../../node/base/wire/json.ts'
import { anybody } from '../../node/broker/permissions.ts'
import { UnmetOptions } from '../../node/broker/unmet-options.ts'
import { queryParameters as rabbitmqQuery } from '../../node/gateway/amqp091/options.ts'
import { api } from '../../node/gateway/http/api/api.ts'
import {
  checkShape,
  consumeOpening,
  consumerMessage,
  openFrame,
  openOutgoing,
  packOutgoing,
  parseJson,
} from '../../node/gateway/http/frame.ts'
import { appendHead, readOpening } from '../../node/gateway/http/log-frame.ts'
import { destinationOf, hasWildcard, optionsOf, partsOf } from '../../node/gateway/jms/destination.ts'
import { decodeMap, decodeStream, encodeMap, encodeStream } from '../../node/gateway/jms/primitives.ts'
import { parseTopicName } from '../../node/gateway/pulsar/names.ts'
import { parseQuery } from '../../node/gateway/pulsar-admin/call.ts'
import { queryParameters as pulsarQuery } from '../../node/gateway/pulsar-admin/options.ts'
import { decodeId } from '../../node/gateway/pulsar-admin/websocket/ids.ts'
import { readDefinitions } from '../../node/gateway/rabbitmq/definitions.ts'
import { shaped } from '../../node/gateway/rabbitmq/lists.ts'
import { queryOf } from '../../node/gateway/schema-registry/request.ts'
import { json } from '../../node/gateway/sqs/json.ts'
import { attributesIn, attributesOf, md5Of } from '../../node/gateway/sqs/message-attributes.ts'
import { queueInArn, queueInUrl } from '../../node/gateway/sqs/name.ts'
import { checkAllowPolicy, redrivePolicyOf } from '../../node/gateway/sqs/policy.ts'
import { handleOf, openHandle } from '../../node/gateway/sqs/receipt.ts'
import { SignatureReader } from '../../node/gateway/sqs/signature.ts'
import { withStatements } from '../../node/gateway/sqs/statements.ts'
import { mutated, random } from '../helper/random.ts'
import { suite } from '../helper/suite.ts'
import { exported } from './rabbitmq/definitions.ts'

const test = suite('gateway')
const arn = 'arn:aws:sqs:eu-west-1:000000000000:jobs'
const signatures = new SignatureReader(() => 'secret')
const credential = 'ann/20150830/eu-west-1/sqs/aws4_request'
const signed = (url, more = {}) =>
  signatures.read({ method: 'GET', url, headersDistinct: { host: ['h'], ...more } }, Date.parse('2015-08-30T12:36:00Z'))
const values = [
  { type: 'string', value: 'ä😀' },
  { type: 'long', value: 5n },
  { type: 'list', value: [{ type: 'bytes', value: Buffer.of(1, 2) }] },
]
const attributes = { a: { DataType: 'Number.x', StringValue: '1e3' }, b: { DataType: 'Binary', BinaryValue: 'AQI=' } }
const jmsHeaders = jmsHeadersOf({ priority: 7, isPersistent: false, timestamp: 5, expiration: 9, messageId: 'i' }, [
  ['n', { text: '5', type: 'number', width: 'long' }],
  ['f', { text: '1.5', type: 'number', width: 'float' }],
  ['b', { text: 'true', type: 'boolean' }],
])
const lines = (headers) => Object.entries(headers).flat().join('\n')
const headersIn = (text) => Object.fromEntries([...text.matchAll(/(.*)\n(.*)\n?/g)].map((match) => match.slice(1)))
const unmet = new UnmetOptions({ emit() {} }, true)
const queues = [{ name: 'jobs', stats: { ready: 1 } }, { name: 'mail', stats: null }, {}]

/** Each parser has a valid input, and the class of the errors that it may throw. */
const parsers = {
  'an SQS request in JSON': [
    JSON.stringify({ MessageAttributes: attributes }),
    (_, bytes) => md5Of(attributesIn(json.read(bytes, { 'x-amz-target': 'AmazonSQS.A' }).input, 'MessageAttributes')),
    'SqsError',
  ],
  'a signature': [
    `AWS4-HMAC-SHA256 Credential=${credential}, SignedHeaders=host;x-amz-date, Signature=${'0'.repeat(64)}`,
    (text) => signed('/', { authorization: [text], 'x-amz-date': ['20150830T123600Z'] }),
    'SqsError',
  ],
  'a presigned URL': [
    `/?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=${credential}&X-Amz-Date=20150830T123600Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature=${'0'.repeat(64)}`,
    (text) => signed(text),
    'SqsError',
  ],
  'a receipt handle': [handleOf('jobs', `${'a'.repeat(32)}/1/1/1`, 5), (text) => openHandle('jobs', text), 'SqsError'],
  'a queue URL': ['http://h:1/000000000000/a%2Fb?c', (text) => queueInUrl(anybody, text), 'SqsError'],
  'an ARN': [arn, (text) => queueInArn(anybody, text), 'SqsError'],
  'a redrive policy': [
    JSON.stringify({ deadLetterTargetArn: arn, maxReceiveCount: 5 }),
    (text) => redrivePolicyOf('q', text),
    'SqsError',
  ],
  'a redrive allow policy': [
    JSON.stringify({ redrivePermission: 'byQueue', sourceQueueArns: [arn] }),
    checkAllowPolicy,
    'SqsError',
  ],
  'an access policy': ['{"Statement":[{"Sid":"a"},null,1]}', (text) => withStatements(text, { a: '', b: '{}' })],
  'the headers of a JMS message': [
    lines(jmsHeaders),
    (text) => jmsPartsIn(headersIn(text)).properties.map(([, property]) => typedValueOf(property)),
  ],
  'the headers of an SQS message': [lines(jmsHeaders), (text) => md5Of(attributesOf(headersIn(text)))],
  'headers after a body': [
    'b{"a":"c"}',
    (_, value) => unpackContent({ value, headers: { 'grapevine-body-bytes': '1' } }),
  ],
  'a history of deaths': [
    withDeath({}, { queue: 'q', exchange: '', routes: ['q'], reason: 'expired', time: 1 }),
    (text) => deathsOf({ 'grapevine-deaths': text }),
  ],
  'a JMS destination': [
    'topic://a.*,queue://b.>?consumer.priority=%35',
    (text) => [optionsOf(destinationOf(text)), partsOf(destinationOf(text)).map(hasWildcard)],
    'JmsError',
  ],
  'a JMS map': [encodeMap(new Map(Object.entries(values))), (_, bytes) => decodeMap(bytes), 'JmsError'],
  'a JMS stream': [encodeStream(values), (_, bytes) => decodeStream(bytes), 'JmsError'],
  "a Pulsar topic's name": ['persistent://public/default/a-partition-1', (text) => parseTopicName(text), 'PulsarError'],
  "an id of Pulsar's WebSocket API": ['CAEQAhgD', (text) => decodeId(text), 'HttpError'],
  "a query of Pulsar's admin API": [
    'force=true&authoritative=false&initialPosition=latest&messagePosition=3',
    (text) => parseQuery(pulsarQuery, new URLSearchParams(text), { unmet }, 412),
    'HttpError',
  ],
  'a query of the schema registry': [
    'deleted=true&normalize=false&offset=1&limit=5&subject=a&subject=b',
    (text) => queryOf(new URLSearchParams(text), unmet),
    'RegistryError',
  ],
  "a query of RabbitMQ's API": [
    'page=1&page_size=2&name=^(j|M).[a-z]%2B$&use_regex=true&sort=stats.ready&sort_reverse=true&columns=name,stats.ready',
    (text) => rabbitmqQuery.problemIn(queryIn(text), unmet) ?? shaped(queues, queryIn(text)),
    'AmqpError',
  ],
  'a query of the local API': [
    'timeoutMs=500&id=a',
    (text) => checkShape(queryIn(text), api['GET /v1/why'].query),
    'GrapevineError',
  ],
  "a consumer's first message": [
    JSON.stringify({ topic: 'a', group: 'b', options: { from: { time: 5 } }, concurrency: 'unlimited', where: 'a' }),
    (text) => parseJson(text, consumeOpening),
    'GrapevineError',
  ],
  "a consumer's acknowledgements": [
    JSON.stringify({ type: 'acks', id: 1, ranges: [[10, 25]] }),
    (text) => parseJson(text, consumerMessage),
    'GrapevineError',
  ],
  "a log reader's first message": [
    JSON.stringify({ log: 'a', from: { offset: 5 }, next: [[0, 10]], raw: true }),
    (text) => parseJson(text, readOpening),
    'GrapevineError',
  ],
  'a frame that appends to a log': [
    packOutgoing({ id: 3, partition: 1, expect: null }, [
      { value: Buffer.from('v'), key: 'k', headers: { a: 'b' }, time: 0 },
    ]),
    (_, bytes) => {
      const { head, body } = openFrame(bytes, appendHead)
      return openOutgoing(body, head.count)
    },
    'GrapevineError',
  ],
}

for (const [what, [valid, parse, refusal]] of Object.entries(parsers))
  test(`${what} is read or refused, however it is damaged`, () => {
    const [draw, bytes] = [random(1), Buffer.from(valid)]
    parse(bytes.toString(), bytes)
    for (let round = 0; round < 2_000; round++) {
      const damaged = Buffer.from(mutated(draw, bytes, round % 5 === 0 ? bytes : undefined))
      try {
        parse(damaged.toString(), damaged)
      } catch (error) {
        assert.is(error.constructor.name, refusal, `${JSON.stringify(damaged.toString())}: ${error.stack}`)
      }
    }
  })

// Damaged bytes are seldom JSON, so this test replaces values instead.
test("RabbitMQ's definitions are read or refused, whichever value is replaced", () => {
  const draw = random(1)
  const odd = [undefined, null, true, -1, 1.5, 1e30, '', '\ud800', [], [null], [[]], {}, { name: {} }]
  const seen = new Set()
  for (let round = 0; round < 2_000; round++) {
    const text = JSON.stringify(exported, (_, value) =>
      draw() < 0.01 ? structuredClone(odd[Math.floor(draw() * odd.length)]) : value,
    )
    try {
      readDefinitions(jsonOf(text))
      seen.add('read')
    } catch (error) {
      assert.is(error.code, 'InvalidOption', `${text}: ${error.stack}`)
      seen.add('refused')
    }
  }
  assert.is(seen.size, 2)
})

test.run()
