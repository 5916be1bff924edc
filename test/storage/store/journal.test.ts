/** Many logs append at once, so that they use the journal. GRAPEVINE_SEEDS adds seeds. */

import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { withOverrides } from '../../../node/base/overrides.ts'
import { withTasks } from '../../../node/base/tasks.ts'
import { decodeEntries, encodeEntries } from '../../../node/storage/store/journal-file.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { openStore } from '../../../node/storage/store/store.ts'
import { syncMarksPath } from '../../../node/storage/store/sync-marks.ts'
import { SimDisk } from '../../../sim/world/disk.ts'
import { Rng } from '../../../sim/world/random.ts'
import { VirtualTime } from '../../../sim/world/time.ts'
import { suite } from '../../helper/suite.ts'
import { feed } from './fixture.ts'

const test = suite('store')
const [first, last = first] = (process.env.GRAPEVINE_SEEDS ?? '1-10').split('-').map(Number)
const topics = Array.from({ length: 3 * limits.directSyncsMax }, (_, at) => `t${at}`)
/** The topics of ordered logs, whose small appends reach their segments later. */
const logs = topics.map((_, at) => `$logs.${'a'.repeat(16)}.${at}`)
const failure = (code) => Object.assign(new Error(code), { code })

const encoded = (name, entries) =>
  encodeEntries(
    name,
    0,
    entries.map(({ data, ...entry }) => ({ ...entry, pieces: [data] })),
  )

class Machine {
  time = new VirtualTime()
  confirmed = new Map()
  feeds = new Map()
  nonces = new Map()
  reported = []
  syncs = 0
  life = 0
  /** Selects the files whose syncs fail. */
  fails = (_path) => false
  /** Selects the files whose writes reach the disk, and then report a failure. */
  failsAfterWriting = (_path) => false
  /** Returns the code with which an open or a write fails before it does anything. */
  refusal = (_path, _how) => undefined

  constructor(seed = 1, segmentBytesMax = undefined) {
    this.random = new Rng(seed)
    this.disk = new SimDisk(this.time, this.random)
    this.disk.onSettled = () => this.syncs++
    this.segmentBytesMax = segmentBytesMax
  }

  get journals() {
    return this.disk.paths().filter((path) => /^journal\/\w{16}$/.test(path))
  }

  get format() {
    return Buffer.from(this.disk.contentOf('format').slice()).toString()
  }

  /** Lets virtual time pass until the work has ended. */
  async run(work) {
    let isOver = false
    void Promise.allSettled([work]).then(() => (isOver = true))
    for (await new Promise(setImmediate); !isOver; await new Promise(setImmediate)) this.time.step()
    return work
  }

  pass(ms) {
    return this.run(new Promise((resolve) => this.time.set(resolve, ms)))
  }

  async start() {
    const { time, life, segmentBytesMax } = this
    const after = (ms, act) => {
      const timer = time.set(() => life === this.life && act(), ms)
      return { cancel: () => time.clear(timer) }
    }
    const timers = { now: () => time.now(), after, every: () => ({ cancel() {} }), breathe() {} }
    const clock = withTasks(timers, (_, error) => this.reported.push(error.code))
    const disk = withOverrides(this.disk, { open: (...given) => this.open(...given) })
    const state = await openState(null)
    this.store = await this.run(
      openStore({ clock, disk, openState: async () => state }, { data: null, segmentBytesMax }),
    )
    return this
  }

  /** As on Linux, a failed sync drops unsynced data, and the next sync succeeds. */
  async open(path, options) {
    if (this.refusal(path)) throw failure(this.refusal(path))
    const file = await this.disk.open(path, options)
    const write = async (pieces, position, how) => {
      if (this.refusal(path, how)) throw failure(this.refusal(path, how))
      if (this.failsAfterWriting(path))
        await file.write(pieces, position, how).then(() => Promise.reject(failure('ENOSPC')))
      if (how?.isSynced === false || !this.fails(path)) return file.write(pieces, position, how)
      this.disk.contentOf(path).losePower({ float: () => 0 })
      throw failure('EIO')
    }
    return { ...file, write }
  }

  crash(how) {
    this.life++
    this.feeds.clear()
    this.disk.crash(how)
  }

