/** Groups in which nothing happens send nothing: their peers say for all of them that they are there. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Peer, PeerId, QueueOptions } from '../../../node/index.ts'
import { type Pulse, Pulses } from '../../../node/messaging/group/membership/pulses.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')
const restsAfterMs = 10_000

interface Got {
  by: string
  value: number
  at: number
}

/** Each peer has a consumer on the queue, also after a restart. */
function consumeAll(world: SimulatedWorld, peers: readonly SimulatedPeer[], options: QueueOptions = {}): Got[] {
  const got: Got[] = []
  for (const one of peers)
    one.run(async (peer: Peer) => {
      for await (const record of peer.queue<number>('jobs', options).consume()) {
        got.push({ by: one.name, value: record.value, at: world.now })
        await record.ack()
      }
    })
  return got
}

const sentBy = async (peer: SimulatedPeer) => (await peer.status()).bytes.sent

/** Bytes that a peer sends in ten seconds. */
async function tenSeconds(world: SimulatedWorld, peer: SimulatedPeer): Promise<number> {
  const before = await sentBy(peer)
  await world.sleep(10_000)
  return (await sentBy(peer)) - before
}

async function holders(peer: SimulatedPeer): Promise<string[]> {
  const [queue] = await peer.queues()
  return (queue?.members ?? []).map(({ slots }) => String(slots)).sort()
}

test('a quiet group sends no heartbeats, and delivers the next record at once', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    await world.sleep(10_000)
    const got = consumeAll(world, world.peers)
    const busy = await tenSeconds(world, a)
    await world.sleep(restsAfterMs)
    const quiet = await tenSeconds(world, a)
    assert.ok(quiet < busy / 3, `${quiet} bytes at rest, ${busy} before`)
    assert.equal(await holders(b), ['21', '21', '22'])
    for (let value = 0; value < 5; value++) {
      const sent = world.now
      await b.queue('jobs').send(value)
      await world.until(async () => got.length > value)
      assert.ok(world.now - sent < 500, `${world.now - sent} ms`)
      await world.sleep(restsAfterMs)
    }
    assert.equal(
      got.map(({ value }) => value),
      [0, 1, 2, 3, 4],
    )
  }))

test('the slots of a resting member that dies are taken over within a lease and two seconds', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    await world.sleep(10_000)
    const got = consumeAll(world, [b, c])
    for (let round = 0; round < 3; round++) {
      await world.sleep(restsAfterMs + round * 300)
      const values = Array.from({ length: 20 }, (_, i) => 20 * round + i)
      await b.crash()
      const died = world.now
      for (const value of values) await a.queue('jobs').send(value, { confirm: 0 })
      await world.until(async () => values.every((value) => got.some((record) => record.value === value)))
      assert.ok(world.now - died < 7_000, `${world.now - died} ms in round ${round}`)
      await b.restart()
    }
    assert.is(got.length, 60, 'none twice')
  }))

test('a member that comes long after the others fell silent gets its share, and no record is delivered twice', () =>
  simulate({ peers: 4 }, async (world) => {
    const [a, b, c, d] = world.peers
    await world.sleep(10_000)
    const got = consumeAll(world, [a, b])
    await world.sleep(300_000)
    const more = consumeAll(world, [c])
    for (let value = 0; value < 100; value++) {
      await d.queue('jobs').send(value)
      await world.sleep(100)
    }
    await world.until(async () => got.length + more.length >= 100)
    await world.sleep(10_000)
    const values = [...got, ...more].map(({ value }) => value)
    assert.equal(
      values.sort((x, y) => x - y),
      Array.from({ length: 100 }, (_, value) => value),
    )
    assert.ok(more.length > 10, `the newcomer got ${more.length}`)
    assert.equal(await holders(a), ['21', '21', '22'])
  }))

test('a resting member that was paused has lost its slots when it wakes', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    await world.sleep(10_000)
    const got = consumeAll(world, [b, c])
    await world.sleep(restsAfterMs)
    await b.pause()
    await world.sleep(12_000)
    for (let value = 0; value < 20; value++) await a.queue('jobs').send(value, { confirm: 0 })
    await world.until(async () => got.length === 20)
    assert.ok(got.every(({ by }) => by === c.name))
    await b.resume()
    await world.sleep(20_000)
    assert.is(got.length, 20)
    assert.equal(await holders(a), ['32', '32'])
  }))

function consumeIdleQueues(world: SimulatedWorld, count: number): string[] {
  const got: string[] = []
  const consume = async (peer: Peer, name: string) => {
    for await (const record of peer.queue(name).consume()) await record.ack().then(() => got.push(name))
  }
  for (const one of world.peers)
    one.run((peer) => Promise.all(Array.from({ length: count }, (_, i) => consume(peer, `idle-${i}`))))
  return got
}

test(
  'idle queues come to rest although their heartbeats are more than the links carry, and still deliver',
  async ({ use }) => {
    const { groupsBeatingMax } = limits
    use(() => Object.assign(limits, { groupsBeatingMax }))
    Object.assign(limits, { groupsBeatingMax: 2 })
    await simulate({ peers: 3, network: { bytesPerSecond: 7_000 } }, async (world) => {
      const [a] = world.peers
      await world.sleep(10_000)
      const got = consumeIdleQueues(world, 10)
      await world.sleep(25_000)
      // This queue has the last turn.
      await a.queue('idle-9').send(1, { confirm: 0 })
      await world.until(() => got.length === 1, { withinMs: 60_000 })
      await world.until(async () => (await tenSeconds(world, a)) < 10_000, { withinMs: 120_000, what: 'rest' })
      await world.sleep(30_000)
      assert.ok((await tenSeconds(world, a)) < 10_000, 'they stay at rest')
      assert.equal(
        (await a.queues()).map(({ members }) => members.length),
        Array(10).fill(3),
      )
    })
  },
  { deadlineMs: 240_000 },
)

