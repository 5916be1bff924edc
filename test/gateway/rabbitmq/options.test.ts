/** Each honoured option of RabbitMQ, with and without the option. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { troubleFinding } from '../../../node/base/diagnosis/trouble.ts'
import { limits } from '../../../node/base/limits.ts'
import * as tables from '../../../node/gateway/amqp091/options.ts'
import { testEffects } from '../../helper/effects.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, endpointOf, received, refusalOf } from '../amqp091/endpoint.ts'
import { apiOf } from './api.ts'

const test = suite('gateway')
const quorum = { 'x-queue-type': 'quorum' }
const stream = { 'x-queue-type': 'stream' }

async function prepare({ use }) {
  const { clientRenewMs } = limits
  limits.clientRenewMs = 50
  use(() => Object.assign(limits, { clientRenewMs }))
  const endpoint = await endpointOf(use)
  return {
    ask: await apiOf(use, endpoint),
    peer: endpoint.peer,
    open: (vhost) => channelTo(use, endpoint, `/${vhost}`),
  }
}

/** Each run has a vhost of its own. `declare` applies the options in `given` to the queue `q`. */
const probe =
  (declare) =>
  (observe, base) =>
  async (given, { ask, open, name, peer }) => {
    const channel = await open(name)
    const send = (text, options, exchange = '', key = 'q') =>
      new Promise((resolve) => channel.publish(exchange, key, Buffer.from(text), options, (error) => resolve(!error)))
    const count = async (queue = 'q') => (await channel.checkQueue(queue)).messageCount
    // An effect may take any time on a busy machine. Its absence is watched for a fixed time.
    const happens = async (has) => {
      await (Object.keys(given).length > 0 ? until(has, 20_000) : sleep(400))
      return Boolean(await has())
    }
    const tools = { ask, channel, name, peer, given, send, count, happens, take: () => channel.get('q') }
    await channel.assertQueue('other')
    await channel.bindQueue('other', 'amq.fanout', '')
    await declare(tools, base)
    return observe(tools)
  }
const byArguments = probe(({ channel, given }, base) => channel.assertQueue('q', { arguments: { ...base, ...given } }))
const byPolicy = probe(async ({ ask, channel, name, given }, { 'x-queue-type': type = 'classic', ...base } = {}) => {
  const definition = { ...withoutX(base), ...given }
  assert.is((await ask('PUT', `/policies/${name}/p`, { pattern: '^q$', definition }))[0], 201)
  await channel.assertQueue('q', { arguments: { 'x-queue-type': type } })
})
const plain = probe(({ channel }, base) => channel.assertQueue('q', { arguments: base }))
const withoutX = (table) => Object.fromEntries(Object.entries(table).map(([name, value]) => [name.slice(2), value]))

const shrinks = async ({ send, happens, count }) =>
  (await send('ab')) && (await send('cd')) && happens(async () => (await count()) < 2)
const dies =
  (requeue) =>
  async ({ send, take, channel, happens, count }) => {
    await send('a')
    channel.reject(await take(), requeue)
    return happens(() => count('other'))
  }
const timesOut =
  (isOwn) =>
  async ({ channel, send, happens, given }) => {
    let code = 0
    channel.on('error', (error) => ({ code } = error))
    await send('a')
    await channel.consume('q', () => undefined, isOwn ? { arguments: given } : {})
    return happens(() => code === 406)
  }
async function awaitsItsQueue({ send, take, channel, happens, count }) {
  // The second dead letter has a queue, and shows that the first has had its turn.
  await channel.bindQueue('q', 'amq.topic', '#')
  await channel.bindQueue('other', 'amq.direct', 'early')
  for (const key of ['late', 'early']) {
    await send('a', {}, 'amq.topic', key)
    channel.reject(await take(), false)
  }
  await until(() => count('other'), 20_000)
  await channel.bindQueue('other', 'amq.direct', 'late')
  return happens(async () => (await count('other')) === 2)
}
async function hasAlternate({ channel, send, count, given }, isOwn) {
  await channel.assertExchange('q', 'direct', isOwn ? { arguments: given } : {})
  await send('a', {}, 'q')
  return count('other')
}
/** Returns how many of four messages the second consumer gets. */
async function shareOfSecond({ channel, send }, options) {
  const got = []
  await channel.consume('q', () => got.push(0))
  await channel.consume('q', () => got.push(1), options)
  for (const text of 'abcd') await send(text)
  await until(() => got.length === 4, 20_000)
  return got.filter(Boolean).length
}
const temporary = (observe, isOfQueue) =>
  probe(({ channel, given }) =>
    channel.assertQueue('q', { durable: false, autoDelete: true, arguments: isOfQueue ? given : {} }),
  )(observe)