  async append(topic, bytes = 100, unsynced = 0) {
    if (!this.feeds.has(topic)) {
      this.nonces.set(topic, (this.nonces.get(topic) ?? 0) + 1)
      this.feeds.set(topic, feed(this.nonces.get(topic), topic))
    }
    const next = () => this.feeds.get(topic).holding(this.random.bytes(bytes).map((byte) => byte | 1))
    const batches = Array.from({ length: Math.max(1, unsynced) }, next)
    const log = await this.store.open(topic)
    // Unsynced appends are confirmed by a sync, or by a later append that is synced.
    const isLastSynced = unsynced === 0 || (unsynced > 1 && bytes % 2 === 1)
    for (const batch of batches) await log.append([batch], { isSynced: isLastSynced && batch === batches.at(-1) })
    if (!isLastSynced) await log.sync()
    this.confirmed.set(topic, [...(this.confirmed.get(topic) ?? []), batches.map(({ head }) => head)])
  }

  async rounds(count, names = topics) {
    for (let round = 0; round < count; round++) await this.run(Promise.all(names.map((topic) => this.append(topic))))
  }

  async remove(topic) {
    this.confirmed.set(topic, [])
    this.feeds.delete(topic)
    await this.store.remove(topic)
  }

  /** Returns the topic of each confirmed append of which a batch cannot be read. */
  async lost() {
    const lostIn = async ([topic, appends]) => {
      const log = await this.store.open(topic)
      const read = (heads) => Promise.all(heads.map(({ feed, fields }) => log.read(feed, fields.seq)))
      return (await Promise.all(appends.map(read))).filter((batches) => batches.includes(undefined)).map(() => topic)
    }
    return (await this.run(Promise.all(Array.from(this.confirmed, lostIn)))).flat()
  }

  async survivesPowerCut() {
    this.crash('power')
    await this.start()
    assert.equal(await this.lost(), [])
  }
}

async function busy(names = topics) {
  const machine = await new Machine().start()
  await machine.rounds(4, names)
  assert.is(machine.journals.length, 1)
  return machine
}

test('a few topics sync their own files', async () => {
  const machine = await new Machine().start()
  for (const _ of [1, 2, 3]) await machine.run(Promise.all(topics.slice(0, 3).map((topic) => machine.append(topic))))
  assert.equal(machine.journals, [])
})

test('many topics share their syncs, and lose nothing in a power cut', async () => {
  const machine = await busy()
  machine.syncs = 0
  await machine.rounds(10)
  assert.ok(machine.syncs <= 10 * 3, `${machine.syncs} syncs`)
  await machine.survivesPowerCut()
  assert.equal(machine.store.found, [])
})

for (const bytes of [100, 101])
  test(`unsynced appends share the journal's sync too (${bytes} bytes)`, async () => {
    const machine = await busy()
    machine.syncs = 0
    for (const _ of [1, 2, 3]) await machine.run(Promise.all(topics.map((topic) => machine.append(topic, bytes, 3))))
    assert.ok(machine.syncs <= 3 * 3, `${machine.syncs} syncs`)
    await machine.survivesPowerCut()
    assert.equal(machine.store.found, [])
  })

test('a checkpoint syncs the segments, and removes the journal', async () => {
  const machine = await busy()
  await machine.pass(limits.journalCheckpointMs + 1_000)
  assert.equal(machine.journals, [])
  await machine.survivesPowerCut()
})

test('an orderly stop removes the journal', async () => {
  const machine = await busy()
  await machine.run(machine.store.close())
  assert.equal([machine.journals, machine.format], [[], 'grapevine 5\n'])
  await machine.survivesPowerCut()
})

test('a replay does not write into a topic that was removed and created again', async () => {
  const machine = await busy()
  const topic = topics.at(-1)
  await machine.run(machine.remove(topic))
  await machine.run(machine.append(topic, 2_000))
  await machine.survivesPowerCut()
})

test('a replay leaves out a directory that the user has removed', async () => {
  const machine = await busy()
  machine.crash('killed')
  await machine.run(machine.disk.remove(`topics/${topics.at(-1)}`))
  assert.is((await machine.start()).store.topics().length, topics.length - 1)
})

test('if the journal fails, logs sync their own files, and the failure is reported', async () => {
  const machine = await busy()
  machine.fails = (path) => path.startsWith('journal/')
  await machine.rounds(2)
  assert.equal(machine.reported, ['StorageFailed'])
  await machine.survivesPowerCut()
})

