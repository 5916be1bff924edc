/**
 * The differential test: plays scenarios on a RabbitMQ cluster of three nodes and on three peers, and compares them.
 * See docs/internals/contributing.md, "Comparing with real brokers".
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { isDeepStrictEqual, parseArgs } from 'node:util'
import { rabbitMqCluster } from '../../sim/bench/systems/rabbitmq.ts'
import { startMesh } from './mesh.ts'
import { differenceFrom, record } from './play.ts'
import { drawScenario } from './scenario.ts'
import { eachSeed, scriptTools, seedsOf } from './script.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1-500' },
    jobs: { type: 'string', default: '4' },
    /** Keeps the traces of RabbitMQ. Seeds that the file has are not played on RabbitMQ again. */
    traces: { type: 'string' },
    'only-record': { type: 'boolean', default: false },
  },
})
const seeds = seedsOf(values.seeds)
const jobs = Number(values.jobs)
const traces = values.traces && existsSync(values.traces) ? JSON.parse(readFileSync(values.traces, 'utf8')) : {}
const { dir } = scriptTools()

/** A trace counts when two runs in a row agree. Each run waits longer for RabbitMQ to finish its work. */
async function recordTwice(seed: number, urls: readonly string[]): Promise<void> {
  let before: unknown
  for (const calmMs of [20, 40, 150, 400, 1_000]) {
    const trace = await record(drawScenario(seed), urls, calmMs)
    if (isDeepStrictEqual(trace, before)) {
      traces[seed] = trace
      const lines = Object.entries(traces).map(([seed, trace]) => `"${seed}":${JSON.stringify(trace)}`)
      if (values.traces) writeFileSync(values.traces, `{\n${lines.join(',\n')}\n}\n`)
      return
    }
    before = trace
  }
  console.log(`seed ${seed}: RabbitMQ differs from itself`)
}

const missing = seeds.filter((seed) => traces[seed] === undefined)
if (missing.length > 0) {
  const version = rabbitMqCluster.version()
  if (version === undefined) throw new Error('rabbitmq-server, erl and epmd have to be on the PATH')
  const cluster = await rabbitMqCluster.start(dir())
  console.log(`Playing ${missing.length} scenarios on RabbitMQ ${version}`)
  await eachSeed(missing, jobs, (seed) => recordTwice(seed, cluster.place.split(' '))).finally(() => cluster.stop())
}
if (values['only-record']) process.exit()

const urls = await startMesh({ dir, use: () => undefined })
let agreed = 0
await eachSeed(
  seeds.filter((seed) => traces[seed] !== undefined),
  jobs,
  async (seed) => {
    const scenario = drawScenario(seed)
    const difference = await differenceFrom(traces[seed], scenario, urls).catch((error) => ({ error: error.stack }))
    if (difference === undefined) agreed++
    else console.log(JSON.stringify({ seed, ...difference, isOrdered: scenario.isOrdered, queues: scenario.queues }))
  },
)
console.log(`${agreed} of ${seeds.length} scenarios agree`)
process.exit(agreed === seeds.length ? 0 : 1)
