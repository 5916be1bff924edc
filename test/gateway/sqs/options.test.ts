/** Each attribute of a queue has its effect, or is reported or refused. */
import { isDeepStrictEqual } from 'node:util'
import { SQS } from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { queueAttributes } from '../../../node/gateway/sqs/options.ts'
import { testEffects } from '../../helper/effects.ts'
import { friendly, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { endpointOf, refusalOf } from './endpoint.ts'

const test = suite('gateway')
const fifo = { FifoQueue: 'true' }
const redriveTo = (name) =>
  JSON.stringify({ deadLetterTargetArn: `arn:aws:sqs:eu-west-1:000000000000:${name}`, maxReceiveCount: 1 })
const works = (request) =>
  request.then(
    () => true,
    () => false,
  )

async function sqsOf(use, peer, user = 'any') {
  const { endpoint } = (await endpointOf(use, peer)).server
  const sqs = new SQS({
    endpoint,
    region: 'eu-west-1',
    credentials: { accessKeyId: user, secretAccessKey: user },
    maxAttempts: 1,
  })
  use(() => sqs.destroy())
  return sqs
}

async function prepare({ use }) {
  const peer = await peerOf(use)
  const sqs = await sqsOf(use, peer)
  await sqs.createQueue({ QueueName: 'dead' })
  return { sqs, peer }
}

const probe =
  (observe, base) =>
  async (given, { sqs, name, peer }) => {
    const { QueueUrl } = await sqs.createQueue({
      QueueName: base === fifo ? `${name}.fifo` : name,
      Attributes: { ...base, ...given },
    })
    const send = (more) => sqs.sendMessage({ QueueUrl, MessageBody: 'a', ...more })
    const receive = async (more) =>
      (await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10, ...more })).Messages?.length ?? 0
    return observe({ sqs, name, peer, send, receive })
  }
const returns = async ({ send, receive }) =>
  (await send()) && (await receive({ WaitTimeSeconds: 20 })) && receive({ WaitTimeSeconds: 1 })

testEffects(test, queueAttributes, prepare, {
  DelaySeconds: ['900', probe(async ({ send, receive }) => (await send()) && receive({ WaitTimeSeconds: 1 })), 0, 1],
  MaximumMessageSize: [
    '1024',
    probe(({ send }) => Promise.all([1_024, 1_025].map((size) => works(send({ MessageBody: 'a'.repeat(size) }))))),
    [true, false],
    [true, true],
  ],
  MessageRetentionPeriod: [
    '3600',
    probe(async ({ send, peer, name }) => {
      await send()
      const [{ headers }] = await peer.queue(name, { codec: 'text' }).receive({ waitMs: 20_000 })
      return Math.round((headers['grapevine-expires'] - Date.now()) / 3_600_000)
    }),
    1,
    96,
  ],
  ReceiveMessageWaitTimeSeconds: [
    '20',
    probe(async ({ send, receive }) => {
      await receive({ WaitTimeSeconds: 0 })
      return (await Promise.all([receive(), send({ DelaySeconds: 2 })]))[0]
    }),
    1,
    0,
  ],
  VisibilityTimeout: ['0', probe(returns), 1, 0],
  RedrivePolicy: [redriveTo('dead'), probe(returns, { VisibilityTimeout: '0' }), 0, 1],
  RedriveAllowPolicy: [
    '{"redrivePermission":"denyAll"}',
    probe(({ sqs, name }) =>
      works(sqs.createQueue({ QueueName: `to-${name}`, Attributes: { RedrivePolicy: redriveTo(name) } })),
    ),
    false,
    true,
  ],
  FifoQueue: [
    'true',
    (Attributes, { sqs, name }) => works(sqs.createQueue({ QueueName: `${name}.fifo`, Attributes })),
    true,
    false,
  ],
  ContentBasedDeduplication: ['true', probe(({ send }) => works(send({ MessageGroupId: 'g' })), fifo), true, false],
  DeduplicationScope: [
    'messageGroup',
    probe(async ({ send }) => {
      const idOf = async (MessageGroupId) => (await send({ MessageGroupId, MessageDeduplicationId: 'd' })).MessageId
      return (await idOf('a')) === (await idOf('b'))
    }, fifo),
    false,
    true,
  ],
})

