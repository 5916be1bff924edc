/** What `status()` says of the protocols that a peer serves, and of their clients. */

import { basename } from 'node:path'
import * as sqs from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { connectPeer, limits, startGateway, version } from '../../node/index.ts'
import { serveSqs } from '../../node/sqs.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { endpointOf, queueIn } from './sqs/endpoint.ts'

const test = suite('gateway')

test('status names the protocols that are served, and the programs that use them', async ({ use }) => {
  const endpoint = await endpointOf(use)
  const { peer, client, server } = endpoint
  const QueueUrl = await queueIn(endpoint, 'jobs')
  const polling = client.send(new sqs.ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 }))
  const served = async () => (await peer.status()).serves?.[0]
  await until(async () => (await served())?.clients[0]?.waiting === 1, 5_000, 'the long poll')
  await client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'one' }))
  const [message] = (await polling).Messages ?? []

  const { protocol, endpoint: shown, clients = [] } = (await served()) ?? {}
  assert.equal([protocol, shown, clients.length], ['sqs', server.endpoint, 1])
  const [{ address, name, requests, lastAction, waiting, inFlight } = assert.unreachable()] = clients
  assert.equal([address, requests, lastAction, waiting, inFlight], ['127.0.0.1', 3, 'SendMessage', 0, 1])
  assert.match(name, /^aws-sdk-js\/3[\d.]+$/)
  await client.send(new sqs.DeleteMessageCommand({ QueueUrl, ReceiptHandle: message?.ReceiptHandle }))
  assert.is((await served())?.clients[0]?.inFlight, 0)

  client.destroy()
  await until(async () => (await served())?.connections === 0, 5_000, 'the end of the connections')
  assert.is((await served())?.clients[0]?.connections, 0, 'a client is shown for a while after its last connection')
  await server.close()
  assert.is((await peer.status()).serves, undefined)
})

test('programs on the local API are shown with what they have, and those that only look are not', async ({ use }) => {
  const peer = await peerOf(use)
  const { address, token } = use(await startGateway({ peer }))
  const program = use(await connectPeer({ api: address, token }))
  const clients = async () => (await program.status()).serves?.find(({ protocol }) => protocol === 'api')?.clients
  assert.equal(await clients(), [])
  const jobs = program.queue<string>('jobs')
  for (const job of ['one', 'two']) await jobs.send(job)
  const [received] = await jobs.receive({ waitMs: 10_000 })
  const records = jobs.consume()[Symbol.asyncIterator]()
  const { value: consumed } = await records.next()
  const [{ name, inFlight, waiting } = assert.unreachable()] = (await clients()) ?? []
  assert.equal([name, inFlight, waiting], [`grapevine/${version} app/${basename(process.argv[1])}`, 2, 1])
  await received?.ack()
  await consumed?.ack()
  await records.return?.()
  await until(async () => (await clients())?.[0]?.inFlight === 0, 5_000, 'both are settled')
})

test('programs of one name are told apart by their users, where there are any', async ({ use }) => {
  const peer = await peerOf(use)
  const users = { ann: 'wonderland', bob: 'builder' }
  const { endpoint } = use(await serveSqs({ peer, listen: '127.0.0.1:0', users }))
  for (const [accessKeyId, secretAccessKey] of Object.entries(users)) {
    const client = new sqs.SQSClient({ endpoint, region: 'eu-west-1', credentials: { accessKeyId, secretAccessKey } })
    await client.send(new sqs.ListQueuesCommand({}))
    client.destroy()
  }
  const { serves = [] } = await peer.status()
  assert.equal(
    serves[0]?.clients.map(({ user }) => user),
    ['ann', 'bob'],
  )
  assert.match(await peer.metrics(), /^grapevine_client_requests_total\{protocol="sqs",.*user="ann"\} 1$/m)
})

test('programs are told apart by their names, up to a limit', async ({ use }) => {
  const { peer, server } = await endpointOf(use)
  const target = { 'x-amz-target': 'AmazonSQS.ListQueues' }
  const ask = (agent: string) =>
    fetch(server.endpoint, { method: 'POST', body: '{}', headers: { ...target, 'user-agent': agent } })
  const clients = async () => (await peer.status()).serves?.[0]?.clients ?? []
  await ask('shop/1.2 Python/3.12 (Linux) app/billing lang/py')
  await ask('shop/1.2 Python/3.13 (Linux) app/billing')
  await ask(`shop/2 ${'x'.repeat(1_000)}`)
  await ask('y'.repeat(1_000))
  const names = (await clients()).map(({ name }) => name)
  assert.equal(names, ['shop/1.2 app/billing', 'shop/2', 'y'.repeat(limits.servedNameCharsMax)])
  for (let i = 0; i < limits.servedClientsMax; i++) await ask(`program/${i}`)
  assert.ok((await clients()).length <= limits.servedClientsMax)
})

test.run()
