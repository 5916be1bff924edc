/**
 * Groups after what Apache Kafka publishes of its consumer groups: the documentation (KD, kafka.apache.org/documentation, Design and
 * Operations) and the page of KafkaConsumer in the javadoc (KC, kafka.apache.org/37/javadoc/org/apache/kafka/clients/consumer/KafkaConsumer.html).
 * A group has no partitions here: its leader lends each record. A committed offset is the acknowledgements. One peer publishes, three consume.
 */
import * as assert from 'uvu/assert'
import { isError } from '../../../node/index.ts'
import type { SimulatedPeer, SimulatedWorld } from '../../../sim/index.ts'
import { between, type Rule, testRules } from '../../helper/rules.ts'
import { suite } from '../../helper/suite.ts'
import { ascending, type Handle, numbers, Shift, slowly } from './shift.ts'

const test = suite('kafka')

const jobs = (one: SimulatedPeer) => one.topic<number>('jobs')
const keyOf = (value: number) => `key ${value % 10}`
const keep: Handle = async () => 'kept'

const membersOf = async (shift: Shift, one: SimulatedPeer) =>
  (await shift.status(one)).members.map(({ peer }) => peer).sort()
const idsOf = (...peers: SimulatedPeer[]) => peers.map(({ id }) => id).sort()

/** The lag of the group comes to be so many, wherever one looks. */
async function lagIs(world: SimulatedWorld<4>, shift: Shift, lag: number): Promise<void> {
  for (const one of world.peers.filter(({ running }) => running))
    await world.until(async () => (await shift.status(one)).lag === lag, {
      withinMs: 10_000,
      what: `${one.name} sees a lag of ${lag}`,
    })
}