const sharedEffects = (by) => ({
  'x-message-ttl': [1, by(shrinks), true, false],
  'x-max-length': [1, by(shrinks), true, false],
  'x-max-length-bytes': [3, by(shrinks), true, false],
  'x-expires': [
    100,
    by(({ happens, peer, name }) => happens(async () => !(await peer.namespaces.get(name)).queues.includes('q'))),
    true,
    false,
  ],
  'x-overflow': [
    'reject-publish',
    by(async ({ send }) => (await send('a')) && send('b'), { 'x-max-length': 1 }),
    false,
    true,
  ],
  'x-dead-letter-exchange': ['amq.fanout', by(dies(false)), true, false],
  'x-dead-letter-routing-key': ['other', by(dies(false), { 'x-dead-letter-exchange': '' }), true, false],
  'x-delivery-limit': [0, by(dies(true), { ...quorum, 'x-dead-letter-exchange': 'amq.fanout' }), true, false],
  'x-dead-letter-strategy': [
    'at-least-once',
    by(awaitsItsQueue, { ...quorum, 'x-overflow': 'reject-publish', 'x-dead-letter-exchange': 'amq.direct' }),
    true,
    false,
  ],
  'x-consumer-timeout': [100, by(timesOut(false)), true, false],
})

async function deliveryCount({ send, take, channel }) {
  await send('a')
  channel.nack(await take())
  return (await received(channel, 'q', 1))[0].properties.headers['x-delivery-count']
}

testEffects(test, tables.queueArguments, prepare, {
  ...sharedEffects(byArguments),
  'x-max-priority': [
    5,
    byArguments(
      async ({ send, take }) =>
        (await send('low')) && (await send('high', { priority: 5 })) && String((await take()).content),
    ),
    'high',
    'low',
  ],
  'x-single-active-consumer': [true, temporary(shareOfSecond, true), 0, 2],
  'x-max-age': ['1s', byArguments(shrinks, stream), true, false],
  'x-queue-type': ['quorum', byArguments(deliveryCount), 1, undefined],
})

testEffects(test, tables.policyKeys, prepare, {
  ...withoutX(sharedEffects(byPolicy)),
  'max-age': ['1s', byPolicy(shrinks, stream), true, false],
  'alternate-exchange': ['amq.fanout', byPolicy(hasAlternate), 1, 0],
})

async function readsThePast({ channel, send, given, happens }) {
  const got = []
  await send('a')
  await channel.prefetch(1)
  await channel.consume('q', (message) => got.push(message), { arguments: given })
  return happens(() => got.length)
}

testEffects(test, tables.consumerArguments, prepare, {
  'x-stream-offset': ['first', plain(readsThePast, stream), true, false],
  'x-priority': [1, temporary((tools) => shareOfSecond(tools, { arguments: tools.given })), 4, 2],
  'x-consumer-timeout': [100, plain(timesOut(true)), true, false],
})

const spreads = plain(async ({ channel, given, send, count }) => {
  await channel.assertExchange('x', 'x-consistent-hash', { arguments: given })
  for (const queue of ['q', 'other']) await channel.bindQueue(queue, 'x', '1')
  await Promise.all(Array.from('abcdefghijklmnopqrst', (id) => send('a', { messageId: id, headers: { id } }, 'x')))
  return (await count()) % 20 > 0
})

