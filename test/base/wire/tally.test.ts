import * as assert from 'uvu/assert'
import { Tally } from '../../../node/base/wire/tally.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('wire')

test('a tally shows a steady rate, and 0 ten seconds after the last event', () => {
  const tally = new Tally()
  for (let now = 0; now < 30_000; now += 100) {
    if (now >= 5_000) assert.is(tally.perSecond(now), 30)
    tally.add(3, now)
  }
  assert.equal([tally.perSecond(40_000), tally.total], [0, 900])
})

test('a clock that is set back gives no negative rate', () => {
  const tally = new Tally()
  tally.add(1, 60_000)
  assert.equal([tally.perSecond(1_000), tally.total], [0, 1])
})

test.run()
