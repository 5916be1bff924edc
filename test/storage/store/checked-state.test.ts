/** The checks of the state database, on LevelDB's real files and on a model of its log. */
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { systemDisk } from '../../../node/storage/store/disk.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import { sealed } from '../../../node/storage/store/state/rows.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { openStore } from '../../../node/storage/store/store.ts'
import { Rng } from '../../../sim/world/random.ts'
import { handClock } from '../../helper/clock.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('state')
const synced = { sync: true }
const bytes = (text: string) => Buffer.from(text)
const textsOf = async (state) =>
  Object.fromEntries((await state.iterator().all()).map(([key, value]) => [key, Buffer.from(value).toString()]))

function open(data: string, options = {}) {
  return openStore(
    { clock: handClock(), disk: systemDisk(data), openState: () => openState(data) },
    { data, ...options },
  )
}

/** Writes a binding, a vote and a cursor. They are in LevelDB's log, or after a second start in a table. */
async function filled(data: string, { inTable = false } = {}): Promise<string> {
  const store = await open(data)
  await store.state.put('registry/binding', bytes('HQZJXW'))
  await store.state.put('log/promised/a', bytes('KVBYGF'), synced)
  await store.state.put('cursor/a', bytes('PMWDUC'))
  await store.checked.note('users')
  await store.close()
  if (inTable) await (await open(data)).close()
  return data
}

function flip(data: string, pattern: string, text: string): Buffer {
  const path = globSync(join(data, pattern)).find((each) => readFileSync(each).includes(text)) as string
  const content = readFileSync(path)
  content[content.indexOf(text)] ^= 1
  writeFileSync(path, content)
  return content
}

test('a value ends with a checksum of its key and its data', () => {
  assert.is(Buffer.from(sealed('a', bytes('bc'))).toString('hex'), '6263c2412435')
  assert.is(Buffer.from(sealed('abc', new Uint8Array(0))).toString('hex'), 'c2412435')
})

test('a flipped bit in a table costs its row, and the loss names the part', async ({ dir, use }) => {
  const data = await filled(dir(), { inTable: true })
  const damaged = flip(data, 'state/*.ldb', 'HQZJXW')
  const { state, checked } = use(await open(data))
  assert.equal(checked.loss, { lost: ['settings'], keptIn: 'state-damaged/1', facts: ['users'] })
  const { 'state-loss': _, ...rows } = await textsOf(state)
  assert.equal(rows, { 'cursor/a': 'PMWDUC', 'log/promised/a': 'KVBYGF' })
  assert.ok(globSync(join(data, 'state-damaged/1/*.ldb')).some((path) => readFileSync(path).equals(damaged)))
})

test('the mark shows that the log has lost its end, and the log is kept', async ({ dir, use }) => {
  const data = await filled(dir())
  const damaged = flip(data, 'state/*.log', 'KVBYGF')
  const { checked } = use(await open(data))
  assert.ok(checked.loss?.lost.includes('votes'))
  assert.ok(globSync(join(data, 'state-damaged/1/found/*.log')).some((path) => readFileSync(path).equals(damaged)))
})

test('a deleted or outdated state/ is damage, and the facts outlast it', async ({ dir }) => {
  const [data, old] = [await filled(dir()), dir()]
  cpSync(join(data, 'state'), old, { recursive: true })
  const first = await open(data)
  await first.state.put('claim/seal', bytes('1'), synced)
  await first.close()
  for (const lost of [['votes'], ['settings', 'votes', 'positions']]) {
    rmSync(join(data, 'state'), { recursive: true })
    if (lost.length === 1) cpSync(old, join(data, 'state'), { recursive: true })
    const store = await open(data)
    await store.close()
    assert.equal([store.checked.loss?.lost, store.checked.facts], [lost, ['users']])
  }
})

test('a lost mark, CURRENT or manifest loses nothing, and is no damage', async ({ dir }) => {
  for (const pattern of ['state-mark', 'state/CURRENT', 'state/MANIFEST-*']) {
    const data = await filled(dir(), { inTable: true })
    for (const path of globSync(join(data, pattern))) rmSync(path)
    const store = await open(data)
    assert.equal([store.checked.loss, Object.keys(await textsOf(store.state)).length], [undefined, 3], pattern)
    await store.close()
  }
})

