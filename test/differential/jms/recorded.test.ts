/** Replays scenarios on three peers, and compares them with the traces of ActiveMQ Classic 6.1.7 in `recorded.tsv`. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { clusterOf } from '../../client/jms/cluster.ts'
import { testWithJava } from '../../client/jms/java.ts'
import { suite } from '../../helper/suite.ts'
import { compileScenarios, differencesOf, peerOptions, play, readTraces } from './traces.ts'

const test = suite('differential')
const traces = readTraces(join(import.meta.dirname, 'recorded.tsv'))

await testWithJava(test, `three peers behave as ActiveMQ did, in ${traces.size} scenarios`, async (tools) => {
  assert.ok(traces.size >= 24)
  const [java, { urls }] = await Promise.all([compileScenarios(tools), clusterOf(tools, peerOptions)])
  assert.equal(differencesOf(traces, await play(tools, java, { urls, jobs: 8 }, traces)), [])
})

test.run()
