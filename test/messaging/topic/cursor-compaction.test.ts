/** Old acknowledgements go, and nobody who reads what is left knows less than those who have read them. */
import * as assert from 'uvu/assert'
import type { FeedId, TopicName } from '../../../node/base/types.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { Cursor, type CursorState } from '../../../node/messaging/topic/cursor.ts'
import { CursorCompaction } from '../../../node/messaging/topic/cursor-compaction.ts'
import { statesIn } from '../../../node/messaging/topic/cursor-log.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { handClock } from '../../helper/clock.ts'
import { seal } from '../../helper/seal.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { folder, startTime } from '../../storage/store/fixture.ts'

const test = suite('topic')
const control = '$cursors.orders' as TopicName
const [one, two] = ['aa', 'bb'].map((byte) => byte.repeat(16)) as [FeedId, FeedId]
const bytesMax = 20_000

/** Somebody who holds the control topic. */
async function room(use: TestTools['use']) {
  const { store } = use(await folder(memoryDisk(), 2_000).open())
  const log = await store.open(control)
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), control, startTime, new Uint8Array(8))
  const told: string[] = []
  let time = startTime
  const say = async (name: string, state: CursorState) => {
    const value = Buffer.from(JSON.stringify(state))
    await log.append([seal(writer, [{ key: name, value, time: ++time }], { time, tick: 0 })])
  }
  const tell = async (_control: TopicName, name: string, state: CursorState) => {
    told.push(name)
    await say(name, state)
  }
  const placement = { held: () => new Map([[control, { log }]]).entries() } as never
  const parts = { placement, clock: handClock(), deletedAt: () => 0, share: tell, bytesMax }
  return { log, say, told, sweep: new CursorCompaction(parts) }
}

/** What a subscription finds that is opened now. */
async function found(log: TopicLog, name: string): Promise<CursorState> {
  const cursor = new Cursor()
  cursor.starts = {}
  for (let offset = log.startOffset; offset < log.endOffset; offset++) {
    const at = await log.at(offset)
    assert.ok(at !== undefined && 'batch' in at)
    for (const [of, state] of statesIn(at.batch)) if (of === name) cursor.merge(state)
  }
  return cursor.state()
}

const acked = (feed: FeedId, low: number): CursorState => ({
  begun: 9,
  since: 5,
  feeds: { [feed]: { low, ranges: [[low + 2, low + 3]], skip: 3 } },
})

test('a subscription that acknowledges for ever takes a bounded place, and one that rests is not forgotten', async ({
  use,
}) => {
  const { log, say, told, sweep } = await room(use)
  await say('new', { begun: 7, since: 6, feeds: {} })
  await say('resting', acked(one, 10))
  await say('busy', acked(two, 20))
  const resting = await Promise.all(['new', 'resting'].map((name) => found(log, name)))
  for (let i = 0; i < 1_000; i++) {
    await say('busy', acked(one, i))
    await sweep.run()
    assert.ok(log.bytes < 1.5 * bytesMax, `${log.bytes} bytes`)
  }
  assert.ok(log.startOffset > 500)
  assert.equal(await Promise.all(['new', 'resting'].map((name) => found(log, name))), resting)
  const busy = { ...acked(two, 20).feeds, [one]: { low: 1_002, ranges: [], skip: 3 } }
  assert.equal((await found(log, 'busy')).feeds, busy)
  assert.ok(told.length < 100, `told ${told.length} times`)
})

test('what others have told again is not told once more', async ({ use }) => {
  const { log, say, told, sweep } = await room(use)
  await say('resting', acked(one, 10))
  while (log.bytes <= bytesMax) await say('busy', acked(one, 1))
  await say('resting', acked(one, 10))
  await sweep.run()
  assert.ok(log.startOffset > 0)
  assert.equal(told, [])
})

test('what comes to more than there is room for is not told again at each look', async ({ use }) => {
  const { log, say, told, sweep } = await room(use)
  for (let i = 0; i < 200; i++) await say(`resting-${i}`, acked(one, i))
  for (let i = 0; i < 20; i++) await sweep.run()
  assert.ok(told.length < 400, `told ${told.length} times`)
  for (let i = 0; i < 200; i++) assert.equal((await found(log, `resting-${i}`)).feeds, acked(one, i).feeds)
})

test.run()
