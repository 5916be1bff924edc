/** The packed indexes behave like plain arrays. */
import * as assert from 'uvu/assert'
import { PackedList } from '../../../node/storage/store/packed-list.ts'
import { pack, pageRows, unpack } from '../../../node/storage/store/packed-pages.ts'
import { type Row, Rows } from '../../../node/storage/store/rows.ts'
import { Rng } from '../../../sim/world/random.ts'
import { suite } from '../../helper/suite.ts'
import { feed, folder, startTime } from './fixture.ts'

const test = suite('store')

test('a page keeps the largest differences and the longest runs of equal values', () => {
  const max = Number.MAX_SAFE_INTEGER
  for (const values of [[max, 0, max, 63, 127, 63, 0, 8_192], Array(pageRows).fill(0), Array(pageRows).fill(7)]) {
    const unpacked = new Float64Array(values.length)
    unpack(pack(values, [undefined]), [undefined], unpacked)
    assert.equal([...unpacked], values)
  }
})

test('checkpoints contain pages, so their bytes never change', () => {
  assert.is(Buffer.from(pack([5, 5, 5, 4, 104], [undefined]), 'latin1').toString('hex'), '0a000103c801')
})

test('a packed list finds, changes, drops and stores its values', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new Rng(seed)
    let [list, plain, next] = [new PackedList(), [] as number[], 0]
    for (let round = 0; round < 20; round++) {
      for (let left = random.pick([1, 100, 900]); left > 0; left--) {
        next += random.pick([0, 0, 1, 15, 70_000])
        list.push(next)
        plain.push(next)
      }
      const at = random.int(0, plain.length - 1)
      plain[at] = plain[at - 1] ?? 0
      list.set(at, plain[at])
      for (const max of [plain[0] as number, random.pick(plain), random.pick(plain) + 1, next])
        assert.is(
          list.lastUpTo(max),
          plain.findLastIndex((value) => value <= max),
        )
      if (random.chance(0.3)) list.dropFirst(plain.splice(0, random.pick([at, plain.length])).length)
      if (random.chance(0.3)) {
        plain = plain.slice(0, random.int(0, plain.length))
        list = PackedList.from(list.packed(plain.length))
      }
      assert.equal(
        Array.from({ length: list.length }, (_, index) => list.at(index)),
        plain,
      )
    }
  }
})

test('packed rows are found, dropped and changed like plain rows', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = new Rng(seed)
    const [rows, plain] = [new Rows(), [] as Row[]]
    let [firstOffset, position] = [0, 16]
    for (let round = 0; round < 8; round++) {
      for (let left = random.pick([10, 3_000]); left > 0; left--) {
        const [length, count] = [random.int(200, 20_000), random.int(1, 9)]
        const time = startTime + random.int(0, 999)
        const row = { segment: round, position, length, headBytes: 150, feed: left % 3, count, firstOffset, time }
        rows.push(row)
        plain.push(row)
        firstOffset += count + random.pick([0, 0, 0, 5])
        position = random.chance(0.01) ? 16 : position + length
      }
      const at = random.int(0, plain.length - 1)
      const change = random.pick(['drop', 'drop', 'drop', 'remove', 'none'])
      if (change === 'drop') rows.dropBefore(rows.first + plain.splice(0, at).length)
      if (change === 'remove') {
        const removed = plain.splice(at, 1)
        rows.remove(rows.first + at)
        rows.insert(rows.first + at, removed)
        plain.splice(at, 0, ...removed)
      }
      const all = Array.from({ length: rows.length }, (_, index) => rows.get(rows.first + index))
      assert.equal(all, plain)
      for (const offset of [0, firstOffset, ...Array.from({ length: 200 }, () => random.int(0, firstOffset))]) {
        const found = plain.findIndex((row) => row.firstOffset + row.count > offset)
        assert.is(rows.find(offset), found < 0 ? rows.end : rows.first + found)
      }
    }
  }
})

test('a long log is read by number and by offset, after a restart and after retention', async ({ use }) => {
  const place = folder(undefined, 64 * 1024)
  const writer = feed()
  const batches = writer.many(3_000, 1, 1)
  const first = await place.open()
  for (let from = 0; from < batches.length; from += 100) await first.log.append(batches.slice(from, from + 100))
  await first.close()
  const { log } = use(await place.open())
  await log.retain({ beforeOffset: 700 }, startTime)
  assert.ok(log.startOffset > 0)
  assert.equal([log.holes(), log.feeds.get(writer.id)?.base], [[], log.startOffset + 1])
  for (let offset = log.startOffset; offset < batches.length; offset++) {
    assert.is(log.offsetOf(writer.id, offset + 1), offset)
    assert.is((await log.read(writer.id, offset + 1))?.head.fields.seq, offset + 1)
    assert.is((await log.at(offset))?.nextOffset, offset + 1)
  }
})

test.run()
