/** Writing to the control topic of a group, and reading it from a damaged disk. */
import * as assert from 'uvu/assert'
import { GrapevineError } from '../../../node/base/errors.ts'
import { limits } from '../../../node/base/limits.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { ControlLog } from '../../../node/messaging/group/journal/control-log.ts'
import { encodeMessage, type GroupMessage } from '../../../node/messaging/group/journal/message.ts'
import { Indexes } from '../../../node/messaging/group/progress/indexes.ts'
import type { Topics } from '../../../node/messaging/topic/topics.ts'
import { HybridClock } from '../../../node/storage/feed/hlc.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import type { Damage, StoredBatch, TopicLog } from '../../../node/storage/store/topic-log.ts'
import { handClock } from '../../helper/clock.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'
import { control, settle } from './members.ts'

const test = suite('group')

/** A log with one message at each offset, some of which may be damaged. */
async function reading(count: number) {
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), control, 1, new Uint8Array(8))
  const clock = new HybridClock(() => 1)
  const places = Array.from({ length: count }, (_, offset): StoredBatch => {
    const message: GroupMessage = {
      type: 'work',
      feeds: [['f'.repeat(32) as never, [], [[0, offset, new Indexes(offset)]]]],
    }
    const batch = seal(writer, [{ value: encodeMessage(message), time: 1 }], clock.stamp())
    return { offset, nextOffset: offset + 1, batch }
  })
  const damaged = new Set<number>()
  const given = new Set<number>()
  let change = () => {}
  const at = async (offset: number): Promise<StoredBatch | Damage | undefined> => {
    const next = places.find((place) => place.offset >= offset && !given.has(place.offset))
    return next !== undefined && damaged.has(next.offset) ? { damaged: true, nextOffset: next.offset + 1 } : next
  }
  const log = {
    startOffset: 0,
    endOffset: count,
    at,
    onChange: (act: () => void) => {
      change = act
      return () => {}
    },
  }
  const heard: number[] = []
  /** How many messages were unread when each was read. */
  const waiting: number[] = []
  const onMessage = (message: GroupMessage) => {
    waiting.push(controlLog.unread)
    if (message.type === 'work') heard.push(message.feeds[0]?.[2][0]?.[1] ?? -1)
  }
  const controlLog = new ControlLog({
    control,
    topics: {},
    sync: {},
    clock: handClock(),
    onMessage,
    onInvalid: () => {},
  } as never)
  const changed = async () => {
    change()
    await settle()
  }
  return {
    controlLog,
    damaged,
    given,
    heard,
    waiting,
    changed,
    open: () => controlLog.open(log as unknown as TopicLog),
  }
}

test('a damaged message that a friend repairs is read then, once', async () => {
  const { damaged, heard, changed, open } = await reading(5)
  for (const place of [1, 2, 4]) damaged.add(place)
  await open()
  assert.equal(heard, [0, 3])
  damaged.delete(2)
  await changed()
  damaged.delete(1)
  damaged.delete(4)
  await changed()
  await changed()
  assert.equal(heard, [0, 3, 2, 1, 4])
})

test('a damaged place that is given up is not waited for', async () => {
  const { damaged, given, heard, changed, open } = await reading(3)
  damaged.add(1)
  await open()
  given.add(1)
  await changed()
  assert.equal(heard, [0, 2])
})

test('unread messages are counted, and damaged ones only until they are passed', async () => {
  const { controlLog, damaged, waiting, open } = await reading(5)
  damaged.add(1)
  assert.is(controlLog.unread, 0)
  await open()
  assert.equal(waiting, [5, 3, 2, 1])
  assert.is(controlLog.unread, 0)
})

test('after a replication timeout the next messages wait less, until one is replicated in time', async () => {
  let isFull = true
  const waits: number[] = []
  const append: Topics['append'] = async (_topic, _record, { timeoutMs }) => {
    waits.push(timeoutMs)
    if (isFull) throw new GrapevineError('ConfirmTimeout', 'nobody has it', {} as never)
    return { feed: 'f', seq: 1 } as never
  }
  const controlLog = new ControlLog({
    control,
    topics: { append },
    sync: { holders: () => ['a'], receivedFrom: () => 0, settled: async () => true },
    clock: handClock(),
  } as never)
  const done: GroupMessage = { type: 'work', feeds: [['f'.repeat(32) as never, [], [[0, 0, new Indexes(0)]]]] }
  const cutOff: boolean[] = []
  for (isFull of [true, true, false, false]) {
    await controlLog.replicate(done)
    cutOff.push(controlLog.isCutOff)
  }
  assert.equal(cutOff, [true, true, false, false], 'the friend has sent nothing meanwhile')
  const { groupConfirmMs, groupConfirmSoonMs } = limits
  assert.equal(waits, [groupConfirmMs, groupConfirmSoonMs, groupConfirmSoonMs, groupConfirmMs])
})

test.run()
