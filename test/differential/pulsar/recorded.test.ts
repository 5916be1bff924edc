/** Replays scenarios on three peers, and compares them with the traces of Pulsar 4.0.7 in `recorded.tsv`. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { testWithJava } from '../../client/kafka/java.ts'
import { clusterOf } from '../../client/pulsar/cluster.ts'
import { suite } from '../../helper/suite.ts'
import { differenceOf, play, pom, readTraces } from './traces.ts'

const test = suite('differential')
const traces = readTraces(join(import.meta.dirname, 'recorded.tsv'))
const seeds = [...traces.keys()]

testWithJava(
  test,
  `three peers deliver what a Pulsar broker delivered, in ${seeds.length} scenarios`,
  async (tools, java) => {
    assert.ok(traces.size >= 30)
    const played = await play({ tools, java, urls: (await clusterOf(tools)).urls, jobs: 10 }, seeds, traces)
    assert.equal(
      seeds.flatMap((seed) => differenceOf(seed, traces, played) ?? []),
      [],
    )
  },
  pom,
)

test.run()
