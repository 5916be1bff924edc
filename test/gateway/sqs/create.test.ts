/** Programs on several hosts create the same queue when they start, before their peers have heard of it. */

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import * as sqs from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { addressesOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { endpointOf, queueIn, refusalOf } from './endpoint.ts'

const test = suite('sqs')
const attributes = { FifoQueue: 'true', ContentBasedDeduplication: 'true', VisibilityTimeout: '5' }

/** An address of `peer` at which all that the peer sends arrives late. */
async function slowAddressOf(use, peer) {
  const [address] = await addressesOf(peer)
  const port = Number(address.match(/tcp\/(\d+)/)[1])
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    near.on('error', () => {}).pipe(far)
    far.on('error', () => {}).on('data', (data) => setTimeout(() => near.write(data), 50))
    far.on('close', () => near.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  use(() => void server.close())
  return address.replace(/^\/ip4\/[^/]+\/tcp\/\d+/, `/ip4/127.0.0.1/tcp/${server.address().port}`)
}

/** A peer that has just joined a mesh with the queue `jobs.fifo`. */
async function newcomerOf(use) {
  const first = await endpointOf(use)
  const QueueUrl = await queueIn(first, 'jobs.fifo', attributes)
  const newcomer = await endpointOf(use, await peerOf(use, { join: [await slowAddressOf(use, first.peer)] }))
  return { first, newcomer, QueueUrl }
}

test('a peer that has just joined accepts CreateQueue with the attributes that the queue has', async ({ use }) => {
  const { newcomer } = await newcomerOf(use)
  assert.match(await queueIn(newcomer, 'jobs.fifo', attributes), /\/jobs\.fifo$/)
})

test('a peer that has just joined refuses CreateQueue with other attributes, also with the defaults', async ({
  use,
}) => {
  const { newcomer } = await newcomerOf(use)
  const created = queueIn(newcomer, 'jobs.fifo', { FifoQueue: 'true', VisibilityTimeout: '30' })
  assert.match(await refusalOf(created), /^QueueNameExists.*VisibilityTimeout/)
})

test('the first request to a peer that has just joined follows the attributes of the queue', async ({ use }) => {
  const { newcomer, QueueUrl } = await newcomerOf(use)
  // Without ContentBasedDeduplication, this request would be refused.
  const sent = await newcomer.client.send(
    new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'one', MessageGroupId: 'a' }),
  )
  assert.ok(sent.MessageId)
})

test('CreateQueue puts the attributes in force that an unfinished CreateQueue has stored', async ({ use }) => {
  const endpoint = await endpointOf(use)
  await queueIn(endpoint, 'dead')
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: 'arn:aws:sqs:eu-west-1:0:dead', maxReceiveCount: 2 })
  const asked = { VisibilityTimeout: '7', RedrivePolicy }
  const stored = { attributes: asked, createdMs: Date.now(), changedMs: Date.now(), isNew: true }
  await endpoint.peer.broker.catalog.declare('jobs', {}, 'sqs', JSON.stringify(stored))
  await queueIn(endpoint, 'jobs', asked)
  const { visibilityMs, maxReceives, deadLetter } = (await endpoint.peer.queue('jobs').stats()).settings
  assert.equal([visibilityMs, maxReceives, deadLetter], [7_000, 2, 'dead'])
})

test('of two conflicting creations through two peers, only one is confirmed', async ({ use }) => {
  const { first, newcomer } = await newcomerOf(use)
  const times = ['60', '600']
  const outcomes = await Promise.allSettled(
    [first, newcomer].map((each, at) => queueIn(each, 'raced', { VisibilityTimeout: times[at] })),
  )
  assert.equal(outcomes.map(({ reason }) => reason?.name ?? 'created').sort(), ['QueueNameExists', 'created'])
  const { visibilityMs } = (await first.peer.queue('raced').stats()).settings
  assert.is(visibilityMs, 1_000 * Number(times[outcomes.findIndex(({ reason }) => !reason)]))
})

test.run()
