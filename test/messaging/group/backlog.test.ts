import fc from 'fast-check'
import * as assert from 'uvu/assert'
import type { FeedId, PeerId } from '../../../node/base/types.ts'
import { Backlog } from '../../../node/messaging/group/delivery/backlog.ts'
import type { BacklogEntry } from '../../../node/messaging/group/delivery/queued-record.ts'
import type { Delivery } from '../../../node/messaging/lending/client/delivery.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')
const feed = 'aa'.repeat(16) as FeedId
const entry = (index: number, lane = `${index}`, slot = 0): BacklogEntry => ({
  slot,
  feed,
  index,
  from: index,
  offset: index,
  lane,
  seq: index + 1,
  time: index,
})
const ours = () => 7
const never = () => 0
const take = (backlog: Backlog, most = 100) => backlog.take(most, ours, never)
const indexes = (deliveries: readonly Delivery[]) => deliveries.map(({ index }) => index)

function filled(...entries: BacklogEntry[]): Backlog {
  const backlog = new Backlog()
  for (const one of entries) backlog.add(one)
  return backlog
}

test('records come in log order, once, with their term and attempt', () => {
  const backlog = filled(entry(0), entry(1), entry(2), entry(1))
  const [first] = backlog.take(1, ours, () => 3)
  assert.equal([first?.index, first?.attempt, first?.term], [0, 4, 7])
  assert.equal(indexes(take(backlog)), [1, 2])
  assert.equal(take(backlog), [])
})

test('one record of a lane is assigned at a time, and the next follows when it is done', () => {
  const backlog = filled(entry(0, 'k'), entry(1, 'k'), entry(2, 'other'))
  const [first, other] = take(backlog)
  assert.equal([first?.index, other?.index], [0, 2])
  assert.equal(take(backlog), [])
  backlog.done(feed, 0)
  assert.equal(indexes(take(backlog)), [1])
})

test('tenants take turns, and so does each record without one', () => {
  const of = (index: number, tenant?: string) => ({ ...entry(index), lane: undefined, ...(tenant && { tenant }) })
  const backlog = filled(of(0, 'a'), of(1, 'a'), of(2, 'a'), of(3, 'b'), of(4), of(5), of(6, 'b'))
  assert.equal(indexes(take(backlog, 2)), [0, 3])
  backlog.add(of(7, 'c'))
  assert.ok(backlog.isCrowded)
  assert.equal(indexes(take(backlog)), [4, 5, 1, 6, 7, 2])
  assert.not.ok(backlog.isCrowded)
})

test('a requeued record is redelivered before the next of its lane', () => {
  const backlog = filled(entry(0, 'k'), entry(1, 'k'))
  const [first] = take(backlog) as [Delivery]
  assert.ok(backlog.markInFlight(first, 100))
  assert.ok(backlog.requeue(first, 500))
  assert.equal(take(backlog), [], 'not before its time')
  assert.is(backlog.nextAt(), 500)
  backlog.expire(499)
  assert.equal(take(backlog), [])
  assert.equal(backlog.expire(500), [], 'nobody had it')
  assert.equal(indexes(take(backlog)), [0])
})

test('records that come back, and delayed ones, take their place in the log again, but refused ones go last', () => {
  const backlog = filled(entry(0), { ...entry(1), notBefore: 500 }, entry(2), entry(3), entry(4))
  const [returned, expired, refused] = backlog.take(3, ours, never) as [Delivery, Delivery, Delivery]
  for (const delivery of [returned, expired, refused]) backlog.markInFlight(delivery, 400)
  backlog.requeue(returned)
  backlog.requeue(refused, 0, 'refused')
  backlog.expire(500)
  assert.equal(indexes(take(backlog)), [0, 1, 2, 4, 3])
})

test('records that come back in any order, from any consumer, are before all that were sent after them', () => {
  const backlog = filled(...Array.from({ length: 12 }, (_, i) => ({ ...entry(i), lane: undefined })))
  const out = take(backlog, 8)
  for (const i of [6, 1, 7, 0, 3]) backlog.requeue(out[i] as Delivery)
  assert.equal(indexes(take(backlog, 3)), [0, 1, 3])
  for (const i of [2, 5, 4]) backlog.requeue(out[i] as Delivery)
  backlog.add({ ...entry(12), lane: undefined })
  assert.equal(indexes(take(backlog)), [2, 4, 5, 6, 7, 8, 9, 10, 11, 12])
})

test('a record that comes back has the turn of the later ones of its tenant', () => {
  const of = (index: number, tenant: string) => ({ ...entry(index), lane: undefined, tenant })
  const backlog = filled(of(0, 'a'), of(1, 'a'), of(2, 'a'), of(3, 'b'), of(4, 'b'))
  const [first, other] = take(backlog, 2) as [Delivery, Delivery]
  assert.equal([first.index, other.index], [0, 3])
  backlog.requeue(first)
  assert.equal(indexes(take(backlog)), [0, 4, 1, 2])
})

