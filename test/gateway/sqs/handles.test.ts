/** Receipt handles that are used late, or after their message was given back, received again or purged. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as sqs from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { meshOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { type Endpoint, endpointOf, queueIn, receiveFrom, refusalOf } from './endpoint.ts'

const test = suite('sqs')
const patient = { deadlineMs: 120_000 }
const fifo = { FifoQueue: 'true', ContentBasedDeduplication: 'true', VisibilityTimeout: '900' }

async function threeOf(use: TestTools['use'], name: string, attributes = {}) {
  const endpoints = await Promise.all((await meshOf(use, 3)).map((peer) => endpointOf(use, peer)))
  const [a, b, c] = endpoints as [Endpoint, Endpoint, Endpoint]
  const QueueUrl = await queueIn(a, name, attributes)
  for (const each of endpoints) await receiveFrom(each, QueueUrl, { WaitTimeSeconds: 0 })
  const through = (endpoint: Endpoint) => ({
    send: (MessageBody: string) =>
      endpoint.client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody, MessageGroupId: 'a' })),
    receive: async (options: Parameters<typeof receiveFrom>[2] = {}) =>
      (await receiveFrom(endpoint, QueueUrl, { WaitTimeSeconds: 20, ...options }))[0],
    remove: ({ ReceiptHandle }: sqs.Message = {}) =>
      endpoint.client.send(new sqs.DeleteMessageCommand({ QueueUrl, ReceiptHandle })),
    change: (VisibilityTimeout: number, { ReceiptHandle }: sqs.Message = {}) =>
      endpoint.client.send(new sqs.ChangeMessageVisibilityCommand({ QueueUrl, ReceiptHandle, VisibilityTimeout })),
    purge: () => endpoint.client.send(new sqs.PurgeQueueCommand({ QueueUrl })),
    records: async () => (await endpoint.peer.queue(name, { fifo: name.endsWith('.fifo') }).stats()).records,
  })
  return [through(a), through(b), through(c)] as const
}

test(
  'a handle of a FIFO queue ends with its visibility timeout, and a purge ends all that was received',
  async ({ use }) => {
    const peers = await threeOf(use, 'steps.fifo', fifo)
    const [a, b, c] = peers
    await a.send('slow')
    const late = await b.receive({ VisibilityTimeout: 1 })
    await sleep(4_000)
    for (const peer of peers) {
      assert.match(await refusalOf(peer.remove(late)), /^InvalidParameterValue: .*handle has expired/)
      assert.match(await refusalOf(peer.change(30, late)), /^InvalidParameterValue: .*handle has expired/)
    }
    const inTime = await c.receive()
    await a.remove(inTime)
    await b.remove(inTime)

    const first = await a.send('stuck')
    assert.is((await b.receive({ ReceiveRequestAttemptId: 'try' }))?.Body, 'stuck')
    await c.purge()
    const second = await a.send('stuck')
    assert.is.not(second.MessageId, first.MessageId)
    assert.is((await b.receive({ ReceiveRequestAttemptId: 'try' }))?.MessageId, second.MessageId)
  },
  patient,
)

test(
  'a handle of a standard queue still works after its message was given back, or received again',
  async ({ use }) => {
    const [a, b, c] = await threeOf(use, 'jobs', { VisibilityTimeout: '900' })
    await a.send('peeked')
    await b.remove(await b.receive({ VisibilityTimeout: 0 }))
    assert.is(await b.records(), 0)

    await a.send('twice')
    const old = await b.receive({ VisibilityTimeout: 0 })
    assert.is((await c.receive())?.Body, 'twice')
    await c.change(0, old)
    const latest = await a.receive()
    await a.remove(latest)
    assert.match(await refusalOf(a.change(5, latest)), /Message does not exist/)

    for (const VisibilityTimeout of [0, 900]) {
      await a.send('overtaken')
      const first = await b.receive({ VisibilityTimeout: 0 })
      await c.receive({ VisibilityTimeout })
      await a.remove(first)
      assert.is(await a.records(), 0)
    }
  },
  patient,
)

test.run()
