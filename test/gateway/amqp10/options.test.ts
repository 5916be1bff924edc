/** Each option of a link or a delivery has its effect, or is reported or refused. */
import rhea from 'rhea'
import * as assert from 'uvu/assert'
import { deliveryOptions, linkOptions } from '../../../node/gateway/amqp10/options.ts'
import { testEffects } from '../../helper/effects.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { endpointOf } from '../amqp091/endpoint.ts'
import { conditionOf, connectTo, eventOf, inboxOf, senderOf } from './client.ts'

const test = suite('amqp10')
const prepare = async ({ use }) => ({ use, ...(await endpointOf(use)) })

const probe =
  (observe) =>
  async (given, { use, server, name }) => {
    const connection = await connectTo(use, server)
    const sender = await senderOf(connection)
    const send = (body, to = name) => sender({ to, body, application_properties: { body } })
    const open = (source, more) => inboxOf(connection, { source: { address: name, ...source }, ...more })
    const detach = ({ link }) => link.detach() ?? eventOf(link, 'receiver_close')
    return observe({ given, name, send, open, detach })
  }

/** Lets a link receive one message, and returns the first message that the next link gets. */
const nextAfter = (receive) =>
  probe(async ({ send, open, detach, ...tools }) => {
    await send('first')
    await detach(await receive({ open, ...tools }))
    await send('second')
    const { body, delivery_count } = (await (await open()).next()).message
    return `${body} ${delivery_count ?? 0}`
  })
const receiving =
  (optionsOf, settle = () => {}) =>
  async ({ given, open }) => {
    const { source, ...more } = optionsOf(given)
    const inbox = await open(source, { autoaccept: false, ...more })
    settle((await inbox.next()).delivery, given)
    return inbox
  }

testEffects(test, linkOptions, prepare, {
  senderSettleMode: [
    1,
    nextAfter(receiving(({ senderSettleMode }) => ({ snd_settle_mode: senderSettleMode }))),
    'second 0',
    'first 0',
  ],
  defaultOutcome: [
    rhea.message.accepted().described(),
    nextAfter(
      receiving(
        ({ defaultOutcome }) => ({ source: { default_outcome: defaultOutcome } }),
        (delivery) => delivery.update(true),
      ),
    ),
    'second 0',
    'first 1',
  ],
  distributionMode: [
    'copy',
    nextAfter(
      receiving(
        ({ distributionMode }) => ({ source: { distribution_mode: distributionMode } }),
        (delivery) => delivery.accept(),
      ),
    ),
    'first 0',
    'second 0',
  ],
  maxMessageSize: [
    100,
    probe(async ({ given, send, open }) => {
      const { link, arrived } = await open({}, { max_message_size: given.maxMessageSize })
      await send('a'.repeat(100))
      await until(() => arrived.length > 0 || link.error)
      return conditionOf(link)
    }),
    'amqp:link:message-size-exceeded',
    undefined,
  ],
  durable: [
    2,
    probe(async ({ given, name, send, open, detach }) => {
      const address = `topic://${name}`
      await detach(await open({ address, ...given }, { name }))
      await send('while away', address)
      const inbox = await open({ address, ...given }, { name })
      await send('later', address)
      return (await inbox.next()).message.body
    }),
    'while away',
    'later',
  ],
  dynamic: [
    true,
    probe(async ({ given, name, open }) => (await open(given)).link.source.address === name),
    false,
    true,
  ],
  filter: [
    rhea.filter.selector("body = 'b'"),
    probe(async ({ given, send, open }) => {
      for (const body of 'ab') await send(body)
      return (await (await open(given)).next()).message.body
    }),
    'b',
    'a',
  ],
  capabilities: [
    ['topic'],
    probe(async ({ given, name, send, open }) => {
      await send('queue')
      const inbox = await open(given)
      await send('topic', `topic://${name}`)
      return (await inbox.next()).message.body
    }),
    'topic',
    'queue',
  ],
})

const modified = nextAfter(
  receiving(
    () => ({ credit_window: 1 }),
    (delivery, given) =>
      delivery.modified({ delivery_failed: given.deliveryFailed, undeliverable_here: given.undeliverableHere }),
  ),
)

testEffects(test, deliveryOptions, prepare, {
  deliveryFailed: [true, modified, 'first 1', 'first 0'],
  undeliverableHere: [true, modified, 'second 0', 'first 0'],
  drain: [
    true,
    probe(async ({ given, send, open }) => {
      const inbox = await open({}, { credit_window: 0 })
      await send('a')
      inbox.link.add_credit(5)
      if (given.drain) await (inbox.link.drain_credit() ?? eventOf(inbox.link, 'receiver_drained'))
      await inbox.next()
      return inbox.link.credit
    }),
    0,
    4,
  ],
})

test('a peer reports the options that it cannot meet, and a strict peer refuses them', async ({ use }) => {
  for (const strict of [false, true]) {
    const { peer, server } = await endpointOf(use, await peerOf(use, { strict }))
    const connection = await connectTo(use, server)
    const { link } = await inboxOf(connection, { source: { address: 'topic://news', durable: 2, timeout: 60 } })
    await (await senderOf(connection, 'jobs'))({ body: 'a' })
    const { delivery } = await (await inboxOf(connection, { source: 'jobs', autoaccept: false })).next()
    delivery.modified({ message_annotations: { reason: 'busy' } })
    await until(async () => connection.error || (await peer.status()).troubles.length === 2)
    const refusal = strict ? 'amqp:not-implemented' : undefined
    assert.equal([conditionOf(link), conditionOf(connection)], [refusal, refusal])
  }
})

test.run()