testEffects(test, tables.exchangeArguments, prepare, {
  'alternate-exchange': ['amq.fanout', plain((tools) => hasAlternate(tools, true)), 1, 0],
  'hash-header': ['id', spreads, true, false],
  'hash-property': ['message_id', spreads, true, false],
  'x-delayed-type': [
    'fanout',
    plain(async ({ channel, given, send, count }) => {
      await channel.assertExchange('x', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct', ...given } })
      await channel.bindQueue('q', 'x', 'another key')
      return (await send('a', {}, 'x')) && count()
    }),
    1,
    0,
  ],
})

testEffects(test, tables.bindingArguments, prepare, {
  'x-match': [
    'any',
    plain(async ({ channel, given, send, count }) => {
      await channel.bindQueue('q', 'amq.headers', '', { a: 1, b: 2, ...given })
      return (await send('a', { headers: { a: 1 } }, 'amq.headers')) && count()
    }),
    1,
    0,
  ],
})

const inVhost = probe(async ({ ask, name, given, channel }) => {
  await ask('PUT', `/vhosts/${name}`, given)
  for (const queue of ['q', 'q', 'other']) await channel.assertQueue(queue)
})
const shown = (field) => inVhost(async ({ ask, name }) => (await ask('GET', `/vhosts/${name}`))[1][field])

testEffects(test, tables.vhostFields, prepare, {
  description: ['shop', shown('description'), 'shop', ''],
  tags: ['a,b', shown('tags'), ['a', 'b'], []],
  default_queue_type: ['quorum', inVhost(deliveryCount), 1, undefined],
  protected_from_deletion: [
    true,
    inVhost(async ({ ask, name }) => (await ask('DELETE', `/vhosts/${name}`))[0]),
    400,
    204,
  ],
})

const listed =
  (pick, base) =>
  async (given, { ask }) =>
    pick((await ask('GET', `/exchanges/%2F?${new URLSearchParams({ ...base, ...given })}`))[1])
const counted = (base) => listed(({ item_count }) => item_count, base)
const deletes = plain(async ({ ask, name, given, send, channel }) => {
  await (given['if-unused'] ? channel.consume('q', () => undefined) : send('a'))
  return (await ask('DELETE', `/queues/${name}/q?${new URLSearchParams(given)}`))[0]
})

testEffects(test, tables.queryParameters, prepare, {
  columns: ['name', listed(([{ type }]) => type), undefined, 'direct'],
  sort: ['type', listed((all) => all.at(-1).name), 'amq.topic', 'amq.match'],
  sort_reverse: [true, listed(([{ name }]) => name, { sort: 'name' }), 'amq.topic', ''],
  page: [2, counted({ page_size: 4 }), 2, undefined],
  page_size: [4, counted({ page: 1 }), 4, 6],
  name: ['FAN', counted({ page: 1 }), 1, 6],
  use_regex: [true, counted({ page: 1, name: '^amq\\.(Topic|\\Datch)$' }), 2, 0],
  memory: [
    true,
    async (given, { ask, peer }) =>
      'memory' in (await ask('GET', `/nodes/${peer.id}?${new URLSearchParams(given)}`))[1],
    true,
    false,
  ],
  'if-empty': [true, deletes, 400, 204],
  'if-unused': [true, deletes, 400, 204],
})

test('an unmet option is reported, and a strict peer refuses it but takes unknown arguments', async ({ use }) => {
  const requests = {
    'x-quorum-initial-group-size': (channel) =>
      channel.assertQueue('a', { arguments: { 'x-queue-type': 'quorum', 'x-quorum-initial-group-size': 5 } }),
  }
  const [lenient, strict] = [await endpointOf(use), await endpointOf(use, await peerOf(use, { strict: true }))]
  for (const [option, request] of Object.entries(requests)) {
    const channels = [await channelTo(use, lenient), await channelTo(use, strict)]
    for (const channel of channels)
      await channel.assertQueue('q', {
        arguments: { 'x-own': 1, 'x-queue-type': 'quorum', 'x-quorum-initial-group-size': 3 },
      })
    await request(channels[0])
    assert.match(await refusalOf(request(channels[1])), `PRECONDITION_FAILED - invalid arg '${option}'`)
    assert.match(
      JSON.stringify((await lenient.peer.status()).troubles.map(troubleFinding)),
      `has used ${option}, which does not work`,
    )
  }
})

test.run()
