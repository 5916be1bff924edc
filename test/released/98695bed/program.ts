/**
 * A program that uses what release 98695bed added: `node program.ts CHECKOUT [CHECKOUT]`, for the peer and for the
 * client that connects to it. `program.txt` is what that release printed.
 */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as sqs from '@aws-sdk/client-sqs'
import { connect } from 'amqplib'
import type * as Grapevine from '../../../node/index.ts'

const [own = '', other = own] = process.argv.slice(2)
const load = (checkout: string, door: string) => import(pathToFileURL(resolve(checkout, `node/${door}.ts`)).href)
const { createPeer, startGateway }: typeof Grapevine = await load(own, 'index')
const { connectPeer }: typeof Grapevine = await load(other, 'index')

const print = (what: string, ...values: unknown[]) => console.log(what, ...values.map((each) => JSON.stringify(each)))
const codeOf = (promise: Promise<unknown>) =>
  promise.then(
    () => 'no error',
    (error) => error.code,
  )

async function first<T>(source: AsyncIterable<T>, count: number): Promise<T[]> {
  const found: T[] = []
  for await (const one of source) if (found.push(one) === count) break
  return found
}

async function logs(peer: Grapevine.Peer, name: string): Promise<void> {
  const log = peer.log<number>(`${name}.accounts`, { partitions: 1, replicas: 3 })
  print('no log', await codeOf(log.append(1)))
  await log.create()
  await log.create()
  print('other settings', await codeOf(peer.log(log.name, { partitions: 2 }).create()))
  print('append', await log.append(10, { key: 'ann', expect: null, headers: { by: name } }))
  print('conflict', await codeOf(log.append(99, { key: 'ann', expect: null })))
  print('compare and set', await log.append(7, { key: 'ann', expect: 0 }))
  print('many', await log.appendMany([1, 2].map((value) => ({ value, key: 'ben' }))))
  const records = await first(log.read({ from: 'earliest' }), 4)
  print('read', ...records.map(({ offset, key, value, headers }) => [offset, key, value, headers]))
  print('latest', (await log.latest('ann'))?.value, await log.latest('nobody'))
  const group = log.group('audit', { from: 'earliest' })
  for await (const record of group.consume()) {
    await record.ack()
    print('consumed', record.offset, record.value)
    if (record.offset === 3) break
  }
  await group.drain()
  print('settings', await log.configure({ retention: { maxAgeMs: 86_400_000 } }))
  const { partitions, replicas, state, groups } = await log.status()
  print('status', partitions, replicas, state[0]?.end, groups)
  await log.delete()
  print('logs', await peer.logs())
}

async function tables(peer: Grapevine.Peer, name: string): Promise<void> {
  const prices = peer.topic<number | null>(`${name}.prices`)
  print('empty table', (await prices.table()).size)
  print('configured', await prices.configure({ compact: true, keep: 2, retention: { maxRecords: 1_000 } }))
  await prices.publishMany([10, 12].map((value) => ({ key: 'tea', value })))
  await prices.publish(3, { key: 'milk' })
  const table = await prices.table()
  const changes = table.changes()
  await prices.publish(null, { key: 'milk' })
  print('changes', ...(await first(changes, 1)).map(({ key, value }) => [key, value]))
  await table.close()
  print('closed table', [...table])
  const [matched] = await first(peer.topic(`${name}.*`).subscribe({ from: 'earliest' }), 1)
  print('pattern', matched?.topic, matched?.value)
  await prices.delete()
  print('deleted', (await peer.topics()).filter((topic) => topic.name === prices.name).length)
}

async function exchanges(peer: Grapevine.Peer, name: string): Promise<void> {
  const orders = await peer.exchange<string>(`${name}-orders`, { type: 'topic' })
  const queue = peer.queue<string>(`${name}-eu`)
  await queue.bind(orders.name, { route: 'eu.*' })
  print('routed', (await orders.publish('tea', { route: 'eu.created' })).queues)
  print('no route', await codeOf(orders.publish('rice', { route: 'us.created', mandatory: true })))
  for (const job of await queue.receive({ waitMs: 20_000 })) {
    print('received', job.value)
    await job.ack()
  }
  await queue.unbind(orders.name, { route: 'eu.*' })
  await orders.delete()
  await queue.delete()
}

async function protocols(peer: Grapevine.Peer): Promise<void> {
  const amqp = await (await load(own, 'amqp')).serveAmqp({ peer, listen: '127.0.0.1:0' })
  const connection = await connect(amqp.endpoint)
  const channel = await connection.createConfirmChannel()
  await channel.assertQueue('mail', { durable: true })
  channel.sendToQueue('mail', Buffer.from('from AMQP'))
  await channel.waitForConfirms()
  const mail = await channel.get('mail', { noAck: true })
  print('over AMQP', mail && String(mail.content))
  await connection.close()
  const server = await (await load(own, 'sqs')).serveSqs({ peer, listen: '127.0.0.1:0' })
  const credentials = { accessKeyId: 'any', secretAccessKey: 'any' }
  const client = new sqs.SQSClient({ endpoint: server.endpoint, region: 'us-east-1', credentials })
  const { QueueUrl } = await client.send(new sqs.CreateQueueCommand({ QueueName: 'post' }))
  await client.send(new sqs.SendMessageCommand({ QueueUrl, MessageBody: 'from SQS' }))
  const { Messages } = await client.send(new sqs.ReceiveMessageCommand({ QueueUrl, WaitTimeSeconds: 20 }))
  print('over SQS', Messages?.[0]?.Body)
  client.destroy()
  await Promise.all([amqp.close(), server.close()])
}

const peer = await createPeer({ data: 'folder', discover: false })
const gateway = await startGateway({ peer })
const remote = await connectPeer({ api: gateway.address, token: gateway.token })
for (const [name, each] of Object.entries({ own: peer, remote }))
  for (const part of [logs, tables, exchanges]) await part(each, name)
await protocols(peer)
await remote.close()
await gateway.close()

await peer.topic('stock').publish(5, { key: 'tea' })
const stock = await peer.topic('stock').table()
const changes = first(stock.changes(), 1)
await peer.close()
print('table of a closed peer', stock.get('tea'), await changes)
