/** ActiveMQ's options, which OpenWire, STOMP and AMQP 1.0 share. */
import * as assert from 'uvu/assert'
import { consumerOptions, messageProperties } from '../../../node/gateway/jms/options.ts'
import { testEffects } from '../../helper/effects.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { StompClient, serverOf } from './client.ts'

const test = suite('gateway')
const prepare = async ({ use }) => ({ use, server: await serverOf(use) })

const probe =
  (kind, observe) =>
  async (given, { use, server, name }) => {
    const [client, destination] = [await StompClient.to(use, server), `/${kind}/${name}`]
    const prefixed = Object.fromEntries(Object.entries(given).map(([option, value]) => [`activemq.${option}`, value]))
    const send = (text, more) => client.ask('SEND', { destination, ...more }, text)
    const subscribe = (id, more) => client.ask('SUBSCRIBE', { destination, id, ...more })
    const firstBeforeMark = async () => {
      await (await StompClient.to(use, server)).ask('SEND', { destination, mark: 'yes' }, 'mark')
      return (await client.next()).text
    }
    return observe({ client, given, prefixed, send, subscribe, firstBeforeMark, name, peer: server.peer })
  }

const filters = probe('topic', async ({ prefixed, send, subscribe, firstBeforeMark }) => {
  await subscribe('a', prefixed)
  await send('own')
  return firstBeforeMark()
})
const shareOfSecond = probe('temp-queue', async ({ client, prefixed, send, subscribe }) => {
  await subscribe('first')
  await subscribe('second', { ack: 'client', ...prefixed })
  for (const text of 'abcd') await send(text)
  return (await client.messages(4)).filter(({ headers }) => headers.subscription === 'second').length
})
const retains = (pick) =>
  probe('topic', async ({ send, subscribe, firstBeforeMark, ...tools }) => {
    const [sent, subscribed] = pick(tools)
    await send('old', sent)
    await subscribe('a', subscribed)
    return firstBeforeMark()
  })

testEffects(test, consumerOptions, prepare, {
  selector: ["mark = 'yes'", filters, 'mark', 'own'],
  noLocal: [true, filters, 'mark', 'own'],
  exclusive: [true, shareOfSecond, 4, 2],
  priority: [5, shareOfSecond, 4, 2],
  prefetchSize: [1, shareOfSecond, 1, 2],
  retroactive: [true, retains(({ prefixed }) => [{ 'ActiveMQ.Retain': true }, prefixed]), 'old', 'mark'],
})

const waits = probe('topic', async ({ given, send, subscribe, firstBeforeMark }) => {
  await subscribe('a')
  await send('now', given)
  return firstBeforeMark()
})
const repeats = (base) =>
  probe('topic', async ({ client, given, send, subscribe }) => {
    await subscribe('a')
    await send('again', { ...base, ...given })
    await client.next()
    await send('mark', { AMQ_SCHEDULED_DELAY: 1_000 })
    return (await client.next()).text
  })

testEffects(test, messageProperties, prepare, {
  AMQ_SCHEDULED_DELAY: [600_000, waits, 'mark', 'now'],
  AMQ_SCHEDULED_CRON: ['0 0 29 2 *', waits, 'mark', 'now'],
  AMQ_SCHEDULED_REPEAT: [1, repeats({}), 'again', 'mark'],
  AMQ_SCHEDULED_PERIOD: [600_000, repeats({ AMQ_SCHEDULED_REPEAT: 1 }), 'mark', 'again'],
  'ActiveMQ.Retain': [true, retains(({ given }) => [given, { 'activemq.retroactive': true }]), 'old', 'mark'],
  JMSXGroupID: [
    'g',
    probe('queue', async ({ client, given, send, subscribe, firstBeforeMark }) => {
      await subscribe('first', { ack: 'client', 'activemq.prefetchSize': 1 })
      await send('one', given)
      await client.next()
      await subscribe('second')
      await send('two', given)
      return firstBeforeMark()
    }),
    'mark',
    'two',
  ],
})

test('a strict peer refuses unmet options, and its queues deliver by priority only on request', async ({ use }) => {
  for (const strict of [false, true]) {
    const server = await serverOf(use, { peer: await peerOf(use, { strict }) })
    const [client, destination] = [await StompClient.to(use, server), '/queue/jobs']
    for (const [command, headers, isUnmet] of [
      ['SEND', { JMSXGroupSeq: -1 }],
      ['SUBSCRIBE', { id: 'a', transformation: 'jms-map-json' }, true],
      ['SUBSCRIBE', { id: 'b', 'activemq.maximumPendingMessageLimit': 9 }],
    ]) {
      const answer = await (await StompClient.to(use, server)).answerTo(command, {
        destination: '/queue/other',
        ...headers,
      })
      assert.is(answer.command, strict && isUnmet ? 'ERROR' : 'RECEIPT')
    }
    assert.is((await server.peer.status()).troubles.length, strict ? 0 : 1)
    const order = async () => {
      for (const priority of '19') await client.ask('SEND', { destination, priority }, priority)
      await client.ask('SUBSCRIBE', { destination, id: 'c' })
      return client.texts(2).finally(() => client.ask('UNSUBSCRIBE', { id: 'c' }))
    }
    assert.equal(await order(), strict ? ['1', '9'] : ['9', '1'])
    await server.peer.queue('jobs').configure({ ignorePriority: !strict })
    assert.equal(await order(), strict ? ['9', '1'] : ['1', '9'])
  }
})

test.run()
