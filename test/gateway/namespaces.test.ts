/** Namespaces and their quotas, through the API, the command line, AMQP and SQS. */
import { SQS } from '@aws-sdk/client-sqs'
import { connect } from 'amqplib'
import * as assert from 'uvu/assert'
import { exportDefinitions, importDefinitions } from '../../node/amqp.ts'
import { meshOf, peerOf, take } from '../helper/mesh.ts'
import { Neighbourhood, ok } from '../helper/process.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import * as amqp from './amqp091/endpoint.ts'
import * as sqs from './sqs/endpoint.ts'

const test = suite('gateway')
const slow = { deadlineMs: 120_000 }
const all = { configure: '.*', write: '.*', read: '.*' }
const namesIn = (list) => list.map(({ name }) => name)

async function accountOf(use, { peer, server }, user, namespace) {
  await peer.users.add(user, { password: 'secret', sqs: true })
  await peer.users.setRights(user, namespace, all)
  const credentials = { accessKeyId: user, secretAccessKey: 'secret' }
  const client = new SQS({ endpoint: server.endpoint, region: 'eu-west-1', credentials, maxAttempts: 1 })
  use(() => client.destroy())
  return client
}

test(
  'a program reaches the queues and exchanges of a vhost, and lists and dead letters stay inside',
  async ({ use }) => {
    const [here, there] = await meshOf(use, 2)
    const channel = await amqp.channelTo(use, await amqp.endpointOf(use, there), '/my%20shop')
    await channel.assertQueue('lost_jobs')
    const shop = here.namespace('my shop')
    const exchange = await shop.exchange('work', { type: 'fanout', codec: 'text' })
    const jobs = shop.queue('jobs', { codec: 'text', deadLetter: 'lost_jobs' })
    await jobs.bind('work')
    await here.queue('jobs').send('outside')
    await exchange.publish('inside')
    const [job] = await jobs.receive({ max: 2, waitMs: 10_000 })
    await job.reject()
    assert.equal(amqp.textsOf(await amqp.received(channel, 'lost_jobs', 1)), ['inside'])
    const { name, settings } = await jobs.stats()
    assert.equal([name, settings.deadLetter], ['jobs', 'lost_jobs'])
    assert.equal(namesIn(await shop.queues()), ['jobs', 'lost_jobs'])
    assert.equal(namesIn(await here.namespace('/').queues()), ['jobs'])
    assert.equal(namesIn((await shop.exchanges())[0].bindings), ['jobs'])
    assert.equal(await here.namespace('other').exchanges(), [])
    assert.throws(() => here.namespace(''), /namespace/)
  },
  slow,
)

test('patterns and logs stay inside their namespace', async ({ use }) => {
  const peer = await peerOf(use)
  const shop = peer.namespace('shop')
  const [inside, outside] = [shop, peer].map((each) => use(each.topic('#').subscribe({ from: 'earliest' })))
  await shop.topic('new_orders.eu').publish('first inside')
  await peer.topic('new_orders.eu').publish('outside')
  await shop.topic('new_orders.eu').publish('second inside')
  assert.equal(
    (await take(inside, 2)).map(({ value }) => value),
    ['first inside', 'second inside'],
  )
  assert.is((await take(outside, 1))[0].value, 'outside')
  const escaped = use(shop.topic('new_orders.*').subscribe({ from: 'earliest' }))
  assert.is((await take(escaped, 1))[0].value, 'first inside')
  await shop.log('users').create()
  assert.equal([namesIn(await shop.logs()), await peer.namespace('/').logs()], [['users'], []])
})

test(
  'commands work inside a namespace, and set its quota',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery'])
    const run = async (args) => (await ok(peer.run(args.split(' ')))).stdout.toString()
    await run('queue send jobs hello --namespace shop')
    assert.equal(namesIn(JSON.parse(await run('queue list --json --namespace shop'))), ['jobs'])
    assert.equal(JSON.parse(await run('queue list --json --namespace /')), [])
    assert.match(await run('queue browse jobs --namespace shop'), 'hello')
    await run('namespace set shop --max-queues 5')
    assert.match(await run('namespace list'), /^shop .* 5 +-$/m)
  },
  { deadlineMs: 240_000 },
)

