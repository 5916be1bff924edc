/**
 * The differential test for Pulsar: plays scenarios with the Java client on a Pulsar broker and on three peers, and
 * compares what the consumers receive. The broker must be running with `acknowledgmentAtBatchIndexLevelEnabled=true`.
 * After a change to the steps, delete `recorded.tsv` and run:
 *
 *   node test/differential/pulsar/main.ts --pulsar URL --seeds 1-40 --traces test/differential/pulsar/recorded.tsv
 */
import { parseArgs } from 'node:util'
import { javaOf } from '../../client/kafka/java.ts'
import { clusterOf } from '../../client/pulsar/cluster.ts'
import { scriptTools, seedsOf } from '../script.ts'
import { differenceOf, play, pom, readTraces, writeTraces } from './traces.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1-300' },
    jobs: { type: 'string', default: '40' },
    /** Keeps Pulsar's traces. Seeds that the file has are not played on Pulsar again. */
    traces: { type: 'string' },
    /** The service URL of the Pulsar broker. */
    pulsar: { type: 'string', default: 'pulsar://127.0.0.1:6650' },
  },
})
const seeds = seedsOf(values.seeds)
const tools = scriptTools()
const player = { tools, java: await javaOf(tools, pom), jobs: Number(values.jobs) }
const traces = readTraces(values.traces)

// A trace counts if it has no failed step, and a second run agrees with it.
const missing = seeds.filter((seed) => !traces.has(seed))
if (missing.length > 0) {
  const pulsar = { ...player, urls: [values.pulsar] }
  const first = await play(pulsar, missing)
  const second = await play(pulsar, missing, first)
  for (const [seed, trace] of first) {
    const fault = trace.at(-1).startsWith('failed') ? trace.at(-1) : differenceOf(seed, first, second)
    if (fault === undefined) traces.set(seed, trace)
    else console.log(`Pulsar fails or differs from itself: ${fault}`)
  }
  if (values.traces) writeTraces(values.traces, traces)
}

const recorded = seeds.filter((seed) => traces.has(seed))
const played = await play({ ...player, urls: (await clusterOf(tools)).urls }, recorded, traces)
const differences = recorded.flatMap((seed) => differenceOf(seed, traces, played) ?? [])
for (const difference of differences) console.log(`The peers differ from Pulsar: ${difference}`)
console.log(`${recorded.length - differences.length} of ${recorded.length} recorded scenarios agree`)
process.exit(differences.length === 0 ? 0 : 1)
