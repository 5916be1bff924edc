/** `grapevine migrate` with RabbitMQ. In CI, a peer with the management API stands in for it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'amqplib'
import * as assert from 'uvu/assert'
import { encodedPropertiesOf, keepEncodedProperties } from '../../../cli/migrate/rabbitmq/exact.ts'
import { freePort } from '../../../sim/bench/systems/daemon.ts'
import { rabbitMq, startRabbit } from '../../../sim/bench/systems/rabbitmq.ts'
import { certificates } from '../../gateway/certificates.ts'
import { Neighbourhood, ok } from '../../helper/process.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { assertHasAll, clusterServing, finish, killOften, verify } from './moves.ts'

const test = suite('migrate')

async function standIn(here) {
  const [port, management] = [await freePort(), await freePort()]
  await here.up('rabbit', ['--no-discovery', '--serve', `amqp=127.0.0.1:${port},rabbitmq-api=127.0.0.1:${management}`])
  return { url: `amqp://127.0.0.1:${port}`, management }
}

async function realRabbit(_here, { use, dir }) {
  const management = await freePort()
  return { url: use(await startRabbit(dir(), 1, management)).place, management }
}

async function clientOf({ use }, url) {
  const connection = await connect(url, { noDelay: true })
  keepEncodedProperties(connection)
  connection.on('error', () => undefined)
  use(() => connection.close().catch(() => undefined))
  const channel = await connection.createConfirmChannel()
  const publish = (exchange, key, body, options = {}) =>
    new Promise((resolve, reject) =>
      channel.publish(exchange, key, Buffer.from(body), { persistent: true, ...options }, (error) =>
        error ? reject(error) : resolve(body),
      ),
    )
  const count = async (queue) => {
    const own = await connection.createChannel()
    own.on('error', () => undefined)
    const answer = await own.checkQueue(queue).catch(() => undefined)
    if (answer) await own.close()
    return answer?.messageCount ?? 0
  }
  const consume = async (queue, onMessage, given = {}) => {
    const own = await connection.createChannel()
    await own.prefetch(200)
    const onDelivery = (message) => {
      onMessage(message)
      own.ack(message)
    }
    const { consumerTag } = await own.consume(queue, onDelivery, { arguments: given })
    return async () => {
      await own.cancel(consumerTag)
      await own.close()
    }
  }
  return { channel, publish, count, consume }
}

async function setUp(tools, start, peers = 1) {
  const here = new Neighbourhood(tools)
  const [{ url, management }, { peer, port }] = await Promise.all([
    start(here, tools),
    clusterServing(here, 'amqp', peers),
  ])
  const address = `${url}?management=http://127.0.0.1:${management}`
  const ownUrl = `amqp://127.0.0.1:${port}`
  return { peer, address, rabbit: await clientOf(tools, url), ownUrl, management }
}

async function declare({ channel }, retryMs) {
  await channel.assertExchange('orders', 'topic')
  await channel.assertExchange('later', 'fanout')
  await channel.assertQueue('work', { arguments: { 'x-queue-type': 'quorum' } })
  await channel.assertQueue('archive')
  await channel.assertQueue('retry', { messageTtl: retryMs, deadLetterExchange: 'orders' })
  await channel.bindQueue('work', 'orders', '*.paid')
  await channel.bindQueue('archive', 'orders', '*.old')
  await channel.bindQueue('retry', 'later', '')
}

/** Moves the backlog of `archive` while orders are published, retried and consumed. */
async function moveLive(peer, args, { from, to, total, kills }) {
  const [sent, done] = [[], new Set()]
  const onOrder = ({ content, fields }) => done.add(`${fields.routingKey} ${content}`)
  const stopOld = await from.consume('work', onOrder)
  let isPublishing = true
  const publishing = (async () => {
    for (let at = 0; isPublishing; at++, await sleep(10))
      sent.push(`eu.paid ${await from.publish(at % 2 ? 'later' : 'orders', 'eu.paid', `${args[0]} ${at}`)}`)
  })()
  await killOften(peer, args, { kills, total, arrived: () => to.count('archive') })
  const stopNew = await to.consume('work', onOrder)
  await stopOld()
  isPublishing = false
  await publishing
  await finish(peer, args)
  await until(() => sent.every((order) => done.has(order)), 30_000).catch(() => assertHasAll(done, sent))
  const { messages, differences } = await verify(peer, args)
  assert.equal(differences, [])
  assert.ok(messages >= total, `${messages} messages were compared`)
  await stopNew()
}