test(
  'pauses of two seconds wake no resting queue',
  () =>
    simulate({ peers: 3 }, async (world) => {
      const [a] = world.peers
      await world.sleep(10_000)
      consumeIdleQueues(world, 3)
      await world.sleep(2 * restsAfterMs)
      const quiet = await tenSeconds(world, a)
      const [before, began] = [await sentBy(a), world.now]
      for (const peer of [...world.peers, ...world.peers, ...world.peers]) {
        await peer.pause()
        await world.sleep(2_000)
        await peer.resume()
        await world.sleep(1_300)
      }
      const paused = (((await sentBy(a)) - before) * 10_000) / (world.now - began)
      assert.ok(paused < 2 * quiet, `${paused} bytes in ten seconds with pauses, ${quiet} without`)
    }),
  { deadlineMs: 120_000 },
)

test('pulses stop while the beats of a member that woke up cannot be written, and wake all groups when one is missing', () => {
  const clock = handClock()
  const [other, later] = ['b', 'c'] as PeerId[] as [PeerId, PeerId]
  const sent: Pulse[] = []
  let draws = 0
  const random = { bytes: (count: number) => new Uint8Array(count).fill(++draws), float: () => 0 }
  const pulses = new Pulses({ clock, random, send: (pulse) => sent.push(pulse) })
  let woken = 0
  const member = {
    wakeUp: () => {
      woken++
      pulses.onWake(member)
    },
    wakeUnlessAllPulse: () => {},
    onPause: () => {},
  }
  const pass = (seconds: number, act: () => void = () => {}) => {
    for (let second = 0; second < seconds; second++) {
      clock.pass(1_000)
      act()
    }
  }
  pass(5)
  assert.equal(sent, [], 'nobody wants any')
  pulses.onBeatWritten(member, true)
  pulses.onRest(member)
  const hear = () => {
    pulses.onPulse(other, { run: 7, isWanted: false })
    pulses.onPulse(later, { run: 8, isWanted: false })
  }
  hear()
  pass(10, hear)
  assert.is(sent.length, 10)
  assert.is(woken, 0)
  assert.ok(pulses.isPulsing(other) && pulses.ageMs(other, 7) === 0)
  assert.is(pulses.ageMs(other, 6), Number.POSITIVE_INFINITY)
  pass(4, () => pulses.onPulse(later, { run: 8, isWanted: false }))
  assert.is(woken, 1)
  assert.not.ok(pulses.isPulsing(other))
  const before = sent.length
  pass(2)
  assert.is(sent.length, before, 'its beats are not written')
  pulses.onBeatWritten(member, true)
  pulses.onRest(member)
  pulses.onPulse(later, { run: 9, isWanted: false })
  assert.is(woken, 2, 'another run')
  pulses.close()
})

test('when a peer is gone, a few groups wake up at once and the others in turn, unless it comes back', () => {
  const clock = handClock()
  const random = { bytes: (count: number) => new Uint8Array(count), float: () => 0 }
  const pulses = new Pulses({ clock, random, send: () => {} })
  const other = 'b' as PeerId
  let woken = 0
  const members = Array.from({ length: 1_000 }, () => ({
    wakeUp() {
      woken++
      pulses.onWake(this)
      pulses.onBeatWritten(this, false)
    },
    wakeUnlessAllPulse: () => {},
    onPause: () => {},
  }))
  for (const member of members) pulses.onRest(member)
  pulses.onPulse(other, { run: 7, isWanted: true })
  pulses.onLost(other)
  assert.is(woken, 50)
  const last = members.at(-1)
  assert.ok(last !== undefined && pulses.isDue(last))
  for (let ms = 0; ms < 1_000; ms += 100) clock.pass(100)
  assert.is(woken, 100)
  for (let ms = 0; ms < 18_000; ms += 100) clock.pass(100)
  assert.is(woken, 1_000)
  assert.not.ok(pulses.isDue(last))

  const rest = () => {
    for (const member of members) pulses.onRest(member)
    woken = 0
  }
  const [slow, another] = ['c', 'd'] as PeerId[] as [PeerId, PeerId]
  const goAndComeBack = (run: number) => {
    rest()
    for (const peer of [slow, another]) pulses.onPulse(peer, { run: 8, isWanted: true })
    for (const peer of [slow, another]) pulses.onLost(peer)
    assert.is(woken, 100)
    pulses.onPulse(slow, { run: 8, isWanted: true })
    assert.ok(pulses.isDue(last))
    pulses.onPulse(another, { run, isWanted: true })
    for (let ms = 0; ms < 20_000; ms += 100) {
      clock.pass(100)
      for (const peer of [slow, another]) pulses.onPulse(peer, { run: peer === slow ? 8 : run, isWanted: true })
    }
  }
  goAndComeBack(8)
  assert.is(woken, 100)
  goAndComeBack(9)
  assert.is(woken, 1_000)
  pulses.close()
})

test.run()
