/** What Pulsar's clients see when their peer is cut off, and when a leader fails. */
import * as assert from 'uvu/assert'
import { openPulsar } from '../../../node/streams.ts'
import { PulsarConnection } from '../../../sim/workload/pulsar/connection.ts'
import { cutOff } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { leaderFirst, random, valuesIn, withGateways } from '../simulated.ts'

const test = suite('pulsar failures')
const slow = { deadlineMs: 240_000 }
const topic = 'steps'

async function producerAt(broker) {
  const connection = new PulsarConnection(broker, random, {})
  const request = { topic, producerId: 0, requestId: 0, name: 'shop', isNameChosen: false }
  assert.ok(await connection.open('producer', request, 30_000))
  return { connection, send: (number) => connection.send('shop', number, `${number}`) }
}

test(
  'no entry is stored behind an entry that has failed',
  () =>
    withGateways(
      openPulsar,
      async (tools) => {
        const { world } = tools
        const [leader, follower] = await leaderFirst(tools, topic)
        const { connection, send } = await producerAt(follower)
        // The first entries of the cut time out, and a new link opens while the next entries are still waiting.
        for (let number = 0; number < 160; number++) {
          if (number === 10) cutOff(world, follower.host)
          if (number === 140) world.network.reset(follower.host.name, leader.host.name)
          if (number === 140) cutOff(world)
          send(number)
          await world.sleep(50)
        }
        await world.sleep(15_000)
        const stored = (await valuesIn(leader, topic)).map(Number)
        assert.ok(stored.length >= 9 && connection.isClosed)
        assert.equal(stored, [...stored.keys()])
      },
      { strain: { bounds: { confirmTimeoutMs: 6_000 } } },
    ),
  slow,
)

test(
  "the entries of a producer's earlier connection are not stored after those of its next connection",
  () =>
    withGateways(openPulsar, async (tools) => {
      const { world } = tools
      const [leader, follower] = await leaderFirst(tools, topic)
      const old = await producerAt(follower)
      old.send(0)
      await world.sleep(1_000)
      cutOff(world, follower.host)
      old.send(1)
      await world.sleep(500)
      old.connection.close()
      const next = await producerAt(leader)
      for (const number of [1, 2]) next.send(number)
      await world.sleep(1_000)
      cutOff(world)
      await world.sleep(10_000)
      assert.equal(await valuesIn(leader, topic), ['0', '1', '2'])
    }),
  slow,
)

test(
  'a producer that waits in silence for a new leader stays open',
  () =>
    withGateways(openPulsar, async (tools) => {
      const { world } = tools
      const [leader, follower] = await leaderFirst(tools, topic)
      const { connection, send } = await producerAt(follower)
      send(0)
      await world.sleep(1_000)
      cutOff(world, leader.host)
      send(1)
      await world.sleep(15_000)
      assert.is(connection.isClosed, false)
      assert.equal(await valuesIn(follower, topic), ['0', '1'])
    }),
  slow,
)

test(
  'a return that is repeated at a new leader does not take the message from its next consumer',
  () =>
    withGateways(openPulsar, async (tools) => {
      const { world, until } = tools
      const [leader, ...followers] = await leaderFirst(tools, topic)
      const subscribe = async (broker, permits) => {
        const ids = []
        const connection = new PulsarConnection(broker, random, { onMessage: (id) => ids.push(id) })
        const request = { topic, subscription: 'workers', type: 1, initialPosition: 1, consumerId: 0, requestId: 0 }
        assert.ok(await connection.open('subscribe', request, 30_000))
        connection.write('flow', { consumerId: 0, permits })
        return { connection, ids }
      }
      const first = await subscribe(followers[0], 1)
      ;(await producerAt(leader)).send(0)
      await until(() => first.ids.length === 1)
      const second = await subscribe(followers[1], 10)
      world.network.setCut((from, to) => from === leader.host.name && to === followers[0].host.name)
      first.connection.write('redeliver', { consumerId: 0, ids: first.ids })
      await until(() => second.ids.length === 1)
      cutOff(world)
      leader.host.crash('killed')
      await world.sleep(20_000)
      assert.equal([second.ids.length, second.connection.isClosed], [1, false])
    }),
  slow,
)

test.run()