async function thereAndBack(tools, start, { total, kills, peers }) {
  const { peer, address, rabbit, ownUrl } = await setUp(tools, start, peers)
  await declare(rabbit, 3_000)
  const bodies = Array.from({ length: total }, (_, at) => `old ${at}`)
  for (let at = 0; at < total; at += 1_000)
    await Promise.all(bodies.slice(at, at + 1_000).map((body) => rabbit.publish('orders', 'eu.old', body)))
  const plan = (await ok(peer.run(['migrate', '--from', address, '--dry-run']))).stdout.toString()
  assert.match(plan, /^create +queue retry$/m)
  assert.match(plan, new RegExp(`^copy +archive +${total} messages$`, 'm'))
  assert.equal((await peer.client.inventory()).queues, [])

  const own = await clientOf(tools, ownUrl)
  await moveLive(peer, ['--from', address], { from: rabbit, to: own, total, kills })
  const taken = await own.channel.get('archive', { noAck: true })
  assert.match((await verify(peer, ['--from', address])).differences.join(), /queue archive: Grapevine lacks 1 of/)
  await own.publish('orders', 'eu.old', taken.content)
  assert.equal((await verify(peer, ['--from', address])).differences, [])

  await moveLive(peer, ['--to', address], { from: own, to: rabbit, total, kills })
  const back = new Set()
  const stop = await rabbit.consume('archive', ({ content, fields }) => back.add(`${fields.routingKey} ${content}`))
  await until(() => back.size >= total, 120_000).catch(() => undefined)
  await stop()
  assertHasAll(
    back,
    bodies.map((body) => `eu.old ${body}`),
  )
  assert.match((await verify(peer, ['--to', address])).differences.join(), /queue archive: RabbitMQ lacks/)
}

async function keepsMessages(tools, start) {
  const { peer, address, rabbit, ownUrl } = await setUp(tools, start)
  const retryMs = 600_000
  await declare(rabbit, retryMs)
  await rabbit.channel.assertQueue('history', { arguments: { 'x-queue-type': 'stream' } })
  const headers = {
    large: { '!': 'long', value: 2n ** 62n + 1n },
    small: { '!': 'long', value: 1 },
    whole: { '!': 'double', value: 2 },
    nested: { list: [Buffer.from([255]), null] },
  }
  await rabbit.publish('orders', 'eu.old', 'typed', { headers, priority: 3, messageId: 'm', timestamp: 7 })
  const original = await rabbit.channel.get('archive')
  rabbit.channel.nack(original)
  await rabbit.publish('later', 'eu.paid', 'aged', { timestamp: Math.floor(Date.now() / 1_000) - 400 })
  await rabbit.publish('', 'history', 'first')
  await sleep(3_000)
  // A peer tells the true age, and RabbitMQ only the timestamp.
  const latestEnd = Date.now() + (start === standIn ? retryMs : retryMs - 399_000)
  await finish(peer, ['--from', address])
  await rabbit.publish('', 'history', 'second')
  await finish(peer, ['--from', address])

  const own = await clientOf(tools, ownUrl)
  const moved = await own.channel.get('archive')
  own.channel.nack(moved)
  assert.equal([moved.fields.exchange, moved.fields.routingKey], ['orders', 'eu.old'])
  assert.is(encodedPropertiesOf(moved).toString('hex'), encodedPropertiesOf(original).toString('hex'))
  const [aged] = await peer.client.queue('retry', { codec: 'text' }).browse()
  const leftMs = Number(aged.headers['grapevine-expires']) - Date.now()
  assert.ok(leftMs > 0 && leftMs < latestEnd - Date.now(), `${leftMs} ms are left`)
  const history = await peer.client.queue('history', { codec: 'text' }).browse()
  assert.equal(
    history.map(({ value }) => value),
    ['first', 'second'],
  )

  await own.channel.assertQueue('new', { maxPriority: 5 })
  await finish(peer, ['--to', address])
  await rabbit.channel.assertQueue('new', { maxPriority: 5 })
  const back = await rabbit.channel.get('archive')
  assert.is(back.fields.routingKey, 'eu.old')
  assert.is(encodedPropertiesOf(back).toString('hex'), encodedPropertiesOf(original).toString('hex'))
  const { properties, fields } = await rabbit.channel.get('retry')
  assert.equal([fields.routingKey, Number(properties.expiration) <= leftMs], ['eu.paid', true])
}

const slow = { deadlineMs: 300_000 }

test(
  'queues move from RabbitMQ and back while the command is killed, and --verify finds a missing message',
  (tools) => thereAndBack(tools, standIn, { total: 4_000, kills: 2, peers: 1 }),
  slow,
)

test(
  'a moved message keeps its exchange, key, exact properties and time to live, and a stream is copied once',
  (tools) => keepsMessages(tools, standIn),
  slow,
)

