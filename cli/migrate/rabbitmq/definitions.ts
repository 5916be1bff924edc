/** Compares two exports of RabbitMQ's definitions, and finds the settings that apply to a queue. */
import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'

const table = z.record(z.string(), z.unknown()).catch({})
const entry = z.looseObject({ name: z.string().optional(), vhost: z.string().optional(), arguments: table.optional() })
const entries = z.array(entry).default([])

const lists = {
  vhosts: 'vhost',
  users: 'user',
  permissions: 'permission',
  topic_permissions: 'topic permission',
  policies: 'policy',
  exchanges: 'exchange',
  queues: 'queue',
  bindings: 'binding',
} as const
type List = keyof typeof lists

export type Entry = z.infer<typeof entry>
export type Definitions = Record<List, Entry[]> & Record<string, unknown>

const shape = z.looseObject(Object.fromEntries(Object.keys(lists).map((list) => [list, entries])))

/** The exchanges that keep the routing keys of the messages that went back to RabbitMQ. They are not copied. */
export const returnPrefix = 'grapevine.moved.'

/** With `vhost`, keeps only the objects of that vhost, and no users. */
export function definitionsIn(exported: unknown, vhost: string | undefined): Definitions {
  const all = shape.parse(exported) as Definitions
  all.exchanges = all.exchanges.filter(({ name }) => !name?.startsWith(returnPrefix))
  all.bindings = all.bindings.filter(({ source }) => !String(source).startsWith(returnPrefix))
  if (vhost === undefined) return all
  const own = (list: Entry[]) => list.map((each) => ({ vhost, ...each })).filter((each) => each.vhost === vhost)
  const { policies, exchanges, queues, bindings, parameters } = all
  return {
    ...{ vhosts: [{ name: vhost }], users: [], permissions: [], topic_permissions: [] },
    ...{ policies: own(policies), exchanges: own(exchanges), queues: own(queues), bindings: own(bindings) },
    parameters: own(entries.catch([]).parse(parameters)),
  }
}

export function labelOf({ vhost = '/', name }: Pick<Entry, 'vhost' | 'name'>): string {
  return vhost === '/' ? `${name}` : `${name} in ${vhost}`
}

function nameOf(list: List, each: Entry): string {
  const { vhost, user, exchange, source, destination, routing_key: key, arguments: given = {} } = each
  if (list === 'permissions') return labelOf({ vhost, name: String(user) })
  if (list === 'topic_permissions') return labelOf({ vhost, name: `of ${user} on ${exchange}` })
  if (list !== 'bindings') return labelOf(each)
  const conditions = Object.entries(given).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  return labelOf({ vhost, name: `${source} -> ${destination} (${[key, ...conditions.sort()].join(' ')})` })
}

/** The settings that both ends report alike. */
function settingsOf(list: List, each: Entry): unknown {
  const { 'x-queue-type': type = 'classic', ...given } = each.arguments ?? {}
  if (list === 'queues') return { type, ...given }
  if (list === 'exchanges') return { type: each.type, ...given }
  if (list === 'policies') return { pattern: each.pattern, priority: each.priority }
  return list === 'permissions' ? { configure: each.configure, write: each.write, read: each.read } : {}
}

export interface Comparison {
  /** The source's objects that the destination lacks. */
  readonly missing: readonly { list: List; kind: string; name: string; entry: Entry }[]
  readonly differences: readonly { name: string; what: string }[]
}

export function compare(source: Definitions, destination: Definitions): Comparison {
  const missing: Comparison['missing'][number][] = []
  const differences: Comparison['differences'][number][] = []
  for (const [list, kind] of Object.entries(lists) as [List, string][]) {
    const theirs = new Map(destination[list].map((each) => [nameOf(list, each), each]))
    for (const each of source[list]) {
      const name = nameOf(list, each)
      const other = theirs.get(name)
      if (other === undefined) {
        missing.push({ list, kind, name, entry: each })
        continue
      }
      const [wanted, found] = [settingsOf(list, each), settingsOf(list, other)]
      const what = `the source has ${JSON.stringify(wanted)}, and the destination ${JSON.stringify(found)}`
      if (!isDeepStrictEqual(wanted, found)) differences.push({ name: `${kind} ${name}`, what })
    }
  }
  return { missing, differences }
}

/** Returns a queue's arguments without `x-`, over the settings of its policy. Of two numbers, the lower applies. */
export function rulesOf(queue: Entry, { policies }: Definitions): Record<string, unknown> {
  const own = Object.entries(queue.arguments ?? {}).map(([name, value]) => [name.replace(/^x-/, ''), value] as const)
  const type = queue.arguments?.['x-queue-type'] ?? 'classic'
  const targets = ['all', 'queues', type === 'stream' ? 'streams' : `${type}_queues`]
  const [policy] = policies
    .filter((each) => each.vhost === queue.vhost && targets.includes(String(each['apply-to'] ?? 'all')))
    .filter((each) => matches(String(each.pattern), queue.name ?? ''))
    .sort((a, b) => Number(b.priority ?? 0) - Number(a.priority ?? 0))
  const rules: Record<string, unknown> = { ...table.parse(policy?.definition) }
  for (const [name, value] of own) if (!(Number(rules[name]) < Number(value))) rules[name] = value
  return rules
}

function matches(pattern: string, name: string): boolean {
  try {
    return new RegExp(pattern).test(name)
  } catch {
    // Erlang's patterns have more syntax. The import reports such a policy.
    return false
  }
}
