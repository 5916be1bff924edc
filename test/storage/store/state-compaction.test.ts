import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { openState } from '../../../node/storage/store/state.ts'
import { quietMs } from '../../../node/storage/store/state-compaction.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('store')

const tableSizesIn = (folder) =>
  readdirSync(join(folder, 'state'))
    .filter((name) => name.endsWith('.ldb'))
    .map((name) => statSync(join(folder, 'state', name), { throwIfNoEntry: false })?.size ?? 0)

test('a state that has become quiet keeps one table, without its deleted keys', async ({ dir }) => {
  const [folder, clock] = [dir(), handClock()]
  const state = await openState(folder, clock)
  const tableSizes = () => tableSizesIn(folder)
  await state.put('kept', Uint8Array.of(7))
  const keys = Array.from({ length: 200 }, (_, n) => `deleted-${n}`)
  for (const key of keys) await state.put(key, randomBytes(65_536))
  for (const key of keys) await state.del(key)
  await until(() => tableSizes().length > 1, 60_000, 'several tables')

  const isCompacted = () => {
    clock.pass(quietMs)
    const sizes = tableSizes()
    return sizes.length === 1 && sizes.every((bytes) => bytes < 4_096)
  }
  await until(isCompacted, 60_000, 'one small table')
  assert.equal(await state.keys().all(), ['kept'])
  await state.close()
  assert.is(clock.timers, 0)
})

test('a large range that is cleared leaves the disk, even in a large state', async ({ dir }) => {
  const folder = dir()
  const state = await openState(folder, handClock())
  for (const prefix of ['former', 'present'])
    for (let at = 0; at < 20; at++) await state.put(`${prefix}/${at}`, randomBytes(2 ** 20))
  await state.clear({ gte: 'former/', lt: 'former/\uffff' })
  const bytes = () => tableSizesIn(folder).reduce((sum, size) => sum + size, 0)
  await until(() => bytes() < 21 * 2 ** 20, 60_000, 'the range to be compacted')
  assert.is((await state.keys().all()).length, 20)
  // Closing must tolerate a compaction that is about to start.
  await state.clear({ gte: 'present/', lt: 'present/\uffff' })
  await state.close()
})

test.run()
