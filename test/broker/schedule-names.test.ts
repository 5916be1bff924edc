/** A schedule with a name exists once, and is due at the times of its zone. */

import * as assert from 'uvu/assert'
import { firstOccurrence, nextOccurrence } from '../../node/broker/scheduled.ts'
import { applyDefinitions, definitionsOf } from '../../node/index.ts'
import { simulate } from '../../sim/index.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('schedule names')
const minuteMs = 60_000
const sentTo = async (peer) => (await peer.queue('reports').browse()).map(({ value }) => value)
const report = (value, more = {}) => ({ queue: 'reports', value, ...more })
const every = (minutes, more = {}) => ({ name: 'report', periodMs: minutes * minuteMs, repeat: -1, ...more })
const inCluster = (peers, run) => simulate({ peers, limitMs: 600 * minuteMs }, (world) => run(world, ...world.peers))

test('services that add the same schedule at each start get one series', () =>
  inCluster(3, async (world, a) => {
    const addAll = () => Promise.all(world.peers.map((peer) => peer.schedules.add(report('same'), every(10))))
    const ids = await addAll()
    await world.sleep(7 * minuteMs)
    ids.push(...(await addAll()))
    await world.sleep(5 * minuteMs)
    assert.is(new Set(ids).size, 1)
    assert.equal(await sentTo(a), ['same', 'same'])
    assert.is((await a.schedules.list()).length, 1)
  }))

test('the dedupId of a repeating message is its name', () =>
  inCluster(1, async (world, a) => {
    for (const pause of [1, 6, 1]) {
      await a.schedules.add(report(1, { dedupId: 'daily' }), { cron: '0 0 1 1 *' })
      await world.sleep(pause * minuteMs)
    }
    assert.equal(
      (await a.schedules.list()).map(({ name }) => name),
      ['daily'],
    )
  }))

test('another definition replaces the schedule, and a cancelled name can be used again at once', () =>
  inCluster(3, async (world, a, b, c) => {
    for (const [peer, value] of [
      [a, 'old'],
      [b, 'new'],
      [c, 'old'],
    ]) {
      await peer.schedules.add(report(value), every(1))
      await world.sleep(1.5 * minuteMs)
    }
    assert.ok(await b.schedules.cancel('report'))
    assert.equal(await a.schedules.list(), [])
    await a.schedules.add(report('old'), every(1))
    await world.sleep(minuteMs / 2)
    assert.equal(await sentTo(a), ['old', 'old', 'new', 'new', 'old', 'old', 'old'])
  }))

test('of different definitions that are added at the same time, one stays', () =>
  inCluster(3, async (world, a) => {
    await Promise.all(world.peers.map((peer, n) => peer.schedules.add(report(n), every(1))))
    await world.sleep(10_000)
    await a.queue('reports').purge()
    await world.sleep(3 * minuteMs)
    const sent = await sentTo(a)
    assert.equal(sent, Array(3).fill(sent[0]))
  }))

for (const offsetMs of [-60, -30, -15, 0, 15, 30])
  test(`a replacement ${offsetMs} ms from the end of its predecessor is sent`, () =>
    inCluster(3, async (world, a, b) => {
      await a.schedules.add(report('first'), { name: 'once', delayMs: 5_000 })
      await world.sleep((await a.schedules.list())[0].nextAt + offsetMs - Date.now())
      await b.schedules.add(report('second'), { name: 'once', delayMs: 5_000 })
      await world.sleep(10_000)
      assert.equal(
        (await sentTo(a)).filter((value) => value === 'second'),
        ['second'],
      )
      assert.equal(await a.schedules.list(), [])
    }))

test('a name that two queues use is cancelled only by its id', () =>
  inCluster(1, async (_, a) => {
    const id = await a.schedules.add(report(1), every(1))
    await a.schedules.add(report(1, { queue: 'other' }), every(1))
    assert.match(await a.schedules.cancel('report').catch(String), 'several schedules')
    assert.ok(await a.schedules.cancel(id))
    assert.equal(
      (await a.schedules.list()).map(({ queue }) => queue),
      ['other'],
    )
  }))

for (const [missed, count] of Object.entries({ skip: 0, once: 1, all: 3 }))
  test(`with the rule ${missed}, three missed times give ${count} messages`, () =>
    inCluster(1, async (world, a) => {
      await a.schedules.add(report(1), every(10, { missed, delayMs: 10 * minuteMs }))
      await a.crash()
      await world.sleep(35 * minuteMs)
      await a.restart()
      await world.sleep(minuteMs)
      assert.is((await sentTo(a)).length, count)
      await world.sleep(10 * minuteMs)
      assert.is((await sentTo(a)).length, count + 1)
    }))

function timesOf(cron, from, count, lateMs = 0) {
  const schedule = { cron, timeZone: 'Europe/Berlin' }
  const all = [firstOccurrence(schedule, Date.parse(from))]
  while (all.length < count) all.push(nextOccurrence({ schedule, occurrence: all.at(-1) }, all.at(-1).at + lateMs))
  return all.map(({ at }) => new Date(at).toISOString().slice(5, 16))
}

test('a daily time follows daylight saving, and is due once on the days of the change', () => {
  assert.equal(timesOf('0 9 * * *', '2027-03-27', 2), ['03-27T08:00', '03-28T07:00'])
  assert.equal(timesOf('30 2 * * *', '2027-03-27', 3), ['03-27T01:30', '03-28T01:00', '03-29T00:30'])
  for (const lateMs of [0, 40 * minuteMs])
    assert.equal(timesOf('30 2 * * *', '2027-10-30', 3, lateMs), ['10-30T00:30', '10-31T00:30', '11-01T01:30'])
})

test('a schedule for every hour runs on through the hours that the clocks skip and repeat', () => {
  assert.equal(timesOf('30 * * * *', '2027-03-28', 3), ['03-28T00:30', '03-28T01:30', '03-28T02:30'])
  assert.equal(timesOf('30 * * * *', '2027-10-31', 3), ['10-31T00:30', '10-31T01:30', '10-31T02:30'])
  assert.throws(() => firstOccurrence({ cron: '* * * * *', timeZone: 'Berlin' }, 0), /not a time zone/)
})

test('definitions create, change and export named schedules', async ({ use }) => {
  const peer = await peerOf(use)
  const common = { queue: 'reports', cron: '0 9 1 1 *' }
  const schedules = [
    { ...common, name: 'bytes', value: '/w==', codec: 'bytes' },
    { ...common, name: 'json', value: { a: 1 }, timeZone: 'Europe/Berlin', headers: { h: '1' }, priority: 7 },
    { ...common, name: 'text', value: 'plain', codec: 'text', missed: 'skip' },
  ]
  const apply = async (given) => {
    const { changes } = await applyDefinitions({
      peer,
      definitions: { queues: [{ name: 'reports' }], schedules: given },
    })
    return changes.filter(({ section }) => section === 'schedules').map(({ action }) => action)
  }
  assert.equal(await apply(schedules), ['create', 'create', 'create'])
  assert.equal(await apply(schedules), [])
  assert.equal((await definitionsOf(peer)).schedules, schedules)
  assert.equal(await apply([{ ...common, name: 'text', value: 5 }]), ['change'])
  assert.equal((await definitionsOf(peer)).schedules[2], { ...common, name: 'text', value: 5, missed: 'skip' })
  assert.match(await apply([{ ...schedules[0], cron: 'often' }]).catch(String), 'schedules[0].cron')
})

test.run()
