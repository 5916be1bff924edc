import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { Departures } from '../../../node/gateway/kafka/departures.ts'
import { codes } from '../../../node/gateway/kafka/errors.ts'
import { encodeBlock, openKafka } from '../../../node/streams.ts'
import { Connection } from '../../../sim/workload/kafka/connection.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { leaderFirst, random, withGateways } from '../simulated.ts'

const test = suite('gateway')
const endpointOf = (peer: string, address: string, isRunning: boolean) => ({ peer: peer as PeerId, address, isRunning })

test('a Kafka broker stays listed for a while after it was last running, even if no client asked meanwhile', () => {
  const [clock, other] = [handClock(), endpointOf('other', 'other:9092', true)]
  const departures = new Departures(() => [other], clock)
  assert.equal(departures.recent(), [])
  clock.pass(10 * limits.kafkaDepartedMs)
  other.isRunning = false
  clock.pass(limits.kafkaDepartedMs - 1)
  assert.equal(departures.recent(), [other])
  clock.pass(1)
  assert.equal(departures.recent(), [])
  departures.close()
  assert.is(clock.timers, 0)
})

test('a peer that has just started lists the Kafka brokers that it has not met yet, unless they were replaced', () => {
  const [clock, unmet] = [handClock(), endpointOf('unmet', 'one:9092', false)]
  const all = [unmet, endpointOf('replaced', 'two:9092', false), endpointOf('replacement', 'two:9092', true)]
  const departures = new Departures(() => all, clock)
  assert.equal(departures.recent(), [unmet])
  clock.pass(limits.kafkaDepartedMs)
  assert.equal(departures.recent(), [])
})

test(
  'a peer that is cut off closes its connections, long before the clients give up',
  () =>
    withGateways(openKafka, async (tools) => {
      const { world, brokers } = tools
      for (const { host, cluster } of brokers) await on(host, () => cluster.advertise(`${host.name}:9092`))
      const [alone] = await leaderFirst(tools, 'orders')
      const [waiting, idle] = [new Connection(alone, random), new Connection(alone, random)]
      for (const each of [waiting, idle]) await each.call(['metadata', 9], { topics: null }, 30_000)
      cutOff(world, alone.host)
      const record = { offset: 0, time: Date.now(), key: null, value: Buffer.from('a'), headers: [] }
      const partitionData = [{ index: 0, records: encodeBlock([record], { first: 0, next: 1 }) }]
      const request = {
        transactionalId: null,
        acks: -1,
        timeoutMs: 30_000,
        topicData: [{ name: 'orders', partitionData }],
      }
      const producing = waiting.call(['produce', 9], request, 60_000)
      await world.sleep(15_000)
      assert.equal([waiting.isClosed, idle.isClosed, await producing], [true, true, undefined])
    }),
  { deadlineMs: 240_000 },
)

test(
  'a broker stays listed while only another peer hears it',
  () =>
    withGateways(openKafka, async (tools) => {
      const { world, brokers } = tools
      for (const { host, cluster } of brokers) await on(host, () => cluster.advertise(`${host.name}:9092`))
      const [a, , c] = await leaderFirst(tools, 'orders')
      const ends = [a.host.name, c.host.name]
      world.network.setCut((from, to) => ends.includes(from) && ends.includes(to))
      await world.sleep(limits.kafkaDepartedMs + 15_000)
      const { brokers: listed } = await new Connection(a, random).call(['metadata', 9], { topics: null }, 30_000)
      assert.is(listed.length, 3)
    }),
  { deadlineMs: 240_000 },
)

test(
  'a partition that has lost two of its replicas has no leader, and the other partitions still work',
  () =>
    withMesh(5, async ({ world, hosts }) => {
      const { listener } = await on(hosts[0], (peer) => openKafka({ peer }))
      const log = (act) => on(hosts[0], (peer) => act(peer.log('orders', { partitions: 20 })))
      await log((orders) => orders.create())
      await world.sleep(5_000)
      const { state } = await log((orders) => orders.status())
      const isFirst = ({ peer }) => peer === hosts[0].peer.id
      const offline = state.findIndex(({ voters }) => voters.some(isFirst))
      const dead = state[offline].voters.filter((voter) => !isFirst(voter)).map(({ peer }) => peer)
      const losses = state.map(({ voters }) => voters.filter(({ peer }) => dead.includes(peer)).length)
      for (const host of hosts.filter(({ peer }) => dead.includes(peer.id))) host.crash('killed')
      await world.sleep(20_000)
      const broker = { host: hosts[0], isUp: () => true, accept: (stream) => listener.accept(stream) }
      const connection = new Connection(broker, random)
      const { topics } = await connection.call(['metadata', 9], { topics: null }, 30_000)
      const { leaderId, errorCode } = topics[0].partitions[offline]
      assert.equal([leaderId, errorCode], [-1, codes.LEADER_NOT_AVAILABLE])
      const record = { offset: 0, time: Date.now(), key: null, value: Buffer.from('a'), headers: [] }
      const records = encodeBlock([record], { first: 0, next: 1 })
      const partitionData = [offline, losses.indexOf(1)].map((index) => ({ index, records }))
      const request = {
        transactionalId: null,
        acks: -1,
        timeoutMs: 30_000,
        topicData: [{ name: 'orders', partitionData }],
      }
      const { partitionResponses } = (await connection.call(['produce', 9], request, 60_000)).responses[0]
      assert.equal(
        partitionResponses.map((response) => response.errorCode),
        [codes.NOT_LEADER_OR_FOLLOWER, 0],
      )
    }),
  { deadlineMs: 240_000 },
)

test.run()