test('after a failed sync of a segment, the journal stays until its entries are written again', async () => {
  const machine = await busy()
  machine.fails = (path) => path.endsWith('.seg')
  await machine.pass(3 * limits.journalCheckpointMs)
  assert.equal([machine.journals.length, machine.reported[0]], [1, 'StorageFailed'])
  machine.fails = () => false
  await machine.pass(2 * limits.journalCheckpointMs)
  assert.equal(machine.journals, [])
  await machine.survivesPowerCut()
})

test('a topic can be removed while checkpoints fail, and stays removed', async () => {
  const machine = await busy()
  machine.fails = (path) => path.startsWith('topics/t0/')
  await machine.pass(2 * limits.journalCheckpointMs)
  await machine.run(machine.remove('t1'))
  machine.fails = () => false
  machine.crash('power')
  assert.not.ok((await machine.start()).store.topics().includes('t1'))
})

for (const [lack, refusal] of Object.entries({
  'room for its file': (path) => path.startsWith('journal/') && 'EDQUOT',
  'file descriptors': (_, how) => how?.isJournaled && 'EMFILE',
}))
  test(`without ${lack}, the store does without the journal`, async () => {
    const machine = await Object.assign(new Machine(), { refusal }).start()
    await machine.rounds(4)
    await machine.pass(2 * limits.journalCheckpointMs)
    assert.equal([machine.journals, machine.reported], [[], []])
    await machine.survivesPowerCut()
  })

test('a write that finds the disk full leaves its segment in use', async () => {
  const machine = await busy()
  machine.disk.capacity = machine.disk.used
  const error = await machine.run(machine.append('t0', 2 * limits.journalEntryBytesMax).catch((error) => error))
  machine.disk.capacity = Number.POSITIVE_INFINITY
  await machine.run(machine.store.space.measure())
  machine.feeds.clear()
  await machine.rounds(1)
  assert.equal([error.code, (await machine.store.open('t0')).segmentCount], ['StorageFull', 1])
})

test('the appends of ordered logs take one write for each turn', async () => {
  const machine = await busy(logs)
  const written = []
  machine.refusal = (path) => void written.push(path)
  await machine.rounds(10, logs)
  const appends = written.filter((path) => path !== syncMarksPath)
  assert.equal(appends, Array(10).fill(machine.journals[0]))
  await machine.survivesPowerCut()
  assert.equal(machine.store.found, [])
})

test('an ordered log reads the appends that only the journal has', async () => {
  const machine = await busy(logs)
  for (const topic of logs) (await machine.store.open(topic)).cachedBytesMin = Number.POSITIVE_INFINITY
  await machine.rounds(3, logs)
  assert.equal(await machine.lost(), [])
})

for (const [name, act] of Object.entries({
  'a checkpoint': (store) => store.checkpoint(),
  'an orderly stop': (store) => store.close(),
}))
  test(`after ${name}, the segments of ordered logs are complete without the journal`, async () => {
    const machine = await busy(logs)
    await machine.run(act(machine.store))
    assert.equal(machine.journals, [])
    await machine.survivesPowerCut()
  })

test('a large append follows the small appends that only the journal has', async () => {
  const machine = await busy(logs)
  await machine.run(machine.append(logs[0], 2 * limits.journalEntryBytesMax))
  await machine.rounds(1, logs)
  await machine.survivesPowerCut()
  assert.equal(machine.store.found, [])
})

test('appends that only the journal has outlast segments that cannot be written', async () => {
  const machine = await busy(logs)
  machine.refusal = (path) => path.endsWith('.seg') && 'EIO'
  await machine.pass(3 * limits.journalCheckpointMs)
  assert.equal([machine.journals.length, machine.reported[0]], [1, 'StorageFailed'])
  machine.refusal = () => undefined
  await machine.pass(2 * limits.journalCheckpointMs)
  assert.equal([machine.journals, await machine.lost()], [[], []])
  await machine.rounds(2, logs)
  await machine.survivesPowerCut()
})

test('a checkpoint completes the segments, although the journal was deleted while the peer ran', async () => {
  const machine = await busy(logs)
  await machine.run(machine.disk.remove(machine.journals[0]))
  await machine.run(machine.store.checkpoint())
  await machine.survivesPowerCut()
})

