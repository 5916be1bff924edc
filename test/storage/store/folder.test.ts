import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readdir, rename, rm, stat, symlink, truncate, writeFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { text } from 'node:stream/consumers'
import * as assert from 'uvu/assert'
import { type ErrorCode, type GrapevineError, isError } from '../../../node/base/errors.ts'
import type { TopicName } from '../../../node/base/types.ts'
import { systemClock } from '../../../node/network/host/system.ts'
import { forkOf } from '../../../node/storage/feed/chain.ts'
import { systemDisk } from '../../../node/storage/store/disk.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { openStore } from '../../../node/storage/store/store.ts'
import { suite } from '../../helper/suite.ts'
import { bytesOf, feed, folder, namesOf, readAll, rewrite, topic } from './fixture.ts'

const test = suite('store')

function openReal(data: string) {
  return openStore({ clock: systemClock, disk: systemDisk(data), openState: () => openState(data) }, { data })
}

async function refusal<C extends ErrorCode>(act: () => Promise<unknown>, code: C): Promise<GrapevineError<C>> {
  const error = await act().then(
    () => undefined,
    (error) => error,
  )
  if (!isError(error, code)) throw new Error(`${code} was expected, not ${error}`)
  return error
}

test('a folder on disk keeps batches and state over a restart, readable by its owner only', async ({ use, dir }) => {
  const data = join(dir(), 'new', 'folder')
  const batches = feed(1).many(5, 10, 2_000)
  const first = await openReal(data)
  await (await first.open(topic)).append(batches)
  await first.state.put('a', Uint8Array.of(1, 2))
  await first.close()
  assert.equal((await readdir(data)).sort(), ['format', 'state', 'state-mark', 'topics'])
  const second = use(await openReal(data))
  assert.equal(second.topics(), [topic])
  assert.equal(await readAll(await second.open(topic)), namesOf(batches))
  assert.equal([...((await second.state.get('a')) ?? [])], [1, 2])
  const segment = await stat(join(data, 'topics/orders/0000000000000000.seg'))
  assert.is(second.bytes(), segment.size)
  assert.is(segment.mode & 0o077, 0)
})

test('a folder of a newer format, or one that is not ours, is refused and left as it is', async () => {
  const disk = memoryDisk()
  await rewrite(disk, 'format', Buffer.from('grapevine 6\n'))
  const error = await refusal(() => folder(disk).open(), 'FolderTooNew')
  assert.equal([error.data.format, error.data.supported], [6, 5])
  await rewrite(disk, 'format', Buffer.from('something else'))
  await refusal(() => folder(disk).open(), 'FolderInvalid')
  const other = memoryDisk()
  await rewrite(other, 'thesis.txt', Buffer.from('years of work'))
  await refusal(() => folder(other).open(), 'FolderInvalid')
  assert.equal(await other.list(''), ['thesis.txt'])
})

test('a folder whose making was cut short, or that is the root of a volume, is taken', async ({ use }) => {
  for (const bytes of [0, 12]) {
    const disk = memoryDisk()
    await rewrite(disk, 'format', new Uint8Array(bytes))
    await rewrite(disk, 'lost+found/x', new Uint8Array(0))
    await rewrite(disk, 'peer.json', Buffer.from('{"pid":1}'))
    use(await folder(disk).open())
  }
})

test('a folder that has lost its mark is taken for the key that is in it, and marked again', async ({ use }) => {
  for (const left of [undefined, new Uint8Array(0), new Uint8Array(12)]) {
    const disk = memoryDisk()
    await rewrite(disk, 'key', new Uint8Array(32).fill(7))
    await rewrite(disk, 'token', Buffer.from('x'))
    if (left !== undefined) await rewrite(disk, 'format', left)
    use(await folder(disk).open())
    assert.equal(Buffer.from(await bytesOf(disk, 'format')).toString(), 'grapevine 5\n')
  }
  const other = memoryDisk()
  await rewrite(other, 'key', Buffer.from('-----BEGIN OPENSSH PRIVATE KEY-----'))
  await refusal(() => folder(other).open(), 'FolderInvalid')
})

test('a folder that is deleted while it is used is not made again, and one that was emptied is opened', async ({
  use,
  dir,
}) => {
  const data = dir()
  const first = await openReal(data)
  await (await first.open(topic)).append([feed(1).next()])
  await rm(data, { recursive: true })
  const name = 'late' as TopicName
  const late = async () => (await first.open(name)).append([feed(1, name).next()])
  assert.match((await refusal(late, 'StorageFailed')).message, `the folder ${data} is gone`)
  await mkdir(data)
  await late()
  await first.close()
  assert.equal(await readdir(data), ['topics'])
  const second = use(await openReal(data))
  assert.equal(second.topics(), [name])
})

