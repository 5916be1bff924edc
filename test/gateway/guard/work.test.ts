/** The work of one request has a budget, also where legal sizes multiply. */
import { connect } from 'amqplib'
import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { likePatternOf } from '../../../node/base/message/selector/like.ts'
import { parseSelector } from '../../../node/base/message/selector/selector.ts'
import { NamePattern } from '../../../node/base/wire/name-pattern.ts'
import { Work } from '../../../node/base/wire/work.ts'
import { suite } from '../../helper/suite.ts'
import { amazonOf, arnOf, everything, outcomeOf, start } from './tools.ts'

const test = suite('gateway/guard/work')
const times = (length, make) => Array.from({ length }, (_, at) => make(at))

test('a message with too many values for the filters of its SNS topic is refused, and reaches no queue', async ({
  use,
}) => {
  const { peer, listen } = await start(use, { ann: everything })
  const { sqs, sns } = amazonOf(use, await listen('sqs'), 'ann')
  const { TopicArn } = await sns.createTopic({ Name: 'visits' })
  for (let at = 0; at < 10; at++) {
    await sqs.createQueue({ QueueName: `site-${at}` })
    const FilterPolicy = JSON.stringify({ from: times(150, (net) => ({ cidr: `10.${at}.${net}.0/24` })) })
    await sns.subscribe({
      TopicArn,
      Protocol: 'sqs',
      Endpoint: arnOf(`site-${at}`),
      Attributes: { FilterPolicy, FilterPolicyScope: 'MessageBody' },
    })
  }
  const publish = (count) =>
    sns.publish({
      TopicArn,
      Message: JSON.stringify({ from: ['10.0.0.1', ...times(count, (at) => `10.99.${at >> 8}.${at & 255}`)] }),
    })
  assert.match(await outcomeOf(publish(16_000)), 'too many values')
  await publish(100)
  assert.is((await peer.queue('site-0').stats()).ready, 1)
})

test('routing keys, selectors and copies are refused when they multiply with the bindings', async ({ use }) => {
  const queues = times(60, (at) => ({ name: `q${at}` }))
  const { peer, listen } = await start(
    use,
    { ann: everything },
    { queues, exchanges: [{ name: 'all', type: 'topic' }] },
  )
  const connection = await connect((await listen('amqp')).endpoint.replace('//', '//ann:secret@'))
  use(() => connection.close())
  const channel = await connection.createConfirmChannel()
  for (const [at, { name }] of queues.entries()) {
    await channel.bindQueue(name, 'all', `${'*.'.repeat(at)}${'#.'.repeat(60)}#`)
    await peer.subjects().bind('q0', 'a', { where: `text LIKE '%${'a_'.repeat(1_000)}${at}%'` })
  }
  const route = 'a.'.repeat(100)
  const refused = new Promise((resolve) => channel.once('error', resolve))
  channel.publish('all', 'a', Buffer.alloc(0), { CC: times(50, (at) => `${route}${at}`) })
  assert.match((await refused).message, 'takes too long')
  assert.match(
    await outcomeOf(peer.subjects().publish('a', 1, { headers: { text: 'a'.repeat(60_000) } })),
    'takes too long',
  )
  const send = times(10, () => ({ exchange: 'all', route, value: new Uint8Array(2 ** 20), codec: 'bytes' }))
  assert.match(await outcomeOf(peer.commit({ send })), 'too many queues')
  assert.is((await peer.queue('q0').stats()).ready, 0)
})

test('a batch of small values that are costly to check lets other work run, and keeps its order', async ({ use }) => {
  const { peer } = await start(use, {})
  const definitions = Object.fromEntries(
    times(15, (at) => [
      `d${at}`,
      at === 0 ? { type: 'number' } : { allOf: times(2, () => ({ $ref: `#/definitions/d${at - 1}` })) },
    ]),
  )
  await peer
    .schemas()
    .register('jobs-value', { format: 'json', schema: { definitions, allOf: [{ $ref: '#/definitions/d14' }] } })
  await peer.schemas().setRequired('jobs', true)
  const queue = peer.queue('jobs')
  await queue.send(-1)
  let [turns, isDone] = [0, false]
  const count = () => isDone || setImmediate(count, turns++)
  count()
  const { id } = await peer.schemas().get('jobs-value')
  const decoded = await peer.schemas().decode(
    'jobs',
    times(30, () => ({ value: Buffer.of(0, 0, 0, 0, id, 0x31) })),
  )
  isDone = true
  assert.equal(
    decoded,
    times(30, () => '1'),
  )
  assert.ok(turns > 2, `${turns} turns`)
  await Promise.all(times(30, (at) => queue.send(at)))
  assert.equal(
    (await queue.browse()).map(({ value }) => value),
    times(31, (at) => at - 1),
  )
})

test('a pattern spends its budget over all the names of a list', () => {
  const [pattern, work] = [new NamePattern('(.?){200}x'), new Work(10_000, () => new Error('too complex'))]
  assert.ok(pattern.matches('x', work))
  assert.throws(() => times(100, (at) => pattern.matches(`${at}x`, work)), /too complex/)
})

test('a selector never skips a stored message that matches, even if many conditions each search a huge property', () => {
  const matches = (count, length) =>
    parseSelector(`${"a LIKE '%a_b%' OR ".repeat(count)}TRUE`).matches({ headers: { a: 'a'.repeat(length) }, time: 0 })
  assert.equal([matches(60, 1_000), matches(20, 60_000), matches(60, 60_000)], [true, true, true])
  assert.throws(() => matches(600, 1_000), /too many/)
})

test('LIKE finds a long segment where a regular expression finds it', () => {
  const chars = fc.array(fc.constantFrom('a', 'a', 'b', '🍇'), { minLength: 1, maxLength: 120, size: 'max' })
  const agrees = (text, from, blank, changed) => {
    const segment = text
      .slice(from)
      .map((char, at) => (at === changed ? 'b' : at % 40 === blank ? '_' : char))
      .join('')
    return (
      likePatternOf(`%${segment}%`).test(text.join('')) ===
      new RegExp(segment.replaceAll('_', '.'), 'u').test(text.join(''))
    )
  }
  fc.assert(fc.property(chars, fc.nat(20), fc.nat(60), fc.nat(100), agrees), { numRuns: 1_000 })
})

test.run()
