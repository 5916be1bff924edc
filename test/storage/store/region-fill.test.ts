/** Which batches go into which damaged places, where some were there that nobody misses: the newest of a feed. */
import * as fc from 'fast-check'
import * as assert from 'uvu/assert'
import type { Batch } from '../../../node/base/wire/head.ts'
import { frameBytes } from '../../../node/storage/store/frame.ts'
import { suite } from '../../helper/suite.ts'
import { feed, flipBit, folder, missingIn, namesOf, readAll, segments } from './fixture.ts'

const test = suite('store')

/** A folder with these batches, of which the `lost` are damaged, by their place in the log. */
async function damaged(batches: readonly Batch[], lost: readonly number[]) {
  const place = folder()
  const { log, close } = await place.open()
  await log.append(batches)
  await close()
  const [path] = await segments(place.disk)
  let start = 16
  for (const [i, batch] of batches.entries()) {
    if (lost.includes(i)) await flipBit(place.disk, path as string, (start + 100) * 8)
    start += frameBytes(batch)
  }
  return place
}

test('a place keeps the room of a batch that nobody misses yet, and what belongs behind it does not take that', async ({
  use,
}) => {
  const [a, b, newest] = [feed(1), feed(2), feed(3)]
  const lost = a.next(1)
  const larger = b.next(4, 110)
  const batches = [lost, newest.next(4), a.next(1), larger, b.next(1)]
  const { log } = use(await (await damaged(batches, [0, 1, 3])).open())
  await log.repair([larger])
  await log.repair([lost])
  assert.equal(
    await readAll(log),
    namesOf(batches).filter((_, i) => i !== 1),
  )
})

test('feeds stay in order in whatever places they are damaged, and in whatever order they come back', async () => {
  const batch = fc.record({
    feed: fc.nat(5),
    count: fc.integer({ min: 1, max: 3 }),
    bytes: fc.constantFrom(10, 60, 90),
    isLost: fc.boolean(),
  })
  await fc.assert(
    fc.asyncProperty(
      fc.array(batch, { minLength: 4, maxLength: 24 }),
      fc.infiniteStream(fc.nat(23)),
      async (drawn, turns) => {
        const feeds = [1, 2, 3, 4, 5, 6].map((nonce) => feed(nonce))
        const batches = drawn.map(({ feed, count, bytes }) => (feeds[feed] as (typeof feeds)[0]).next(count, bytes))
        const place = await damaged(
          batches,
          drawn.flatMap(({ isLost }, i) => (isLost ? i : [])),
        )
        const { log, close } = await place.open()
        for (let missing = missingIn(log); missing.length > 0; missing = missingIn(log)) {
          const one = missing[(turns.next().value as number) % missing.length] as (typeof missing)[0]
          const found = batches.find(({ head }) => head.feed === one.feed && head.fields.seq === one.seq)
          assert.ok(await log.repair([found as Batch]))
        }
        const seen = await readAll(log)
        assert.not(seen.includes('damaged'), 'nothing is waited for any more')
        for (const { id } of feeds) {
          const seqs = seen
            .filter((name) => name.startsWith(id.slice(0, 4)))
            .map((name) => Number.parseInt(name.slice(5), 10))
          assert.equal(
            seqs,
            seqs.map((_, i) => i + 1),
            seen.join(' '),
          )
        }
        await close()
      },
    ),
    { numRuns: 500 },
  )
})

test.run()
