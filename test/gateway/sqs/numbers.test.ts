/** The limits of SQS: the last value that is allowed, the first that is refused, and the error that AWS answers. */
import * as sqs from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import type { Call } from '../../../node/gateway/sqs/call.ts'
import { SqsError } from '../../../node/gateway/sqs/error.ts'
import { roomIn } from '../../../node/gateway/sqs/in-flight.ts'
import type { SqsQueue } from '../../../node/gateway/sqs/queues.ts'
import { movableClock } from '../../helper/clock.ts'
import { peerOn } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { arnOf, type Endpoint, endpointOf, queueIn, receiveFrom } from './endpoint.ts'

const test = suite('sqs')

interface Scene extends Endpoint {
  QueueUrl: string
  fifoUrl: string
  /** Of a message in flight. */
  ReceiptHandle: string | undefined
  pass(ms: number): void
}

interface Limit<Value> {
  what: string
  /** Resolves with what came of it, if that is more than that the request was accepted. */
  ask(value: Value, scene: Scene): Promise<unknown>
  allowed: readonly Value[]
  refused: readonly Value[]
  /** Code and HTTP status, or what else follows from a value beyond the limit. */
  refusal: string
}

const limit = <Value>(row: Limit<Value>) => row as Limit<unknown>
const text = (StringValue: string) => ({ DataType: 'String', StringValue })
const entries = (count: number) => Array.from({ length: count }, (_, at) => ({ Id: `e${at}`, MessageBody: 'x' }))
const attributesOf = (count: number) => Object.fromEntries(entries(count).map(({ Id }) => [Id, text('x')]))
/** The longest tags, in characters that take most room. */
const keyOf = (at: number) => String(at).padStart(128, '語')
const tagsOf = (count: number) => Object.fromEntries(entries(count).map((_, at) => [keyOf(at), '語'.repeat(256)]))

const sends =
  <Value>(more: (value: Value) => object) =>
  (value: Value, { client, QueueUrl }: Scene) =>
    client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'x', ...more(value) }))
const sendsBatch =
  <Value>(entriesFor: (value: Value) => sqs.SendMessageBatchRequestEntry[]) =>
  (value: Value, { client, QueueUrl }: Scene) =>
    client.send(new sqs.SendMessageBatchCommand({ QueueUrl, Entries: entriesFor(value) }))
const receives =
  (name: string) =>
  (value: number, { client, QueueUrl }: Scene) =>
    client.send(new sqs.ReceiveMessageCommand({ QueueUrl, [name]: value }))
const sets =
  (name: string) =>
  (value: unknown, { client, QueueUrl }: Scene) =>
    client.send(new sqs.SetQueueAttributesCommand({ QueueUrl, Attributes: { [name]: String(value) } }))
/** Extends a message that was received a while ago. */
async function extend(VisibilityTimeout: number, scene: Scene, hours = 0): Promise<void> {
  const QueueUrl = await queueIn(scene, 'long')
  await sends(() => ({}))(0, { ...scene, QueueUrl })
  const [message] = await receiveFrom(scene, QueueUrl, { VisibilityTimeout: 43_200, WaitTimeSeconds: 20 })
  scene.pass(3_600_000 * hours)
  const held = { QueueUrl, ReceiptHandle: message?.ReceiptHandle }
  await scene.client.send(new sqs.ChangeMessageVisibilityCommand({ ...held, VisibilityTimeout }))
}

const invalid = 'InvalidParameterValue 400'
const service = 'AWS.SimpleQueueService.'

