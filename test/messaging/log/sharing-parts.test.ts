/** The parts of shared groups that do no IO. */
import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { murmur3 } from '../../../node/messaging/log/access/key-hash.ts'
import { OffsetSet } from '../../../node/messaging/log-progress/offset-set.ts'
import { decodePage, encodePage, pageOf } from '../../../node/messaging/log-progress/pages.ts'
import { Delays } from '../../../node/messaging/log-sharing/delays.ts'
import { Settler } from '../../../node/messaging/log-sharing/settler.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log sharing')
const check = (property) => fc.assert(property, { seed: 72, numRuns: 300 })
const offsetsIn = (ranges) => ranges.flatMap(([from, to]) => Array.from({ length: to - from }, (_, at) => from + at))

test('a set of ranges behaves like a set of offsets', () => {
  const change = fc.tuple(fc.boolean(), fc.nat(40), fc.nat(8))
  check(
    fc.property(fc.array(change), fc.nat(40), (changes, from) => {
      const [ranges, plain] = [new OffsetSet(), new Set<number>()]
      for (const [isAdded, start, length] of changes) {
        const before = plain.size
        for (const offset of offsetsIn([[start, start + length]])) plain[isAdded ? 'add' : 'delete'](offset)
        assert.is(ranges[isAdded ? 'add' : 'remove'](start, start + length), Math.abs(plain.size - before))
      }
      const window = offsetsIn([[from, from + 5]])
      assert.equal(
        offsetsIn(ranges.ranges()),
        [...plain].sort((a, b) => a - b),
      )
      assert.equal(
        offsetsIn(ranges.gaps(from, from + 5)),
        window.filter((offset) => !plain.has(offset)),
      )
      assert.is(
        ranges.overlaps(from, from + 5),
        window.some((offset) => plain.has(offset)),
      )
      assert.is(ranges.rangeCount, [...plain].filter((offset) => !plain.has(offset - 1)).length)
    }),
  )
})

test('pages store every range once, and the fullest page fits a register', () => {
  check(
    fc.property(fc.array(fc.tuple(fc.nat(400_000), fc.nat(100_000))), (given) => {
      const done = new OffsetSet(given.map(([from, length]) => [from, from + length]))
      const pages = Array.from({ length: pageOf(500_000) + 1 }, (_, page) => encodePage(done, page, 7))
      assert.equal(
        pages.flatMap((bytes, page) => decodePage(bytes, page, 7)),
        done.ranges(),
      )
      assert.equal(
        pages.flatMap((bytes, page) => decodePage(bytes, page, 8)),
        [],
      )
    }),
  )
  const alternating = new OffsetSet(Array.from({ length: 100_000 }, (_, at) => [2 * at, 2 * at + 1]))
  assert.ok(encodePage(alternating, 0, 2 ** 40).length <= limits.logRegisterBytesMax)
  assert.equal(
    [
      ...encodePage(
        new OffsetSet([
          [60_002, 60_003],
          [60_010, 60_310],
        ]),
        1,
        5,
      ),
    ],
    [5, 2, 1, 7, 172, 2],
  )
})

test('delays end in the order of their times', () => {
  check(
    fc.property(fc.array(fc.nat(20)), (times) => {
      const delays = new Delays()
      for (const [offset, time] of times.entries()) delays.add(time, [offset, offset + 1])
      for (let now = 0; now <= 20; now++)
        assert.equal(
          offsetsIn(delays.takeDue(now)),
          [...times.keys()].filter((offset) => times[offset] === now),
        )
      assert.is(delays.size, 0)
    }),
  )
})

test('keys have the published values of MurmurHash3', () => {
  const hashes = ['', 'hello', 'The quick brown fox jumps over the lazy dog'].map((key) => murmur3(Buffer.from(key)))
  assert.equal(hashes, [0, 0x248bfa47, 0x2e4ff723])
})

test('a repeated return omits the records that were lent again and settled since', async () => {
  const [calling, answer] = [Promise.withResolvers(), Promise.withResolvers()]
  const settler = new Settler((settlements) => {
    calling.resolve(settlements)
    return answer.promise
  })
  const giveBack = (...range) => settler.giveBack({ ranges: [range], delayMs: 0, isFailure: true })
  const first = giveBack(0, 3)
  const settlements = await calling.promise
  const later = [giveBack(0, 1), settler.ack([[2, 3]])]
  assert.equal(offsetsIn(settlements().returns[0].ranges), [1])
  answer.resolve()
  await Promise.all([first, ...later])
})

test.run()
