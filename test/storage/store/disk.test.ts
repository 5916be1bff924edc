import { statSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { systemClock } from '../../../node/network/host/system.ts'
import { systemDisk } from '../../../node/storage/store/disk.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { acceptDisk } from '../../accept/disk.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('store')
const turn = async () => undefined

acceptDisk(test, 'the real disk', ({ dir }) => systemDisk(dir()))
acceptDisk(test, 'the real disk, synced later', ({ dir }) =>
  systemDisk(dir(), { everyMs: 1, clock: handClock(), turn }),
)
acceptDisk(test, 'the real disk, written to at once where it is quick', ({ dir }) =>
  systemDisk(dir(), { everyMs: 0, clock: systemClock, turn }),
)
acceptDisk(test, 'the disk in memory', () => memoryDisk())

test('a sync writes no zeros, which could overwrite a concurrent append', async ({ dir }) => {
  const folder = dir()
  const file = await systemDisk(folder).open('f', { grows: true })
  await file.write([new Uint8Array(300_000)], 0, { isSynced: false })
  await file.write([], 300_000)
  // This write would wait for a running preallocation.
  await file.write([new Uint8Array(280_000)], 300_000, { isSynced: false })
  assert.is(statSync(join(folder, 'f')).size, 580_000)
  await file.close()
})

test('a disk is written to at once while it is quick, and little is to be written', async ({ dir }) => {
  let [now, tookMs, turns] = [0, 0, 0]
  const after = (_: number, act: () => void) => {
    turns++
    act()
    return { cancel() {} }
  }
  const clock = { ...handClock(), after, now: () => (now += tookMs) }
  const file = await systemDisk(dir(), { everyMs: 0, clock, turn }).open('f')
  const isAtOnce = async (bytes: number) => {
    const before = turns
    await file.write([new Uint8Array(bytes)], 0)
    return turns > before
  }
  assert.is(await isAtOnce(10), false, 'it is not known yet')
  assert.is(await isAtOnce(10), true)
  assert.is(await isAtOnce(300_000), false)
  tookMs = 5
  assert.is(await isAtOnce(10), true, 'it was quick until now')
  assert.is(await isAtOnce(10), false)
  tookMs = 1
  assert.is(await isAtOnce(10), false)
  assert.is(await isAtOnce(10), true)
  await file.close()
})

test('what is written is synced once in its time, and when the file is closed', async ({ dir }) => {
  const clock = handClock()
  const file = await systemDisk(dir(), { everyMs: 1_000, clock, turn }).open('f')
  const synced: number[] = []
  const sync = file.sync.bind(file)
  file.sync = () => {
    synced.push(clock.now())
    return sync()
  }
  const begun = clock.now()
  for (const size of [10, 300_000]) await file.write([new Uint8Array(size)], 0)
  clock.pass(999)
  assert.equal(synced, [])
  clock.pass(1)
  assert.equal(synced, [begun + 1_000])
  clock.pass(5_000)
  assert.is(synced.length, 1, 'nothing was written since')
  await file.write([new Uint8Array(10)], 0)
  await file.close()
  assert.is(synced.length, 2)
  assert.is(clock.timers, 0)
})

test('a sync that failed is told to who writes next', async ({ dir }) => {
  const clock = handClock()
  const file = await systemDisk(dir(), { everyMs: 1_000, clock, turn }).open('f')
  await file.write([new Uint8Array(10)], 0)
  file.sync = () => Promise.reject(new Error('EIO'))
  clock.pass(1_000)
  await null
  await file.write([new Uint8Array(10)], 10).then(
    () => assert.unreachable(),
    (error) => assert.match(error.message, /EIO/),
  )
  await file.close()
})

test.run()