const table = [
  limit({
    what: 'the delay of a message, s',
    ask: sends((DelaySeconds) => ({ DelaySeconds })),
    allowed: [0, 900],
    refused: [-1, 901],
    refusal: invalid,
  }),
  limit({
    what: 'the size of a message: 1 MiB',
    ask: sends((count: number) => ({ MessageBody: 'x'.repeat(count) })),
    allowed: [1, 1_048_576],
    refused: [1_048_577],
    refusal: invalid,
  }),
  limit({
    what: 'the size of a message in a queue that takes 256 KiB',
    ask: async (count: number, scene) => {
      const QueueUrl = await queueIn(scene, 'small', { MaximumMessageSize: '262144' })
      await sends((MessageBody) => ({ MessageBody }))('x'.repeat(count), { ...scene, QueueUrl })
    },
    allowed: [262_144],
    refused: [262_145],
    refusal: invalid,
  }),
  limit({
    what: 'the size of a message with its attributes',
    ask: sends((count: number) => ({ MessageBody: 'x'.repeat(count), MessageAttributes: { k: text('x') } })),
    allowed: [1_048_576 - 'kStringx'.length],
    refused: [1_048_577 - 'kStringx'.length],
    refusal: invalid,
  }),
  limit({
    what: 'an empty message',
    ask: sends((MessageBody) => ({ MessageBody })),
    allowed: [' '],
    refused: [''],
    refusal: 'MissingParameter 400',
  }),
  limit({
    what: 'the number of message attributes',
    ask: sends((count: number) => ({ MessageAttributes: attributesOf(count) })),
    allowed: [0, 10],
    refused: [11],
    refusal: invalid,
  }),
  limit({
    what: 'the names of message attributes',
    ask: sends((name: string) => ({ MessageAttributes: { [name]: text('x') } })),
    allowed: ['a', 'a.b-c_d', 'n'.repeat(256), 'grapevine-priority', 'awsome', 'constructor', '__proto__'],
    refused: ['.a', 'a.', 'a..b', 'a b', 'AWS.x', 'amazon.x', 'n'.repeat(257)],
    refusal: invalid,
  }),
  limit({
    what: 'characters of message attributes',
    ask: sends((value: string) => ({ MessageAttributes: { a: text(value) } })),
    allowed: ['\t\ud7ff\u{10ffff}'],
    refused: ['\u0001', '\ufffe'],
    refusal: invalid,
  }),
  limit({
    what: 'characters of messages',
    ask: sends((MessageBody: string) => ({ MessageBody })),
    allowed: ['\t\ud7ff\u{10ffff}'],
    refused: ['\u0001', '\ufffe'],
    refusal: 'InvalidMessageContents 400',
  }),
  limit({
    what: 'the message group of a standard queue',
    ask: sends((MessageGroupId) => ({ MessageGroupId })),
    allowed: ['g'.repeat(128)],
    refused: ['', 'a b', 'g'.repeat(129)],
    refusal: invalid,
  }),
  limit({
    what: 'messages in a batch',
    ask: sendsBatch(entries),
    allowed: [1, 10],
    refused: [11],
    refusal: `${service}TooManyEntriesInBatchRequest 400`,
  }),
  limit({
    what: 'an empty batch',
    ask: sendsBatch(entries),
    allowed: [1],
    refused: [0],
    refusal: `${service}EmptyBatchRequest 400`,
  }),
  limit({
    what: 'the bytes of a batch, with its attributes',
    ask: sendsBatch((count: number) => [
      { Id: 'a', MessageBody: 'x', MessageAttributes: { k: text('x') } },
      { Id: 'b', MessageBody: 'x'.repeat(count - 'xkStringx'.length) },
    ]),
    allowed: [1_048_576],
    refused: [1_048_577],
    refusal: `${service}BatchRequestTooLong 400`,
  }),
  limit({
    what: 'ids in a batch',
    ask: sendsBatch((Id: string) => [{ Id, MessageBody: 'x' }]),
    allowed: ['a-b_C1', 'i'.repeat(80)],
    refused: ['a b', 'ä', 'i'.repeat(81)],
    refusal: `${service}InvalidBatchEntryId 400`,
  }),
  limit({
    what: 'ids given twice in a batch',
    ask: sendsBatch((ids: string) => [...ids].map((Id) => ({ Id, MessageBody: 'x' }))),
    allowed: ['ab'],
    refused: ['aa'],
    refusal: `${service}BatchEntryIdsNotDistinct 400`,
  }),
  limit({
    what: 'messages of a receive',
    ask: receives('MaxNumberOfMessages'),
    allowed: [1, 10],
    refused: [0, 11],
    refusal: invalid,
  }),
  limit({
    what: 'how long a receive waits, s',
    // Ends as soon as it has the message that was sent before.
    ask: async (value: number, scene) => {
      await sends(() => ({}))(value, scene)
      await receives('WaitTimeSeconds')(value, scene)
    },
    allowed: [0, 20],
    refused: [-1, 21],
    refusal: invalid,
  }),
  limit({
    what: 'the visibility timeout of a receive, s: 12 h',
    ask: receives('VisibilityTimeout'),
    allowed: [0, 43_200],
    refused: [-1, 43_201],
    refusal: invalid,
  }),
  limit({
    what: 'a changed visibility timeout, s',
    ask: (seconds: number, scene) => extend(seconds, scene),
    allowed: [1, 43_200],
    refused: [-1, 43_201],
    refusal: invalid,
  }),
  limit({
    what: 'the hours for which a message can be held altogether',
    ask: (hours: number, scene) => extend(3_600 * (hours - 1), scene, 1),
    allowed: [12],
    refused: [12.01],
    refusal: invalid,
  }),
  limit({
    what: 'receipts',
    ask: (ReceiptHandle: string | undefined, { client, QueueUrl, ReceiptHandle: own }) =>
      client.send(new sqs.DeleteMessageCommand({ QueueUrl, ReceiptHandle: ReceiptHandle ?? own })),
    allowed: [undefined],
    refused: ['x', 'other:a/0/1/1', 'jobs:', ':::'],
    refusal: 'ReceiptHandleIsInvalid 400',
  }),
  ...[
    { name: 'VisibilityTimeout', min: 0, max: 43_200 },
    { name: 'DelaySeconds', min: 0, max: 900 },
    { name: 'ReceiveMessageWaitTimeSeconds', min: 0, max: 20 },
    { name: 'MessageRetentionPeriod', min: 60, max: 1_209_600 },
    { name: 'MaximumMessageSize', min: 1_024, max: 1_048_576 },
    { name: 'KmsDataKeyReusePeriodSeconds', min: 60, max: 86_400 },
  ].map(({ name, min, max }) =>
    limit<unknown>({
      what: `the attribute ${name}`,
      ask: sets(name),
      allowed: [min, max],
      refused: [min - 1, max + 1, 'many'],
      refusal: 'InvalidAttributeValue 400',
    }),
  ),
  limit({
    what: 'the attribute maxReceiveCount',
    ask: async (maxReceiveCount: number, scene) => {
      await queueIn(scene, 'lost')
      const policy = { deadLetterTargetArn: arnOf('lost'), maxReceiveCount }
      await sets('RedrivePolicy')(JSON.stringify(policy), scene)
    },
    allowed: [1, 1_000],
    refused: [0, 1_001],
    refusal: invalid,
  }),
  limit({
    what: 'receives with a maxReceiveCount of 2',
    ask: async (count: number, scene) => {
      const lost = await queueIn(scene, `lost-${count}`)
      const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: arnOf(`lost-${count}`), maxReceiveCount: 2 })
      const QueueUrl = await queueIn(scene, `twice-${count}`, { RedrivePolicy, VisibilityTimeout: '0' })
      await sends(() => ({}))(0, { ...scene, QueueUrl })
      const asked = { WaitTimeSeconds: 2, MessageSystemAttributeNames: ['All' as const] }
      for (let n = 1; n < count; n++) await receiveFrom(scene, QueueUrl, asked)
      const [message] = await receiveFrom(scene, QueueUrl, asked)
      if (message !== undefined) return assert.is(message.Attributes?.ApproximateReceiveCount, String(count))
      const [letter] = await receiveFrom(scene, lost, asked)
      return letter?.Attributes?.DeadLetterQueueSourceArn === arnOf(`twice-${count}`) && 'a dead letter'
    },
    allowed: [1, 2],
    refused: [3],
    refusal: 'a dead letter',
  }),
  limit({
    what: 'messages that a task moves in a second',
    ask: async (MaxNumberOfMessagesPerSecond: number, scene) => {
      const name = `dead-${MaxNumberOfMessagesPerSecond}`
      await queueIn(scene, name)
      const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: arnOf(name), maxReceiveCount: 1 })
      await queueIn(scene, `source-${MaxNumberOfMessagesPerSecond}`, { RedrivePolicy })
      const asked = { SourceArn: arnOf(name), MaxNumberOfMessagesPerSecond }
      await scene.client.send(new sqs.StartMessageMoveTaskCommand(asked))
    },
    allowed: [1, 500],
    refused: [0, 501],
    refusal: invalid,
  }),
  limit({
    what: 'tasks of a list',
    ask: (MaxResults: number, { client }) =>
      client.send(new sqs.ListMessageMoveTasksCommand({ SourceArn: arnOf('jobs'), MaxResults })),
    allowed: [1, 10],
    refused: [0, 11],
    refusal: invalid,
  }),
  limit({
    what: 'the bytes of a policy: 8 KB',
    ask: (count: number, scene) => sets('Policy')(JSON.stringify({ Version: '"'.repeat(count / 2) }), scene),
    allowed: [8_192],
    refused: [],
    refusal: '',
  }),
  limit({
    what: 'an attribute that does not exist',
    ask: (name: never, { client, QueueUrl }) =>
      client.send(new sqs.GetQueueAttributesCommand({ QueueUrl, AttributeNames: [name] })),
    allowed: ['All' as never],
    refused: ['Colour' as never],
    refusal: 'InvalidAttributeName 400',
  }),
  limit({
    what: 'attributes that can be set',
    ask: (name: string, scene) => sets(name)('1', scene),
    allowed: ['DelaySeconds'],
    refused: ['Colour', 'QueueArn', 'constructor', 'ContentBasedDeduplication'],
    refusal: 'InvalidAttributeName 400',
  }),
  limit({
    what: 'names of queues',
    ask: (name: string, scene) => queueIn(scene, name).then(() => undefined),
    allowed: ['a-B_9', 'q'.repeat(80)],
    refused: ['a.b', 'a b', 'a/b', 'ä', 'a.fifo', 'q'.repeat(81)],
    refusal: invalid,
  }),
  limit({
    what: 'queues of a page',
    ask: (MaxResults: number, { client }) => client.send(new sqs.ListQueuesCommand({ MaxResults })),
    allowed: [1, 1_000],
    refused: [0, 1_001],
    refusal: invalid,
  }),
  limit({
    what: 'tags',
    ask: (Tags: Record<string, string>, { client, QueueUrl }) =>
      client.send(new sqs.TagQueueCommand({ QueueUrl, Tags })),
    allowed: [tagsOf(50)],
    refused: [{ more: '' }, { ['k'.repeat(129)]: '' }, { [keyOf(1)]: 'v'.repeat(257) }],
    refusal: invalid,
  }),
  limit({
    what: 'seconds within which a message is a duplicate: 5 minutes',
    ask: async (seconds: number, scene) => {
      const ids = { MessageGroupId: 'a', MessageDeduplicationId: `${seconds}` }
      const send = () => sends(() => ids)(0, { ...scene, QueueUrl: scene.fifoUrl })
      const first = await send()
      scene.pass(1_000 * seconds)
      const second = await send()
      const isSame = first.MessageId === second.MessageId && first.SequenceNumber === second.SequenceNumber
      return isSame ? undefined : 'another message'
    },
    allowed: [0, 299],
    refused: [300],
    refusal: 'another message',
  }),
  limit({
    what: 'seconds within which a receive can be repeated: 5 minutes',
    ask: async (seconds: number, scene) => {
      const QueueUrl = scene.fifoUrl
      const ids = { MessageGroupId: `r${seconds}`, MessageDeduplicationId: `r${seconds}` }
      await sends(() => ids)(0, { ...scene, QueueUrl })
      const asked = { ReceiveRequestAttemptId: `try-${seconds}`, VisibilityTimeout: 3_600, WaitTimeSeconds: 1 }
      const first = await receiveFrom(scene, QueueUrl, asked)
      assert.ok(first.length > 0)
      scene.pass(1_000 * seconds)
      const second = await receiveFrom(scene, QueueUrl, asked)
      if (second.length === 0) return 'no message'
      assert.equal(second, first)
    },
    allowed: [0, 299],
    refused: [300],
    refusal: 'no message',
  }),
  limit({
    what: 'messages in flight when a receive begins',
    ask: (inFlight: number) => roomWith(inFlight, { isFifo: false, waitMs: 0 }),
    allowed: [119_999],
    refused: [120_000],
    refusal: 'OverLimit 403',
  }),
  ...[
    { isFifo: true, waitMs: 0 },
    { isFifo: false, waitMs: 10 },
  ].map((how) =>
    limit({
      what: `the same with ${how.isFifo ? 'a FIFO queue' : 'long polling'}`,
      ask: (inFlight: number) => roomWith(inFlight, how),
      allowed: [119_999],
      refused: [120_000],
      refusal: 'no message',
    }),
  ),
]

