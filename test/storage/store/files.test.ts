import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { OpenFiles } from '../../../node/storage/store/files.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('store')
const written = (text: string) => [Buffer.from(text)]

/** Files are cut, as they are closed, to what was written through the same descriptor, and that takes a moment. */
function slowToClose() {
  const disk = memoryDisk()
  const open: typeof disk.open = async (path, options) => {
    const file = await disk.open(path, options)
    let end = await file.size()
    return {
      size: () => file.size(),
      read: (into, position) => file.read(into, position),
      truncate: (size) => file.truncate(size),
      sync: () => file.sync(),
      async write(pieces, position) {
        await file.write(pieces, position)
        end = Math.max(end, position + pieces.reduce((sum, { length }) => sum + length, 0))
      },
      async close() {
        await sleep(20)
        await file.truncate(end)
        await file.close()
      },
    }
  }
  return { ...disk, open }
}

test('a file that is being closed is opened again when that is done, so that what is written then stays', async () => {
  const files = new OpenFiles(slowToClose(), 1)
  await files.use('a', (file) => file.write(written('one'), 0))
  await files.use('b', (file) => file.write(written('other'), 0))
  await files.use('a', (file) => file.write(written('two'), 3))
  await files.close()
  const all = Buffer.alloc(6)
  await files.use('a', (file) => file.read(all, 0))
  assert.is(all.toString(), 'onetwo')
  await files.close()
})

test('closing waits for what began to close before', async () => {
  const disk = slowToClose()
  const files = new OpenFiles(disk, 1)
  await files.use('a', (file) => file.write(written('one'), 0))
  await files.use('b', (file) => file.write(written('other'), 0))
  await files.close('a')
  const file = await disk.open('a')
  await file.write(written('two'), 3)
  await sleep(40)
  assert.is(await file.size(), 6)
})

test('without a free descriptor, files that nobody uses are closed', async () => {
  const disk = memoryDisk()
  let count = 0
  const open: typeof disk.open = async (path, options) => {
    if (count === 10) throw Object.assign(new Error('too many open files'), { code: 'EMFILE' })
    const file = await disk.open(path, options)
    count++
    return new Proxy(file, {
      get(target, name) {
        if (name === 'close') count--
        const value = Reflect.get(target, name)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
  }
  const files = new OpenFiles({ ...disk, open }, 100)
  for (let i = 0; i < 30; i++) await files.use(`${i}`, (file) => file.write(written(`${i}`), 0))
  assert.ok(count <= 6, `${count} files are open`)
  const read = Buffer.alloc(2)
  await files.use('12', (file) => file.read(read, 0))
  assert.is(read.toString(), '12')
  await files.close()
  assert.is(count, 0)
})

test('idle files are closed, and files in use stay open', async () => {
  const clock = handClock()
  const disk = memoryDisk()
  const opened: string[] = []
  const open: typeof disk.open = (path, options) => {
    opened.push(path)
    return disk.open(path, options)
  }
  const files = new OpenFiles({ ...disk, open }, 1_000, clock)
  const touch = (path: string) => files.use(path, async () => undefined)
  for (let at = 0; at < 2 * limits.idleFilesMax; at++) await touch(`file${at}`)
  clock.pass(limits.idleFileMs)
  await touch('file0')
  clock.pass(limits.idleFileMs)
  opened.length = 0
  await Promise.all([touch('file0'), touch('file1')])
  assert.equal(opened, ['file1'])
  await files.close()
})

test.run()
