/**
 * Compares Grapevine with Pulsar standalone, using Pulsar's Java client for both.
 * Usage: `node sim/bench/pulsar.ts [SYSTEM...]`. See docs/performance.md, "Pulsar clients".
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type Brokers, type CommandsIn, rateOf, withBrokers } from './brokers.ts'
import { javaArgs, standalone } from './systems/pulsar.ts'
import { servingPeers } from './systems/serving-peers.ts'

const only = process.argv.slice(2)
if (process.env.PULSAR_CLASSPATH === undefined)
  throw new Error('Set PULSAR_CLASSPATH, as docs/performance.md describes.')

const workloads = [
  { name: '100 B, batched', bytes: 100, messages: 1_000_000, isBatched: true },
  { name: '1 KiB, batched', bytes: 1_024, messages: 300_000, isBatched: true },
  { name: '1 KiB, single', bytes: 1_024, messages: 100_000, isBatched: false },
]

const systems: Record<string, CommandsIn> = {
  grapevine: (folder) => servingPeers('pulsar', folder, 1),
  pulsar: standalone,
  'grapevine-3': (folder) => servingPeers('pulsar', folder, 3),
}

async function measure(system: string, brokers: Brokers, startMs: number): Promise<void> {
  const urls = brokers.ports.map((port) => `pulsar://127.0.0.1:${port}`)
  const source = join(import.meta.dirname, 'systems/PulsarUser.java')
  const client = spawn('java', [...javaArgs, source, ...urls], { stdio: ['pipe', 'pipe', 'ignore'] })
  const answers = createInterface(client.stdout)[Symbol.asyncIterator]()
  const run = async (...task: (string | number | boolean)[]) => {
    client.stdin.write(`${task.join(' ')}\n`)
    let last = ''
    for (let answer = await answers.next(); !answer.done; answer = await answers.next()) {
      last = answer.value
      if (Number(last) > 0) return Number(last)
    }
    throw new Error(`the client has failed at ${task.join(' ')}: ${last}`)
  }
  try {
    // The first round warms up the compilers of the client and the brokers.
    for (const round of ['warm-up', 'measured'])
      for (const [at, { name, bytes, messages, isBatched }] of workloads.entries()) {
        const rate = (verb: string) =>
          rateOf(brokers, messages, () => run(verb, `${round}-${at}`, messages, bytes, isBatched))
        const figures = `publish ${await rate('publish')}, consume ${await rate('consume')}`
        if (round === 'measured') console.log(`${system.padEnd(13)}${name.padEnd(16)}${figures}`)
      }
    const megabytes = Math.round(brokers.total('memoryBytes') / 1e6)
    console.log(`${system.padEnd(13)}listens after ${Math.round(startMs)} ms, and has ${megabytes} MB at the end`)
  } finally {
    client.stdin.end()
  }
}

for (const [system, commandsIn] of Object.entries(systems)) {
  if (only.length > 0 && !only.includes(system)) continue
  let begun = 0
  const timed: CommandsIn = (folder) =>
    commandsIn(folder).finally(() => {
      begun = performance.now()
    })
  await withBrokers(timed, (brokers) => measure(system, brokers, performance.now() - begun))
}
