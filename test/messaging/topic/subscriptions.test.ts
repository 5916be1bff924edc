import { setImmediate } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { GrapevineError } from '../../../node/base/errors.ts'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, TopicName } from '../../../node/base/types.ts'
import { codecOf } from '../../../node/messaging/topic/codec.ts'
import { Cursor, type CursorState } from '../../../node/messaging/topic/cursor.ts'
import { findUnshared, type NamedCursor } from '../../../node/messaging/topic/named-cursor.ts'
import { Subscriptions } from '../../../node/messaging/topic/subscriptions.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const topic = 'orders' as TopicName
const feed = 'aa'.repeat(16) as FeedId

/** Opens a named subscription and acknowledges one record, while the control topic cannot be written. */
async function withFullDisk() {
  const [state, clock] = [await openState(null), handClock()]
  const control = { isFull: true, writes: 0, shared: [] as CursorState[] }
  const write = async (_: TopicName, { value }: { value: Buffer }) => {
    control.writes++
    if (control.isFull) throw new GrapevineError('StorageFull', 'the disk is full', { path: 'topics' })
    control.shared.push(JSON.parse(value.toString()))
  }
  const open = async ({ cursor }: { cursor: NamedCursor }) => {
    await cursor.begin(new Cursor())
    await cursor.ack(feed, 0)
    return { cursor: cursor.cursor, log: { onChange: () => () => {} } }
  }
  const placement = { isCarried: () => true }
  const secondDisk = { needsOthers: false }
  const options = { state, clock, registry: { subscriptionDeletedAt: () => 0 }, placement, secondDisk }
  const readers = new Subscriptions(
    { state: 'open', publishers: { write } } as never,
    { open } as never,
    options as never,
  )
  const subscription = readers.subscribe(topic, { name: 'billing' }, codecOf('json'))
  await subscription.ready
  const pass = async (periods: number) => {
    for (let i = 0; i < periods; i++) {
      clock.pass(limits.cursorShareMs)
      await setImmediate()
    }
  }
  return { state, clock, control, readers, subscription, pass }
}

for (const phase of ['open', 'closed'])
  test(`a failed share of a cursor is retried with a back-off while its subscription is ${phase}`, async () => {
    const { state, clock, control, subscription, pass } = await withFullDisk()
    if (phase === 'closed') await subscription.close()
    await pass(100)
    assert.ok(control.writes < 10, `${control.writes} writes`)
    control.isFull = false
    await pass(100)
    assert.equal(
      control.shared.map(({ feeds }) => feeds[feed]?.low),
      [1],
    )
    assert.equal(await findUnshared(state), [])
    assert.is(clock.timers, 0)
  })

test('a retry does not bring back a deleted subscription', async () => {
  const { clock, control, readers, subscription, pass } = await withFullDisk()
  await subscription.close()
  await readers.onDeleted({ topic, subscription: 'billing', time: clock.now() } as never, new Error() as never)
  control.isFull = false
  await pass(100)
  assert.equal(control.shared, [])
})

test('closing the peer cancels the retry', async () => {
  const { clock, subscription } = await withFullDisk()
  await subscription.close()
  assert.is(clock.timers, 1)
  assert.equal(await clock.tasks.close(), [])
  assert.is(clock.timers, 0)
})

test.run()
