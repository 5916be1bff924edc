import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, PeerId, TopicName } from '../../../node/base/types.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import type { GroupMessage } from '../../../node/messaging/group/journal/message.ts'
import { BorrowedRecords, type BorrowedRecordsOptions } from '../../../node/messaging/group/lending/borrowed-records.ts'
import { type Lend, type Lent, Loans } from '../../../node/messaging/group/lending/loans.ts'
import { Liveness } from '../../../node/messaging/group/membership/liveness.ts'
import type { LoadedRecord, UnusedAttempt } from '../../../node/messaging/lending/client/delivery.ts'
import { SteadyClock } from '../../../node/storage/feed/steady.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { handClock } from '../../helper/clock.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'
import { settle } from './members.ts'

const test = suite('group')
const feed = 'ab'.repeat(16) as FeedId
const [ann, ben] = ['ann', 'ben'] as [PeerId, PeerId]

function loans() {
  const clock = handClock()
  const all = new Loans({ clock, mayLend: () => true, onRescheduled: () => {} })
  /** Ann lends Ben the record of this index. */
  const lend = (index: number, visibilityMs: number) =>
    all.onLend(ann, { type: 'lend', to: ben, id: 1, visibilityMs, records: [[3, feed, 1, index, index, 1, 1]] })
  return { all, clock, lend }
}

test('a snapshot has a loan until it ends or its record is done', () => {
  const { all, clock, lend } = loans()
  lend(1, 1_000)
  lend(2, 5_000)
  lend(3, 5_000)
  all.onReturn(ben, { type: 'return', to: ann, nacks: [[feed, 3, 1, 1, 7_000]], extensions: [] })
  clock.pass(2_000)
  const isDone = (_slot: number, _feed: FeedId, index: number) => index === 2
  assert.equal(all.state(isDone), [[3, feed, 3, null, 5_000]])
  assert.equal(
    all.state(() => false),
    [
      [3, feed, 2, ben, 3_000],
      [3, feed, 3, null, 5_000],
    ],
  )
})

test('a return ends one loan, also if it is heard before that loan or after the next one', () => {
  const { all, clock, lend } = loans()
  const giveBack = () => all.onReturn(ben, { type: 'return', to: ann, nacks: [[feed, 1, 1, 1, 0]], extensions: [] })
  const until = clock.now() + 9_000
  giveBack()
  lend(1, 9_000)
  assert.is(all.heldUntil(feed, 1), undefined)
  // Nobody had tried it, so it is lent as the same attempt.
  lend(1, 9_000)
  assert.is(all.heldUntil(feed, 1), until)
  lend(1, 9_000)
  giveBack()
  assert.is(all.heldUntil(feed, 1), until)
  giveBack()
  assert.is(all.heldUntil(feed, 1), undefined)
})

test("a lender's late report of the visibility timeout does not undo the borrower's change", () => {
  const { all, clock, lend } = loans()
  lend(1, 900_000)
  all.onReturn(ben, { type: 'return', to: ann, nacks: [], extensions: [[feed, 1, 1, 1, 1_000]] })
  all.onWait([[3, feed, 1, 900_000]], clock.now(), ann)
  assert.is(all.heldUntil(feed, 1), clock.now() + 1_000)
})

test('a member that reads of a loan in a snapshot respects it, but trusts more what it heard itself', () => {
  const { all, clock, lend } = loans()
  lend(1, 1_000)
  const now = clock.now()
  const lent: Lent = [
    [3, feed, 1, ben, 9_000],
    [3, feed, 2, ben, 4_000],
  ]
  all.merge(lent, now, false)
  assert.is(all.heldUntil(feed, 1), now + 1_000)
  assert.is(all.heldUntil(feed, 2), now + 4_000)
  clock.pass(4_000)
  assert.is(all.heldUntil(feed, 2), undefined)
})

test('a delay counts from when it was written, also if it is heard late, and never replaces a loan', () => {
  const { all, clock, lend } = loans()
  const now = clock.now()
  all.onWait([[3, feed, 1, 9_000]], now - 2_000)
  all.onWait([[3, feed, 2, 9_000]], now - 9_000)
  const lent: Lent = [
    [3, feed, 3, ben, 90_000],
    [3, feed, 4, null, 90_000],
  ]
  all.merge(lent, now - 80_000, true)
  assert.equal(
    [1, 2, 3, 4].map((index) => all.heldUntil(feed, index)),
    [now + 7_000, undefined, undefined, now + 10_000],
  )
  lend(5, 1_000)
  for (let index = 6; index < 6 + limits.groupAttemptsMax; index++) all.onWait([[3, feed, index, 9_000]], now)
  assert.is(all.heldUntil(feed, 5), now + 1_000)
  all.onSeek()
  assert.equal(
    all.state(() => false),
    [[3, feed, 5, ben, 1_000]],
  )
})

