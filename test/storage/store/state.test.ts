import { existsSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import type { StateDb } from '../../../node/base/ports.ts'
import { freeBytesOf } from '../../../node/storage/store/reserve.ts'
import { isOutOfSpace, isRepairable, openState, reopenAfterFailure } from '../../../node/storage/store/state.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('store')

/** As LevelDB: what it takes after a write that failed is gone when it is opened anew. */
function torn() {
  const [kept, after] = [new Map<string, string>(), new Map<string, string>()]
  const disk = { isFull: false, isTorn: false, opened: 0 }
  /** So many writes fail, though there is room for the next. */
  const failing = { writes: 0 }
  const level = {
    async put(key: string, value: string) {
      await null
      if ((failing.writes-- > 0 || disk.isFull) && value.length > 1) {
        disk.isTorn = true
        throw Object.assign(new Error('no space left'), { code: 'LEVEL_IO_ERROR' })
      }
      const into = disk.isTorn ? after : kept
      into.set(key, value)
    },
    async get(key: string) {
      return after.get(key) ?? kept.get(key)
    },
    async close() {
      after.clear()
    },
    async open() {
      disk.opened++
      disk.isTorn = false
    },
  }
  const db = reopenAfterFailure(level as unknown as StateDb, async () => !disk.isFull)
  const put = (key: string, value: string) =>
    db.put(key, value as unknown as Uint8Array).then(
      () => 'kept',
      (error) => error.code,
    )
  return { disk, failing, put, kept, close: () => db.close() }
}

test('what is written after a write that failed is there after the next start, and what was under way as well', async () => {
  const { disk, failing, put, kept } = torn()
  assert.is(await put('a', 'one'), 'kept')
  failing.writes = 1
  assert.equal(await Promise.all([put('b', 'two'), put('c', '3')]), ['LEVEL_IO_ERROR', 'kept'])
  assert.is(await put('d', 'four'), 'kept')
  assert.equal([...kept.keys()], ['a', 'c', 'd'])
  assert.is(disk.opened, 1)
})

test('a state that was closed is not opened anew for who is late', async () => {
  const { disk, failing, put, close } = torn()
  failing.writes = 1
  assert.is(await put('a', 'one'), 'LEVEL_IO_ERROR')
  await close()
  await put('b', 'two')
  assert.is(disk.opened, 0)
})

const failed = (message: string) =>
  new Error('not open', { cause: Object.assign(new Error(message), { code: 'LEVEL_IO_ERROR' }) })

test('a state is repaired where it is damaged, and not where the system refused to read or write it', () => {
  assert.ok(isRepairable(failed('IO error: MANIFEST-000002: No such file or directory')))
  assert.not(isRepairable(failed('IO error: 000005.ldb: No space left on device')))
})

test('a full disk is known as one in any language', () => {
  const german = failed('IO error: 000005.ldb: Es steht nicht genug Speicherplatz auf dem Datenträger zur Verfügung.')
  assert.ok(isOutOfSpace(german, 2 ** 20))
  assert.not(isOutOfSpace(german, 2 ** 30))
  assert.ok(isOutOfSpace(failed('IO error: 000005.ldb: Disk quota exceeded'), 2 ** 30))
})

test('free space is counted in the blocks of the file system, which may be smaller than those that it likes to be given', () => {
  assert.is(freeBytesOf({ bavail: 10, bsize: 2 ** 20, frsize: 4_096 }), 40_960)
  assert.is(freeBytesOf({ bavail: 10, bsize: 4_096 }), 40_960, 'as an older Node tells it')
})

test('a state is not repaired while the system keeps one of its files from us', async ({ dir }) => {
  const folder = dir()
  const first = await openState(folder)
  await first.put('a', Uint8Array.of(7))
  await first.close()
  // The table that LevelDB makes of its log when it is opened the second time leads nowhere.
  const table = join(folder, 'state', '000005.ldb')
  symlinkSync(table, table)
  assert.is((await refusal(openState(folder))).code, 'StorageFailed')
  rmSync(table)
  const second = await openState(folder)
  assert.equal([...((await second.get('a')) ?? [])], [7])
  await second.close()
})

test('a folder that cannot be made is refused by its name, and not tried for ever', async () => {
  // On Linux no folder can be made there, and none is said to be missing above it.
  const { code, message } = await refusal(openState('/proc/a/b'))
  assert.is(code, 'StorageFailed')
  assert.match(message, /^The folder \/proc\/a\/b cannot be made: .*'\/proc\/a'/)
})

test('while the disk is full nothing is taken that would be lost', async () => {
  const { disk, put, kept } = torn()
  disk.isFull = true
  assert.equal([await put('a', 'one'), await put('b', '2')], ['ENOSPC', 'ENOSPC'])
  disk.isFull = false
  assert.is(await put('b', '2'), 'kept')
  assert.equal([...kept.keys()], ['b'])
})

test('a state is opened on a full disk, with the room that was kept for that', async ({ dir }) => {
  // Linux has a file to which every write finds the disk full.
  if (!existsSync('/dev/full')) return
  const folder = dir()
  const at = (name: string) => join(folder, 'state', name)
  const first = await openState(folder)
  await first.put('a', Uint8Array.of(7))
  await first.close()
  const { size } = statSync(at('reserve'))
  // The table that LevelDB makes of its log when it is opened the second time.
  symlinkSync('/dev/full', at('000005.ldb'))
  const second = await openState(folder)
  assert.equal([...((await second.get('a')) ?? [])], [7])
  await second.close()
  assert.is(statSync(at('reserve')).size, size, 'it is kept for the next time')
})

test('what comes after the state was closed is told that the peer is closed', async ({ dir }) => {
  for (const folder of [null, dir()]) {
    const state = await openState(folder)
    await state.put('a', new Uint8Array(1))
    await state.close()
    const late = [() => state.put('b', new Uint8Array(1)), () => state.get('a'), () => state.iterator().all()]
    for (const act of late) assert.is((await refusal((async () => act())())).code, 'PeerClosed')
  }
})

test.run()
