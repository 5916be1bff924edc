/**
 * Compares Grapevine with ActiveMQ Classic, using `activemq-client` for both.
 * Usage: `node sim/bench/jms.ts [SYSTEM...]`. See docs/performance.md, "JMS clients".
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { type Brokers, type CommandsIn, rateOf, withBrokers } from './brokers.ts'
import { freePort } from './systems/daemon.ts'
import { servingPeers } from './systems/serving-peers.ts'

const only = process.argv.slice(2)
const classPath = process.env.ACTIVEMQ_CLASSPATH
if (classPath === undefined) throw new Error('Set ACTIVEMQ_CLASSPATH, as docs/performance.md describes.')

const bytes = 1_024
const workloads = [
  { name: '1 connection', connections: 1, messages: 10_000, perTransaction: 0 },
  { name: '10 connections', connections: 10, messages: 40_000, perTransaction: 0 },
  { name: 'transactions of 100', connections: 1, messages: 60_000, perTransaction: 100 },
]
const javaArgs = (name: string) => [
  '-Xmx1G',
  '-Dslf4j.internal.verbosity=ERROR',
  '-cp',
  classPath,
  join(import.meta.dirname, `systems/${name}.java`),
]
const systems: Record<string, CommandsIn> = {
  grapevine: (folder) => servingPeers('openwire', folder, 1),
  async activemq(folder) {
    const port = await freePort()
    return [{ port, program: 'java', args: [...javaArgs('ActiveMq'), String(port), folder] }]
  },
  'grapevine-3': (folder) => servingPeers('openwire', folder, 3),
}

async function measure(system: string, brokers: Brokers): Promise<void> {
  const urls = brokers.ports.map((port) => `tcp://127.0.0.1:${port}`)
  const client = spawn('java', [...javaArgs('JmsUser'), ...urls], { stdio: ['pipe', 'pipe', 'inherit'] })
  const answers = createInterface(client.stdout)[Symbol.asyncIterator]()
  const run = async (...task: (string | number)[]) => {
    client.stdin.write(`${task.join(' ')}\n`)
    const answer = await answers.next()
    if (answer.done) throw new Error(`the client has failed at: ${task.join(' ')}`)
    return Number(answer.value)
  }
  try {
    // The first round warms up the compilers of the client and the brokers.
    for (const round of ['warm-up', 'measured'])
      for (const [at, { name, connections, messages, perTransaction }] of workloads.entries()) {
        const rate = (verb: string) =>
          rateOf(brokers, messages, () => run(verb, `${round}-${at}`, connections, messages, bytes, perTransaction))
        const figures = `send ${await rate('send')}, receive ${await rate('receive')}`
        if (round === 'measured') console.log(`${system.padEnd(13)}${name.padEnd(21)}${figures}`)
      }
  } finally {
    client.stdin.end()
  }
}

for (const [system, commandsIn] of Object.entries(systems))
  if (only.length === 0 || only.includes(system)) await withBrokers(commandsIn, (brokers) => measure(system, brokers))