const holder = `
  const [data, state] = process.argv.slice(1)
  const { openState } = await import(state)
  const { writeFile } = await import('node:fs/promises')
  const level = await openState(data)
  await writeFile(data + '/peer.json', JSON.stringify({ pid: process.pid }))
  console.log('open')
  process.stdin.resume().on('end', () => level.close())
`

/** Another process that opens a folder. */
function hold(data: string) {
  const state = join(import.meta.dirname, '../../../node/storage/store/state.ts')
  return spawn(process.execPath, ['--input-type=module', '-e', holder, data, state])
}

test('a folder that another process has is refused, naming that process', async ({ use, dir }) => {
  const data = dir()
  const child = hold(data)
  use(() => child.kill())
  await once(child.stdout, 'data')
  const error = await refusal(() => openState(data), 'FolderInUse')
  assert.is(error.data.pid, child.pid)
  assert.match(error.message, String(child.pid))
  // Left behind by one that was killed; or it runs in another container, under the number that we have in ours.
  for (const pid of [2 ** 30, process.pid]) {
    await writeFile(join(data, 'peer.json'), JSON.stringify({ pid }))
    assert.is((await refusal(() => openState(data), 'FolderInUse')).data.pid, 0)
  }
  child.stdin.end()
  await once(child, 'exit')
  use(await openState(data))
})

test('a folder in use by this process says so; one that cannot be opened is a failure of storage', async ({
  use,
  dir,
}) => {
  const data = dir()
  const open = await openState(data)
  const alias = join(dir(), 'alias')
  await symlink(data, alias)
  for (const name of [data, relative(process.cwd(), data), alias]) {
    const error = await refusal(() => openState(name), 'FolderInUse')
    assert.is(error.data.pid, process.pid)
    assert.match(error.message, 'this process')
  }
  const other = hold(data)
  assert.match(await text(other.stderr), 'FolderInUse', 'nor is it another process that has it then')
  const renamed = `${data}.old`
  await rename(data, renamed)
  await refusal(() => openState(renamed), 'FolderInUse')
  await open.close()
  use(await openState(renamed))
  const blocked = dir()
  await writeFile(join(blocked, 'state'), 'a file')
  await refusal(() => openState(blocked), 'StorageFailed')
})

test('a folder is free again however its state was closed', async ({ use, dir }) => {
  const data = dir()
  {
    await using state = await openState(data)
    await state.put('a', Uint8Array.of(7))
  }
  use(await openState(data))
})

test('a state whose files are damaged opens with what can be saved', async ({ use, dir }) => {
  const data = dir()
  const first = await openState(data)
  await first.put('a', Uint8Array.of(7))
  await first.close()
  for (const name of (await readdir(join(data, 'state'))).filter((name) => /^(MANIFEST|CURRENT)/.test(name))) {
    await truncate(join(data, 'state', name))
  }
  const second = use(await openState(data))
  assert.equal([...((await second.get('a')) ?? [])], [7])
})

test('topics of every name keep apart and come back', async ({ use, dir }) => {
  const data = dir()
  const names = ['a', 'A', '$own.x', 'x_-.9', 'Ab', 'aB', 'X'.repeat(249), 'x'.repeat(249)] as TopicName[]
  const first = await openReal(data)
  for (const name of names) await (await first.open(name)).append([feed(1, name).next()])
  await first.close()
  const folders = await readdir(join(data, 'topics'))
  assert.is(new Set(folders.map((name) => name.toLowerCase())).size, names.length)
  await mkdir(join(data, 'topics', '%not ours%'))
  const second = use(await openReal(data))
  assert.equal(second.topics().sort(), names.sort())
  for (const name of names) assert.is((await second.open(name)).endOffset, 2)
})

test('two openings of a topic at once are one', async ({ use }) => {
  const { store } = use(await folder().open())
  const name = 'both' as TopicName
  const [a, b] = await Promise.all([store.open(name), store.open(name)])
  assert.is(a, b)
})

test('a fork stops its feed for good, and both heads are kept as its proof', async ({ use }) => {
  const place = folder()
  const { log, close } = await place.open()
  const [a, twin] = [feed(1), feed(1)]
  const one = a.next(2)
  const proof = forkOf(one.head, twin.next(3).head)
  if (proof === undefined) throw new Error('two heads of one number are a fork')
  await log.append([one])
  assert.is(log.feeds.get(a.id)?.forked, false)
  await log.markForked(proof)
  assert.is(log.feeds.get(a.id)?.forked, true)
  await close()
  const again = use(await place.open())
  assert.is(again.log.feeds.get(a.id)?.forked, true)
  const kept = await again.log.fork(a.id)
  assert.equal([kept?.feed, kept?.seq, kept?.a.bytes, kept?.b.bytes], [a.id, 1, proof.a.bytes, proof.b.bytes])
})

test.run()
