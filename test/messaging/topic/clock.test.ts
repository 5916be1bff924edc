/** A clock that was wrong and is set right leaves nothing behind. */
import * as assert from 'uvu/assert'
import type { Message } from '../../../node/base/types.ts'
import { AgeClock } from '../../../node/messaging/topic/age-clock.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { take } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const monthMs = 31 * 86_400_000
const valuesOf = (messages: readonly Message<number>[]) => messages.map(({ value }) => value)

test('what is published after a clock was set right has the right time, and comes after what was published before', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const topic = a.topic<number>('readings')
    await a.setClock(monthMs)
    for (let i = 0; i < 3; i++) await topic.publish(i)
    await a.setClock(-monthMs)
    await world.sleep(1_000)
    for (let i = 3; i < 6; i++) await topic.publish(i)
    for (const reader of [a, b]) {
      const had = await take(reader.topic<number>('readings').subscribe({ from: 'earliest' }), 6)
      assert.equal(valuesOf(had), [0, 1, 2, 3, 4, 5])
      const late = had.map(({ time }) => Math.round((time - Date.now()) / monthMs))
      assert.equal(late, [1, 1, 1, 0, 0, 0])
    }
  }))

test('a reader and a group that begin after a clock was set right get nothing of before', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const topic = a.topic<number>('readings')
    await a.setClock(monthMs)
    await topic.publish(1)
    await a.setClock(-monthMs)
    await a.restart()
    await topic.publish(2)
    await world.sleep(2_000)
    for (const [i, peer] of [a, b].entries()) {
      const here = peer.topic<number>('readings')
      const reader = here.subscribe({ name: `reader-${i}` })
      await reader.ready
      const worked = here.group(`group-${i}`).consume()[Symbol.asyncIterator]().next()
      await world.sleep(10_000)
      await topic.publish(3 + i)
      assert.equal(valuesOf(await take(reader, 1)), [3 + i])
      assert.is((await worked).value?.value, 3 + i)
    }
  }))

test('nothing is lost to readers and groups that began from now on while the clock of a publisher is set back', () =>
  simulate({ peers: 9 }, async (world) => {
    const [publisher] = world.peers
    const topic = publisher.topic<number>('readings')
    await topic.publish(-1)
    await world.sleep(20_000)
    const had = new Map<string, number[]>()
    const note = (name: string, value: number) => had.set(name, [...(had.get(name) ?? []), value])
    for (const [i, peer] of world.peers.entries()) {
      const here = peer.topic<number>('readings')
      const reader = here.subscribe()
      await reader.ready
      peer.run(async () => {
        for await (const { value } of reader) note(`reader ${i}`, value)
      })
      if (i > 1) continue
      peer.run(async () => {
        for await (const record of here.group(`group-${i}`).consume()) {
          note(`group ${i}`, record.value)
          await record.ack()
        }
      })
    }
    await world.sleep(10_000)
    await publisher.setClock(-3_600_000)
    const sent = Array.from({ length: 60 }, (_, i) => i)
    for (const value of sent) {
      await topic.publish(value)
      await world.sleep(50)
    }
    await world.sleep(10_000)
    assert.is(had.size, 11)
    for (const [name, values] of had)
      assert.equal(
        sent.filter((value) => !values.includes(value)),
        [],
        name,
      )
  }))

test('a reader that began while its clock was ahead gets what a new publisher publishes while it is away', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, publisher] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    await a.setClock(monthMs)
    await a.topic('readings').subscribe({ name: 'alarms' }).close()
    await a.setClock(-monthMs)
    await a.crash()
    await publisher.restart()
    await publisher.topic('readings').publish(1)
    await b.topic('readings').subscribe().ready
    await world.sleep(300_000)
    await a.restart()
    const had = await take(a.topic<number>('readings').subscribe({ name: 'alarms' }), 1)
    assert.equal(valuesOf(had), [1])
  }))

test('records are confirmed after a clock was set right, also by a friend that comes later', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const topic = a.topic<number>('readings')
    await a.setClock(monthMs)
    await topic.publish(1)
    await a.setClock(-monthMs)
    await world.partition([a], [b])
    const publishing = topic.publish(2, { confirm: 1, timeoutMs: 120_000 })
    await world.sleep(20_000)
    await world.heal()
    assert.is((await publishing).copies, 1)
  }))

test('a clock that is a month ahead for a while, also over a restart, removes nothing that is younger', () =>
  simulate({ peers: [{ retention: { maxAgeMs: monthMs / 2, maxBytes: 8 * 2 ** 20 } }] }, async (world) => {
    const [a] = world.peers as [SimulatedPeer]
    const topic = a.topic<Uint8Array>('readings', { codec: 'bytes' })
    for (let i = 0; i < 60; i++) await topic.publish(crypto.getRandomValues(new Uint8Array(60_000)))
    await world.sleep(70_000)
    await a.setClock(monthMs)
    await world.sleep(60_000)
    await a.restart()
    await world.sleep(60_000)
    await a.setClock(-monthMs)
    await world.sleep(10_000)
    const [status] = await a.topics()
    assert.equal([status?.startOffset, status?.records], [0, 60])
  }))

test('records grow old by a clock that jumped ahead once that has lasted, and at once by one that goes on', () => {
  const ages = new AgeClock(0)
  let now = 0
  const look = (ms: number, stepMs = 2_000) => {
    for (const end = now + ms; now < end; now += stepMs) ages.look(now)
    return ages.look(now)
  }
  assert.is(look(600_000), 600_000)
  now += monthMs
  assert.ok(look(600_000) < 1_300_000, 'a machine that slept, or a wrong clock')
  assert.is(look(3_600_000), now)
  now -= monthMs
  assert.is(look(2_000), now)
})

test('a peer that has long had no log does not take that time for a jump of its clock', () =>
  simulate({ peers: 1 }, async (world) => {
    await world.sleep(125_000)
    const log = world.peers[0].log<number>('short', { retention: { maxAgeMs: 2_000 } })
    await log.create()
    await log.append(1, { key: 'a' })
    await world.sleep(10_000)
    assert.is(await log.latest('a'), undefined)
  }))

test.run()
