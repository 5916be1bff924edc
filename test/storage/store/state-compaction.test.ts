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

test('a state that has become quiet keeps one table, without its deleted keys', async ({ dir }) => {
  const [folder, clock] = [dir(), handClock()]
  const state = await openState(folder, clock)
  const tableSizes = () =>
    readdirSync(join(folder, 'state'))
      .filter((name) => name.endsWith('.ldb'))
      .map((name) => statSync(join(folder, 'state', name), { throwIfNoEntry: false })?.size ?? 0)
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

test.run()
