/** `grapevine migrate` with SQS. In CI, a peer stands in for it, and for a release, ElasticMQ. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { SQS } from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import { freePort } from '../../../sim/bench/systems/daemon.ts'
import { classpathOf } from '../../client/maven.ts'
import { Neighbourhood } from '../../helper/process.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { assertHasAll, clusterServing, finish, killOften, verify } from './moves.ts'

const test = suite('migrate')

async function standIn(here) {
  const port = await freePort()
  await here.up('amazon', ['--no-discovery', '--serve', `sqs=127.0.0.1:${port}`])
  return `http://127.0.0.1:${port}`
}

async function elasticMq(_here, { use, dir }) {
  process.env.ELASTICMQ_CLASSPATH ??= await classpathOf(join(import.meta.dirname, '../../../sim/bench/elasticmq.xml'))
  const { elasticMq } = await import('../../../sim/bench/systems/sqs.ts')
  return use(await elasticMq.start(dir())).place
}

function clientOf({ use }, endpoint) {
  const credentials = { accessKeyId: 'any', secretAccessKey: 'any' }
  const sqs = new SQS({ endpoint, region: 'us-east-1', credentials, useQueueUrlAsEndpoint: false })
  use(() => sqs.destroy())
  const urlOf = async (QueueName) => (await sqs.getQueueUrl({ QueueName })).QueueUrl
  const attributesOf = async (name) =>
    (await sqs.getQueueAttributes({ QueueUrl: await urlOf(name), AttributeNames: ['All'] })).Attributes
  const count = async (name) => Number((await attributesOf(name).catch(() => ({}))).ApproximateNumberOfMessages ?? 0)
  const take = async (QueueUrl, max = 10) => {
    const asked = { QueueUrl, MaxNumberOfMessages: max, WaitTimeSeconds: 1, MessageAttributeNames: ['All'] }
    const { Messages = [] } = await sqs.receiveMessage({ ...asked, MessageSystemAttributeNames: ['All'] })
    const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: `${at}`, ReceiptHandle }))
    if (Entries.length > 0) await sqs.deleteMessageBatch({ QueueUrl, Entries })
    return Messages
  }
  const drain = async (name, width = 1) => {
    const [url, all] = [await urlOf(name), []]
    const work = async () => {
      for (let some = await take(url); some.length > 0; some = await take(url)) all.push(...some)
    }
    await Promise.all(Array.from({ length: width }, work))
    return all
  }
  const fill = async (name, entries, width = 1) => {
    const QueueUrl = await urlOf(name)
    let next = 0
    const work = async () => {
      while (next < entries.length) {
        next += 10
        const Entries = entries.slice(next - 10, next).map((entry, at) => ({ Id: `${at}`, ...entry }))
        assert.equal((await sqs.sendMessageBatch({ QueueUrl, Entries })).Failed ?? [], [])
      }
    }
    await Promise.all(Array.from({ length: width }, work))
  }
  return { sqs, urlOf, attributesOf, count, take, drain, fill }
}

function looping(step) {
  let isRunning = true
  const loop = (async () => {
    for (let at = 0; isRunning; at++) await step(at)
  })()
  return () => {
    isRunning = false
    return loop
  }
}

async function moveLive(peer, args, { from, to, total, kills }) {
  const [sent, done] = [[], new Set()]
  const consuming = async (client) => {
    const url = await client.urlOf('work')
    return looping(async () => {
      for (const { Body } of await client.take(url)) done.add(Body)
    })
  }
  const stopOld = await consuming(from)
  const stopSending = looping(async (at) => {
    await from.fill('work', [{ MessageBody: `${args[0]} ${at}` }])
    sent.push(`${args[0]} ${at}`)
    await sleep(20)
  })
  await killOften(peer, args, { kills, total, arrived: () => to.count('archive') })
  const stopNew = await consuming(to)
  await stopOld()
  await stopSending()
  await finish(peer, args)
  await until(() => sent.every((order) => done.has(order)), 30_000).catch(() => assertHasAll(done, sent))
  const { messages, differences } = await verify(peer, args)
  // SQS does not say whether a queue has consumers, so their messages can count as missing.
  assert.equal(
    differences.filter((each) => args[0] === '--from' || !each.startsWith('queue work: SQS lacks')),
    [],
  )
  assert.ok(messages >= total, `${messages} messages were compared`)
  await stopNew()
}

async function thereAndBack(tools, start, { total, kills, peers }) {
  const here = new Neighbourhood(tools)
  const [endpoint, { peer, port }] = await Promise.all([start(here, tools), clusterServing(here, 'sqs', peers)])
  const [amazon, own] = [clientOf(tools, endpoint), clientOf(tools, `http://127.0.0.1:${port}`)]
  const address = endpoint.replace('//', '//any:any@')
  await amazon.sqs.createQueue({ QueueName: 'archive' })
  await amazon.sqs.createQueue({ QueueName: 'dead' })
  const deadLetterTargetArn = (await amazon.attributesOf('dead')).QueueArn
  const Attributes = {
    VisibilityTimeout: '77',
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 9 }),
  }
  await amazon.sqs.createQueue({ QueueName: 'work', Attributes, tags: { team: 'shop' } })
  await amazon.sqs.createQueue({ QueueName: 'steps.fifo', Attributes: { FifoQueue: 'true' } })
  const bodies = Array.from({ length: total }, (_, at) => `old ${at}`)
  await amazon.fill(
    'archive',
    bodies.map((MessageBody) => ({ MessageBody })),
    8,
  )
  const MessageAttributes = {
    price: { DataType: 'Number.euro', StringValue: '1.5' },
    image: { DataType: 'Binary', BinaryValue: Uint8Array.of(0, 255) },
  }
  const steps = Array.from({ length: total / 20 }, (_, at) => ({
    ...{ MessageBody: `step ${at}`, MessageGroupId: `group-${at % 3}`, MessageDeduplicationId: `${at}` },
    MessageAttributes,
  }))
  await amazon.fill('steps.fifo', steps)

  await moveLive(peer, ['--from', address], { from: amazon, to: own, total, kills })
  const work = await own.attributesOf('work')
  assert.is(work.VisibilityTimeout, '77')
  assert.match(work.RedrivePolicy, /:dead".*9/)
  assert.equal((await own.sqs.listQueueTags({ QueueUrl: await own.urlOf('work') })).Tags, { team: 'shop' })
  const [{ Body: MessageBody }] = await own.take(await own.urlOf('steps.fifo'), 1)
  // A queue counts as consumed for a while after a receive, so the difference is planted without one.
  await own.sqs.untagQueue({ QueueUrl: await own.urlOf('work'), TagKeys: ['team'] })
  await amazon.fill('dead', [{ MessageBody: 'late' }])
  const { differences } = await verify(peer, ['--from', address])
  assert.match(differences.join(), /queue work: tags.*queue dead: SQS still has 1 message/)
  await own.sqs.tagQueue({ QueueUrl: await own.urlOf('work'), Tags: { team: 'shop' } })

  await moveLive(peer, ['--to', address], { from: own, to: amazon, total, kills })
  assertHasAll(
    (await amazon.drain('archive', 8)).map(({ Body }) => Body),
    bodies,
  )
  assert.match((await verify(peer, ['--to', address])).differences.join(), /queue archive: SQS lacks/)
  const back = await amazon.drain('steps.fifo')
  const byGroup = (all) => Object.groupBy(all, (step) => step.split(' ')[0])
  assert.equal(
    byGroup(back.map(({ Attributes, Body }) => `${Attributes.MessageGroupId} ${Body}`)),
    byGroup(
      steps
        .filter((step) => step.MessageBody !== MessageBody)
        .map((step) => `${step.MessageGroupId} ${step.MessageBody}`),
    ),
  )
  const { price, image } = back[0].MessageAttributes
  assert.equal([price.DataType, price.StringValue, [...image.BinaryValue]], ['Number.euro', '1.5', [0, 255]])
}

test(
  'queues move from SQS and back while the command is killed, with their settings, attributes and FIFO order',
  (tools) => thereAndBack(tools, standIn, { total: 2_000, kills: 2, peers: 1 }),
  { deadlineMs: 400_000 },
)

if (process.env.GRAPEVINE_JAVA !== '1') test.release.skip('ElasticMQ', 'needs GRAPEVINE_JAVA=1')
else
  test.release(
    '100,000 messages move from ElasticMQ and back, with five kills each way',
    (tools) => thereAndBack(tools, elasticMq, { total: 100_000, kills: 5, peers: 3 }),
    { deadlineMs: 1_200_000 },
  )

test.run()
