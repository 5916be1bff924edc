/** How a group's leader follows the topic. Faults hit each peer in turn, so that they also hit the leader. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { simulate } from '../../../sim/index.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { ascending, numbers, Shift, slowly, upTo } from './shift.ts'

const test = suite('feeder')
const slow = { deadlineMs: 90_000 }

const jobs = (peer) => peer.topic('jobs')
const storedBy = async (peer) => (await peer.status()).bytes.stored

test('a backlog that is larger than the window is counted and worked off in order', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const count = 4 * limits.groupAheadRecords
    const shift = new Shift(world, { type: 'failover' })
    for (let from = 0; from < count; from += 500) await jobs(a).publishMany(numbers(500, from))
    assert.is((await shift.status(a)).lag, count)
    shift.begin(a, async (record) => void record.ack(), 500)
    await shift.over(world, a, count)
    assert.equal(shift.of(a), upTo(count))
  }))

test(
  'each new leader goes on with the attempts, delays and acknowledgements of the last',
  () =>
    simulate({ peers: [{}, {}, {}, { role: 'guest' }] }, async (world) => {
      const [guest, ...members] = [world.peers[3], ...world.peers.slice(0, 3)]
      const shift = new Shift(world, { maxReceives: 0 })
      const refuse = (record) => record.nack({ delayMs: 40_000 }).then(() => 'kept')
      shift.begin(guest, (record) =>
        record.value % 10 === 0 && record.attempt === 1 ? refuse(record) : slowly(world)(record),
      )
      for (const [round, member] of members.entries()) {
        await jobs(member).publishMany(numbers(50, 50 * round))
        await world.sleep(2_000)
        await member.crash('power')
        await world.sleep(5_000)
        await member.restart()
        await world.sleep(3_000)
      }
      await shift.over(world, guest, 150)
      assert.equal(
        ascending(shift.repeated),
        upTo(15).map((value) => 10 * value),
      )
      for (const value of shift.repeated) {
        const [first, second] = shift.handed.filter((each) => each.value === value)
        assert.ok(second.attempt === 2 && second.token > first.token && second.at - first.at >= 40_000, String(value))
      }
    }),
  slow,
)

test('a record that is damaged on one peer is delivered from another copy', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a] = world.peers
    for (const value of upTo(20)) await jobs(a).publish(value, { confirm: 2 })
    for (const [round, peer] of world.peers.entries()) {
      await peer.crash()
      while (!(await peer.corrupt()).file.startsWith('topics/jobs/'));
      await peer.restart()
      const shift = new Shift(world, {}, `group-${round}`)
      shift.begin(peer)
      await shift.over(world, peer, 20)
      await world.sleep(10_000)
    }
  }))

test('an idle group writes nothing, and delivers the next record at once', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    const shift = new Shift(world)
    shift.begin(b)
    await jobs(a).publish(0)
    await world.sleep(30_000)
    const stored = await storedBy(b)
    await world.sleep(120_000)
    assert.is(await storedBy(b), stored)
    await jobs(a).publish(1)
    await world.until(() => shift.acked.size === 2, { withinMs: 200 })
  }))

test(
  "a group's log does not grow with the records that have passed",
  () =>
    simulate({ peers: 1 }, async (world) => {
      // The simulation restores the limits when it ends.
      Object.assign(limits, { groupTrimChanges: 100, segmentBytesMin: 4_096, segmentBytesMax: 16_384 })
      const [a] = world.peers
      const shift = new Shift(world)
      shift.begin(a)
      for (const value of upTo(1_000)) await Promise.all([jobs(a).publish(value), world.sleep(50)])
      await world.sleep(10_000)
      const [{ bytes }] = await a.topics()
      assert.ok((await storedBy(a)) - bytes < 100_000, `${(await storedBy(a)) - bytes} bytes`)
      await a.restart()
      await jobs(a).publish(1_000)
      await shift.over(world, a, 1_001)
      assert.equal(shift.repeated, [])
    }),
  slow,
)

test('a consumer that hangs keeps only its own record from the others, and takes part again when it asks', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    const shift = new Shift(world, { leaseMs: 8_000 })
    await jobs(a).publishMany(numbers(30))
    const hanging = shift.group(a).consume({ concurrency: 20 })[Symbol.asyncIterator]()
    await (await hanging.next()).value.ack()
    const { value: record } = await hanging.next()
    shift.begin(b)
    await world.until(() => shift.acked.size === 28, { withinMs: 6_000 })
    await world.until(() => shift.acked.size === 29, { withinMs: 8_000 })
    assert.is(await codeOf(record.ack()), 'LeaseLost')
    const next = hanging.next()
    await jobs(a).publishMany(numbers(10, 100))
    assert.ok((await next).value.value >= 100)
  }))

test('a listener hears who joins and leaves, and nothing of what happened before', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const shift = new Shift(world)
    const heard = []
    shift.begin(a)
    await world.sleep(20_000)
    b.run(async (peer) => {
      for await (const { type, peer: id } of shift.group(peer).events()) heard.push([type, id])
    })
    await world.sleep(1_000)
    shift.begin(c)
    await world.sleep(1_000)
    await shift.group(c).drain()
    await world.sleep(1_000)
    assert.equal(heard, [
      ['joined', c.id],
      ['left', c.id],
    ])
  }))

test('a deleted group ends its consumers and leaves the topic, and its name starts a new group', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    const seen = []
    const consume = async () => {
      for await (const record of jobs(b).group('work', { from: 'earliest', maxReceives: 9 }).consume()) {
        await record.ack()
        seen.push(record.value)
      }
    }
    await jobs(a).publishMany(numbers(5))
    const ended = codeOf(consume())
    await world.until(() => seen.length === 5)
    await jobs(a).group('work').delete()
    assert.equal([await ended, await b.groups('jobs')], ['GroupDeleted', []])
    const { lag, settings } = await jobs(a).group('work', { type: 'failover', from: 'earliest' }).status()
    assert.equal([lag, settings.type, settings.maxReceives], [5, 'failover', 5])
  }))

test('a new group skips nothing that is published while it is being created', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    await jobs(a).publish(-1)
    await world.sleep(3_000)
    const shift = new Shift(world, { from: 'latest' })
    shift.begin(b)
    await world.sleep(100)
    for (const value of upTo(30)) await jobs(world.peers[value % 3]).publish(value)
    await shift.over(world, a, 30)
    assert.equal(ascending(shift.of(b)), upTo(30))
  }))

test.run()
