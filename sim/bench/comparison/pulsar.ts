/** Compares Grapevine with Pulsar standalone, using Pulsar's Java client for both. */
import { join } from 'node:path'
import type { Brokers } from '../brokers.ts'
import type { Comparison, Turn } from '../compare.ts'
import { jarVersionIn, javaClient } from '../systems/java.ts'
import { classPath, javaArgs, standalone } from '../systems/pulsar.ts'
import { bothVersions, meanOf, rateFigure, type ServedSystems, servedComparison, servedPeers } from './served.ts'

const verbs = ['publish', 'consume']
const workloads = [
  { name: '100 B, batched', bytes: 100, messages: 1_000_000, isBatched: true },
  { name: '1 KiB, batched', bytes: 1_024, messages: 300_000, isBatched: true },
  { name: '1 KiB, single', bytes: 1_024, messages: 100_000, isBatched: false },
]
const namesOf = (verb: string) => workloads.map(({ name }) => `${verb} (${name})`)

export function pulsarSystems(): ServedSystems {
  const version = jarVersionIn(classPath, 'pulsar-broker')
  return {
    client: "Pulsar's Java client",
    missing: version === undefined ? 'Pulsar (PULSAR_CLASSPATH)' : undefined,
    systems: {
      ...bothVersions('pulsar'),
      pulsar: { durability: 'synced before it confirms', version: () => version, start: standalone },
    },
  }
}

export function pulsarComparison(): Comparison<string> {
  const { systems, ...client } = pulsarSystems()
  return servedComparison({
    ...client,
    name: 'pulsar',
    title: 'Pulsar: one producer, and then four consumers of a shared subscription',
    figures: [...verbs, ...verbs.flatMap(namesOf)].map(rateFigure),
    aims: verbs.map((figure) => ({ of: 'grapevine', figure, to: 'pulsar', ratio: 1 })),
    systems: { ...systems, 'grapevine-3': servedPeers('pulsar', 3) },
    measure,
  })
}

async function measure({ ports }: Brokers): Promise<Turn['figures']> {
  const source = join(import.meta.dirname, '../systems/PulsarUser.java')
  using client = javaClient([...javaArgs, source, ...ports.map((port) => `pulsar://127.0.0.1:${port}`)])
  const figures: Turn['figures'] = {}
  for (const round of ['warm-up', 'measured'])
    for (const [at, { name, bytes, messages, isBatched }] of workloads.entries())
      for (const verb of verbs) {
        const ms = await client.run(verb, `${round}-${at}`, messages, bytes, isBatched)
        figures[`${verb} (${name})`] = (1_000 * messages) / ms
      }
  for (const verb of verbs) figures[verb] = meanOf(namesOf(verb).map((name) => figures[name] as number))
  return figures
}
