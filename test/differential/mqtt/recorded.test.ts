/** Replays scenarios on three peers, and compares them with the traces of mosquitto 2.0 in `recorded.jsonl`. */
import * as assert from 'uvu/assert'
import { clusterOf } from '../../gateway/mqtt/client.ts'
import { suite } from '../../helper/suite.ts'
import { readTraces } from '../kafka/traces.ts'
import { differenceFrom } from './scenario.ts'

const test = suite('differential')
const traces = readTraces(new URL('recorded.jsonl', import.meta.url))

test(
  'three peers deliver what mosquitto did',
  async ({ use }) => {
    assert.ok(traces.size >= 12)
    const addresses = (await clusterOf(use)).servers.map(({ address }) => address)
    const differences = await Promise.all([...traces].map(([seed, trace]) => differenceFrom(trace, seed, addresses)))
    assert.equal(differences.filter(Boolean), [])
  },
  { deadlineMs: 180_000 },
)

test.run()
