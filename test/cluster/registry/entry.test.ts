import * as assert from 'uvu/assert'
import { WireError } from '../../../node/base/wire/error.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { isEntrySigned, isNewer, openEntry, signEntry } from '../../../node/cluster/registry/entry.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('registry')
const [ann, bob] = [1, 2].map((fill) => signingKeyOf(new Uint8Array(32).fill(fill))) as [
  ReturnType<typeof signingKeyOf>,
  ReturnType<typeof signingKeyOf>,
]
const golden = [
  '0a4c0a208a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c120c746f7069632f6f7264657273',
  '1880d095ffbc3120032a117b226d61784167654d73223a313030307d12402de7c0e41537c2f48964d18e5e55d8f76145228a',
  '25b7231735c71ece88392be67fc20d1634663258ce62301d6a635a06b4191d87e6415aa72646f2872881ea07',
].join('')
const entry = signEntry('topic/orders', '{"maxAgeMs":1000}', { time: 1_700_000_000_000, tick: 3 }, ann)

test('an entry reads back as it was signed', () => {
  const { bytes, ...fields } = openEntry(entry.bytes)
  assert.ok(isEntrySigned(openEntry(bytes)))
  assert.equal(fields, {
    name: 'topic/orders',
    value: '{"maxAgeMs":1000}',
    time: 1_700_000_000_000,
    tick: 3,
    author: entry.author,
  })
})

test('the bytes of an entry stay the same in later versions', () => {
  assert.is(Buffer.from(entry.bytes).toString('hex'), golden)
})

test('a changed entry is not signed, and an invalid one is refused', () => {
  const forged = Uint8Array.from(entry.bytes)
  forged[50] = (forged[50] as number) ^ 1
  assert.not.ok(isEntrySigned(openEntry(forged)))
  const named = (name: string) => signEntry(name, '', { time: 1, tick: 0 }, ann).bytes
  for (const bytes of [Uint8Array.of(1, 2, 3), named(''), named('a\u001b[31m'), new Uint8Array(9_000)])
    assert.throws(
      () => openEntry(bytes),
      (error: unknown) => error instanceof WireError,
    )
})

test('of two entries, all peers prefer the same one', () => {
  const at = (time: number, tick: number, key = ann) => signEntry('topic/orders', '', { time, tick }, key)
  const order = [at(1, 0), at(1, 1), at(2, 0)]
  for (const [i, one] of order.entries())
    for (const [j, other] of order.entries()) assert.is(isNewer(one, other), i > j)
  const [one, other] = [at(5, 0, ann), at(5, 0, bob)]
  assert.is(isNewer(one, other), !isNewer(other, one))
})

test.run()
