/** Users of the mesh sign requests of SQS, and each action needs its right. */
import { SQS } from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { eventsOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { arnOf, endpointOf, queueIn, refusalOf } from './endpoint.ts'

const test = suite('sqs')
const redriveTo = (name) => ({
  RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf(name), maxReceiveCount: 1 }),
})

function signedBy(use, { server }, accessKeyId, secretAccessKey = 'secret') {
  const credentials = { accessKeyId, secretAccessKey }
  const client = new SQS({ endpoint: server.endpoint, region: 'eu-west-1', credentials, maxAttempts: 1 })
  use(() => client.destroy())
  return client
}

test('each action needs its right on each queue that it touches', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { users } = endpoint.peer
  await queueIn(endpoint, 'mine-dead')
  const QueueUrl = await queueIn(endpoint, 'other', redriveTo('mine-dead'))
  await endpoint.peer.queue('vhost-shop.mine').send('private')
  await users.add('ann', { password: 'secret', sqs: true })
  await users.setRights('ann', '/', { configure: '^mine', write: '^mine', read: '^mine' })
  const ann = signedBy(use, endpoint, 'ann')
  const mine = await ann.createQueue({ QueueName: 'mine' })
  const calls = {
    create: () => ann.createQueue({ QueueName: 'new' }),
    delete: () => ann.deleteQueue({ QueueUrl }),
    purge: () => ann.purgeQueue({ QueueUrl }),
    send: () => ann.sendMessage({ QueueUrl, MessageBody: 'x' }),
    'send a batch': () => ann.sendMessageBatch({ QueueUrl, Entries: [{ Id: 'a', MessageBody: 'x' }] }),
    receive: () => ann.receiveMessage({ QueueUrl }),
    'delete a message': () => ann.deleteMessage({ QueueUrl, ReceiptHandle: 'x' }),
    'change visibility': () => ann.changeMessageVisibility({ QueueUrl, ReceiptHandle: 'x', VisibilityTimeout: 1 }),
    change: () => ann.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds: '1' } }),
    tag: () => ann.tagQueue({ QueueUrl, Tags: { a: 'b' } }),
    'create with a redrive policy': () => ann.createQueue({ QueueName: 'mine2', Attributes: redriveTo('other') }),
    'set a redrive policy': () => ann.setQueueAttributes({ QueueUrl: mine.QueueUrl, Attributes: redriveTo('other') }),
    'move back': () => ann.startMessageMoveTask({ SourceArn: arnOf('mine-dead') }),
    'move on': () => ann.startMessageMoveTask({ SourceArn: arnOf('mine-dead'), DestinationArn: arnOf('other') }),
    'another namespace': () => ann.receiveMessage({ QueueUrl: 'vhost-shop.mine' }),
  }
  for (const [name, call] of Object.entries(calls)) assert.match(await refusalOf(call()), /^AccessDenied/, name)
  await ann.sendMessage({ QueueUrl: mine.QueueUrl, MessageBody: 'allowed' })
  const { Messages } = await ann.receiveMessage({ QueueUrl: mine.QueueUrl, WaitTimeSeconds: 5 })
  assert.is(Messages[0].Body, 'allowed')
  const { QueueUrls } = await ann.listQueues({})
  assert.equal(
    QueueUrls.map((url) => url.split('/').at(-1)),
    ['mine', 'mine-dead', 'other'],
  )
})

test('once the mesh has a user, only users for SQS get in, and refusals are reported', async ({ use }) => {
  const endpoint = await endpointOf(use, await peerOf(use))
  const events = eventsOf(endpoint.peer)
  await endpoint.peer.users.add('ann', { password: 'secret', sqs: true })
  await endpoint.peer.users.add('bob', { password: 'secret' })
  assert.match(await refusalOf(signedBy(use, endpoint, 'bob').listQueues({})), /^InvalidClientTokenId|^Unrecognized/)
  assert.match(await refusalOf(signedBy(use, endpoint, 'ann', 'wrong').listQueues({})), /Signature/)
  const refused = () => events.filter(({ type }) => type === 'login-refused').map(({ user }) => user)
  await until(() => refused().length === 2, 5_000, 'the events')
  assert.equal(refused(), ['bob', 'ann'])
})

test.run()
