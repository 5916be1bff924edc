/** What a member tells the others of its deliveries, also while its disk is full. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, PeerId } from '../../../node/base/types.ts'
import { Backlog } from '../../../node/messaging/group/delivery/backlog.ts'
import { DeliveryLog } from '../../../node/messaging/group/delivery/delivery-log.ts'
import type { BacklogEntry } from '../../../node/messaging/group/delivery/queued-record.ts'
import { RecordReports } from '../../../node/messaging/group/delivery/record-reports.ts'
import type { ControlLog } from '../../../node/messaging/group/journal/control-log.ts'
import { GroupState } from '../../../node/messaging/group/journal/group-state.ts'
import type { DeliveriesMessage, GroupMessage } from '../../../node/messaging/group/journal/message.ts'
import { Indexes } from '../../../node/messaging/group/progress/indexes.ts'
import { Progress } from '../../../node/messaging/group/progress/progress.ts'
import { Delivery, type Recipient } from '../../../node/messaging/lending/client/delivery.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { place as home, jobs, settle } from './members.ts'

const test = suite('group')

const feed = 'f'.repeat(32) as FeedId
const place = { slot: 3, feed, index: 0, from: 0, offset: 0, lane: 'a', seq: 1, time: 0 }
const recipient: Recipient = {
  target: { concurrency: 1, push: () => undefined, onRevoked: () => undefined },
  count: 1,
  lateUntil: 0,
}
const deliveryOf = (entry: BacklogEntry, attempt = 1) =>
  Object.assign(new Delivery(entry, attempt, 1), { assignedTo: recipient })
const delivery = deliveryOf(place)

function begin(progress = new Progress()) {
  const told: GroupMessage[] = []
  const disk = { full: true, slow: Promise.resolve(), synced: Promise.resolve() }
  const clock = handClock()
  const tell = async (message: GroupMessage) => {
    if (disk.full) throw Object.assign(new Error('no space left'), { code: 'ENOSPC' })
    told.push(message)
    await disk.slow
    return true
  }
  const write = (message: GroupMessage) => ({ replicated: tell(message), synced: disk.synced })
  return { progress, told, disk, clock, work: new DeliveryLog({ progress, clock, wallTime: () => clock.now(), write }) }
}

const ledgerOf = (me: string) => new GroupState({ me: me as PeerId, onDone: () => [], onDeliveredTwice: () => {} })

/** A member that is about to hand a record out when its slot goes. */
function beginToLose() {
  const state = ledgerOf('a')
  const begun = begin(state.progress)
  begun.disk.full = false
  const controlLog = { post: (message: GroupMessage) => void begun.told.push(message) }
  const reports = new RecordReports(state, controlLog as unknown as ControlLog)
  const backlog = new Backlog()
  backlog.add(place)
  const taken = backlog.take(
    1,
    () => 1,
    () => 0,
  )
  for (const one of taken) one.assignedTo = delivery.assignedTo
  const lose = () => {
    reports.writeUnused(backlog.dropSlot(place.slot))
    for (const one of taken) one.assignedTo = undefined
  }
  return { ...begun, taken, lose }
}

/** How often it was tried, for whoever hears that and has its slot next. */
function triedAfter(told: readonly GroupMessage[]): number {
  const state = ledgerOf('b')
  for (const message of told) {
    if (message.type === 'work') state.onDeliveries(message, 'a' as PeerId)
    if (message.type === 'unused') state.onUnused(message)
  }
  return state.progress.attempts(place.slot, feed, place.index)
}

const rejects = (promise: Promise<unknown>) =>
  promise.then(
    () => assert.unreachable('it resolved'),
    () => undefined,
  )

test('an attempt that could not be written is not made and does not count', async () => {
  const { progress, told, disk, work } = begin()
  await rejects(work.logAttempts([delivery]).confirmed)
  assert.is(progress.attempts(3, feed, 0), 0)
  disk.full = false
  assert.is(await work.logAttempts([delivery]).confirmed, true)
  assert.is(progress.attempts(3, feed, 0), 1)
  assert.equal(told, [{ type: 'work', feeds: [[feed, [[3, 1, new Indexes(0)]], []]] }])
})

test('an acknowledgement that could not be written is written as soon as possible', async () => {
  const { told, disk, work } = begin()
  await rejects(work.logAck(delivery).confirmed)
  work.writeAcksNow()
  await settle()
  assert.equal(told, [])
  disk.full = false
  work.writeAcksNow()
  await settle()
  work.writeAcksNow()
  assert.equal(told, [{ type: 'work', feeds: [[feed, [], [[3, 0, new Indexes(0)]]]] }])
})