test('after a takeover, records come in the order of the log', () => {
  const backlog = filled(entry(6), entry(7))
  for (let index = 0; index < 6; index++) backlog.add({ ...entry(index), wasDelivered: index > 3 })
  assert.equal(indexes(take(backlog)), [0, 1, 2, 3, 4, 5, 6, 7])
})

test('a record that is not settled in time is requeued, and its delivery is void', () => {
  const backlog = filled(entry(0))
  const [first] = take(backlog) as [Delivery]
  backlog.markInFlight(first, 100)
  assert.ok(backlog.extend(first, 200))
  assert.equal(backlog.expire(150), [])
  assert.equal(indexes(backlog.expire(200)), [0])
  assert.not.ok(backlog.isInFlight(first))
  const [second] = backlog.take(1, ours, () => 1) as [Delivery]
  backlog.markInFlight(second, 400)
  assert.equal([backlog.isInFlight(first), backlog.isInFlight(second)], [false, true])
  assert.not.ok(backlog.requeue(first))
})

test('a slot is busy while records of it are in flight, and dropping it drops all of them', () => {
  const backlog = filled(entry(0, 'a', 1), entry(1, 'b', 2), entry(2, 'a', 1))
  const both = take(backlog) as [Delivery, Delivery]
  const [one] = both
  assert.not.ok(backlog.isBusy(1), 'nobody has asked for it yet')
  for (const each of both) backlog.markInFlight(each, 100)
  assert.equal([backlog.isBusy(1), backlog.isBusy(2), backlog.isBusy(3)], [true, true, false])
  backlog.dropSlot(1)
  assert.equal([backlog.isBusy(1), backlog.isBusy(2), backlog.isIdle, backlog.size], [false, true, false, 1])
  assert.not.ok(backlog.markInFlight(one, 100))
  backlog.done(feed, 1)
  assert.ok(backlog.isIdle)
})

test('a slot without a term delivers nothing', () => {
  const backlog = filled(entry(0, 'a', 1), entry(1, 'b', 2))
  assert.equal(indexes(backlog.take(9, (slot) => (slot === 2 ? 1 : undefined), never)), [1])
})

test('each lane stays in order, one record at a time, and no record is lost, whatever consumers do', () => {
  const step = fc.record({
    what: fc.constantFrom('take', 'out', 'done', 'back', 'delay', 'expire', 'shrink'),
    which: fc.nat({ max: 20 }),
  })
  fc.assert(
    fc.property(
      fc.array(fc.nat({ max: 3 }), { minLength: 1, maxLength: 25 }),
      fc.array(step, { maxLength: 80 }),
      (lanes, steps) => {
        const backlog = new Backlog()
        const done = new Set<number>()
        const tenants = [{}, { tenant: 'a' }, { tenant: 'b' }, { tenant: 'a' }]
        const read = () => {
          for (const [i, lane] of lanes.entries())
            if (!done.has(i)) backlog.add({ ...entry(i, `lane ${lane}`), ...tenants[lane] })
        }
        read()
        let held: Delivery[] = []
        let now = 0
        const look = () => {
          const seen = new Set<number | undefined>()
          for (const { index } of held) {
            const lane = lanes[index]
            assert.not.ok(seen.has(lane), 'two of one lane')
            seen.add(lane)
            assert.ok(
              lanes.every((other, i) => other !== lane || i >= index || done.has(i)),
              'out of order',
            )
          }
        }
        for (const { what, which } of steps) {
          now += 10
          const one = held[which % Math.max(1, held.length)]
          if (what === 'take') held.push(...take(backlog, which))
          else if (what === 'expire') {
            const gone = new Set(indexes(backlog.expire(now)))
            held = held.filter(({ index }) => !gone.has(index))
          } else if (what === 'shrink') {
            backlog.shrink(which)
            if (which % 2 === 0) read()
          } else if (one !== undefined && what === 'out') backlog.markInFlight(one, now + 30)
          else if (one !== undefined) {
            if (what === 'done') backlog.done(feed, one.index)
            else assert.ok(backlog.requeue(one, what === 'delay' ? now + 50 : 0))
            if (what === 'done') done.add(one.index)
            held = held.filter((other) => other !== one)
          }
          look()
        }
        for (const one of held) backlog.requeue(one)
        read()
        for (let rounds = 0; rounds <= lanes.length; rounds++) {
          backlog.expire(now + 1_000)
          for (const { index } of take(backlog)) {
            done.add(index)
            backlog.done(feed, index)
          }
        }
        assert.is(done.size, lanes.length)
        assert.equal([backlog.size, backlog.nextAt(), backlog.isIdle], [0, undefined, true])
      },
    ),
  )
})