test('the entry of a refused append is not replayed over a later append', async () => {
  const [topic] = logs
  const machine = await busy([topic])
  const { space } = machine.store
  machine.failsAfterWriting = (path) => path.startsWith('journal/')
  space.needOf = () => 'bulk'
  space.setTight(true)
  const error = await machine.run(machine.append(topic).catch((error) => error))
  assert.is(error?.code, 'StorageFull')
  machine.failsAfterWriting = () => false
  space.setTight(false)
  machine.feeds.clear()
  await machine.run(machine.append(topic))
  await machine.survivesPowerCut()
})

test('a deleted journal is reported by every ordered log that it had appends of', async () => {
  const machine = await busy(logs)
  await machine.pass(2 * limits.syncMarkMs)
  machine.crash('killed')
  await machine.run(machine.disk.remove(machine.journals[0]))
  await machine.start()
  const reported = new Set(machine.store.found.map(({ topic }) => topic))
  assert.equal([new Set(await machine.lost()), reported], [new Set(logs), new Set(logs)])
})

test('damage is reported again after a start that did not last', async () => {
  const machine = await busy()
  machine.disk.flipBit(machine.journals[0])
  const reports = []
  for (const ms of [0, 2 * limits.repairWaitMs, 0]) {
    machine.crash('killed')
    reports.push((await machine.start()).store.found.length)
    await machine.pass(ms)
  }
  assert.equal(reports, [topics.length, topics.length, 0])
})

test('a message that looks like an entry is not replayed, even if its own entry is damaged', () => {
  const entry = { path: 'topics/a/0.seg', position: 16, data: Buffer.from('x') }
  const [name, guess] = ['1'.repeat(16), '2'.repeat(16)]
  const bytes = encoded(name, [{ ...entry, data: encoded(guess, [entry]) }, entry])
  bytes[0] ^= 1
  const { entries, isDamaged } = decodeEntries(name, bytes)
  assert.equal([entries, isDamaged], [[entry], true])
})

test('every flipped bit of a journal costs one entry, and is reported', () => {
  const entry = { path: 'topics/a/0.seg', position: 16, data: Buffer.from('xyz') }
  const name = '1'.repeat(16)
  const whole = Buffer.concat([encoded(name, [entry, entry, entry]), Buffer.alloc(2_000)])
  for (let bit = 0; bit < 8 * (whole.length - 2_000); bit++) {
    const bytes = Buffer.from(whole)
    bytes[bit >> 3] ^= 1 << (bit & 7)
    const { entries, isDamaged } = decodeEntries(name, bytes)
    assert.ok(entries.length === 2 && isDamaged, `bit ${bit}`)
  }
})

const seeds = Array.from({ length: last - first + 1 }, (_, at) => first + at)
const runs = seeds.flatMap((seed) => [
  { seed, kind: 'topics', names: topics },
  { seed, kind: 'ordered logs', names: logs },
])

for (const { seed, kind, names } of runs)
  test(`crashes, full disks and a flipped bit lose nothing of ${kind} unreported (seed ${seed})`, async () => {
    const machine = await new Machine(seed, seed % 2 ? 8_000 : undefined).start()
    const { random, disk } = machine
    const keepWriting = async (topic) => {
      for (;;) {
        if (random.chance(0.005)) await machine.remove(topic)
        await machine.append(topic, random.int(1, 2_000), random.pick([0, 0, 0, 1, 2]))
      }
    }
    for (let life = 1; life <= 3; life++) {
      if (random.chance(0.3)) disk.capacity = disk.used + random.int(0, 200_000)
      const codes = new Set()
      for (const topic of names) keepWriting(topic).catch(({ code }) => codes.add(code))
      await machine.pass(random.int(5, 50))
      machine.crash(random.pick(['power', 'power', 'killed']))
      assert.ok(codes.isSubsetOf(new Set(['StorageFull', 'ENOSPC'])), [...codes].join())
      disk.capacity = Number.POSITIVE_INFINITY
      const isFlipped = life === 3 && disk.flipBit(machine.journals[0]) !== undefined
      await machine.start()
      const lost = await machine.lost()
      const isReported = (topic) => machine.store.found.some((found) => found.topic === topic && found.isUnsure)
      assert.ok(lost.length <= (isFlipped ? 1 : 0) && lost.every(isReported), `lost in ${lost}`)
    }
  })

test.run()
