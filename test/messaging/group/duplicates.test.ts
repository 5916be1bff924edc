import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId } from '../../../node/base/types.ts'
import { Duplicates } from '../../../node/messaging/group/delivery/duplicates.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')
const feed = 'aa'.repeat(16) as FeedId
const windowMs = limits.queueDedupMs

function sentAt(...times: number[]) {
  const duplicates = new Duplicates()
  const done = new Set<number>()
  const isDone = (_: FeedId, index: number) => done.has(index)
  const add = (index: number, time: number) => duplicates.add('id', { feed, index, time }, isDone)
  for (const [index, time] of times.entries()) add(index, time)
  const is = (index: number) => duplicates.isDuplicate('id', feed, index, isDone)
  return { done, add, is }
}

test('a record is a duplicate once any other of its window is done', () => {
  const { done, is } = sentAt(0, 10, 20)
  assert.equal([is(0), is(1), is(2)], [false, false, false])
  done.add(1)
  assert.equal([is(0), is(1), is(2)], [true, false, true])
})

test('a window begins with the first record that is in no other, and duplicates do not extend it', () => {
  const { done, is } = sentAt(0, windowMs - 1, windowMs, 2 * windowMs - 1)
  done.add(0).add(1)
  assert.equal([is(1), is(2), is(3)], [true, false, false])
  done.add(2)
  assert.equal([is(2), is(3)], [false, true])
})

test('windows stay where they are when earlier records are forgotten', () => {
  const minute = 60_000
  const { done, add, is } = sentAt(0, 4 * minute, 8 * minute, 12 * minute)
  for (const index of [0, 1, 2, 3]) done.add(index)
  add(4, 13.5 * minute)
  assert.not(is(4))
})

test('windows stay where they are when forgotten records are read again', () => {
  const minute = 60_000
  const { done, add, is } = sentAt(0, 4 * minute, 8 * minute)
  done.add(0).add(1)
  add(3, 14 * minute)
  add(1, 4 * minute)
  assert.not(is(2))
})

test('after a takeover, the next record of an id in constant use is no duplicate', () => {
  const minute = 60_000
  const areDuplicates = (takenOver: number) => {
    const duplicates = new Duplicates()
    const add = (index: number, at: number) =>
      duplicates.add('id', { feed, index, time: at * minute }, (_, other) => other < 3)
    const times = [4, 8, 12, 16, 16.5]
    for (const [index, at] of times.entries()) add(index, at)
    duplicates.onTakeover(takenOver * minute)
    for (const [index, at] of times.entries()) add(index, at)
    return [3, 4].map((index) => duplicates.isDuplicate('id', feed, index, (_, other) => other < index))
  }
  assert.equal(areDuplicates(17), [false, true])
  assert.equal(areDuplicates(10), [true, true], 'all know that minute 4 was none')
})

test('one record of each window of an id in constant use is delivered, whoever takes over', () => {
  const minute = 60_000
  const duplicates = new Duplicates()
  const done = new Set<number>()
  const isDone = (_: FeedId, index: number) => done.has(index)
  duplicates.onTakeover(480 * minute)
  for (let index = 0; index < 480; index++) duplicates.add('id', { feed, index, time: index * minute }, isDone)
  let handedOut = 0
  for (let index = 0; index < 480; index++) {
    if (!duplicates.isDuplicate('id', feed, index, isDone)) handedOut++
    done.add(index)
  }
  assert.is(handedOut, 96)
})

test('a late record of an id in constant use costs none that was sent after it', () => {
  const minute = 60_000
  const duplicates = new Duplicates()
  const done = new Set<number>()
  const isDone = (_: FeedId, index: number) => done.has(index)
  const add = (index: number, time: number) => duplicates.add('id', { feed, index, time: time * minute }, isDone)
  duplicates.onTakeover(61 * minute)
  for (let index = 0; index <= 60; index++) add(index, index)
  for (let index = 0; index < 35; index++) done.add(index)
  add(100, 32.5)
  assert.not.ok(duplicates.isDuplicate('id', feed, 35, isDone))
})

test('an open record is known as a duplicate however much later others were sent', () => {
  const { done, is } = sentAt(0, 1, 3 * windowMs, 6 * windowMs)
  done.add(0)
  assert.equal([is(1), is(2), is(3)], [true, false, false])
})

test('each window has a lane of its own, in any order of arrival, and the same one when it is read again', () => {
  const { add } = sentAt()
  const lanesOf = (times: number[]) => times.map((time) => add(time, time))
  const times = [5, 0, 3 * windowMs, windowMs - 1, 3 * windowMs - 1, windowMs]
  const lanes = lanesOf(times)
  const [first, , later, , , next] = lanes
  assert.equal(lanes, [first, first, later, first, later, next])
  assert.is(new Set(lanes).size, 3)
  assert.equal(lanesOf(times), lanes)
})

test('an unknown record is no duplicate, and the same record read twice is one record', () => {
  const { done, is } = sentAt(0)
  done.add(0)
  assert.equal([is(0), is(7)], [false, false])
  const twice = new Duplicates()
  for (let i = 0; i < 2; i++) twice.add('id', { feed, index: 0, time: 5 }, () => false)
  assert.not(twice.isDuplicate('id', feed, 0, () => true))
})

test('an id that is sent very often is forgotten in part, and still delivered once', () => {
  const duplicates = new Duplicates()
  const count = 2 * limits.queueDedupSentMax
  const isDone = (_: FeedId, index: number) => index === 0
  const add = (index: number, time: number) => duplicates.add('id', { feed, index, time }, isDone)
  for (let index = 0; index < count; index++) add(index, index)
  assert.not(duplicates.isDuplicate('id', feed, 0, isDone))
  assert.ok(duplicates.isDuplicate('id', feed, 1, isDone))
  assert.ok(duplicates.isDuplicate('id', feed, count - 1, isDone))
  add(count, windowMs)
  assert.not(duplicates.isDuplicate('id', feed, count, isDone))
  add(count + 1, 3 * windowMs)
  assert.not(duplicates.isDuplicate('id', feed, count + 1, isDone))
})

test('beyond the limit, the latest ids are remembered', () => {
  const duplicates = new Duplicates()
  const add = (id: string, index: number) => duplicates.add(id, { feed, index, time: index }, () => false)
  for (const id of ['first', 'second']) {
    for (const index of [0, 1]) add(id, index)
    for (let i = 1; i < limits.queueDedupMax; i++) add(`${id} ${i}`, 0)
  }
  const isKnown = (id: string) => duplicates.isDuplicate(id, feed, 1, () => true)
  assert.equal([isKnown('first'), isKnown('second')], [false, true])
})

test.run()