test('an acknowledgement waits for the sync, and an attempt only until it is told', async () => {
  const { disk, work } = begin()
  const synced = Promise.withResolvers<void>()
  disk.full = false
  disk.synced = synced.promise
  const { confirmed, written } = work.logAck(delivery)
  work.logAttempts([delivery])
  assert.is(await confirmed, true)
  let isWritten = false
  void written.then(() => {
    isWritten = true
  })
  await settle()
  assert.is(isWritten, false)
  synced.resolve()
  await written
})

test('while one message is on its way, the next collects, but only for a moment', async () => {
  const { told, disk, clock, work } = begin()
  const of = (index: number): Delivery => ({ ...delivery, index, from: index })
  const acks = () =>
    told.map((message) =>
      (message as DeliveriesMessage).feeds.flatMap(([, , acked]) => acked.flatMap(([, , indexes]) => [...indexes])),
    )
  const slow = Promise.withResolvers<void>()
  disk.full = false
  disk.slow = slow.promise
  const first = work.logAck(of(0)).confirmed
  await Promise.resolve()
  const rest = [1, 2].map((index) => work.logAck(of(index)).confirmed)
  work.beforeNextWrite(() => void work.logAttempts([of(3)]))
  await Promise.resolve()
  assert.equal(acks(), [[0]])
  clock.pass(limits.groupCollectMs)
  assert.equal(acks(), [[0], [1, 2]])
  assert.equal(
    (told[1] as DeliveriesMessage).feeds[0]?.[1],
    [[3, 1, new Indexes(3)]],
    'what was handed out before it was made goes along',
  )
  const last = work.logAck(of(4)).confirmed
  slow.resolve()
  assert.equal(await Promise.all([first, ...rest, last]), [true, true, true, true])
  assert.equal(acks(), [[0], [1, 2], [4]], 'and goes as soon as nothing is on its way')
})

test('a busy member collects longer what nobody waits for', async () => {
  const { told, disk, clock, work } = begin()
  const of = (index: number): Delivery => ({ ...delivery, index, from: index })
  disk.full = false
  for (let index = 0; index < limits.groupBusyRecords; index++) work.logAck(of(index))
  await settle()
  assert.is(told.length, 1)
  work.logAck(of(100), true)
  clock.pass(limits.groupCollectSoonMs)
  await settle()
  assert.is(told.length, 1)
  work.logAck(of(101))
  clock.pass(limits.groupCollectSoonMs)
  await settle()
  assert.is(told.length, 2, 'somebody waits for the second')
  for (let index = 200; index < 200 + limits.groupBusyRecords; index++) work.logAck(of(index), true)
  clock.pass(limits.groupCollectMs)
  await settle()
  work.logAck(of(300), true)
  clock.pass(limits.groupCollectMs)
  await settle()
  assert.is(told.length, 4, 'and no longer than that')
})

test('an attempt does not count if the slot is lost while it is being written', async () => {
  const { told, disk, progress, work, taken, lose } = beginToLose()
  const slow = Promise.withResolvers<void>()
  disk.slow = slow.promise
  const { confirmed } = work.logAttempts(taken)
  await Promise.resolve()
  lose()
  assert.equal(
    told.map(({ type }) => type),
    ['work', 'unused'],
  )
  assert.is(triedAfter(told), 0)
  slow.resolve()
  await confirmed
  assert.is(progress.attempts(3, feed, 0), 0)
})

test('nothing is written of an attempt whose slot is lost before', async () => {
  const { told, work, taken, lose } = beginToLose()
  const { confirmed } = work.logAttempts(taken)
  lose()
  await confirmed
  assert.equal(told, [])
})

test('an attempt does not count if the slot is lost while a neighbour is being read', async ({ use }) => {
  const { peer, pass, log } = await home()
  const [a, b] = [peer(1), peer(2)]
  for (const { groups } of [a, b]) use(groups)
  for (const value of [1, 2, 3]) await a.publish(value)
  const options = { leaseMs: 1_000, maxReceives: 1 }
  const busy = a.group(options).consume()[Symbol.asyncIterator]()
  await pass(2_000)
  const first = await busy.next()
  const records = await log(jobs)
  const { at } = records
  const read = Promise.withResolvers<void>()
  records.at = async (offset) => {
    if (offset === 2) await read.promise
    return at.call(records, offset)
  }
  const leaving = a.group(options).consume({ concurrency: 2 })[Symbol.asyncIterator]()
  await settle()
  await first.value?.ack()
  for (const consumer of [busy, leaving]) await consumer.return?.()
  await settle()
  read.resolve()
  await settle()
  const attempts: number[] = []
  void (async () => {
    for await (const record of b.group(options).consume()) {
      attempts.push(record.attempt)
      await record.ack()
    }
  })()
  await pass(4_000)
  assert.equal(attempts, [1, 1], 'with `maxReceives` 1 it would be a dead letter')
})

test.run()
