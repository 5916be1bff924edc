/** Short outages and killed peers. Others: `node test/messaging/queue/outages.ts SEED RUNS`. */
import * as assert from 'uvu/assert'
import { shares, suite } from '../../helper/suite.ts'
import { outages } from './outages.ts'

const test = suite('queue')

/** Each found a mistake. */
for (const [part, seeds] of shares(test, [3, 9, 29], 1))
  for (const seed of seeds)
    part(
      `while peers are cut off or killed in turn, no record comes again before its time (seed ${seed})`,
      async () => assert.equal((await outages(seed, 5)).early, []),
      { deadlineMs: 120_000 },
    )

test.run()