test('access policies, encryption and purging by a reader are reported, or refused by a strict peer', async ({
  use,
}) => {
  for (const strict of [false, true]) {
    const peer = await peerOf(use, { strict })
    await peer.users.add('ann', { password: 'ann', sqs: true })
    await peer.users.setRights('ann', '/', { configure: '.*', read: '.*' })
    const sqs = await sqsOf(use, peer, 'ann')
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'jobs', Attributes: { KmsMasterKeyId: '' } })
    assert.is(
      (await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['All'] })).Attributes.SqsManagedSseEnabled,
      String(!strict),
    )
    const policyOf = (...effects) => JSON.stringify({ Statement: effects.map((Effect) => ({ Effect, Action: '*' })) })
    await sqs.setQueueAttributes({ QueueUrl, Attributes: { Policy: policyOf('Allow', 'Allow') } })
    const given = { Policy: policyOf('Allow', 'Deny'), KmsMasterKeyId: 'k', SqsManagedSseEnabled: 'true' }
    for (const [name, value] of Object.entries(given)) {
      const request = sqs.setQueueAttributes({ QueueUrl, Attributes: { [name]: value } })
      if (strict) assert.match(await refusalOf(request), 'InvalidAttributeValue')
      else await request
    }
    await sqs.purgeQueue({ QueueUrl })
    await peer.users.setRights('ann', '/', { read: '.*' })
    assert.is(await works(sqs.purgeQueue({ QueueUrl })), !strict)
    assert.equal(
      (await peer.status()).troubles.map(({ option }) => option),
      strict ? [] : [...Object.keys(given), 'PurgeQueue'],
    )
  }
})

test('a new delay that would apply to the waiting messages of a FIFO queue is reported, or refused', async ({
  use,
}) => {
  for (const strict of [false, true]) {
    const peer = await peerOf(use, { strict })
    const sqs = await sqsOf(use, peer)
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'jobs.fifo', Attributes: fifo })
    const setDelay = (DelaySeconds) => works(sqs.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds } }))
    const reported = async () => (await peer.status()).troubles.map(({ option }) => option)
    assert.ok(await setDelay('900'))
    await sqs.sendMessage({ QueueUrl, MessageBody: 'a', MessageGroupId: 'g', MessageDeduplicationId: 'a' })
    assert.equal([await setDelay('900'), await reported()], [true, []])
    assert.equal([await setDelay('0'), await reported()], strict ? [false, []] : [true, ['DelaySeconds']])
  }
})

test('any peer repeats the answer to a receive attempt', async ({ use }) => {
  const peers = await meshOf(use, 3)
  for (const peer of peers) await friendly(peer, 2)
  const [a, b] = [await sqsOf(use, peers[0]), await sqsOf(use, peers[1])]
  const { QueueUrl } = await a.createQueue({
    QueueName: 'jobs.fifo',
    Attributes: { ...fifo, ContentBasedDeduplication: 'true' },
  })
  for (const MessageBody of 'ab') await a.sendMessage({ QueueUrl, MessageBody, MessageGroupId: 'g' })
  const receive = async (sqs, ReceiveRequestAttemptId) =>
    (await sqs.receiveMessage({ QueueUrl, ReceiveRequestAttemptId })).Messages?.[0]
  const first = await receive(a, 'x/1')
  assert.equal([await receive(b, 'x/2'), (await receive(b, 'x/1')).MessageId], [undefined, first.MessageId])
  await b.deleteMessage({ QueueUrl, ReceiptHandle: first.ReceiptHandle })
  assert.is((await receive(b, 'x/3')).Body, 'b')
})

for (const count of [1, 3])
  test(`attributes and tags that are set at the same time through ${count} of three peers all take effect`, async ({
    use,
  }) => {
    const peers = await meshOf(use, 3)
    const clients = await Promise.all(peers.map((peer) => sqsOf(use, peer)))
    await clients[0].createQueue({ QueueName: 'dead' })
    const { QueueUrl } = await clients[0].createQueue({ QueueName: 'jobs' })
    for (const sqs of clients) await sqs.getQueueAttributes({ QueueUrl })
    const wanted = {
      VisibilityTimeout: '77',
      RedrivePolicy: redriveTo('dead'),
      DelaySeconds: '5',
      MaximumMessageSize: '2048',
      MessageRetentionPeriod: '600',
      ReceiveMessageWaitTimeSeconds: '3',
    }
    await Promise.all(
      Object.entries(wanted).flatMap(([name, value], at) => [
        clients[at % count].setQueueAttributes({ QueueUrl, Attributes: { [name]: value } }),
        clients[at % count].tagQueue({ QueueUrl, Tags: { [name]: value } }),
      ]),
    )
    for (const [at, sqs] of clients.entries()) {
      const stateOf = async () => {
        const { visibilityMs, maxReceives, deadLetter } = (await peers[at].queue('jobs').stats()).settings
        const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: Object.keys(wanted) })
        return [Attributes, (await sqs.listQueueTags({ QueueUrl })).Tags, visibilityMs, maxReceives, deadLetter]
      }
      await until(async () => isDeepStrictEqual(await stateOf(), [wanted, wanted, 77_000, 1, 'dead']))
    }
  })

test.run()
