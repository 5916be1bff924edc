import { randomBytes } from 'node:crypto'
import { createWriteStream, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import * as assert from 'uvu/assert'
import { type ArchiveEntry, entryOf, writeArchive } from '../../../node/cluster/backup/archive.ts'
import type { Archiver } from '../../../node/cluster/backup/backup.ts'
import { connectPeer, createBackup, type Peer, restoreBackup, startGateway, verifyBackup } from '../../../node/index.ts'
import { unsealed } from '../../../node/storage/store/state/rows.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { codeOf, eventsOf, peerOf, valuesOf } from '../../helper/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('backup')
const slow = { deadlineMs: 120_000 }
const archiveOf = (peer: Peer) => (peer as Peer & Archiver).archive()
const segmentsIn = (data: string, topic: string) =>
  existsSync(join(data, 'topics', topic))
    ? readdirSync(join(data, 'topics', topic)).filter((name) => name.endsWith('.seg'))
    : []

/** Publishes records of 100 KiB that begin with their number. */
async function fill(peer: Peer, topic: string, from: number, to: number): Promise<void> {
  for (let number = from; number < to; number++)
    await peer.topic(topic, { codec: 'bytes' }).publish(Buffer.concat([Buffer.of(number), randomBytes(100 * 1024)]))
}

async function smallBackup({ use, dir }: TestTools): Promise<{ peer: Peer; file: string }> {
  const peer = await peerOf(use, { data: dir() })
  await peer.topic('orders').publish('first')
  const file = join(dir(), 'peer.tgz')
  await createBackup({ peer, file })
  return { peer, file }
}

test(
  'a backup has the moment of its start, though retention and deletions remove its files before they are read',
  async ({ use, dir }) => {
    const [data, restored, file] = [dir(), dir(), join(dir(), 'peer.tgz')]
    const peer = await peerOf(use, { data })
    const long = 'A'.repeat(200)
    await peer.topic('kept').configure({ retention: { maxBytes: 12 * 2 ** 20 } })
    await fill(peer, 'ballast', 0, 100)
    for (const topic of ['kept', 'deleted', 'reused', long]) await fill(peer, topic, 0, topic === 'kept' ? 40 : 3)
    const [first] = segmentsIn(data, 'kept')

    const archive = await archiveOf(peer)
    for (const topic of ['deleted', 'reused']) await peer.topic(topic).delete()
    await until(() => !existsSync(join(data, 'topics/deleted')) && !existsSync(join(data, 'topics/reused')), 30_000)
    await fill(peer, 'reused', 7, 9)
    await fill(peer, 'kept', 40, 250)
    await until(() => segmentsIn(data, 'kept')[0] !== first, 30_000, 'retention removes the first segment')
    await pipeline(archive, createWriteStream(file))
    await peer.close()

    await restoreBackup({ file, data: restored })
    const back = await peerOf(use, { data: restored })
    const events = eventsOf(back)
    assert.is(back.id, peer.id)
    const counts = (await back.topics()).map(({ name, records }) => [name, records])
    assert.equal(Object.fromEntries(counts), { [long]: 3, ballast: 100, deleted: 3, kept: 40, reused: 3 })
    for (const [topic, count] of [
      ['kept', 40],
      ['reused', 3],
    ] as const) {
      const values = await valuesOf(back.topic(topic, { codec: 'bytes' }).subscribe({ from: 'earliest' }), count)
      assert.equal(
        values.map((value) => value[0]),
        [...Array(count).keys()],
      )
    }
    assert.is((await back.topic('kept').settings()).retention?.maxBytes, 12 * 2 ** 20)
    assert.not(events.some(({ type }) => type.startsWith('damage')))
  },
  slow,
)

test(
  'a log that is compacted before and during its backup comes back with the newest record of each key',
  async ({ use, dir }) => {
    const [data, restored, file] = [dir(), dir(), join(dir(), 'peer.tgz')]
    const peer = await peerOf(use, { data })
    const log = peer.log<string>('prices', { compact: true })
    await log.create()
    const folder = () => readdirSync(join(data, 'topics')).find((name) => name.startsWith('=0logs')) ?? ''
    let end = 0
    const appendUntilCompacted = async () => {
      const [first = `${'0'.repeat(16)}.seg`] = segmentsIn(data, folder())
      do await log.append(`${end} ${randomBytes(75_000).toString('base64')}`, { key: `${end++ % 10}` })
      while (segmentsIn(data, folder())[0] === first)
    }
    await log.append('once', { key: 'constant' })
    await appendUntilCompacted()
    const [archive, backedUp] = [await archiveOf(peer), end]
    await appendUntilCompacted()
    await pipeline(archive, createWriteStream(file))
    await peer.close()

    await restoreBackup({ file, data: restored })
    const back = (await peerOf(use, { data: restored })).log<string>('prices')
    assert.match(await back.append('early').catch(({ message }) => message), /was restored.*`grapevine log recover`/)
    await back.recover()
    assert.is((await back.latest('constant'))?.value, 'once')
    for (let number = backedUp - 10; number < backedUp; number++)
      assert.is(Number.parseInt((await back.latest(`${number % 10}`))?.value ?? '', 10), number)
    assert.is((await back.append('next')).offset, backedUp + 1)
  },
  slow,
)

test(
  'a restored folder has no replica id and no promises, and another identity if that is asked for',
  async (tools) => {
    const { use, dir } = tools
    const [data, file] = [dir(), join(dir(), 'peer.tgz')]
    const peer = await peerOf(use, { data, mesh: 'the secret of this mesh' })
    await peer.log('names').create()
    await peer.log('names').append('ann')
    const info = await createBackup({ peer, file })
    assert.equal([info.peer, info.bytes, statSync(file).mode & 0o777], [peer.id, statSync(file).size, 0o600])
    assert.not(readFileSync(file).includes('the secret of this mesh'))
    const restored = join(dir(), 'not/there/yet')
    assert.equal(await restoreBackup({ file, data: restored, newId: true }), info)

    const state = await openState(restored)
    const rows = await state.iterator().all()
    await state.close()
    assert.equal(
      rows.filter(([key]) => key === 'log/folder' || key.startsWith('claim/')).map(([key]) => key),
      ['claim/restored'],
    )
    const promises = rows.filter(([key]) => key.startsWith('log/promised/'))
    assert.equal(
      promises.map(([key, value]) => Buffer.from(unsealed(key, value) ?? []).toString()),
      ['{}'],
    )
    assert.is(await codeOf(peerOf(use, { data: restored })), 'MeshChanged')
    assert.is.not((await peerOf(use, { data: restored, mesh: 'the secret of this mesh' })).id, peer.id)
  },
  slow,
)

test(
  'a damaged or truncated archive is refused, and leaves nothing behind',
  async (tools) => {
    const { file } = await smallBackup(tools)
    const [whole, parent] = [readFileSync(file), tools.dir()]
    const refused = async (bytes: Uint8Array, says: RegExp) => {
      writeFileSync(file, bytes)
      const error = await refusal(restoreBackup({ file, data: join(parent, 'a/b') }))
      assert.is(error.code, 'BackupInvalid', error.message)
      assert.match(error.message, says)
      assert.equal(readdirSync(parent), [])
    }
    // The first ten bytes are gzip's header, whose time and system do not matter.
    for (const at of [0, ...Array.from({ length: 40 }, (_, i) => 10 + Math.floor((i * (whole.length - 11)) / 39))]) {
      await refused(whole.with(at, (whole[at] as number) ^ 1), /damaged|truncated/)
      if (at % 4 === 0) await refused(whole.subarray(0, at), /truncated|not a backup/)
    }
    await refused(whole.subarray(0, -1), /truncated/)
    await refused(Buffer.from('a text'), /not a backup/)
    assert.match((await refusal(verifyBackup({ file: join(parent, 'none') }))).message, /cannot be read/)
  },
  slow,
)

test('an archive with other entries, without its key, or of a newer folder is refused', async ({ dir }) => {
  const [file, parent] = [join(dir(), 'odd.tgz'), dir()]
  const restore = async (entries: Record<string, string>) => {
    async function* all(): AsyncGenerator<ArchiveEntry> {
      for (const [name, text] of Object.entries(entries)) yield entryOf(name, Buffer.from(text))
    }
    await pipeline(writeArchive({ peer: 'a' as Peer['id'], version: '9', time: 1 }, all()), createWriteStream(file))
    return refusal(restoreBackup({ file, data: join(parent, 'data') }))
  }
  for (const name of ['../outside', 'topics/../../outside/name', 'topics/../name'])
    assert.match((await restore({ [name]: 'x' })).message, /has the entry/)
  assert.match((await restore({ format: 'grapevine 1\n' })).message, /incomplete/)
  assert.is((await restore({ format: 'grapevine 99\n', key: 'k'.repeat(32) })).code, 'FolderTooNew')
  assert.equal(readdirSync(parent), [])
})

test('a folder that is not empty is left alone, and the root of a volume counts as empty', async (tools) => {
  const { file } = await smallBackup(tools)
  const data = tools.dir()
  mkdirSync(join(data, 'lost+found'))
  const outcomes = await Promise.all([0, 1].map(() => codeOf(restoreBackup({ file, data }))))
  assert.equal(outcomes.sort(), ['FolderInvalid', 'none'])
  const before = readdirSync(data, { recursive: true })
  assert.match((await refusal(restoreBackup({ file, data }))).message, /is not empty/)
  assert.equal(readdirSync(data, { recursive: true }), before)
  const back = await peerOf(tools.use, { data })
  assert.equal(await valuesOf(back.topic('orders').subscribe({ from: 'earliest' }), 1), ['first'])
})

test(
  'a backup that fails or is aborted leaves the former file, also through the local API',
  async (tools) => {
    const { peer, file } = await smallBackup(tools)
    await fill(peer, 'ballast', 0, 200)
    const gateway = tools.use(await startGateway({ peer }))
    const client = tools.use(await connectPeer({ api: gateway.address, token: gateway.token }))
    assert.is((await createBackup({ peer: client, file })).peer, peer.id)
    const before = readFileSync(file)
    for (const each of [peer, client]) {
      const error = await createBackup({ peer: each, file, signal: AbortSignal.abort() }).catch((thrown) => thrown)
      assert.is(error.name, 'AbortError')
    }
    assert.is(await codeOf(createBackup({ peer, file: tools.dir() })), 'InvalidOption')
    assert.is(await codeOf(createBackup({ peer: await peerOf(tools.use), file })), 'InvalidOption')

    const archives = await Promise.all([peer, client].map(archiveOf))
    await peer.close()
    const ends = archives.map((archive) => codeOf(archive.toArray()))
    assert.equal(await Promise.all(ends), ['PeerClosed', 'ApiFailed'])
    for (const each of [peer, client]) assert.is(await codeOf(createBackup({ peer: each, file })), 'PeerClosed')
    assert.equal(readdirSync(join(file, '..')), ['peer.tgz'])
    assert.ok(readFileSync(file).equals(before))
  },
  slow,
)

test.run()