const rebalance: Rule<4>[] = [
  {
    rule: 'each record goes to exactly one member of the group, a proportional share to each',
    published:
      'KC, Consumer Groups and Topic Subscriptions: each partition to exactly one consumer, balanced between all members',
    async holds(world) {
      const shift = new Shift(world)
      const [a, b, c, d] = world.peers
      for (const one of [b, c, d]) shift.begin(one, slowly(world))
      await world.sleep(5_000)
      await jobs(a).publishMany(numbers(200))
      await shift.over(world, a, 200)
      for (const one of [b, c, d]) between(shift.of(one).length, 40, 100, `the share of ${one.name}`)
      assert.equal([await membersOf(shift, a), shift.repeated], [idsOf(b, c, d), []])
    },
  },
  {
    rule: 'when a member joins, it gets its share; consuming goes on meanwhile',
    published:
      'KC: a new consumer gets partitions of the others; KD, sticky and cooperative assignment: no more move than must',
    seed: 2,
    async holds(world) {
      const shift = new Shift(world)
      const [a, b, c, d] = world.peers
      for (const one of [b, c])
        shift.begin(one, async (record) => {
          await world.sleep(50)
          await record.ack()
        })
      await world.sleep(10_000)
      const publishing = (async () => {
        for (let i = 0; i < 200; i++) {
          await jobs(a).publish(i)
          await world.sleep(50)
        }
      })()
      shift.begin(d)
      await world.sleep(10_000)
      await publishing
      await world.until(() => shift.acked.size === 200)
      between(shift.of(d).length, 50, 80, 'the share of the new member')
      assert.equal(shift.repeated, [])
      const times = shift.handed.map(({ at }) => at)
      const gaps = times.map((at, i) => at - (times[i - 1] ?? at))
      between(Math.max(...gaps), 0, 1_000, 'the longest time in which nothing was consumed')
    },
  },
  {
    rule: 'a member that closes leaves the group at once, and nothing is consumed twice',
    published: 'KC, close(): leaves the group, whose partitions are assigned anew',
    seed: 8,
    async holds(world) {
      const shift = new Shift(world)
      const [a, b, c, d] = world.peers
      for (const one of [b, c, d])
        shift.begin(one, async (record) => {
          await world.sleep(100)
          await record.ack()
        })
      await world.sleep(10_000)
      const publishing = jobs(a).publishMany(numbers(300))
      await world.sleep(1_000)
      const begun = world.now
      await shift.group(b).drain()
      between(world.now - begun, 0, 2_000, 'draining')
      const drained = world.now
      assert.equal(await membersOf(shift, a), idsOf(c, d))
      await publishing
      await world.until(() => shift.acked.size === 300)
      assert.equal(shift.repeated, [])
      assert.ok(shift.handed.every(({ by, at }) => by !== b.name || at <= drained))
    },
  },
  {
    rule: 'a member that is silent for the session timeout is removed, and joins again when it is back',
    published: 'KC, Detecting Consumer Failures: no heartbeats for session.timeout.ms',
    seed: 3,
    async holds(world) {
      const shift = new Shift(world)
      const [a, b, c, d] = world.peers
      for (const one of [b, c, d]) shift.begin(one)
      await world.sleep(10_000)
      await b.pause()
      await world.until(async () => !(await membersOf(shift, a)).includes(b.id), { withinMs: 12_000 })
      await b.resume()
      await world.until(async () => (await membersOf(shift, a)).length === 3)
    },
  },
  {
    rule: 'after a failure, what was committed is not consumed again, and what was consumed and not committed is',
    published: 'KC, Offsets and Consumer Position: after a failure it goes on at the committed position',
    seed: 7,
    async holds(world) {
      const shift = new Shift(world)
      const [a, b, c] = world.peers
      shift.begin(b, async (record) => (record.value % 3 === 0 ? 'kept' : record.ack()), 100)
      await world.sleep(5_000)
      await jobs(a).publishMany(numbers(60))
      await world.until(() => shift.of(b).length === 60)
      await world.sleep(1_500)
      await b.crash()
      shift.begin(c)
      await world.until(() => shift.acked.size === 60)
      assert.equal(
        ascending(shift.of(c)),
        numbers(20).map(({ value }) => 3 * value),
      )
      await world.sleep(10_000)
      assert.is(shift.of(c).length, 20)
    },
  },
  {
    rule: 'a member that was removed from the group cannot commit, and the next member has a higher epoch',
    published: 'KC, CommitFailedException: a commit after the partitions were given to another member',
    seed: 10,
    async holds(world) {
      const shift = new Shift(world, { type: 'failover' })
      const [a, b, c] = world.peers
      const outcomes: string[] = []
      const slow: Handle = async (record, name) => {
        await world.sleep(500)
        await record.ack().then(
          () => outcomes.push(`${name} done`),
          (error) => {
            if (!isError(error, 'LeaseLost')) throw error
            outcomes.push(`${name} ${error.data.reason}`)
          },
        )
      }
      shift.begin(b, slow, 1)
      await world.sleep(4_000)
      shift.begin(c, slow, 1)
      await world.sleep(2_000)
      await jobs(a).publish(1)
      await world.until(() => shift.handed.length === 1)
      await b.pause()
      await world.until(() => outcomes.length === 1)
      await b.resume()
      await world.until(() => outcomes.length === 2)
      assert.equal(outcomes, [`${c.name} done`, `${b.name} expired`])
      const [first, second] = shift.handed
      assert.ok((second?.token ?? 0) > (first?.token ?? 0))
      assert.equal([first?.attempt, second?.attempt], [1, 2])
    },
  },
  {
    rule: 'members beyond the number of partitions are idle, and take over when others leave',
    published: 'KD, Design, The Consumer: no more members than partitions can work',
    async holds(world) {
      const shift = new Shift(world, { type: 'failover' })
      const [a, ...workers] = world.peers
      for (const one of workers) shift.begin(one)
      await world.sleep(10_000)
      await jobs(a).publishMany(numbers(20))
      await world.until(() => shift.acked.size === 20)
      assert.is(workers.filter((one) => shift.of(one).length > 0).length, 1)
      await workers.find((one) => shift.of(one).length > 0)?.close()
      await jobs(a).publish(20)
      await world.until(() => shift.acked.size === 21)
    },
  },
  {
    rule: 'records with one key are consumed in order; a group of its own gets all records',
    published:
      'KC: one group is like a queue, groups of their own are like publish-subscribe; KD: order within a partition',
    async holds(world) {
      const [a, b, c, d] = world.peers
      const one = new Shift(world, { type: 'key-shared' }, 'one')
      const other = new Shift(world, { type: 'key-shared' }, 'other')
      for (const worker of [b, c]) one.begin(worker)
      other.begin(d)
      await world.sleep(8_000)
      await jobs(a).publishMany(numbers(100, 0, keyOf))
      await world.until(() => one.acked.size === 100 && other.acked.size === 100)
      for (const shift of [one, other]) {
        for (let key = 0; key < 10; key++) {
          const handed = shift.handed.filter(({ value }) => value % 10 === key)
          assert.equal(
            handed.map(({ value }) => value),
            ascending(handed.map(({ value }) => value)),
          )
        }
      }
      assert.ok(one.of(b).length > 0 && one.of(c).length > 0)
    },
  },
  {
    rule: 'earliest and latest are for a group without a position: one that has a position goes on from there',
    published: 'KC, auto.offset.reset: what to do when there is no initial offset; once there is one, it counts',
    seed: 20,
    async holds(world) {
      const [a, b, c] = world.peers
      await jobs(a).publishMany(numbers(10))
      const latest = new Shift(world, { from: 'latest' })
      latest.begin(b)
      await world.sleep(3_000)
      await jobs(c).publish(77)
      await world.until(() => latest.acked.size === 1)
      const late = new Shift(world, { from: 'earliest' })
      late.begin(c)
      await world.sleep(10_000)
      assert.equal([...latest.acked], [77])
      assert.is(late.handed.length, 0)
      assert.is((await latest.status(a)).lag, 0)
      await latest.group(b).drain()
      await late.group(c).drain()
      await jobs(a).publish(78)
      const again = new Shift(world, { from: 'latest' })
      again.begin(world.peers[3])
      await world.until(() => again.acked.size === 1)
      assert.equal([...again.acked], [78], 'published while nobody consumed')
    },
  },
]

