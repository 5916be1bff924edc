/** Failures of the small writes around an append. */
import * as assert from 'uvu/assert'
import { PeerEvents } from '../../../node/base/peer-events.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { faultyDisk } from './faulty.ts'
import { feed, folder, topic } from './fixture.ts'

const test = suite('store')
const full = Object.assign(new Error('no space left'), { code: 'ENOSPC' })
const codeOf = (work: Promise<unknown>) => work.catch((error) => error.code)

test('a feed that begins before a deletion can be stored again after a full disk', async ({ use }) => {
  const { log, store } = use(await folder().open())
  const batches = feed().many(2)
  log.hideUpTo(batches[0].head.fields.time)
  store.state.batch = () => Promise.reject(full)
  const code = await codeOf(log.append(batches))
  delete store.state.batch
  await log.append(batches)
  assert.equal([code, log.batches], ['StorageFull', 1])
})

test('a failed sync at the end of a segment fails the write, and the log goes on in a new segment', async ({ use }) => {
  const { disk, faults } = faultyDisk(memoryDisk())
  const { log } = use(await folder(disk).open())
  const [first, second, third] = feed().many(3)
  await log.append([first])
  await log.append([second], { isSynced: false })
  let syncs = 0
  Object.defineProperty(faults, 'failSync', { get: () => ++syncs === 1 })
  assert.is(await codeOf(log.endSegment()), 'StorageFailed')
  await log.append([third])
  assert.is(log.segmentCount, 2)
})

test('a bug in the code that stores records is reported', () => {
  const events = new PeerEvents({ clock: handClock(), log: { warn() {} } })
  events.onStorageError(topic, new TypeError('a bug'))
  assert.equal(
    events.troubles.map(({ type, reason }) => [type, reason]),
    [['task-failed', 'TypeError: a bug']],
  )
})

test.run()
