/** Compares Grapevine with ActiveMQ Classic, using `activemq-client` for both. */
import { join } from 'node:path'
import type { Brokers } from '../brokers.ts'
import type { Comparison, Turn } from '../compare.ts'
import { freePort } from '../systems/daemon.ts'
import { jarVersionIn, javaClient } from '../systems/java.ts'
import { bothVersions, rateFigure, type ServedSystems, servedComparison, servedPeers } from './served.ts'

const classPath = process.env.ACTIVEMQ_CLASSPATH ?? ''
const bytes = 1_024
const verbs = ['send', 'receive']
const workloads = [
  { name: '1 connection', connections: 1, messages: 10_000, perTransaction: 0 },
  { name: '10 connections', connections: 10, messages: 40_000, perTransaction: 0 },
  { name: 'transactions of 100', connections: 1, messages: 60_000, perTransaction: 100 },
]
export const javaArgs = (name: string) => [
  '-Xmx1G',
  '-cp',
  classPath,
  join(import.meta.dirname, `../systems/${name}.java`),
]

export function jmsSystems(): ServedSystems {
  const version = jarVersionIn(classPath, 'activemq-client')
  return {
    client: 'activemq-client with its defaults',
    missing: version === undefined ? 'ActiveMQ (ACTIVEMQ_CLASSPATH)' : undefined,
    systems: {
      ...bothVersions('openwire'),
      activemq: {
        durability: 'synced by KahaDB before it confirms',
        version: () => version,
        async start(folder) {
          const port = await freePort()
          return [{ port, program: 'java', args: [...javaArgs('ActiveMq'), String(port), folder] }]
        },
      },
    },
  }
}

export function jmsComparison(): Comparison<string> {
  const { systems, ...client } = jmsSystems()
  return servedComparison({
    ...client,
    name: 'jms',
    title: `JMS: persistent messages of ${bytes} B through one queue`,
    figures: workloads.flatMap(({ name }) => verbs.map((verb) => rateFigure(`${verb} (${name})`))),
    aims: [{ of: 'grapevine', figure: 'receive (10 connections)', to: 'activemq', ratio: 1 }],
    systems: { ...systems, 'grapevine-3': servedPeers('openwire', 3) },
    measure,
  })
}

async function measure({ ports }: Brokers): Promise<Turn['figures']> {
  using client = javaClient([...javaArgs('JmsUser'), ...ports.map((port) => `tcp://127.0.0.1:${port}`)])
  const figures: Turn['figures'] = {}
  for (const round of ['warm-up', 'measured'])
    for (const [at, { name, connections, messages, perTransaction }] of workloads.entries())
      for (const verb of verbs) {
        const ms = await client.run(verb, `${round}-${at}`, connections, messages, bytes, perTransaction)
        figures[`${verb} (${name})`] = (1_000 * messages) / ms
      }
  return figures
}
