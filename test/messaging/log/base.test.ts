/** What is left of removed records: which stay, and what a power cut or a damaged disk leaves of a base. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, TopicName } from '../../../node/base/types.ts'
import { encodeRecords } from '../../../node/base/wire/body.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { peerIdOf, signingKeyOf } from '../../../node/base/wire/key.ts'
import type { Opening } from '../../../node/messaging/log/consensus/opening.ts'
import { beginning } from '../../../node/messaging/log/consensus/position.ts'
import { replicaIdOf } from '../../../node/messaging/log/consensus/replica-id.ts'
import { BaseMove } from '../../../node/messaging/log/snapshot/base-move.ts'
import { type BaseFiles, StoredBase } from '../../../node/messaging/log/snapshot/stored-base.ts'
import {
  decodeRemoval,
  encodeNotes,
  encodeRemoval,
  nothingRemoved,
  type Removal,
  removesMore,
} from '../../../node/messaging/log/state/batch-notes.ts'
import { Chain } from '../../../node/messaging/log/state/chain.ts'
import { Contents } from '../../../node/messaging/log/state/contents.ts'
import { type KeptPart, keptPartOf } from '../../../node/messaging/log/state/log-part.ts'
import { Producers } from '../../../node/messaging/log/state/producers.ts'
import { endStoredBy, StorageTimes } from '../../../node/messaging/log/state/storage-times.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const bytes = (text: string) => Buffer.from(text)

function filesIn(map: Map<string, Uint8Array>): BaseFiles {
  return {
    get: async (name) => map.get(name),
    put: async (name, value) => void map.set(name, value),
    clear: async (prefix) => {
      for (const name of map.keys()) if (name.startsWith(prefix)) map.delete(name)
    },
  }
}

async function write(stored: StoredBase, term: number, ...pieces: string[]): Promise<void> {
  const writer = await stored.write()
  for (const piece of pieces) await writer.add(bytes(piece))
  await writer.finish({ term, seq: 1 }, 0)
}

async function opened(map: Map<string, Uint8Array>): Promise<Uint8Array[] | undefined> {
  const stored = new StoredBase(filesIn(map))
  return (await stored.open()) ? stored.state() : undefined
}

test('a base counts once all of it is on disk, and the one before stays for those who fetch it', async () => {
  const map = new Map<string, Uint8Array>()
  const stored = new StoredBase(filesIn(map))
  await write(stored, 1, 'a', 'b')
  const writer = await stored.write()
  await writer.add(bytes('c'))
  // As after a power cut.
  assert.equal(await opened(map), [bytes('a'), bytes('b')])
  await writer.finish({ term: 2, seq: 1 }, 0)
  assert.equal(await opened(map), [bytes('c')])
  assert.equal(await stored.piece({ term: 1, seq: 1 }, 1), { bytes: bytes('b'), count: 2 })
  await write(stored, 3, 'd')
  assert.is(await stored.piece({ term: 1, seq: 1 }, 1), undefined)
})

test('a damaged base is none', async () => {
  const map = new Map<string, Uint8Array>()
  await write(new StoredBase(filesIn(map)), 1, 'a', 'b')
  map.set('1/1', bytes('B'))
  assert.is(await opened(map), undefined)
})

test('a removed record counts as never there, unless its removal is taken back', () => {
  const contents = new Contents(10)
  for (const key of ['a', 'b', 'a']) contents.add('p', contents.end, key)
  contents.settle(3)
  const upTo = (start: number): Removal => ({ ...nothingRemoved, start })
  contents.remove(upTo(2))
  assert.equal([contents.last('a'), contents.last('b'), contents.lastBefore('b', 3)], [2, undefined, 1])
  contents.rollBack()
  assert.is(contents.last('b'), 1)
  contents.settleRemoval(upTo(3))
  assert.equal([contents.last('a'), contents.start], [undefined, 3])
})

test('of each key the newest record stays, and a removed key is forgotten after a day', async () => {
  const key = signingKeyOf(new Uint8Array(32))
  const me = replicaIdOf(peerIdOf(key.publicKey), '0'.repeat(16))
  const topic = '$logs.test.0' as TopicName
  const writer = new FeedWriter(key, topic, 1, new Uint8Array(8))
  const none = { continues: undefined, offset: 0, voters: [me], before: [me], votes: [] }
  const opening: Opening = { term: 1, leader: me, after: beginning, ...none }
  const chain = new Chain(() => true)
  const batches: Batch[] = []
  const add = (time: number, ...records: { key?: string; value: Uint8Array }[]) => {
    const runs = records.length === 0 ? [] : [{ publisher: 'ab'.repeat(8), first: 1, count: records.length, floor: 1 }]
    const first = batches.length === 0 ? { opening } : {}
    const notes = { term: 1, committed: beginning, removal: nothingRemoved, changes: [], runs, ...first }
    const body = encodeRecords([...records, { value: encodeNotes(notes) }], time)
    batches.push(writer.seal(body, records.length + 1, { time, tick: 0 }))
    if (batches.length === 1) chain.open((batches[0] as Batch).head.feed, opening)
    else chain.extend(1, records.length)
  }
  const day = limits.logRemovalMsMin
  add(1)
  add(2, { key: 'a', value: bytes('1') }, { key: 'gone', value: bytes('null') }, { value: bytes('bare') })
  add(3, { key: 'a', value: bytes('2') }, { key: 'b', value: bytes('3') })
  add(day + 3, { key: 'late', value: bytes('null') })
  chain.commit({ term: 1, seq: 4 })
  const keptUpTo = async (seq: number, keylessStart: number) => {
    const removal = { start: 0, keylessStart, compacted: 6, isJson: true }
    const log = { read: async (_: FeedId, seq: number) => batches[seq - 1] }
    const to = { term: 1, seq }
    const move = new BaseMove({
      topic,
      base: undefined,
      chain,
      producers: new Producers(),
      log,
      removal,
      to,
      breathe: () => undefined,
    })
    assert.is((await move.state())?.offset, chain.endOf(to))
    const kept: number[] = []
    for await (const piece of move.kept((async function* () {})())) {
      const { count, offsetOf } = keptPartOf(piece.encode(), 0) as KeptPart
      for (let at = 0; at < count; at++) kept.push(offsetOf(at))
    }
    return { kept, forgotten: move.forgotten }
  }
  assert.equal(await keptUpTo(3, 0), { kept: [1, 2, 3, 4], forgotten: [] })
  assert.equal(await keptUpTo(4, 3), { kept: [3, 4, 5], forgotten: [{ key: 'gone', offset: 1 }] })
})

test('a base knows when its records were stored, to an eighth of their age, however often it is rewritten', () => {
  const minute = 60_000
  let times = new StorageTimes()
  // Each batch has one offset for each minute, so offsets are comparable with times.
  for (let now = 1; now <= 20_000; now++) {
    times.add(now, now * minute)
    times = new StorageTimes(times.entries)
    assert.ok(times.entries.length <= 512)
    for (const age of now % 1_000 === 0 ? [0, 10, 100, 800] : []) {
      const end = endStoredBy(times.entries, (now - age) * minute)
      assert.ok(end <= now - age && end >= now - age * 1.125 - 1, `at ${now}`)
    }
  }
})

test('tombstones that a leader of an earlier release has forgotten do not undo its later offsets', () => {
  const earlier = { ...nothingRemoved, compacted: 5, tombstones: { end: 3, nextEnd: 4, since: 9 } }
  const later = { ...nothingRemoved, compacted: 6 }
  assert.equal(decodeRemoval(encodeRemoval(earlier)), earlier)
  assert.equal([removesMore(later, earlier), removesMore(earlier, later)], [true, false])
})

test.run()