test(
  'no flipped bit or cut in any file of state/ changes a row unnoticed',
  async ({ dir }) => {
    const [original, random] = [dir(), new Rng('state files')]
    for (const round of [1, 2, 3]) {
      const store = await open(original)
      for (let at = 0; at < 100; at++)
        await store.state.put(`registry/${at * round}`, bytes(`${round} ${random.float()}`))
      await store.close()
    }
    rmSync(join(original, 'state/reserve'))
    const copy = () => {
      const data = dir()
      cpSync(original, data, { recursive: true })
      return data
    }
    const intact = await open(copy())
    const expected = await textsOf(intact.state)
    await intact.close()
    let noticed = 0
    for (let trial = 0; trial < 30; trial++) {
      const data = copy()
      const path = random.pick(globSync(join(data, 'state/{*.ldb,*.log,MANIFEST-*,CURRENT}')).sort())
      const content = readFileSync(path)
      const at = random.int(0, content.length - 1)
      content[at] ^= 1 << random.int(0, 7)
      if (random.chance(0.2)) truncateSync(path, at)
      else writeFileSync(path, content)
      const store = await open(data)
      const rows = await textsOf(store.state)
      if (store.checked.loss === undefined) assert.equal(rows, expected, `${path} at ${at}`)
      else noticed++
      for (const key of Object.keys(rows))
        assert.is(Buffer.from((await store.state.get(key)) ?? '').toString(), rows[key])
      await store.close()
      rmSync(data, { recursive: true })
    }
    assert.ok(noticed > 0)
  },
  { deadlineMs: 120_000 },
)

test('a start finishes a replacement of the files that a kill has interrupted', async ({ dir }) => {
  for (const stage of ['rebuilt', 'arriving']) {
    const [data, rebuilt] = [await filled(dir()), await filled(dir(), { inTable: true })]
    const at = (name = '') => join(data, 'state', name)
    if (stage === 'arriving') for (const path of globSync(at('{*.log,MANIFEST-*,CURRENT}'))) rmSync(path)
    else rmSync(at('CURRENT'))
    cpSync(join(rebuilt, 'state'), at(stage), { recursive: true })
    writeFileSync(at(`${stage}/kept-in`), 'state-damaged/1')
    if (stage === 'arriving') renameSync(at('arriving/CURRENT'), at('CURRENT'))
    const store = await open(data)
    assert.equal([store.checked.loss, Object.keys(await textsOf(store.state)).length], [undefined, 3])
    await store.close()
    assert.not(existsSync(at(stage)))
  }
})

test('after a start that LevelDB has aborted, only a damaged table is left out', async ({ dir }) => {
  for (const isDamaged of [false, true]) {
    const data = await filled(dir(), { inTable: true })
    if (isDamaged) flip(data, 'state/*.ldb', 'HQZJXW')
    // This start ends before its check, as an aborted start does.
    await (await openState(data)).close()
    const store = await open(data)
    const cursor = await store.state.get('cursor/a')
    await store.close()
    assert.equal([store.checked.loss !== undefined, cursor === undefined], [isDamaged, isDamaged])
  }
})

test('only the newest damaged databases are kept', async ({ dir }) => {
  const data = await filled(dir())
  for (let round = 0; round <= limits.damagedStatesMax; round++) {
    rmSync(join(data, 'state'), { recursive: true })
    mkdirSync(join(data, 'state'))
    await (await open(data)).close()
  }
  assert.equal(readdirSync(join(data, 'state-damaged')), ['2', '3', '4'])
})

/** A machine whose LevelDB is a list of batches. */
class Machine {
  readonly disk = memoryDisk()
  batches: { changes; isSynced: boolean }[] = []
  /** Decides whether a batch is written, and whether the caller hears so. */
  outcome: () => 'written' | 'failed' | 'written but failed' = () => 'written'
  level
  damages = 0

