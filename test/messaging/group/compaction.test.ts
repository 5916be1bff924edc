/** Compaction removes old messages, and members that read the rest know as much as those that read all. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, PeerId } from '../../../node/base/types.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { peerIdOf, signingKeyOf } from '../../../node/base/wire/key.ts'
import { ControlLogCompaction } from '../../../node/messaging/group/journal/compaction.ts'
import { ControlLog } from '../../../node/messaging/group/journal/control-log.ts'
import type { SnapshotPart } from '../../../node/messaging/group/journal/coverage.ts'
import { GroupState } from '../../../node/messaging/group/journal/group-state.ts'
import { encodeMessage, type GroupMessage } from '../../../node/messaging/group/journal/message.ts'
import type { Roster } from '../../../node/messaging/group/membership/roster.ts'
import { Indexes } from '../../../node/messaging/group/progress/indexes.ts'
import { HybridClock } from '../../../node/storage/feed/hlc.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { openStore } from '../../../node/storage/store/store.ts'
import { handClock } from '../../helper/clock.ts'
import { random } from '../../helper/random.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'
import { control, settle } from './members.ts'

const test = suite('group')
const jobs = 'ab'.repeat(16) as FeedId
const segmentBytesMax = 2_000
const keepBytes = 6_000
const roster = { allTerms: () => [], voters: undefined } as unknown as Roster
const times = { leaseMs: 5_000, visibilityMs: 5_000 }
const settings = { type: 'shared', ...times, maxReceives: 5, deadLetter: 'jobs.dead', quorum: false } as const

/** A peer that holds the control topic of a group and reads it. */
async function reader(number: number, partsOf = (state: GroupState) => [...state.snapshotParts(roster)]) {
  const clock = handClock()
  const disk = memoryDisk()
  const store = await openStore({ clock, disk, openState: () => openState(null) }, { data: null, segmentBytesMax })
  const log = await store.open(control)
  const key = signingKeyOf(new Uint8Array(32).fill(number))
  const writer = new FeedWriter(key, control, 1, new Uint8Array(8))
  const hybrid = new HybridClock(() => clock.now())
  const me = peerIdOf(key.publicKey)
  const state = new GroupState({ me, onDone: () => [], onDeliveredTwice: () => undefined })
  const onMessage = (message: GroupMessage, by: PeerId) => {
    if (message.type === 'open') state.onOpening({ ...message, by })
    else if (message.type === 'work') state.onDeliveries(message, by)
    else if (message.type === 'sum') {
      state.onOpening(message.opened)
      state.onSnapshot(message)
    }
  }
  const controlLog = new ControlLog({
    control,
    topics: {},
    sync: { hasGap: () => false },
    clock,
    onMessage,
    onInvalid: () => {},
  } as never)
  await controlLog.open(log)
  const say = async (message: GroupMessage) => {
    await log.append([seal(writer, [{ value: encodeMessage(message), time: 1 }], hybrid.stamp())])
    await settle()
  }
  const sweep = new ControlLogCompaction(log, clock, { maxBytes: keepBytes })
  return {
    log,
    controlLog,
    sweep,
    say,
    open: () => say({ type: 'open', settings, start: { since: 0, skip: {} }, created: 1 }),
    done: (index: number) => say({ type: 'work', feeds: [[jobs, [], [[0, index, new Indexes(index)]]]] }),
    async writeSnapshot() {
      const covers = controlLog.versionVector()
      const parts = partsOf(state)
      for (const [i, content] of parts.entries()) {
        const part: SnapshotPart['part'] = [i, parts.length]
        await say({ ...content, part, ...(i + 1 === parts.length && { covers }) })
      }
      controlLog.onSnapshotTaken()
    },
    /** Fetches what `other` still has of some feeds. */
    async take(other: { log: typeof log }, draw?: () => number) {
      for (const [feed, { base, last }] of [...other.log.feeds].sort(() => (draw?.() ?? 1) - 0.5)) {
        const from = Math.max(base, (log.feeds.get(feed)?.last ?? 0) + 1)
        const to = draw === undefined ? last : from - 1 + Math.floor(draw() * (last - from + 3))
        const batches: Batch[] = []
        for (let seq = from; seq <= Math.min(to, last); seq++) {
          const batch = await other.log.read(feed, seq)
          if (batch !== undefined) batches.push(batch)
        }
        await log.append(batches)
      }
      await settle()
    },
    known: (count: number) =>
      Array.from({ length: count }, (_, i) => i).filter((i) => state.progress.isDone(0, jobs, i)),
  }
}

type Reader = Awaited<ReturnType<typeof reader>>

