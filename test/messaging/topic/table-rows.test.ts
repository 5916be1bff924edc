import * as fc from 'fast-check'
import * as assert from 'uvu/assert'
import type { FeedId, Message } from '../../../node/base/types.ts'
import { TableRows } from '../../../node/messaging/topic/table-rows.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

interface Update {
  key: string
  value: number | null
  time: number
  feed: FeedId
  index: number
}

const update: fc.Arbitrary<Update> = fc.record({
  key: fc.constantFrom('a', 'b', 'c'),
  value: fc.option(fc.nat(9)),
  time: fc.nat(5),
  feed: fc.constantFrom(...['aa', 'bb', 'cc'].map((byte) => byte.repeat(16) as FeedId)),
  index: fc.nat(20),
})
/** Each id stands for one record, and a feed has its records in the order of time. */
const updates = fc.uniqueArray(update, { selector: ({ feed, index }) => `${feed}/${index}` })

/** The table as its definition says: of each key the last record by time, then by id. */
function expected(all: readonly Update[]): [string, number][] {
  const idOf = ({ feed, index }: Update) => `${feed}/${String(index).padStart(3, '0')}`
  const sorted = all.toSorted((a, b) => a.time - b.time || (idOf(a) < idOf(b) ? -1 : 1))
  const newest = new Map(sorted.map(({ key, value }) => [key, value]))
  return [...newest].filter((entry): entry is [string, number] => entry[1] !== null).sort()
}

function tableOf(arrivals: readonly Update[]): [string, number][] {
  const rows = new TableRows<number | null>('json')
  for (const each of arrivals) rows.take(each.key, each as unknown as Message<number | null>)
  return [...rows.keys()].map((key): [string, number] => [key, rows.get(key) as number]).sort()
}

test('a table is the same in whatever order records arrive, and however often', () => {
  const arrivals = updates.chain((all) =>
    fc.tuple(fc.constant(all), fc.shuffledSubarray([...all, ...all], { minLength: 2 * all.length })),
  )
  fc.assert(fc.property(arrivals, ([all, shuffled]) => assert.equal(tableOf(shuffled), expected(all))))
})

test('a table remembers a bounded number of removed keys, the last ones', () => {
  const rows = new TableRows<number | null>('json', 2)
  const feed = 'aa'.repeat(16)
  const take = (key: string, value: number | null, time: number, index: number) =>
    rows.take(key, { value, time, feed, index } as unknown as Message<number | null>)
  for (const [i, key] of ['a', 'b', 'c'].entries()) take(key, null, 10, i)
  const late = ['a', 'b', 'c'].filter((key, i) => take(key, 1, 5, 10 + i))
  assert.equal(late, ['a'])
})

test.run()