test(
  'an account of SQS is a namespace, which other accounts do not reach',
  async ({ use }) => {
    const endpoint = await sqs.endpointOf(use)
    const ann = await accountOf(use, endpoint, 'ann', '111111111111')
    const bob = await accountOf(use, endpoint, 'bob', '222222222222')
    const arn = 'arn:aws:sqs:eu-west-1:111111111111:lost_jobs'
    await ann.createQueue({ QueueName: 'lost_jobs' })
    const Attributes = { RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arn, maxReceiveCount: 1 }) }
    const { QueueUrl } = await ann.createQueue({ QueueName: 'jobs', Attributes })
    assert.match(QueueUrl, /\/111111111111\/jobs$/)
    const bobs = await bob.createQueue({ QueueName: 'jobs' })
    assert.equal((await bob.listQueues({})).QueueUrls, [bobs.QueueUrl])
    await ann.sendMessage({ QueueUrl, MessageBody: 'private' })
    const calls = [
      bob.receiveMessage({ QueueUrl }),
      bob.getQueueUrl({ QueueName: 'jobs', QueueOwnerAWSAccountId: '111111111111' }),
      bob.receiveMessage({ QueueUrl: '/000000000000/vhost-111111111111.jobs' }),
      bob.startMessageMoveTask({ SourceArn: arn }),
    ]
    for (const said of await Promise.all(calls.map(sqs.refusalOf))) assert.match(said, /^AccessDenied/)
    assert.match(await sqs.refusalOf(bob.createQueue({ QueueName: 'spy', Attributes })), 'target does not exist')
    await ann.receiveMessage({ QueueUrl, WaitTimeSeconds: 10, VisibilityTimeout: 0 })
    const lost = endpoint.peer.namespace('111111111111').queue('lost_jobs', { codec: 'text' })
    assert.is((await lost.receive({ waitMs: 10_000 }))[0].value, 'private')
  },
  slow,
)

test(
  'a quota limits the queues and connections of a namespace on all peers',
  async ({ use }) => {
    const peers = await meshOf(use, 2)
    const endpoints = await Promise.all(peers.map((peer) => amqp.endpointOf(use, peer)))
    const amazon = await sqs.endpointOf(use, peers[1])
    await peers[0].users.setQuota('/', { maxQueues: 2, maxConnections: 2 })
    const [here, there] = [await amqp.channelTo(use, endpoints[0]), await amqp.channelTo(use, endpoints[1])]
    await amqp.refusalOf(connect(endpoints[1].server.endpoint))
    await amqp.connectTo(use, endpoints[1], '/other')
    await here.assertQueue('kept')
    await there.assertQueue('brief', { durable: false, maxLength: 1_000_000 })
    await there.assertQueue('kept')
    assert.match(await amqp.refusalOf(here.assertQueue('third')), /406.*queue limit/)
    assert.match(await sqs.refusalOf(sqs.queueIn(amazon, 'third')), /^OverLimit/)
    await there.deleteQueue('kept')
    await sqs.queueIn(amazon, 'third')
    await peers[1].users.setQuota('/', {})
    await until(async () => Object.keys(await peers[0].users.quotas()).length === 0)
    await amqp.connectTo(use, endpoints[0])
    assert.is((await refusal(peers[0].users.setQuota('/', { maxQueues: -1 }))).code, 'InvalidOption')
  },
  slow,
)

test(
  'an import takes over the limits of vhosts, and one that fails midway changes nothing',
  async ({ use }) => {
    const peer = await peerOf(use)
    const parameters = [
      { component: 'vhost-limits', name: 'limits', vhost: '/', value: { 'max-queues': 2, 'max-connections': -1 } },
    ]
    const bind = (source, key) => ({ source, destination: 'a', routing_key: key })
    const first = {
      parameters,
      exchanges: [{ name: 'old', type: 'direct' }],
      queues: [{ name: 'a' }],
      bindings: [bind('old', 'kept')],
    }
    assert.equal((await importDefinitions({ peer, definitions: first })).skipped, [])
    assert.equal(await peer.users.quotas(), { '/': { maxQueues: 2 } })
    const before = await exportDefinitions({ peer })
    const exchanges = [{ name: 'new', type: 'direct' }]
    const tooMany = { exchanges, queues: [{ name: 'a' }, { name: 'b' }, { name: 'c' }] }
    assert.match(
      (await refusal(importDefinitions({ peer, definitions: tooMany }))).message,
      /Nothing was changed.*queue limit/,
    )
    assert.equal(await exportDefinitions({ peer }), before)

    const policies = [{ name: 'short', pattern: '', definition: { 'max-length': 1 } }]
    const bindings = [bind('old', 'kept'), bind('old', 'added'), bind('new', 'added')]
    peer.users.add = () => Promise.reject(new Error('the disk is full'))
    const users = [{ name: 'ann', password: 'secret' }]
    await amqp.refusalOf(importDefinitions({ peer, definitions: { exchanges, bindings, policies, users } }))
    assert.equal(await exportDefinitions({ peer }), before)
  },
  slow,
)

test.run()
