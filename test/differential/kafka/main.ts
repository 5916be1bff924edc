/**
 * The differential test for Kafka: plays scenarios on one Kafka broker and on three peers, and compares the responses.
 * Recording needs Java and `KAFKA_CLASSPATH`. After a change to the steps, delete `recorded.jsonl` and run:
 *
 *   node test/differential/kafka/main.ts --seeds 1-21 --traces test/differential/kafka/recorded.jsonl
 */
import { parseArgs } from 'node:util'
import { eachSeed, scriptTools, seedsOf } from '../script.ts'
import { startKafka, startPeers } from './brokers.ts'
import { differenceFrom, kindOf, play } from './scenario.ts'
import { readTraces, writeTraces } from './traces.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1-300' },
    jobs: { type: 'string', default: '4' },
    /** Keeps Kafka's traces. Seeds that the file has are not played on Kafka again. */
    traces: { type: 'string' },
    'only-record': { type: 'boolean', default: false },
    /** The address of a running Kafka broker to record from, instead of starting one. */
    kafka: { type: 'string' },
    /** Also prints the requests and responses that lead to a difference. */
    history: { type: 'boolean', default: false },
  },
})
const seeds = seedsOf(values.seeds)
const jobs = Number(values.jobs)
const traces = readTraces(values.traces)
const { dir, use } = scriptTools()

function report(what: string, { history, ...difference }): void {
  if (values.history) for (const entry of history) console.log(`  ${difference.seed} ${JSON.stringify(entry)}`)
  console.log(JSON.stringify({ what, kind: kindOf(difference.seed), ...difference }))
}

/** A trace counts if it has no failed step, and a second run agrees with it. */
async function record(seed: number, address: string): Promise<void> {
  const { trace } = await play(seed, [address])
  if (trace.at(-1)[0] === 'failed')
    return report('a step failed on Kafka', { seed, error: trace.at(-1)[1], history: trace })
  const difference = await differenceFrom(trace, seed, [address])
  if (difference !== undefined) return report('Kafka differs from itself', difference)
  traces.set(seed, trace)
  if (values.traces) writeTraces(values.traces, traces)
}

const missing = seeds.filter((seed) => !traces.has(seed))
if (missing.length > 0) {
  const kafka = values.kafka ? { address: values.kafka, stop: () => undefined } : await startKafka(dir())
  console.log(`Playing ${missing.length} scenarios on Kafka`)
  await eachSeed(missing, jobs, (seed) => record(seed, kafka.address)).finally(() => kafka.stop())
}
if (values['only-record']) process.exit()

const addresses = await startPeers({ dir, use })
let [agreed, responses] = [0, 0]
const recorded = seeds.filter((seed) => traces.has(seed))
await eachSeed(recorded, jobs, async (seed) => {
  const difference = await differenceFrom(traces.get(seed), seed, addresses)
  if (difference !== undefined) return report('the peers differ from Kafka', difference)
  agreed++
  responses += traces.get(seed).length
})
console.log(`${agreed} of ${seeds.length} scenarios agree, with ${responses} compared responses`)
process.exit(agreed === seeds.length ? 0 : 1)
