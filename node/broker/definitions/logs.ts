/** The definitions of topics and logs, and of the subscriptions and bindings of logs. */
import { z } from 'zod'
import { GrapevineError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { isOwn } from '../../base/wire/topic.ts'
import { type StoredSettings, storedSettings } from '../../cluster/registry/topics.ts'
import { type LogEntry, topicsOf } from '../../messaging/log/catalog/entries.ts'
import { checkBindOptions } from '../../messaging/log-binding/entries.ts'
import { groupNameOf } from '../../messaging/log-group/settings.ts'
import { codecOf } from '../../messaging/topic/codec.ts'
import { changed } from '../../messaging/topic/settings.ts'
import { hubTables, siteTables } from '../link/entries.ts'
import { PartitionGroups } from '../log-groups.ts'
import {
  conflict,
  type DefinitionParts,
  flag,
  inNamespace,
  type Kind,
  kindOf,
  readableOf,
  requireDefined,
  start,
  text,
  withoutUndefined,
} from './kind.ts'
import { checkTarget, destinationOf, target, targetOf } from './routing.ts'

const { relaxedAt: _, terminatedAt: __, keep, compact: storedCompact, ...logSettings } = storedSettings.shape
const { maxAgeMs, maxBytes, maxRecords } = logSettings
/** The codec tells compaction what a tombstone is. */
const compact = z.union([z.literal(true).transform(() => 'bytes' as const), storedCompact]).optional()
const topic = z.strictObject({ ...inNamespace, name: text, maxAgeMs, maxBytes, maxRecords, keep, compact })
const log = z.strictObject({
  ...inNamespace,
  name: text,
  partitions: z.int().min(1).max(limits.logPartitionsMax).optional(),
  replicas: z.literal([1, 3, 5]).optional(),
  keyHash: z.enum(['crc32', 'murmur2']).optional(),
  keyIndex: flag,
  compact,
  ...logSettings,
})
const subscription = z.strictObject({
  ...inNamespace,
  log: text,
  name: text,
  from: start,
  partitions: z.array(z.int().min(0)).optional(),
  properties: z.record(z.string(), z.string()).optional(),
})
const logBinding = z.strictObject({ ...inNamespace, log: text, ...target, route: z.string().optional(), from: start })

export function logKinds(parts: DefinitionParts): Record<string, Kind> {
  const { logs, topics, queues, registry, entries, placement } = parts
  const all = () => logs.entries.all().filter(({ name, id }) => !isOwn(name) && logs.entries.find(name)?.id === id)
  const entryOf = (namespace: string, log: string): LogEntry => {
    const entry = logs.entries.find(readableOf(namespace, log))
    if (entry === undefined) throw new GrapevineError('NoLog', `log ${log} was deleted`, { log })
    return entry
  }
  const groupsOf = (entry: LogEntry) => topicsOf(entry).map((each) => new PartitionGroups(logs, each, () => {}))
  const subscriptions = new Map<string, ReturnType<typeof subscriptionsOf>>()
  return {
    topics: kindOf(topic, {
      id: ['namespace', 'name'],
      defaults: { compact: false },
      list() {
        const configured = Array.from(entries.names('topic/'), (name) => name.slice('topic/'.length) as TopicName)
        return [...new Set([...placement.known(), ...configured])].flatMap((stored) => {
          const { maxAgeMs, maxBytes, maxRecords, keep, compact } = registry.settings(stored)
          const settings = withoutUndefined({ maxAgeMs, maxBytes, maxRecords, keep, compact })
          if (isOwn(stored) || Object.keys(settings).length === 0) return []
          const name = queues.rules.catalog.nameOf(stored)
          return { namespace: namespaceOf(stored), name, ...settings }
        })
      },
      // A topic needs no creation.
      find: async ({ namespace, name }, listed) => listed ?? { namespace, name },
      check({ namespace, name, keep, compact, ...retention }) {
        readableOf(namespace, name)
        changed({}, withoutUndefined({ retention, keep }) as object, 'bytes', 0)
      },
      put: ({ namespace, name, keep, compact, ...retention }) =>
        topics
          .topic(readableOf(namespace, name), codecOf(compact || 'bytes'))
          .configure(withoutUndefined({ retention, keep, compact: Boolean(compact) }) as object),
    }),
    logs: kindOf(log, {
      id: ['namespace', 'name'],
      defaults: { partitions: 1, replicas: 3, keyHash: 'crc32', keyIndex: true, compact: false },
      fixed: () => ['replicas', 'keyHash', 'keyIndex'],
      list: () =>
        all().map((entry) => {
          const { name, partitions, replicas, keyHash = 'crc32', keyIndex = true } = entry
          const shape = { namespace: namespaceOf(name), name: nameOf(name), partitions, replicas, keyHash, keyIndex }
          return log.strip().parse({ ...logs.settings(entry), ...shape })
        }),
      check({ namespace, name, partitions = 1 }, current) {
        readableOf(namespace, name)
        if (partitions < (current?.partitions ?? 1))
          throw conflict('partitions', `the log has ${current?.partitions} partitions, and can only grow`)
      },
      async put({ namespace, name, partitions = 1, replicas = 3, keyHash, keyIndex, compact, ...rest }) {
        const stored: StoredSettings = { ...rest, compact: compact || undefined }
        const settings = { partitions, replicas, keyHash, keyIndex }
        const options = { settings, stored, isGiven: false, codec: 'bytes', change: {} } as const
        const own = readableOf(namespace, name)
        const entry = logs.entries.find(own) ?? (await logs.create(own, options))
        if (entry.partitions < partitions) await logs.creation.grow(entry, partitions)
        const before = logs.settings(entry)
        // False says that compaction was on earlier.
        await logs.store(entry, { ...before, ...stored, compact: compact || (before.compact && false) })
      },
    }),
    subscriptions: kindOf(subscription, {
      id: ['namespace', 'log', 'name'],
      defaults: { properties: {} },
      initial: ['from'],
      async list() {
        const found = await Promise.all(all().map((entry) => subscriptionsOf(entry, groupsOf(entry))))
        // A link creates its own group, which must start at the earliest record.
        const ofLinks = new Set(linkNamesOf(parts).map((name) => `link-${name}`))
        return found.flat().filter(({ name }) => !ofLinks.has(name))
      },
      isRemote: true,
      async find({ namespace, log, name, partitions }) {
        const entry = logs.entries.find(readableOf(namespace, log, 'log'))
        const own = entry && (await getOrAdd(subscriptions, entry.id, () => subscriptionsOf(entry, groupsOf(entry))))
        // A definition without `partitions` asks for all of them.
        return own?.find((each) => each.name === name && (partitions || !each.partitions))
      },
      check({ namespace, log, name, partitions = [] }, _, lookup) {
        const count = Number(requireDefined(lookup, 'logs', { namespace, name: log }, 'log').partitions)
        if (partitions.some((each) => each >= count)) throw optionError('partitions', `the log has ${count} partitions`)
        groupNameOf(name)
      },
      async put({ namespace, log, name, from: start = 'latest', partitions, properties = {} }, current) {
        const chosen = groupsOf(entryOf(namespace, log)).filter((_, at) => partitions?.includes(at) ?? true)
        for (const groups of chosen)
          if (!(await groups.create(name, { start, properties })) && current)
            await groups.setProperties(name, properties)
      },
    }),
    logBindings: kindOf(logBinding, {
      id: ['namespace', 'log', 'queue', 'exchange'],
      initial: ['from'],
      list: () =>
        all().flatMap((entry) =>
          logs.bindings.list(entry).map(({ to, name, route }) => ({
            ...{ namespace: namespaceOf(entry.name), log: nameOf(entry.name) },
            ...targetOf(parts, { to, name: name as TopicName }),
            route,
          })),
        ),
      check(wanted, _, lookup) {
        requireDefined(lookup, 'logs', { namespace: wanted.namespace, name: wanted.log }, 'log')
        checkTarget(wanted, lookup)
        bindingOf(wanted)
      },
      put: (wanted) => logs.bindings.bind(entryOf(wanted.namespace, wanted.log), bindingOf(wanted)),
    }),
  }
}

function linkNamesOf(parts: DefinitionParts): string[] {
  return [...hubTables.settings.all(parts), ...siteTables.login.all(parts)].map(([name]) => name)
}

function bindingOf({ route, from, ...rest }: z.output<typeof logBinding>): ReturnType<typeof checkBindOptions> {
  const { to, name } = destinationOf(rest)
  return checkBindOptions({ ...(to === 'queue' ? { queue: name } : { exchange: name }), route, from })
}

async function subscriptionsOf(entry: LogEntry, all: PartitionGroups[]): Promise<z.output<typeof subscription>[]> {
  const lists = await Promise.all(all.map((groups) => groups.list()))
  const found = [...new Set(lists.flat())].map(async (name) => {
    const own = lists.flatMap((names, at) => (names.includes(name) ? at : []))
    const { isTemporary, properties } = await (all[own[0] ?? 0] as PartitionGroups).describe(name)
    const partitions = own.length < all.length ? own : undefined
    return isTemporary
      ? []
      : { namespace: namespaceOf(entry.name), log: nameOf(entry.name), name, partitions, properties }
  })
  return (await Promise.all(found)).flat()
}