const lag: Rule<4>[] = [
  {
    rule: 'the lag is what is in the log and not committed, consumed or not; whoever describes the group sees it',
    published: 'KD, Operations, Managing Consumer Groups: LAG is LOG-END-OFFSET less CURRENT-OFFSET, the committed one',
    async holds(world) {
      const shift = new Shift(world, { leaseMs: 60_000 })
      const [a, b] = world.peers
      const held: (() => Promise<void>)[] = []
      shift.begin(
        b,
        async (record) => {
          if (record.value < 5) return record.ack()
          held.push(() => record.ack())
          return 'kept'
        },
        10,
      )
      await world.sleep(5_000)
      await lagIs(world, shift, 0)
      await jobs(a).publishMany(numbers(25))
      await world.until(() => shift.acked.size === 5 && held.length === 10)
      await lagIs(world, shift, 20)
      for (const ack of held.splice(0, 4)) await ack()
      await lagIs(world, shift, 16)
      while (held.length > 0 || shift.handed.length < 25) {
        for (const ack of held.splice(0)) await ack()
        await world.sleep(200)
      }
      await lagIs(world, shift, 0)
    },
  },
  {
    rule: 'the lag of a group of which no member is active goes on growing, and is worked off when one comes back',
    published: 'KD, Operations, Managing Consumer Groups: a group without active members is described with its lag',
    seed: 2,
    async holds(world) {
      const shift = new Shift(world)
      const [a, b, c] = world.peers
      shift.begin(b)
      await jobs(a).publishMany(numbers(10))
      await world.until(() => shift.acked.size === 10)
      await shift.group(b).drain()
      await b.close()
      await jobs(a).publishMany(numbers(15, 10))
      await lagIs(world, shift, 15)
      await jobs(a).publishMany(numbers(5, 25))
      await lagIs(world, shift, 20)
      assert.equal((await shift.status(a)).members, [])
      shift.begin(c)
      await world.until(() => shift.acked.size === 30)
      await lagIs(world, shift, 0)
      assert.equal(shift.repeated, [])
    },
  },
  {
    rule: 'any machine can list the groups and describe one: its members and its lag',
    published: 'KD, Operations: kafka-consumer-groups.sh --list, --describe --members --verbose, --state',
    async holds(world) {
      const shift = new Shift(world)
      const [a, b, c, d] = world.peers
      for (const one of [b, c]) shift.begin(one, keep, 1)
      await world.sleep(10_000)
      await jobs(a).publishMany(numbers(12))
      for (const one of [a, d])
        await world.until(
          async () => {
            const [group, ...others] = await one.groups('jobs')
            if (group?.lag !== 12 || others.length > 0) return false
            assert.equal([group.name, group.topic], ['work', 'jobs'])
            return group.members.length === 2 && group.members.every(({ inFlight }) => inFlight === 1)
          },
          { withinMs: 20_000, what: `${one.name} describes the group` },
        )
    },
  },
]

testRules(test, 4, [...rebalance, ...lag])
test.run()
