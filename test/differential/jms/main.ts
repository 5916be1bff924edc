/**
 * The differential test for JMS: plays scenarios with ActiveMQ's own client on ActiveMQ Classic and on three peers, and
 * compares what the client sees. Needs Java and Maven. After a change to the scenarios, delete `recorded.tsv` and run:
 *
 *   node test/differential/jms/main.ts --seeds 1-24 --traces test/differential/jms/recorded.tsv
 */
import { parseArgs } from 'node:util'
import { clusterOf } from '../../client/jms/cluster.ts'
import { start } from '../../client/kafka/program.ts'
import { scriptTools, seedsOf } from '../script.ts'
import {
  compileScenarios,
  type Difference,
  differencesOf,
  peerOptions,
  play,
  readTraces,
  writeTraces,
} from './traces.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1-300' },
    jobs: { type: 'string', default: '8' },
    /** Keeps ActiveMQ's traces. Seeds that the file has are not played on ActiveMQ again. */
    traces: { type: 'string' },
    'only-record': { type: 'boolean', default: false },
    /** The URLs of running peers, separated by commas, instead of starting three. */
    peers: { type: 'string' },
    /** Also prints the entries that lead to a difference. */
    history: { type: 'boolean', default: false },
  },
})
const seeds = seedsOf(values.seeds)
const jobs = Number(values.jobs)
const tools = scriptTools()
const java = await compileScenarios(tools)
const traces = readTraces(values.traces)

function report(what: string, { history, ...difference }: Difference): void {
  if (values.history) for (const entry of history) console.log(`  ${difference.seed} ${entry}`)
  console.log(JSON.stringify({ what, ...difference }))
}

/** A trace counts if it has no failed step, and a second run agrees with it. A busy machine can need more attempts. */
async function record(url: string): Promise<void> {
  const where = { urls: [url], jobs }
  for (let attempt = 0; attempt < 3; attempt++) {
    const first = await play(
      tools,
      java,
      where,
      new Map(seeds.flatMap((seed) => (traces.has(seed) ? [] : [[seed, []]]))),
    )
    for (const [seed, trace] of first) {
      if (!trace.at(-1)?.startsWith('failed')) continue
      report('a step failed on ActiveMQ', { seed, history: trace, expected: undefined, actual: trace.at(-1) })
      first.delete(seed)
    }
    for (const difference of differencesOf(first, await play(tools, java, where, first))) {
      report('ActiveMQ differs from itself', difference)
      first.delete(difference.seed)
    }
    for (const [seed, trace] of first) traces.set(seed, trace)
    if (values.traces) writeTraces(values.traces, traces)
  }
}

if (seeds.some((seed) => !traces.has(seed))) {
  const broker = start(tools, java('Broker', tools.dir()))
  await broker.until(() => broker.lines().length > 0, 'ActiveMQ listens')
  await record(broker.lines()[0] as string).finally(() => broker.stop())
}
if (values['only-record']) process.exit()

const urls = values.peers?.split(',') ?? (await clusterOf(tools, peerOptions)).urls
const recorded = new Map([...traces].filter(([seed]) => seeds.includes(seed)))
const differences = differencesOf(recorded, await play(tools, java, { urls, jobs }, recorded))
for (const difference of differences) {
  report('the peers differ from ActiveMQ', difference)
  recorded.delete(difference.seed)
}
const entries = [...recorded.values()].flat().length
console.log(`${recorded.size} of ${seeds.length} scenarios agree, with ${entries} compared entries`)
process.exit(recorded.size === seeds.length ? 0 : 1)