for (const seed of [1, 2, 3, 4, 5, 6, 7, 8])
  test(`a member that reads what compaction left knows the same as before, seed ${seed}`, async () => {
    const draw = random(seed)
    const below = (count: number) => Math.floor(draw() * count)
    const some: Reader[] = await Promise.all([1, 2, 3, 4].map((number) => reader(number)))
    const any = () => some[below(some.length)] as Reader
    let [count, number, gone] = [0, 4, 0]
    await any().open()
    for (let step = 0; step < 800; step++) {
      const [one, what] = [any(), draw()]
      if (what < 0.4) await one.done(count++)
      else if (what < 0.7) await one.take(any(), draw)
      else if (what < 0.8) await one.writeSnapshot()
      else if (what < 0.93) await one.sweep.run()
      else if (what < 0.94) some[some.indexOf(one)] = await reader(++number)
      else {
        const newcomer = await reader(200)
        await newcomer.take(one)
        const isSure = !newcomer.controlLog.hasGaps()
        if (isSure) assert.equal(newcomer.known(count), one.known(count), `step ${step}`)
        else assert.ok(one.controlLog.hasGaps(), `step ${step}: it misses something that the other one does not`)
        if (one.log.startOffset > 0) gone++
      }
    }
    assert.ok(gone > 0, 'some of it had gone')
  })

test('messages go when there are many and a snapshot covers them, and stay otherwise', async () => {
  const [a, b] = [await reader(1), await reader(2)]
  await a.open()
  for (let i = 0; i < 10; i++) await a.done(i)
  await b.take(a)
  for (let i = 10; i < 40; i++) await a.done(i)
  await a.sweep.run()
  assert.is(a.log.startOffset, 0, 'nobody has summed up')
  await b.writeSnapshot()
  await a.take(b)
  await a.sweep.run()
  const { startOffset } = a.log
  assert.ok(startOffset > 0 && startOffset <= 11, `the snapshot covers 11 messages, and ${startOffset} are gone`)
  await a.writeSnapshot()
  await a.sweep.run()
  assert.ok(a.log.startOffset > startOffset)
  assert.ok(a.log.bytes > keepBytes - segmentBytesMax && a.log.bytes <= keepBytes, 'and no more than that')
})

test('all parts of a snapshot stay, and an incomplete one covers nothing', async () => {
  const twice = (state: GroupState) => [...state.snapshotParts(roster), ...state.snapshotParts(roster)]
  const a = await reader(1, twice)
  await a.open()
  for (let i = 0; i < 40; i++) await a.done(i)
  const { endOffset } = a.log
  await a.writeSnapshot()
  await a.sweep.run()
  assert.ok(a.log.startOffset > 0 && a.log.startOffset <= endOffset)
  const b = await reader(2)
  const [feed] = a.log.feeds.keys() as Iterable<FeedId>
  const { last = 0 } = a.log.feeds.get(feed as FeedId) ?? {}
  // Only the second part.
  await b.log.append([(await a.log.read(feed as FeedId, last)) as Batch])
  await settle()
  assert.equal(b.controlLog.versionVector(), {})
  assert.ok(b.controlLog.hasGaps())
})

test('a snapshot by a member that knows less does not replace the last one', async () => {
  const [a, b] = [await reader(1), await reader(2)]
  await a.open()
  await b.take(a)
  for (let i = 0; i < 20; i++) await a.done(i)
  await a.writeSnapshot()
  assert.is(a.controlLog.bytesSinceSnapshot, 0)
  await b.done(20)
  await b.writeSnapshot()
  await a.take(b)
  assert.ok(a.controlLog.bytesSinceSnapshot > 0, 'no snapshot covers what is known here')
  await b.take(a)
  await b.writeSnapshot()
  await a.take(b)
  assert.is(a.controlLog.bytesSinceSnapshot, 0)
})

test('a snapshot with many ranges has several parts', () => {
  const state = new GroupState({ me: 'ann' as PeerId, onDone: () => [], onDeliveredTwice: () => undefined })
  state.onOpening({ settings, start: { since: 0, skip: {} }, created: 1, by: 'ann' as PeerId })
  assert.is([...state.snapshotParts(roster)].length, 1, 'also where nothing is done')
  const feeds = Array.from({ length: 30 }, (_, i) => `${i}`.padStart(32, '0') as FeedId)
  for (const feed of feeds) for (let i = 1; i <= 10_000; i++) state.progress.done(0, feed, 1e9 + 2 * i, 1e9 + 2 * i + 1)
  const parts = [...state.snapshotParts(roster)]
  assert.equal(
    parts.flatMap(({ progress }) => Object.keys(progress.feeds)),
    feeds,
  )
  for (const part of parts) assert.ok(encodeMessage(part).length < limits.recordBytesMax / 2)
})

test.run()
