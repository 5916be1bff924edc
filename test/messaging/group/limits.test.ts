/** A group or queue reports what a limit stops or makes it lose, but not waits that end by themselves. */
import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, PeerEvent } from '../../../node/base/types.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { Duplicates } from '../../../node/messaging/group/delivery/duplicates.ts'
import { ControlLogCompaction } from '../../../node/messaging/group/journal/compaction.ts'
import { encodeMessage } from '../../../node/messaging/group/journal/message.ts'
import { headersOf } from '../../../node/messaging/queue/headers.ts'
import { HybridClock } from '../../../node/storage/feed/hlc.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'
import { control, place } from './members.ts'

const test = suite('group')
const hourMs = 3_600_000

const reachedBy = (peer: SimulatedPeer) =>
  peer.history.flatMap((event: PeerEvent) => (event.type === 'limit-reached' ? [event] : []))
const limitsOf = (peer: SimulatedPeer) => reachedBy(peer).map(({ limit }) => limit)

test('a FIFO queue with too many delayed jobs reports that ready ones wait behind them', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<number>('jobs', { fifo: true })
    // The same as `send`, which would take longer.
    const headers = headersOf({ delayMs: hourMs }, Date.now())
    await a
      .topic('jobs')
      .publishMany(Array.from({ length: limits.queueDelayedMax + 1 }, () => ({ value: 0, key: 'later', headers })))
    a.run(async () => {
      for await (const record of queue.consume({ concurrency: 10 })) await record.ack()
    })
    await world.sleep(30_000)
    assert.equal(limitsOf(a), [], 'all of them are for later')
    await queue.send(1, { groupId: 'now' })
    await world.until(() => limitsOf(a).length > 0)
    const [told] = reachedBy(a)
    assert.is(told?.limit, 'queueDelayedMax')
    assert.match(told?.reason ?? '', /^Queue jobs has stopped delivering on this peer: .*\. Receive on more peers/)
  }))

test('a group that waits for one key reports that others wait behind it', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic<number>('orders')
    const group = topic.group('work', { type: 'key-shared', from: 'earliest' })
    await topic.publishMany(
      Array.from({ length: limits.groupBlockedMax + 20_000 }, (_, value) => ({ value, key: 'one' })),
    )
    a.run(async () => {
      for await (const record of group.consume({ concurrency: 10 })) await record.extend(hourMs)
    })
    await world.sleep(60_000)
    assert.equal(limitsOf(a), [], 'nothing else waits')
    await topic.publish(-1, { key: 'other' })
    await world.until(() => limitsOf(a).length > 0)
    assert.is(limitsOf(a)[0], 'groupBlockedMax')
  }))

test('a queue with too many failed jobs reports that it forgets their attempts', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<number>('jobs')
    await a.topic('jobs').publishMany(Array.from({ length: 2 * limits.groupAttemptsMax }, (_, value) => ({ value })))
    a.run(async () => {
      for await (const record of queue.consume({ concurrency: 1_000 })) void record.nack({ delayMs: hourMs })
    })
    await world.until(() => limitsOf(a).length > 0, { withinMs: 120_000 })
    assert.match(
      reachedBy(a)[0]?.reason ?? '',
      /^Queue jobs is losing delivery counts: .* never become dead letters\. Find out/,
    )
  }))

test('forgotten deduplication ids are reported only while they matter', () => {
  const add = (duplicates: Duplicates, count: number, everyMs: number) => {
    for (let index = 0; index < count; index++)
      duplicates.add(`${index}`, { feed: 'f' as FeedId, index, time: 1 + index * everyMs }, () => true)
    return duplicates.hasForgotten
  }
  assert.is(add(new Duplicates(100), 199, 1), false)
  assert.is(add(new Duplicates(100), 300, 1), true)
  assert.is(add(new Duplicates(100), 1_000, limits.queueDedupMs / 90), false)
})

test(
  'requests that are removed before a responder gets them are reported',
  () =>
    simulate({ peers: 1 }, async (world) => {
      const [a] = world.peers
      const maps = a.topic<Uint8Array>('maps', { codec: 'bytes' })
      maps.respond(() => world.sleep(hourMs), { concurrency: 1 })
      await world.sleep(10_000)
      const map = randomBytes(2 ** 22)
      for (let i = 0; i < 25; i++) {
        a.request('maps', map, { codec: 'bytes', timeoutMs: hourMs }).catch(() => undefined)
        await world.sleep(100)
      }
      await world.until(() => limitsOf(a).length > 0, { withinMs: 120_000 })
      assert.is(limitsOf(a)[0], 'passingBytesMax')
      assert.match(reachedBy(a)[0]?.reason ?? '', /^The responders on maps lost requests: /)
    }),
  { deadlineMs: 60_000 },
)

test('a group with too many members reports that until some have left', async ({ use }) => {
  const { peer, pass, log, clock } = await place()
  const { groups, group, reached } = peer(1)
  use(groups)
  await group().status()
  const messages = await log(control)
  const hybrid = new HybridClock(() => clock.now())
  const writers = Array.from({ length: limits.groupMembersMax + 1 }, (_, i) => {
    return new FeedWriter(signingKeyOf(Buffer.alloc(32, `member ${i}`)), control, clock.now(), new Uint8Array(8))
  })
  const beat = async (n: number) => {
    const value = encodeMessage({ type: 'beat', run: clock.now(), n, leaving: false, held: [], claims: [] })
    await messages.append(writers.map((writer) => seal(writer, [{ value, time: clock.now() }], hybrid.stamp())))
    await pass(limits.groupSweepMs)
  }
  for (let n = 1; n < 4; n++) await beat(n)
  assert.equal(reached, ['groupMembersMax'])
  await pass(20_000)
  assert.equal(reached, [])
})

test('messages that are removed before a snapshot covers them are reported', async () => {
  const { peer, pass, log, clock } = await place()
  const { say } = peer(1)
  let lost = 0
  const sweep = new ControlLogCompaction(await log(control), clock, {
    maxBytes: 1_000,
    uncoveredBytesMax: 2 ** 20,
    onLost: () => lost++,
  })
  const fill = async () => {
    await say(control, `{"type":"newer","text":"${randomBytes(300_000).toString('hex')}"}`)
    await pass(250)
    await sweep.run()
  }
  await fill()
  assert.is(lost, 0)
  for (let i = 0; i < 5; i++) await fill()
  assert.ok(lost > 0)
})

test('a group that is slower than retention reports missed records, and one that keeps up does not', () =>
  simulate({ peers: [{ retention: { maxBytes: 2 ** 20 } }] }, async (world) => {
    const [a] = world.peers as [SimulatedPeer]
    const topic = a.topic<Uint8Array>('maps', { codec: 'bytes' })
    let isSlow = false
    a.run(async () => {
      for await (const record of topic.group('work', { from: 'earliest' }).consume()) {
        if (isSlow) await world.sleep(hourMs)
        await record.ack()
      }
    })
    const publish = async () => {
      for (let i = 0; i < 80; i++) await topic.publish(randomBytes(60_000))
      await world.sleep(20_000)
    }
    await publish()
    await publish()
    assert.equal(limitsOf(a), [])
    isSlow = true
    await publish()
    assert.equal(limitsOf(a), ['retention'])
  }))

test.run()
