import * as assert from 'uvu/assert'
import { paced } from '../../../node/storage/feed/paced.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('feed')

test('an act that takes long rests in proportion, and a quick one never', () => {
  let [now, costMs, runs] = [0, 1, 0]
  const act = paced(
    { now: () => now },
    () => {
      now += costMs
      runs++
    },
    1_000,
  )
  const runsIn = (seconds: number) => {
    const before = runs
    for (const end = now + seconds * 1_000; now < end; now += 1_000) act()
    return runs - before
  }
  assert.is(runsIn(10), 10)
  costMs = 50
  assert.is(runsIn(2), 2, 'a slow act may have been interrupted')
  runsIn(100)
  assert.is(runsIn(200), 4, 'every 50 s')
  now -= 3_600_000
  assert.ok(runsIn(10) > 0, 'a clock that is set back does not stop it')
})

test.run()
