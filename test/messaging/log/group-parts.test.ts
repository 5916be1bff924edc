/** The pure parts of groups on logs: who gets which partition, progress, and which record comes next. */
import * as assert from 'uvu/assert'
import { type OpenRecord, Window } from '../../../node/messaging/log-group/window.ts'
import { assign, type GroupMemberEntry } from '../../../node/messaging/log-progress/members.ts'
import { Progress } from '../../../node/messaging/log-progress/progress.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const member = (id: string, ...partitions: number[]): GroupMemberEntry => ({ id, leaseMs: 5_000, partitions })
const shares = (members: readonly GroupMemberEntry[]) => members.map(({ partitions }) => partitions)

test('members have the same number of partitions or one more, and few of them move', () => {
  assert.equal(shares(assign([member('a')], 3)), [[0, 1, 2]])
  assert.equal(shares(assign([member('a', 0, 1, 2), member('b')], 3)), [[0, 1], [2]])
  assert.equal(shares(assign([member('a', 0), member('b', 1, 2)], 3)), [[0], [1, 2]])
  assert.equal(shares(assign([member('b', 2, 4)], 5)), [[0, 1, 2, 3, 4]])
  assert.equal(shares(assign([member('a', 0), member('b'), member('c')], 1)), [[0], [], []])
  assert.equal(assign([], 4), [])
})

test('progress is the first open record, and remembers what is finished behind it and what was tried', () => {
  const progress = new Progress({ offset: 10 })
  for (const offset of [12, 13, 15, 10]) progress.finish(offset)
  progress.addTry(11)
  const holder = { member: 'a', list: 3 }
  const again = Progress.decode({ version: 1, value: progress.encode(0, holder) })
  assert.equal([again.next, again.doneAfterNext, again.triesOf(11), again.holder], [11, 3, 1, holder])
  assert.equal(
    [11, 12, 13, 14, 15].filter((offset) => again.isDone(offset)),
    [12, 13, 15],
  )
  again.finish(11)
  assert.equal([again.next, again.triesOf(11), again.doneAfterNext], [14, 0, 1])
})

test('a group misses what was removed before it had it, and nothing that it had finished', () => {
  const progress = new Progress({ offset: 0 })
  for (const offset of [0, 3, 7, 10]) progress.finish(offset)
  progress.miss(5, 10)
  assert.equal([progress.next, progress.missed, progress.doneAfterNext], [11, 4, 0])
})

function windowOf(...keys: (string | undefined)[]): Window {
  const window = new Window()
  const records = { value: () => new Uint8Array(1) }
  for (const [offset, key] of keys.entries())
    window.add({ offset, key, batch: { records } as never, at: 0, notBefore: 0 })
  return window
}

const takeAll = (window: Window, now = 0) => {
  const taken: OpenRecord[] = []
  for (let next = window.take(now); next !== undefined; next = window.take(now)) taken.push(next)
  return taken
}
const offsetsOf = (records: readonly OpenRecord[]) => records.map(({ offset }) => offset)

test('records with one key go one at a time and in order, those without one at once', () => {
  const window = windowOf('a', 'a', undefined, 'b', undefined)
  const [first, ...others] = takeAll(window)
  assert.equal(offsetsOf([first as OpenRecord, ...others]), [0, 2, 3, 4])
  window.remove(first as OpenRecord)
  assert.equal(offsetsOf(takeAll(window)), [1])
})

test('a refused record comes first again, and holds back what must follow it', () => {
  const window = windowOf('a', 'a', undefined, undefined, 'b')
  const keyed = window.take(0) as OpenRecord
  const plain = window.take(0) as OpenRecord
  for (const record of [keyed, plain]) {
    record.notBefore = 100
    window.putBack(record)
  }
  assert.equal(offsetsOf(takeAll(window)), [4])
  assert.equal(offsetsOf(takeAll(window, 100)), [0, 2])
  window.remove(plain)
  assert.equal(offsetsOf(takeAll(window, 100)), [3])
})

test.run()