test('the visibility timeouts of another member are tracked up to the limit', () => {
  const { all, clock } = loans()
  const [max, until] = [limits.groupAttemptsMax, clock.now() + 30_000]
  all.onAttempts([[feed, [[3, 1, Array.from({ length: max + 1 }, (_, index) => index)]]]], until, ann)
  assert.equal([all.heldUntil(feed, max - 1), all.heldUntil(feed, max)], [until, undefined])
})

test('what a member has handed out stays out, whatever others say of their own attempts', () => {
  const { all, clock } = loans()
  const now = clock.now()
  const handOut = (by: PeerId, ms: number) => all.onAttempts([[feed, [[3, 1, [1]]]]], now + ms, by)
  handOut(ann, 5_000)
  all.onUnused([[3, feed, 1, 1]], ben)
  all.onWait([[3, feed, 1, 0]], now, ben)
  all.onWait([[3, feed, 1, 1_000]], now, ben)
  assert.is(all.heldUntil(feed, 1), now + 5_000)
  handOut(ben, 6_000)
  all.onUnused([[3, feed, 1, 1]], ben)
  assert.is(all.heldUntil(feed, 1), now + 5_000, 'both had it, and one gave it up')
  handOut(ben, 6_000)
  all.onUnused([[3, feed, 1, 1]], ann)
  assert.is(all.heldUntil(feed, 1), now + 6_000, 'both had it, and the other gave it up')
  all.onWait([[3, feed, 1, 2_000]], now, ben)
  assert.is(all.heldUntil(feed, 1), now + 2_000)
  all.onWait([[3, feed, 1, 0]], now, ben)
  assert.is(all.heldUntil(feed, 1), undefined)
})

test('a delay that is over when it is heard does not free a record that a snapshot names as out', () => {
  const { all, clock } = loans()
  const now = clock.now()
  all.merge([[3, feed, 1, null, 9_000]], now, false)
  all.onWait([[3, feed, 1, 1_000]], now - 2_000, ben)
  assert.is(all.heldUntil(feed, 1), now + 9_000)
})

test('a report in a snapshot is no sign of life', () => {
  const members = new Liveness(5_000, 1_000)
  members.onBeat(ann, { run: 1, n: 5, leaving: false }, 0)
  members.onSnapshotBeat(ann, 3)
  members.onSnapshotBeat(ben, 7)
  assert.equal([members.lastKnownBeat(ann), members.lastKnownBeat(ben)], [5, 7])
  members.onSnapshotBeat(ann, 9)
  assert.equal([members.lastKnownBeat(ann), members.lastBeatOf(ann)], [9, 5])
  assert.equal(members.active(1_000), [ann])
})

for (const isLate of [false, true])
  test(`a loan whose ${isLate ? 'message' : 'record'} comes too late goes back as an unused attempt`, async () => {
    const clock = handClock()
    const told: unknown[] = []
    const borrowing = new BorrowedRecords({
      clock,
      log: { feeds: new Map(), read: async () => undefined, onChange: () => () => {} },
      send: async ({ type }: GroupMessage) => told.push(type),
      onUnused: (records: UnusedAttempt[]) => told.push(records.map(({ index }) => index)),
    } as unknown as BorrowedRecordsOptions)
    const asked = borrowing.ask(ann, 2)
    const records = [7, 8].map((index): Lend['records'][number] => [3, feed, 1, index, index, 2, 1])
    const lend = () => borrowing.onLend(ann, { type: 'lend', to: ben, id: 1, visibilityMs: 9_000, records })
    if (!isLate) lend()
    await settle()
    clock.pass(limits.groupLoanWaitMs)
    assert.equal(await asked, [])
    if (isLate) lend()
    assert.equal(told, ['ask', [7, 8], 'return'])
  })

test("a borrower's time counts from the delivery to the application", async () => {
  const clock = handClock()
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32)), 'jobs' as TopicName, clock.now(), new Uint8Array(8))
  const batch = seal(writer, [{ value: Uint8Array.of(1) }], { time: clock.now(), tick: 0 })
  const extensions: unknown[] = []
  const borrowing = new BorrowedRecords({
    clock: new SteadyClock(clock),
    settings: { visibilityMs: 9_000, maxReceives: 5 },
    log: { read: async () => batch, offsetOf: () => 0 },
    send: async (message: GroupMessage) => message.type === 'return' && extensions.push(...message.extensions),
    onSettled: () => {},
  } as unknown as BorrowedRecordsOptions)
  const asked = borrowing.ask(ann, 1)
  const { feed } = batch.head
  borrowing.onLend(ann, { type: 'lend', to: ben, id: 1, visibilityMs: 9_000, records: [[3, feed, 1, 0, 0, 2, 1]] })
  const [loaded] = await asked
  const { delivery } = loaded as LoadedRecord
  clock.pass(8_000)
  assert.ok(borrowing.deliver(delivery))
  assert.equal(extensions, [[feed, 0, 2, 1, 9_000]])
  clock.pass(8_999)
  assert.ok(borrowing.isHeld(delivery))
  clock.pass(1)
  assert.not.ok(borrowing.isHeld(delivery))
  assert.not.ok(borrowing.deliver(delivery))
})

test.run()
