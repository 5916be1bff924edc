/** What a group delivers after a seek. */
import * as assert from 'uvu/assert'
import type { GroupPosition } from '../../../node/base/types/group.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { type Handle, numbers, Shift, upTo } from './shift.ts'

const test = suite('seek')

const topicOf = (one: SimulatedPeer) => one.topic<number>('jobs')
const sorted = (values: Iterable<number>) => [...values].sort((x, y) => x - y)

test('a consumer can still acknowledge what it had before a seek, and nothing counts as done by that', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const shift = new Shift(world, { type: 'failover' })
    const held = Promise.withResolvers<void>()
    shift.begin(a, (record) => (record.value === 12 ? held.promise.then(() => record.ack()) : record.ack()), 1)
    await topicOf(a).publishMany(numbers(16))
    await world.until(() => shift.handed.length === 13)
    await shift.group(a).seek('earliest')
    held.resolve()
    await shift.over(world, a, 16)
    assert.equal(shift.of(a), [...upTo(13), ...upTo(16)])
    assert.ok(shift.handed.every(({ acked, attempt }) => acked && attempt === 1))
  }))

test('if a member is asked for several seeks at once, the last one wins', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const group = topicOf(a).group('work')
    await topicOf(a).publishMany(numbers(5))
    await world.sleep(61_000)
    const lagAfter = async (...to: GroupPosition[]) => {
      await Promise.all(to.map((position) => group.seek(position)))
      return (await group.status()).lag
    }
    const later = new Date(Date.now() - 1_000)
    assert.is(await lagAfter(later, 'earliest'), 5)
    assert.is(await lagAfter('earliest', later), 0)
    assert.is(await lagAfter(later, 'earliest', 'latest', 'earliest'), 5)
  }))

test('the position of a seek is checked', () =>
  simulate({ peers: 1 }, async ({ peers: [a] }) => {
    const group = topicOf(a).group('work')
    for (const wrong of ['yesterday', 7, new Date(Number.NaN), undefined])
      assert.is((await refusal(group.seek(wrong as GroupPosition))).code, 'InvalidOption')
    assert.throws(() => topicOf(a).group('other', { from: new Date(Number.NaN) }), /from/)
  }))

test('after a seek to the earliest record, everything is handed out once more', () =>
  simulate({ peers: 4 }, async (world) => {
    const shift = new Shift(world)
    const [a, ...workers] = world.peers
    for (const one of workers) shift.begin(one)
    await topicOf(a).publishMany(numbers(100))
    await shift.over(world, a, 100)
    await shift.group(a).seek('earliest')
    assert.ok((await shift.status(a)).lag > 0)
    await world.until(async () => shift.handed.length === 200 && (await shift.status(a)).lag === 0)
    await world.sleep(10_000)
    assert.equal(sorted(shift.handed.map(({ value }) => value)), sorted([...upTo(100), ...upTo(100)]))
  }))

test('a seek to the latest leaves out all records that are there, and one to a date those published before', () =>
  simulate({ peers: 4, seed: 2 }, async (world) => {
    const shift = new Shift(world)
    const [a, b, c, d] = world.peers
    await topicOf(a).publishMany(numbers(30))
    await world.sleep(5_000)
    const between = new Date(Date.now())
    await world.sleep(5_000)
    await topicOf(d).publishMany(numbers(20, 30))
    const slowly: Handle = async (record) => {
      await world.sleep(500)
      await record.ack()
    }
    for (const one of [b, c]) shift.begin(one, slowly, 1)
    await world.until(() => shift.handed.length >= 6)
    await shift.group(c).seek('latest')
    const before = shift.handed.length
    await topicOf(a).publish(99)
    await world.until(() => shift.acked.has(99))
    await world.sleep(10_000)
    assert.ok(shift.handed.length <= before + 3, 'but what they had, or were about to get')
    assert.is((await shift.status(a)).lag, 0)
    const sought = shift.handed.length
    await shift.group(d).seek(between)
    await world.until(async () => (await shift.status(d)).lag === 0)
    await world.sleep(2_000)
    assert.equal(sorted(shift.handed.slice(sought).map(({ value }) => value)), [...upTo(20, 30), 99])
  }))

test('a new group can start at a date', () =>
  simulate({ peers: 3, seed: 3 }, async (world) => {
    const [a, b, c] = world.peers
    await topicOf(a).publishMany(numbers(10))
    await world.sleep(5_000)
    const shift = new Shift(world, { from: new Date(Date.now()) })
    await world.sleep(5_000)
    await topicOf(b).publishMany(numbers(10, 10))
    shift.begin(c)
    await world.until(() => shift.acked.size === 10)
    await world.sleep(3_000)
    assert.equal(sorted(shift.of(c)), upTo(10, 10))
    assert.is((await shift.status(a)).lag, 0)
    const [group] = await b.groups('jobs')
    assert.is(group?.lag, 0)
  }))

