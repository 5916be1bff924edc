/** Reads a topic's configs, and chooses those that its copy gets. */
import type { Cluster } from './cluster.ts'
import { accepted } from './failure.ts'

interface Config {
  readonly value: string
  readonly origin: 'topic' | 'broker' | 'default'
}

export type Configs = ReadonlyMap<string, Config>

const topicResource = 2
const origins: Record<number, Config['origin']> = { 1: 'topic', 5: 'default' }
/** These decide when records are removed, so the destination's own defaults must never apply. */
const removing = ['cleanup.policy', 'retention.ms', 'retention.bytes']
/** Applications notice these, so a topic also keeps the values that it inherits from its brokers. */
export const noticeable: readonly string[] = [
  ...removing,
  'delete.retention.ms',
  'min.compaction.lag.ms',
  'max.compaction.lag.ms',
  'max.message.bytes',
  'message.timestamp.type',
  'compression.type',
]

export async function configsOf(cluster: Cluster, resourceName: string): Promise<Configs> {
  const resources = [{ resourceType: topicResource, resourceName, configurationKeys: null }]
  const { results } = await cluster.toAny('describeConfigs', { resources })
  const { configs } = accepted(results[0], `${cluster.name} cannot describe the configs of topic ${resourceName}`)
  return new Map(
    configs.flatMap(({ name, value, configSource }) =>
      value === null ? [] : [[name, { value, origin: origins[configSource] ?? 'broker' }]],
    ),
  )
}

export function copiedOf(configs: Configs): { name: string; value: string }[] {
  const isCopied = (name: string, { origin }: Config) => {
    // Throttles name the source's brokers.
    if (name.endsWith('.throttled.replicas')) return false
    return origin === 'topic' || (origin === 'broker' ? noticeable : removing).includes(name)
  }
  return [...configs].filter((entry) => isCopied(...entry)).map(([name, { value }]) => ({ name, value }))
}
