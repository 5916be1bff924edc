/**
 * The differential test for MQTT: plays scenarios on mosquitto and on three peers, and compares what the clients get.
 * It needs `mosquitto` on the PATH. After a change to the steps, delete `recorded.jsonl` and run:
 *
 *   node test/differential/mqtt/main.ts --seeds 1-12 --traces test/differential/mqtt/recorded.jsonl
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Daemon, freePort, programOf } from '../../../sim/bench/systems/daemon.ts'
import { Neighbourhood } from '../../../sim/real/chaos/neighbourhood.ts'
import { addressOf, processesOf, TestClient } from '../../gateway/mqtt/client.ts'
import { readTraces, writeTraces } from '../kafka/traces.ts'
import { eachSeed, scriptTools, seedsOf } from '../script.ts'
import { differenceFrom, play } from './scenario.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string', default: '1-300' },
    jobs: { type: 'string', default: '10' },
    /** Keeps mosquitto's traces. Seeds that the file has are not played on mosquitto again. */
    traces: { type: 'string' },
    /** Also prints the steps that lead to a difference. */
    history: { type: 'boolean', default: false },
  },
})
const seeds = seedsOf(values.seeds)
const jobs = Number(values.jobs)
const traces = readTraces(values.traces)
const { dir, use } = scriptTools()

async function record(missing: number[]): Promise<void> {
  const program = programOf('mosquitto')
  if (program === undefined) throw new Error('mosquitto must be on the PATH')
  const [port, config] = [await freePort(), join(dir(), 'mosquitto.conf')]
  const address = `127.0.0.1:${port}`
  writeFileSync(config, `listener ${port} 127.0.0.1\nallow_anonymous true\nset_tcp_nodelay true\n`)
  const daemon = new Daemon(program, ['-c', config], {})
  await daemon.ready(async () => (await TestClient.connect(address)).close())
  const recording = eachSeed(missing, jobs, async (seed) => {
    const trace = await play(seed, [address], { isMosquitto: true })
    if (trace.at(-1)[0] === 'failed') console.log(JSON.stringify({ what: 'failed on mosquitto', seed, trace }))
    else traces.set(seed, trace)
  })
  await recording.finally(() => daemon.stop())
  if (values.traces) writeTraces(values.traces, traces)
}

const missing = seeds.filter((seed) => !traces.has(seed))
if (missing.length > 0) await record(missing)

const { peers } = await processesOf(new Neighbourhood({ dir, use }))
const recorded = seeds.filter((seed) => traces.has(seed))
let [agreed, entries] = [0, 0]
await eachSeed(recorded, jobs, async (seed) => {
  const difference = await differenceFrom(traces.get(seed), seed, peers.map(addressOf))
  if (difference !== undefined)
    return console.log(JSON.stringify({ ...difference, history: values.history ? difference.history : undefined }))
  agreed++
  entries += traces.get(seed).length
})
console.log(`${agreed} of ${seeds.length} scenarios agree, with ${entries} compared steps and deliveries`)
process.exit(agreed === seeds.length ? 0 : 1)