test(
  'a full queue makes the migration wait, without a further delivery at the source',
  async (tools) => {
    const { peer, address, rabbit, ownUrl } = await setUp(tools, standIn)
    const own = await clientOf(tools, ownUrl)
    const given = { 'x-queue-type': 'quorum', 'x-max-length': 3, 'x-overflow': 'reject-publish', 'x-delivery-limit': 0 }
    for (const [client, name] of [
      [rabbit, 'old'],
      [own, 'new'],
    ]) {
      await client.channel.assertQueue('tight', { arguments: given })
      for (const at of [1, 2, 3]) await client.publish('', 'tight', `${name} ${at}`)
    }
    const running = peer.start(['migrate', '--from', address, '--until-safe'])
    await until(() => /3 left; tight: Grapevine refuses a message/.test(running.errors()), 30_000)
    const found = []
    await own.consume('tight', ({ content }) => found.push(String(content)))
    await ok(running.ended)
    assert.equal(found, ['new 1', 'new 2', 'new 3', 'old 1', 'old 2', 'old 3'])
  },
  slow,
)

test(
  'a wrong address, a missing listener and an absent server are named',
  async (tools) => {
    const { peer } = await clusterServing(new Neighbourhood(tools), 'amqp', 1)
    const port = await freePort()
    for (const [args, code, text] of [
      [[], 2, 'give the other system with --from'],
      [['--from', 'rabbit-1'], 2, '--from takes a URL'],
      [['--from', 'nats://127.0.0.1'], 2, 'unknown scheme nats'],
      [['--from', 'amqp://127.0.0.1?vhost=a'], 2, 'not ?vhost'],
      [['--from', 'amqp://127.0.0.1', '--password-file', 'none'], 2, '--password-file cannot be read'],
      [['--from', `http://127.0.0.1:${port}`], 2, 'up --serve sqs'],
      [['--from', `amqp://a:hidden@127.0.0.1?management=http://127.0.0.1:${port}`], 1, 'rabbitmq_management'],
    ]) {
      const result = await peer.run(['migrate', ...args])
      assert.equal([result.code, result.stderr.includes(text), result.stderr.includes('hidden')], [code, true, false])
    }
  },
  slow,
)

test(
  'a refused login, an untrusted certificate, an empty choice and a missing journal end the command',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const serve = ['--no-discovery', '--serve', 'amqp=127.0.0.1:0']
    const tls = ['--tls-cert', certificates.old.cert, '--tls-key', certificates.old.key]
    const [{ url, management }, peer] = await Promise.all([standIn(here), here.up('own', [...serve, ...tls])])
    const rabbit = await clientOf(tools, url)
    await rabbit.channel.assertQueue('orders')
    await rabbit.publish('', 'orders', 'one')
    await peer.client.users.add('ann', { password: 'right' })
    const via = ['--via', peer.events[0].serves.amqp.replace('//', '//ann@')]
    const trusting = (password) => ({ GRAPEVINE_CA: certificates.old.cert, GRAPEVINE_PASSWORD: password })
    const migrate = async (args, env, text) => {
      const from = ['--from', `${url}?management=http://127.0.0.1:${management}`]
      const { code, stdout, stderr } = await here.start(
        ['migrate', '--data', peer.data, ...from, ...via, ...args],
        undefined,
        { env },
      ).ended
      assert.match(`${code} ${stdout}${stderr}`, text)
    }
    await migrate(['--dry-run'], {}, /^1 .*not trusted.*GRAPEVINE_CA/s)
    await migrate(['--dry-run'], trusting('wrong'), /^1 .*the login of ann is refused.*GRAPEVINE_PASSWORD/s)
    await migrate(['--until-safe'], trusting('right'), /^1 .*ann may not use the vhost/s)
    await peer.client.users.setRights('ann', '/', { configure: '.*', write: '.*', read: '.*' })
    await migrate(['--until-safe', '--only', 'odrers'], trusting('right'), /^2 .*--only odrers matches no queue/s)
    await migrate(['--until-safe'], trusting('right'), /^0 .*copied 1 message\. Safe to switch/s)
    await migrate(['--verify', '--journal', tools.dir()], trusting('right'), /^1 .*journal .* is missing/s)
  },
  slow,
)

if (rabbitMq.version() === undefined) test.release.skip('a real RabbitMQ', 'rabbitmq-server cannot be installed')
else {
  test.release(
    '100,000 messages move from a real RabbitMQ and back, with five kills each way',
    (tools) => thereAndBack(tools, realRabbit, { total: 100_000, kills: 5, peers: 3 }),
    { deadlineMs: 900_000 },
  )
  test.release('messages of a real RabbitMQ stay as they are', (tools) => keepsMessages(tools, realRabbit), slow)
}

test.run()
