/** The reference of metrics, from the scrape of a peer that has one object of every kind. */
import { tableOf } from '../../cli/reference/markdown.ts'
import { Metrics } from '../../node/peer/metrics/metrics.ts'

const filled = (names: string, value: unknown) => Object.fromEntries(names.split(' ').map((name) => [name, value]))
/** Labels with the value `any` are free text. The page lists the values of the other labels. */
const item = {
  ...filled('id name storedName storedSource namespace kind limit address protocol endpoint version mesh user', 'any'),
  ...filled('backlog ready inFlight delayed copies deadLetters maxLength holdsDeadLetters isOffline records bytes', 1),
  ...filled('offlinePartitions used max at rttMs batches carriers endOffset connections requests waiting', 1),
  ...filled('peersKnown friends topics freeBytes freeBytesMin', 1),
  consumers: [],
  rates: { stored: 1, delivered: 1, acknowledged: 1 },
}
const snapshot = {
  ...filled('friends topics shortfalls', [item]),
  status: { ...item, bytes: filled('stored sent received', 1), serves: [{ ...item, clients: [item] }] },
  links: ['hub', 'site'].map((role) => ({
    ...{ ...item, role, state: 'any' },
    flows: [{ ...item, flow: 'queue:any', direction: role === 'hub' ? 'out' : 'in' }],
  })),
  inventory: {
    ...filled('queues logs sessions quotas', [item]),
    subscriptions: ['group', 'log-group', 'subscription'].map((kind) => ({ ...item, kind })),
    peers: [{ ...item, state: 'running', disk: item, resources: [item], expiries: [item] }],
  },
}

export async function metricBlocks(): Promise<string[]> {
  const metrics = new Metrics(() => 0)
  metrics.happened('any')
  const text = await metrics.expose(snapshot)
  const rows = [...text.matchAll(/^# HELP (grapevine_\w+) (.*)\n# TYPE \w+ (\w+)\n((?:\w.*\n?)*)/gm)].map(
    ([, name, help, type, series]) => {
      if (series === '') throw new Error(`${name} has no series: add its data to ${import.meta.filename}`)
      return [`\`${name}\``, type, labelsOf(series), help]
    },
  )
  return [
    'A peer exports these metrics, and the standard `process_*` and `nodejs_*` metrics. See [Monitoring](../operate/monitoring.md).',
    tableOf(['Metric', 'Type', 'Labels', 'Meaning'], rows.sort()),
  ]
}

function labelsOf(series: string): string {
  const labels = Map.groupBy(series.matchAll(/(\w+)="(.*?)"/g), ([, label]) => label)
  return Array.from(labels, ([label, found]) => {
    const values = found.map(([, , value]) => value)
    if (label === 'le') return `Buckets from ${values[0]} to ${values.at(-2)}`
    return values.includes('any') ? `\`${label}\`` : `\`${label}\` (${values.join(', ')})`
  }).join(', ')
}
