import * as assert from 'uvu/assert'
import { compare, noVersion } from '../../../node/messaging/subject/session-table.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('subjects')

test('a tentative claim wins only against the version that it found', () => {
  const version = (time, count, base?) => ({ claim: `${String(time).padStart(15, '0')}-0`, count, base })
  const found = version(10, 4_000)
  const ascending = [
    version(90, 1_000, noVersion),
    found,
    version(20, 1_000, found),
    version(90, 1_000, found),
    version(90, 2_000, found),
    // The former owner has saved a packet id that the claims did not see.
    version(10, 5_000),
    version(20, 2_000),
    version(90, 3_000),
  ]
  for (const [at, one] of ascending.entries())
    for (const [otherAt, other] of ascending.entries())
      assert.is(Math.sign(compare(one, other)), Math.sign(at - otherAt), `${at} and ${otherAt}`)
})

test.run()