test('a delayed record takes no room, holds up its lane, and is ready when its delay ends', () => {
  const backlog = filled({ ...entry(0, 'k'), notBefore: 500 }, entry(1, 'k'), entry(2))
  assert.equal([backlog.size, backlog.delayed, backlog.nextAt()], [2, 1, 500])
  assert.equal(indexes(take(backlog)), [2])
  assert.equal(backlog.expire(500), [], 'nobody had it')
  assert.equal([backlog.size, backlog.delayed], [3, 0])
  assert.equal(indexes(take(backlog)), [0])
  backlog.done(feed, 0)
  assert.equal(indexes(take(backlog)), [1])
})

test('what another member has handed out comes after its time, and those of its lane after it', () => {
  const lane = 'kone'
  const other = 'other' as PeerId
  const backlog = filled(entry(0, lane), entry(1, lane), entry(2, lane), entry(3), entry(4), entry(5))
  const [inFlight] = backlog.take(1, ours, never, false, 3) as [Delivery]
  backlog.markInFlight(inFlight, 400)
  assert.equal(indexes(backlog.holdBack(feed, 1, 500, other)), [1, 2])
  assert.equal(backlog.holdBack(feed, 0, 500, other), [], 'an application here has it')
  assert.equal(backlog.holdBack(feed, 3, 500, other), [], 'nobody has it here')
  assert.equal(indexes(take(backlog)), [4, 5])
  backlog.done(feed, 0)
  assert.equal(take(backlog), [])
  assert.not(backlog.holdBackUntil(feed, 3, 300, 'third' as PeerId), 'it has not handed it out')
  assert.ok(backlog.holdBackUntil(feed, 3, 300, other), 'the other did not use it')
  backlog.expire(300)
  assert.equal(indexes(take(backlog)), [3])
  backlog.expire(500)
  assert.equal(indexes(backlog.take(9, ours, never, false, 9)).sort(), [1, 2])
  assert.not(backlog.holdBackUntil(feed, 1, 900, other), 'it is assigned')
})

test('only a delayed record can be rescheduled', () => {
  const backlog = filled({ ...entry(0), notBefore: 500 }, entry(1))
  assert.not(backlog.reschedule(feed, 1, 900), 'its time has come')
  assert.not(backlog.reschedule(feed, 2, 900), 'it is not here')
  const [other] = take(backlog) as [Delivery]
  backlog.markInFlight(other, 700)
  assert.not(backlog.reschedule(feed, 1, 900), 'somebody has it')
  assert.ok(backlog.reschedule(feed, 0, 100))
  assert.equal([backlog.nextAt(), backlog.delayed], [100, 1])
  backlog.expire(100)
  assert.equal([indexes(take(backlog)), backlog.delayed], [[0], 0])
})

test('a later record of a lane whose delay ends does not pass the first', () => {
  const backlog = filled(entry(0, 'k'), { ...entry(1, 'k'), notBefore: 500 })
  assert.equal(indexes(take(backlog)), [0])
  backlog.expire(600)
  assert.equal(take(backlog), [])
  backlog.done(feed, 0)
  assert.equal(indexes(take(backlog)), [1])
})

test('a full backlog forgets the latest records, but none that is assigned or was delivered', () => {
  const backlog = filled(...Array.from({ length: 10 }, (_, i) => entry(i, `${i % 5}`)))
  const [one, other] = take(backlog, 2) as [Delivery, Delivery]
  backlog.requeue(one)
  backlog.shrink(3)
  assert.is(backlog.size, 3)
  assert.ok([0, 1, 2].every((index) => backlog.has(feed, index)))
  backlog.shrink(0)
  assert.equal([backlog.has(feed, 0), backlog.has(feed, other.index), backlog.size], [true, true, 2])
  for (let i = 0; i < 10; i++) backlog.add(entry(i, `${i % 5}`))
  assert.equal(indexes(take(backlog)), [0, 2, 3, 4])
})

test('urgent records come first, and every tenth is the one that waits longest', () => {
  const backlog = filled({ ...entry(0), priority: 0 }, ...Array.from({ length: 30 }, (_, i) => entry(i + 1)))
  for (let i = 31; i < 50; i++) backlog.add({ ...entry(i), priority: 9 })
  const order = indexes(take(backlog))
  assert.equal(order.slice(0, 12), [31, 32, 33, 34, 35, 36, 37, 38, 39, 0, 40, 41])
  assert.is(new Set(order).size, 50)
  // One at a time is no different.
  const other = filled({ ...entry(0), priority: 0 })
  for (let i = 1; i < 20; i++) other.add({ ...entry(i), priority: 9 })
  assert.is(Array.from({ length: 20 }, () => take(other, 1)[0]?.index).indexOf(0), 9)
})

test.run()