test('members that take over or return after a seek go on from there', () =>
  simulate({ peers: 4, seed: 4 }, async (world) => {
    const shift = new Shift(world, { type: 'key-shared' })
    const [a, b, c, d] = world.peers
    for (const one of [b, c]) shift.begin(one)
    await topicOf(a).publishMany(numbers(60, 0, (value) => `key ${value % 10}`))
    await shift.over(world, a, 60)
    await shift.group(b).seek('earliest')
    await world.until(() => shift.handed.length >= 80)
    await b.crash()
    await world.until(async () => (await shift.status(a)).lag === 0)
    const again = shift.handed.slice(60)
    assert.equal(sorted(new Set(again.map(({ value }) => value))), upTo(60))
    // Acknowledgements of `b` that no other member had heard.
    assert.ok(again.length <= 70, `${again.length} for 60`)
    const all = shift.handed.length
    shift.begin(d)
    await b.restart()
    await c.crash('power')
    await world.sleep(15_000)
    await c.restart()
    await world.sleep(15_000)
    assert.is(shift.handed.length, all)
    for (const one of [a, b, c, d]) assert.is((await shift.status(one)).lag, 0)
    await topicOf(a).publishMany(numbers(20, 60, (value) => `key ${value % 10}`))
    await shift.over(world, a, 80)
    assert.is(shift.handed.length, all + 20)
  }))

test('a member that was paused during a seek changes nothing that was done since', () =>
  simulate({ peers: 4, seed: 8 }, async (world) => {
    const shift = new Shift(world)
    const [a, b, c, d] = world.peers
    const woken = Promise.withResolvers<void>()
    shift.begin(b, async (record) => {
      if (record.value >= 40) await woken.promise
      await record.ack()
    })
    shift.begin(c)
    await topicOf(a).publishMany(numbers(40))
    await shift.over(world, a, 40)
    await topicOf(a).publishMany(numbers(40, 40))
    await world.until(() => shift.of(b).some((value) => value >= 40))
    await b.pause()
    await world.sleep(500)
    await world.until(async () => shift.acked.size === 80)
    const sought = shift.handed.length
    await shift.group(d).seek('earliest')
    await world.until(async () => (await shift.status(d)).lag === 0)
    await b.resume()
    woken.resolve()
    await world.sleep(15_000)
    assert.equal(sorted(shift.handed.slice(sought).map(({ value }) => value)), upTo(80))
    for (const one of world.peers) assert.is((await shift.status(one)).lag, 0)
    await topicOf(a).publishMany(numbers(20, 80))
    await shift.over(world, a, 100)
    assert.ok(
      shift.of(b).some((value) => value >= 80),
      'and takes part again',
    )
  }))

test('a seek and the progress after it last when all members were gone', () =>
  simulate({ peers: 3, seed: 5 }, async (world) => {
    const shift = new Shift(world)
    const [a, b, c] = world.peers
    await topicOf(a).publishMany(numbers(20))
    shift.begin(b)
    await shift.over(world, b, 20)
    await shift.group(c).seek('latest')
    await topicOf(a).publishMany(numbers(5, 20))
    await shift.over(world, b, 25)
    await shift.group(c).seek('earliest')
    await world.until(() => shift.handed.length >= 30)
    for (const one of [a, b, c]) await one.crash()
    await world.sleep(20_000)
    for (const one of [a, c]) await one.restart()
    shift.begin(c)
    await world.until(async () => (await shift.status(c)).lag === 0)
    assert.equal(sorted(new Set(shift.handed.slice(25).map(({ value }) => value))), upTo(25))
    assert.ok(shift.handed.length <= 60, `${shift.handed.length}`)
  }))

test('a seek without a majority fails, and moves nothing', () =>
  simulate({ peers: 3, seed: 7 }, async (world) => {
    const shift = new Shift(world)
    const [a, b] = world.peers
    for (const one of world.peers) shift.begin(one)
    await topicOf(a).publishMany(numbers(40))
    await shift.over(world, a, 40)
    await world.partition([a])
    await world.sleep(10_000)
    assert.is((await refusal(shift.group(a).seek('earliest'))).code, 'NoMajority')
    await world.heal()
    await world.sleep(10_000)
    assert.is(shift.handed.length, 40)
    await shift.group(b).seek('earliest')
    await world.until(() => shift.handed.length === 80)
  }))

test.run()
