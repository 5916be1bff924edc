/** HTTP subscriptions, with the AWS SDK and endpoints on loopback. */
import { verify, X509Certificate } from 'node:crypto'
import * as assert from 'uvu/assert'
import { delaysMsOf, effectivePolicyOf } from '../../../node/gateway/sns/delivery-policy.ts'
import { addressesOf, friendly, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { answering, endpointOf, loopback } from '../../messaging/push/endpoint.ts'
import { amazonOf, everything, outcomeOf, start } from '../guard/tools.ts'
import { queueArnOf, raw, servedBy } from './clients.ts'

const test = suite('gateway/sns/http')
const slow = { deadlineMs: 60_000 }
const redriveTo = (name) => ({ RedrivePolicy: JSON.stringify({ deadLetterTargetArn: queueArnOf(name) }) })

/** Checks the signature as Amazon's guide describes it, and resolves with the message. */
async function verified({ text }) {
  const message = JSON.parse(text)
  const names =
    message.Type === 'Notification'
      ? ['Message', 'MessageId', 'Subject', 'Timestamp', 'TopicArn', 'Type']
      : ['Message', 'MessageId', 'SubscribeURL', 'Timestamp', 'Token', 'TopicArn', 'Type']
  const signed = names.map((name) => (name in message ? `${name}\n${message[name]}\n` : '')).join('')
  const certificate = new X509Certificate(await (await fetch(message.SigningCertURL)).text())
  const digest = { 1: 'sha1', 2: 'sha256' }[message.SignatureVersion]
  assert.ok(certificate.verify(certificate.publicKey))
  assert.ok(verify(digest, Buffer.from(signed), certificate.publicKey, Buffer.from(message.Signature, 'base64')))
  return message
}

async function confirmed(use, sns, TopicArn, Attributes = {}, answer = undefined) {
  const endpoint = await endpointOf(use, answer)
  await sns.subscribe({ TopicArn, Protocol: 'http', Endpoint: endpoint.url, Attributes })
  const { Token } = await verified(await endpoint.request(1))
  return { ...endpoint, Token, ...(await sns.confirmSubscription({ TopicArn, Token })) }
}

test(
  'an endpoint confirms, gets signed notifications, unsubscribes and returns, through links that need no login',
  async ({ use }) => {
    const ann = { configure: '^$', write: '^$', read: '^orders$' }
    const { peer, listen } = await start(use, { owner: everything, ann }, {}, loopback)
    const server = await listen('sqs')
    const [{ sns, sqs }, subscriber] = [amazonOf(use, server, 'owner'), amazonOf(use, server, 'ann').sns]
    const endpoint = await endpointOf(use)
    const { TopicArn } = await sns.createTopic({ Name: 'orders' })
    const asked = { TopicArn, Protocol: 'http', Endpoint: endpoint.url }
    const listed = async () => (await sns.listSubscriptions({})).Subscriptions.map((each) => each.SubscriptionArn)
    await sqs.createQueue({ QueueName: 'theirs' })
    assert.match(await outcomeOf(subscriber.subscribe({ ...asked, Attributes: redriveTo('theirs') })), /^Authoriz/)
    assert.is((await subscriber.subscribe(asked)).SubscriptionArn, 'pending confirmation')
    assert.equal(await listed(), ['PendingConfirmation'])
    await sns.publish({ TopicArn, Message: 'too early' })
    const { SubscribeURL, Token } = await verified(await endpoint.request(1))
    assert.is((await fetch(SubscribeURL.replace(Token.slice(0, 64), '0'.repeat(64)))).status, 400)
    assert.is((await fetch(SubscribeURL)).status, 200)
    const [arn] = await listed()

    await sns.setTopicAttributes({ TopicArn, AttributeName: 'SignatureVersion', AttributeValue: '2' })
    const Message = JSON.stringify({ default: 'other', http: 'é' })
    const { MessageId } = await sns.publish({ TopicArn, Subject: 'Hi', Message, MessageStructure: 'json' })
    const request = await endpoint.request(2)
    const notification = await verified(request)
    assert.equal([notification.Message, notification.SignatureVersion], ['é', '2'])
    assert.equal(
      ['message-type', 'message-id', 'topic-arn', 'subscription-arn'].map(
        (name) => request.headers[`x-amz-sns-${name}`],
      ),
      ['Notification', MessageId, TopicArn, arn],
    )
    assert.is((await sqs.listQueues({})).QueueUrls.length, 1)

    assert.is((await fetch(notification.UnsubscribeURL.replace(/&Token.*/, ''))).status, 403)
    assert.is((await fetch(notification.UnsubscribeURL)).status, 200)
    const goodbye = await verified(await endpoint.request(3))
    assert.equal([goodbye.Type, await listed()], ['UnsubscribeConfirmation', []])
    assert.is((await fetch(SubscribeURL)).status, 400)
    await sns.publish({ TopicArn, Message: 'too late' })
    await sns.confirmSubscription({ TopicArn, Token: goodbye.Token, AuthenticateOnUnsubscribe: 'true' })
    assert.equal([await listed(), (await fetch(notification.UnsubscribeURL)).status], [[arn], 403])
    await sns.publish({ TopicArn, Message: 'again' })
    assert.is((await verified(await endpoint.request(4))).Message, 'again')
    await sns.deleteTopic({ TopicArn })
    assert.equal(
      (await peer.queues()).map(({ name }) => name),
      ['theirs'],
    )
  },
  slow,
)

test(
  'filters, raw delivery, the delivery policy and the redrive policy take effect',
  async ({ use }) => {
    const at = await servedBy(use, await peerOf(use, loopback))
    const TopicArn = await at.topic('orders')
    await at.sqs.createQueue({ QueueName: 'dead' })
    const Attributes = { ...raw, ...redriveTo('dead'), FilterPolicy: '{"n":[1]}', FilterPolicyScope: 'MessageBody' }
    const failing = (status) => (response, count) => answering(count === 1 ? 200 : status)(response)
    const retried = await confirmed(use, at.sns, TopicArn, Attributes, failing(500))
    const refused = await confirmed(use, at.sns, TopicArn, Attributes, failing(404))
    const http = {
      defaultHealthyRetryPolicy: { numRetries: 6, numNoDelayRetries: 6 },
      defaultRequestPolicy: { headerContentType: 'application/json' },
    }
    const setPolicy = (policy) =>
      at.sns.setTopicAttributes({ TopicArn, AttributeName: 'DeliveryPolicy', AttributeValue: JSON.stringify(policy) })
    assert.match(await outcomeOf(setPolicy({ http: { defaultHealthyRetryPolicy: { numRetries: 101 } } })), /numRetries/)
    await setPolicy({ http })
    for (const Message of ['{"n":2}', '{"n":1}']) await at.sns.publish({ TopicArn, Message })
    assert.equal(await at.bodies('dead', 2), ['{"n":1}', '{"n":1}'])
    assert.equal([retried.requests.length, refused.requests.length], [8, 2])
    const { text, headers } = retried.requests[7]
    assert.equal(
      [text, headers['x-amz-sns-rawdelivery'], headers['content-type']],
      ['{"n":1}', 'true', 'application/json'],
    )
  },
  slow,
)

test('retries pass through the four phases of a policy', () => {
  const phases = { numRetries: 7, numNoDelayRetries: 1, numMinDelayRetries: 2, numMaxDelayRetries: 1 }
  const secondsOf = (backoffFunction) => {
    const healthyRetryPolicy = { ...phases, minDelayTarget: 1, maxDelayTarget: 9, backoffFunction }
    const policy = effectivePolicyOf(undefined, JSON.stringify({ healthyRetryPolicy }))
    return delaysMsOf(policy.healthyRetryPolicy).map((ms) => ms / 1_000)
  }
  assert.equal(secondsOf('linear'), [0, 1, 1, 1, 5, 9, 9])
  assert.equal(secondsOf('exponential'), [0, 1, 1, 1, 3, 9, 9])
  assert.equal(delaysMsOf(effectivePolicyOf().healthyRetryPolicy), [20_000, 20_000, 20_000])
})

test(
  'a peer without SNS delivers, and the certificate is the same on another peer and after a restart',
  async ({ use, dir }) => {
    const data = dir()
    const first = await servedBy(use, await peerOf(use, { data }))
    const other = await peerOf(use, { ...loopback, join: await addressesOf(first.peer) })
    await Promise.all([friendly(other), until(async () => (await first.peer.status()).peersKnown > 0)])
    const TopicArn = await first.topic('orders', { SignatureVersion: '1' })
    const endpoint = await confirmed(use, first.sns, TopicArn)
    await first.subscribe(TopicArn, 'billing')
    await first.sns.publish({ TopicArn, Message: 'hello' })
    const { SigningCertURL } = await verified(await endpoint.request(2))
    await verified({ text: (await first.bodies('billing', 1))[0] })
    const certificateAt = async ({ endpoint }) => (await fetch(endpoint + new URL(SigningCertURL).pathname)).text()
    const certificate = await certificateAt(first)
    assert.is(await certificateAt(await servedBy(use, other)), certificate)
    await Promise.all([first.peer.close(), other.close()])
    assert.is(await certificateAt(await servedBy(use, await peerOf(use, { data }))), certificate)
  },
  slow,
)

test.run()
