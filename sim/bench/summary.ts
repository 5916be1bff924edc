/**
 * Turns the saved results in `kept.json` into the tables and the chart of docs/reference/performance.md.
 * Run `node sim/bench/summary.ts` after saving new results.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readSavedResults } from './saved-results.ts'

/** Without `figure`, a row shows the first saved ratio of Grapevine to the system `to`. */
type Row = [benchmark: string, workload: string, to: string, figure?: string]

interface Line {
  benchmark: string
  workload: string
  system: string
  /** The median ratio on each of `machines`, if it was measured there. */
  ratios: (number | undefined)[]
}

const machines = [
  { cpu: 'AMD', name: 'AMD EPYC' },
  { cpu: 'Intel', name: 'Intel Xeon' },
]

const systems: Record<string, string> = {
  nats: 'Core NATS',
  jetstream: 'JetStream',
  'jetstream-synced': 'JetStream, synced',
  'jetstream-cluster': 'JetStream, 3 nodes',
  rabbitmq: 'RabbitMQ',
  'rabbitmq-classic': 'RabbitMQ, classic queue',
  'rabbitmq-cluster': 'RabbitMQ, 3 nodes',
  redis: 'Redis streams',
  'redis-synced': 'Redis streams, synced',
  elasticmq: 'ElasticMQ',
}

const against = (benchmark: string, workload: string, others: string[], figure?: string): Row[] =>
  others.map((to) => (figure === undefined ? [benchmark, workload, to] : [benchmark, workload, to, figure]))

const tables = {
  throughput: [
    ...against('fan-out-100', 'Fan-out in memory', ['nats']),
    ...against('fan-out-100', 'Fan-out on disk', ['jetstream']),
    ...against('publish', 'Pipelined publish', ['jetstream', 'rabbitmq']),
    ...against('publish', 'Pipelined publish, replicated', ['jetstream-cluster', 'rabbitmq-cluster']),
    ...against('publish-one', 'Synchronous publish', ['rabbitmq', 'jetstream-synced', 'redis-synced']),
    ...against('publish-one', 'Synchronous publish', ['jetstream', 'redis']),
    ...against('publish-one', 'Synchronous publish, replicated', ['rabbitmq-cluster', 'jetstream-cluster']),
    ...against('group', 'Consumer group', ['jetstream', 'rabbitmq', 'redis']),
    ...against('amqp', 'AMQP publish', ['rabbitmq-classic', 'rabbitmq'], 'published'),
    ...against('amqp', 'AMQP consume', ['rabbitmq-classic'], 'received and acknowledged'),
    ...against('sqs', 'SQS send', ['elasticmq'], 'sent'),
    ...against('sqs', 'SQS receive and delete', ['elasticmq'], 'received and deleted'),
  ],
  latency: [
    ...against('hop', 'Idle cluster, median', ['nats']),
    ...against('busy', 'Saturated CPUs, p99', ['rabbitmq', 'rabbitmq-cluster']),
    ...against('busy', 'Saturated CPUs, median', ['jetstream', 'jetstream-cluster']),
  ],
}

function linesOf(rows: readonly Row[]): Line[] {
  const saved = readSavedResults(join(import.meta.dirname, 'kept.json'), 'full')
  return rows.map(([benchmark, workload, to, figure]) => ({
    benchmark,
    workload,
    system: systems[to] ?? to,
    ratios: machines.map(({ cpu }) => {
      const result = saved.find(({ name, machine }) => name === benchmark && machine.cpu.startsWith(cpu))
      const candidates = result?.ratios.filter((ratio) => ratio.to === to && ratio.of.startsWith('grapevine'))
      return candidates?.find((ratio) => figure === undefined || ratio.figure === figure)?.median
    }),
  }))
}

function textOf(ratio: number | undefined): string {
  if (ratio === undefined) return '-'
  return `${ratio < 9.95 ? ratio.toFixed(ratio < 0.1 ? 2 : 1) : Math.round(ratio)}×`
}

function tableOf(lines: readonly Line[]): string {
  const head = ['Benchmark', 'Workload', 'Compared with', ...machines.map(({ name }) => name)]
  const rows = lines.map((line) => [`\`${line.benchmark}\``, line.workload, line.system, ...line.ratios.map(textOf)])
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |\n`).join('')
}

/** Returns the page with current tables between its markers. */
export function withTables(page: string): string {
  return page.replace(
    /(<!-- (throughput|latency) -->\n)[^<]*(?=<!-- end -->)/g,
    (_, marker: string, name: keyof typeof tables) => `${marker}\n${tableOf(linesOf(tables[name]))}\n`,
  )
}

/** Returns an SVG bar chart of the throughput ratios on the first machine, on a logarithmic axis. */
export function chart(): string {
  const lines = linesOf(tables.throughput)
  const [top, step, parity] = [40, 20, 510]
  const bottom = top + step * lines.length
  const xOf = (ratio: number) => Math.round(parity + 62 * Math.log2(ratio))
  const text = (x: number, y: number, anchor: string, words: string) =>
    `<text x="${x}" y="${y}" text-anchor="${anchor}">${words}</text>`
  const axis = [0.25, 0.5, 1, 2, 4, 8, 16].flatMap((tick) => [
    `<path d="M${xOf(tick)} ${top}V${bottom}" stroke="${tick === 1 ? '#333' : '#ddd'}"/>`,
    text(xOf(tick), bottom + 16, 'middle', `${tick}×`),
  ])
  const bars = lines.flatMap(({ workload, system, ratios: [ratio = 1] }, at) => {
    const y = top + step * at + step / 2
    const colour = ratio < 1 ? '#c2571a' : '#2b6cb0'
    return [
      text(370, y + 4, 'end', `${workload} vs. ${system}`),
      `<path d="M${parity} ${y}H${xOf(ratio)}" stroke="${colour}" stroke-width="12"/>`,
    ]
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 800 ${bottom + 46}" font-family="sans-serif" font-size="12">`,
    '<title>Throughput of Grapevine relative to other systems</title>',
    '<rect width="100%" height="100%" fill="#fff"/>',
    text(parity - 8, top - 10, 'end', 'Grapevine is slower'),
    text(parity + 8, top - 10, 'start', 'Grapevine is faster'),
    ...axis,
    ...bars,
    text(xOf(2), bottom + 36, 'middle', `Throughput relative to the other system (${machines[0]?.name}, log scale)`),
    '</svg>\n',
  ].join('\n')
}

if (import.meta.main) {
  const page = join(import.meta.dirname, '../../docs/reference/performance.md')
  writeFileSync(page, withTables(readFileSync(page, 'utf8')))
  writeFileSync(page.replace(/md$/, 'svg'), chart())
}
