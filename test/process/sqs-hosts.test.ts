/** A short run of `sim/real/hosts/main.ts`; docs/internals/contributing.md says how to start long ones. */
import * as assert from 'uvu/assert'
import { whyNoNetworks } from '../../sim/real/hosts/network.ts'
import { runHosts } from '../../sim/real/hosts/run.ts'
import { suite } from '../helper/suite.ts'

const test = suite('process')
const name = 'programs that use SQS on three hosts handle each message, while hosts are cut off and peers are killed'
const reason = whyNoNetworks()

if (reason !== undefined) test.skip(name, reason)
else
  test(
    name,
    async (tools) => {
      const sizes = { messages: 800, perSecond: 100, visibilityMs: 5_000, everyMs: 3_000, cutMs: 2_000 }
      const onProgress = (line: string) => process.stdout.write(`${line}\n`)
      const { violations, accepted, ledger } = await runHosts({ ...sizes, fifo: false, seed: 2, onProgress }, tools)
      assert.equal(violations, [])
      assert.is(accepted, 800)
      assert.is(new Set(ledger.faults.map(({ kind }) => kind)).size, 2)
    },
    // Half a minute, and longer on a busy machine.
    { deadlineMs: 280_000 },
  )

test.run()