async function roomWith(inFlight: number, { isFifo, waitMs }: { isFifo: boolean; waitMs: number }) {
  const call = { queues: { clock: movableClock() }, signal: new AbortController().signal } as Call
  const { room } = await roomIn(call, { name: 'busy', isFifo, core: { inFlight } } as SqsQueue, waitMs)
  return room === 0 ? 'no message' : room
}

/** Has so many messages in flight, received through the peer, and 10 more in the queue. */
async function hold({ peer }: Endpoint, name: string, count: number): Promise<void> {
  await peer.topic<string>(name).publishMany(Array.from({ length: count + 10 }, () => ({ value: 'x' })))
  const queue = peer.queue<string>(name)
  for (let left = count; left > 0; ) {
    const records = await queue.receive({ max: Math.min(1_000, left), waitMs: 20_000 })
    assert.ok(records.length > 0)
    left -= records.length
  }
}

async function sceneOf(endpoint: Endpoint, pass: (ms: number) => void): Promise<Scene> {
  const QueueUrl = await queueIn(endpoint, 'jobs')
  const fifoUrl = await queueIn(endpoint, 'jobs.fifo', { FifoQueue: 'true' })
  await endpoint.client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'held' }))
  const [message] = await receiveFrom(endpoint, QueueUrl)
  return { ...endpoint, QueueUrl, fifoUrl, ReceiptHandle: message?.ReceiptHandle, pass }
}

