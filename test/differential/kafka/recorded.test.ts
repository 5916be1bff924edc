/** Replays scenarios on three peers, and compares them with the traces of Kafka 4.3.2 in `recorded.jsonl`. */
import * as assert from 'uvu/assert'
import { main } from '../../helper/process.ts'
import { shares, suite } from '../../helper/suite.ts'
import { eachSeed } from '../script.ts'
import { startPeers } from './brokers.ts'
import { differenceFrom } from './scenario.ts'
import { readTraces } from './traces.ts'

const test = suite('differential')
const traces = readTraces(new URL('recorded.jsonl', import.meta.url))

for (const [part, seeds] of shares(test, [...traces.keys()], 4))
  part(
    `three peers answer as a Kafka broker did, in ${seeds.length} scenarios`,
    async (tools) => {
      assert.ok(traces.size >= 21)
      const addresses = await startPeers(tools, main)
      const differences = []
      await eachSeed(seeds, 4, async (seed) => {
        const difference = await differenceFrom(traces.get(seed), seed, addresses)
        if (difference !== undefined) differences.push({ ...difference, history: undefined })
      })
      assert.equal(differences, [])
    },
    { deadlineMs: 300_000 },
  )

test.run()