  async start() {
    const level = await openState(null)
    for (const { changes } of this.batches) await level.batch(changes)
    this.level = level
    const batch = async (changes, { sync = false } = {}) => {
      const outcome = this.outcome()
      if (outcome !== 'failed') this.batches.push({ changes, isSynced: sync && outcome === 'written' })
      if (outcome !== 'written') throw Object.assign(new Error('cannot write'), { code: 'ENOSPC' })
      await level.batch(changes)
    }
    const watched = new Proxy(level, { get: (target, name) => (name === 'batch' ? batch : target[name]) })
    const ports = { clock: handClock(), disk: this.disk, openState: async () => watched }
    return openStore(ports, { data: 'data', onStateDamage: () => this.damages++ })
  }
}

test('a power cut is no damage, whichever unsynced or failed batches it loses', async () => {
  for (let seed = 0; seed < 60; seed++) {
    const [machine, random, votes] = [new Machine(), new Rng(`power ${seed}`), new Map<string, string>()]
    for (let run = 0; run < 4; run++) {
      machine.outcome = () => 'written'
      const { state, checked } = await machine.start()
      assert.is(checked.loss, undefined, `seed ${seed}`)
      for (const [key, text] of votes) assert.is(Buffer.from((await state.get(key)) ?? '').toString(), text)
      machine.outcome = () => (random.chance(0.9) ? 'written' : random.pick(['failed', 'written but failed'] as const))
      const vote = async (key: string, text: string) => {
        votes.delete(key)
        await state.put(key, bytes(text), synced)
        votes.set(key, text)
      }
      for (let step = random.int(1, 30); step > 0; step--) {
        const key = `registry/${random.int(0, 5)}`
        const writes = [
          () => state.put(key, bytes(`${random.float()}`)),
          () => state.put(key, bytes(`${random.float()}`)),
          () => state.del(key),
          () => state.clear({ gte: key, lt: 'registry/4' }),
          () => vote(`claim/${random.int(0, 2)}`, `${random.float()}`),
        ]
        await random
          .pick(writes)()
          .catch((error) => assert.is(error.code, 'ENOSPC'))
      }
      const kept = machine.batches.filter(({ isSynced }) => isSynced || random.chance(0.5))
      machine.batches = kept.map(({ changes }) => ({ changes, isSynced: true }))
    }
  }
})

test('writes that wait share one batch, and keep their order', async () => {
  const machine = new Machine()
  const { state } = await machine.start()
  machine.batches = []
  await Promise.all([state.put('a', bytes('1')), state.put('b', bytes('2'), synced), state.del('a')])
  assert.equal(
    machine.batches.map(({ isSynced }) => isSynced),
    [true],
  )
  assert.equal(await textsOf(state), { b: '2' })
})

test('a row that is damaged while the peer runs is refused, and the next start rebuilds', async () => {
  const machine = new Machine()
  const store = await machine.start()
  await store.state.put('registry/a', bytes('one'), synced)
  await machine.level.put('registry/a', sealed('registry/b', bytes('one')))
  for (const read of [
    () => store.state.get('registry/a'),
    async () => store.state.getSync('registry/a'),
    () => store.state.keys().all(),
  ])
    assert.is(await read().catch(({ code }) => code), 'LEVEL_CORRUPTION')
  assert.is(machine.damages, 1)
  await store.close()
  assert.ok((await machine.start()).checked.loss)
})

test('the migration from format 1 continues after a kill at any batch', async () => {
  const large = 'x'.repeat(limits.stateBatchBytes / limits.statePageRows)
  const rows = Object.fromEntries(Array.from({ length: 2_500 }, (_, at) => [`registry/${at}`, `${at}${large}`]))
  const changes = Object.entries(rows).map(([key, text]) => ({ type: 'put', key, value: bytes(text) }))
  for (let written = 0; written < 5; written++) {
    const machine = new Machine()
    machine.batches = [{ changes, isSynced: true }]
    const format = await machine.disk.open('format')
    await format.write([bytes('grapevine 1\n')], 0)
    machine.outcome = () => (machine.batches.length > written ? 'failed' : 'written')
    assert.is((await refusal(machine.start())).code, 'StorageFull')
    const text = Buffer.alloc(12)
    await format.read(text, 0)
    assert.is(text.toString(), written === 0 ? 'grapevine 1\n' : 'grapevine 5\n')
    machine.outcome = () => 'written'
    const { state, checked } = await machine.start()
    assert.equal([checked.loss, await textsOf(state)], [undefined, rows])
  }
})

test.run()