async function answerOf(request: Promise<unknown>): Promise<string> {
  try {
    const answer = await request
    return typeof answer === 'string' ? answer : 'accepted'
  } catch (error) {
    if (error instanceof SqsError) return `${error.code} ${error.status}`
    if (!(error instanceof sqs.SQSServiceException)) throw error
    const { Code } = error as { Code?: string }
    return `${Code ?? error.name} ${error.$metadata.httpStatusCode}`
  }
}

test(
  'each limit holds at its edges',
  async ({ use }) => {
    const clock = movableClock()
    const scene = await sceneOf(await endpointOf(use, await peerOn(use, { clock })), clock.pass)
    for (const { what, ask, allowed, refused, refusal } of table) {
      for (const value of allowed) assert.is(await answerOf(ask(value, scene)), 'accepted', `${what}: ${show(value)}`)
      for (const value of refused) assert.is(await answerOf(ask(value, scene)), refusal, `${what}: ${show(value)}`)
    }
  },
  { deadlineMs: 120_000 },
)

test(
  'a queue has 120,000 messages in flight, and no more',
  async ({ use }) => {
    const endpoint = await endpointOf(use)
    const QueueUrl = await queueIn(endpoint, 'busy', { VisibilityTimeout: '43200' })
    await hold(endpoint, 'busy', 119_995)
    const receive = () => endpoint.client.send(new sqs.ReceiveMessageCommand({ QueueUrl, MaxNumberOfMessages: 10 }))
    assert.is((await receive()).Messages?.length, 5)
    assert.is(await answerOf(receive()), 'OverLimit 403')
  },
  { deadlineMs: 240_000 },
)

const show = (value: unknown) => String(JSON.stringify(value)).slice(0, 100)

test.run()
