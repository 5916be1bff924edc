/**
 * Stores the definitions of logs in the registry. Each log has a random id, so a log that is recreated under an old
 * name starts empty. If two clusters each created a log with the same name and later merge, the older log keeps the
 * name. The other log stays readable as `name@id`.
 */
import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import type { LogSettings, LogSummary, TopicName } from '../../../base/types.ts'
import { unlessMalformed } from '../../../base/wire/error.ts'
import { setBounded } from '../../../base/wire/maps.ts'
import { coordinatorLog, isTopicName, logNameOf, logTopicOf, schemaLogPrefix } from '../../../base/wire/topic.ts'
import { type Entry, openEntry } from '../../../cluster/registry/entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../../../cluster/registry/kind.ts'
import type { Registry } from '../../../cluster/registry/registry.ts'
import { type ReplicaId, readReplicaId } from '../consensus/replica-id.ts'

export interface LogEntry extends Readonly<LogSettings> {
  /** The log's random id, 16 hex digits. */
  readonly id: string
  readonly name: TopicName
  /** The replica that created the log. It writes the first feed of each partition. */
  readonly creator: ReplicaId
  readonly created: number
  /** Set if a deleted log had the same name. */
  readonly isRecreated?: true | undefined
  /** Set if the log stores a queue or a group. See `lending/catalog.ts`. */
  readonly queue?: z.infer<typeof stored>['queue']
  /** For partitions that were added later: the replica that writes the first feed of the partitions from `from` on. */
  readonly founders?: readonly { readonly from: number; readonly creator: ReplicaId }[]
}

const logEntries = 'log/'
const stored = z.object({
  partitions: z.number().int().positive().max(limits.logPartitionsMax),
  replicas: z.union([z.literal(1), z.literal(3), z.literal(5)]),
  creator: z.string().transform(readReplicaId),
  created: z.number(),
  isRecreated: z.literal(true).optional(),
  keyHash: z.enum(['crc32', 'murmur2']).optional(),
  keyIndex: z.boolean().optional(),
  queue: z
    .object({
      name: z.custom<TopicName>((name) => isTopicName(name as string)),
      since: z.number(),
      isFifo: z.boolean(),
      wasClassic: z.boolean(),
      hadTopic: z.literal(true).optional(),
      declaredBy: z.string().optional(),
      group: z
        .object({
          topic: z.custom<TopicName>((name) => isTopicName(name as string)),
          name: z.string(),
          type: z.enum(['shared', 'key-shared', 'exclusive', 'failover']),
          where: z.string().optional(),
        })
        .optional(),
    })
    .optional(),
})

const growthEntries = 'log-partitions/'
const growth = stored.pick({ partitions: true, creator: true, keyHash: true })

export const growthKind: EntryKind = {
  prefix: growthEntries,
  isRemoval: (value) => value === '',
  problemOf: (path, value) => {
    const from = /^[0-9a-f]{16}\/(\d{1,4})$/.exec(path)?.[1]
    if (from === undefined) return invalidName
    return value === '' || (parseValue(growth, value)?.partitions ?? 0) > Number(from) ? undefined : invalidValue
  },
}

export const logKind: EntryKind = {
  prefix: logEntries,
  isRemoval: (value) => value === '',
  problemOf: (path, value) => {
    if (refOf(`${logEntries}${path}`) === undefined) return invalidName
    return value === '' || parseValue(stored, value) !== undefined ? undefined : invalidValue
  },
}

interface EntryIndex {
  readonly byId: Map<string, string>
  readonly byName: Map<string, readonly string[]>
}

export class LogEntries {
  readonly #registry: Registry
  readonly #tell: (entry: Entry) => Promise<void>
  readonly #parsed = new WeakMap<Entry, LogEntry>()
  /**
   * Caches the logs by name and by topic, because every append looks up its log. `#asOf` is the registry's
   * fingerprint at the time when the cache was filled. A different fingerprint invalidates the cache.
   */
  readonly #byName = new Map<string, readonly LogEntry[]>()
  readonly #byTopic = new Map<TopicName, LogEntry>()
  #asOf: Uint8Array | undefined
  /** The names of the logs' registry entries. Built at the first use, and then kept current by `onEntry`. */
  #index: EntryIndex | undefined
  readonly #listeners = new Set<() => void>()

  /** `tell` sends an entry to the directly connected peers, and resolves when they have it. */
  constructor(registry: Registry, tell: (entry: Entry) => Promise<void>) {
    this.#registry = registry
    this.#tell = tell
  }

  /** Finds a log by `name` or by `name@id`. */
  find(name: string): LogEntry | undefined {
    const [base = '', id] = name.split('@')
    const all = this.named(base)
    return id === undefined ? all[0] : all.find((entry) => entry.id === id)
  }

  /** Returns the summary of a log. If several logs have the same name, all except the oldest are read-only. */
  summaryOf({ name, id, partitions, replicas, keyHash, keyIndex }: LogEntry): LogSummary {
    const isReadOnly = this.named(name)[0]?.id !== id
    const keys = { ...(keyHash !== undefined && { keyHash }), ...(keyIndex !== undefined && { keyIndex }) }
    return { name: isReadOnly ? `${name}@${id}` : name, partitions, replicas, ...keys, isReadOnly }
  }

  /** An object that is replaced whenever the registry changes. */
  get version(): object {
    return this.#registry.total
  }

  /** Writes an entry about added partitions, and resolves when the connected peers have it. */
  async put(name: string, value: string): Promise<void> {
    await this.#tell(await this.#registry.put(name, value))
  }

  ofTopic(topic: TopicName): LogEntry | undefined {
    this.#forgetStale()
    const known = this.#byTopic.get(topic)
    if (known !== undefined) return known
    const id = topic.split('.')[1] ?? ''
    const name = this.#indexed().byId.get(id)
    const entry = name === undefined ? undefined : this.#read(name)
    if (entry !== undefined) setBounded(this.#byTopic, topic, entry, limits.topicsMax)
    return entry
  }

  all(): LogEntry[] {
    return [...this.#registry.names(logEntries)].flatMap((name) => this.#read(name) ?? [])
  }

  /**
   * Signs the registry entry of a new log, but does not add it to the registry. Returns the entry as text. The caller
   * attaches that text to its cluster-wide claim on the log's name. Throws `RegistryFull`.
   */
  draft({ name, id, ...rest }: LogEntry): string {
    return Buffer.from(this.#registry.draft(`${logEntries}${name}/${id}`, JSON.stringify(rest)).bytes).toString(
      'base64',
    )
  }

  /** Decodes a signed entry that `draft()` returned. Returns undefined if the text is malformed. */
  read(signed: string): LogEntry | undefined {
    return unlessMalformed(() => parse(openEntry(Buffer.from(signed, 'base64'))))
  }

  /**
   * Adds a signed entry that `draft()` returned to the registry. The entry keeps its original timestamp. If the log has
   * been deleted in the meantime, the deletion is newer and therefore wins.
   */
  async publish(signed: string): Promise<void> {
    const { news, fault } = await this.#registry.accept([Buffer.from(signed, 'base64')], 'live')
    if (fault !== undefined) throw fault
    await Promise.all(news.map((entry) => this.#tell(entry)))
  }

  /** Whether any log has had this name, as far as the registry remembers. */
  wasUsed(name: string): Promise<boolean> {
    return this.#registry.hasAny(`${logEntries}${name}/`)
  }

  isDeleted({ name, id }: Pick<LogEntry, 'name' | 'id'>): boolean {
    return this.#registry.get(`${logEntries}${name}/${id}`)?.value === ''
  }

  /** Handles a changed registry entry. Returns the log's name and id, or undefined if the entry is not about a log. */
  onEntry({ name }: Entry): Pick<LogEntry, 'name' | 'id'> | undefined {
    const isGrowth = name.startsWith(growthEntries)
    const ref = isGrowth ? this.ofTopic(logNameOf(name.split('/')[1] ?? '')) : refOf(name)
    if (ref === undefined) return undefined
    if (!isGrowth) this.#reindex(ref, name)
    for (const act of this.#listeners) act()
    return ref
  }

  /** Calls `act` when a log is created, grown or deleted. Returns a function that removes this listener. */
  onChange(act: () => void): () => void {
    this.#listeners.add(act)
    return () => void this.#listeners.delete(act)
  }

  async remove({ name, id }: LogEntry): Promise<void> {
    await this.#tell(await this.#registry.put(`${logEntries}${name}/${id}`, ''))
  }

  #indexed(): EntryIndex {
    if (this.#index !== undefined) return this.#index
    this.#index = { byId: new Map(), byName: new Map() }
    for (const entryName of this.#registry.names(logEntries)) {
      const ref = refOf(entryName)
      if (ref !== undefined) this.#reindex(ref, entryName)
    }
    return this.#index
  }

  #reindex({ name, id }: Pick<LogEntry, 'name' | 'id'>, entryName: string): void {
    const { byId, byName } = this.#indexed()
    const isLive = Boolean(this.#registry.get(entryName)?.value)
    const others = (byName.get(name) ?? []).filter((each) => each !== entryName)
    const all = isLive ? [...others, entryName] : others
    if (all.length > 0) byName.set(name, all)
    else byName.delete(name)
    if (isLive && !byId.has(id)) byId.set(id, entryName)
    if (!isLive && byId.get(id) === entryName) byId.delete(id)
    this.#byName.delete(name)
  }

  #forgetStale(): void {
    // `total` is the registry's fingerprint. It is a new object after every change.
    const { total } = this.#registry
    if (total === this.#asOf) return
    this.#asOf = total
    this.#byName.clear()
    this.#byTopic.clear()
  }

  /** Returns the logs with this name, oldest first. */
  named(name: string): readonly LogEntry[] {
    this.#forgetStale()
    const known = this.#byName.get(name)
    if (known !== undefined) return known
    const entries = (this.#indexed().byName.get(name) ?? []).flatMap((each) => this.#read(each) ?? [])
    entries.sort((a, b) => a.created - b.created || (a.id < b.id ? -1 : 1))
    setBounded(this.#byName, name, entries, limits.topicsMax)
    return entries
  }

  #read(entryName: string): LogEntry | undefined {
    const entry = this.#registry.get(entryName)
    if (entry === undefined || entry.value === '') return undefined
    const known = this.#parsed.get(entry) ?? parse(entry)
    if (known === undefined) return undefined
    const grown = this.#grown(known)
    this.#parsed.set(entry, grown)
    return grown
  }

  /** Adds the partitions that were added after `log` was read. */
  #grown(log: LogEntry): LogEntry {
    const entry = this.#registry.get(growthNameOf(log.id, log.partitions))
    const added = entry && parseValue(growth, entry.value)
    if (added === undefined) return log
    const founders = [...(log.founders ?? []), { from: log.partitions, creator: added.creator }]
    const { partitions, keyHash } = added
    return this.#grown({ ...log, partitions, founders, ...(keyHash && { keyHash }) })
  }
}

export function growthNameOf(id: string, from: number): string {
  return `${growthEntries}${id}/${from}`
}

/** Returns the replica that writes the first feed of a partition. */
export function founderOf({ creator, founders }: LogEntry, topic: TopicName): ReplicaId {
  return founders?.findLast(({ from }) => from <= partitionOf(topic))?.creator ?? creator
}

export function partitionOf(topic: TopicName): number {
  return Number(topic.split('.')[2])
}

export function topicsOf({ id, partitions }: LogEntry): TopicName[] {
  return Array.from({ length: partitions }, (_, partition) => logTopicOf(id, partition))
}

/**
 * Returns the name under which the registry stores a log's changeable settings. It has the form of a topic name, but no
 * such topic exists.
 */
export function settingsNameOf({ id }: LogEntry): TopicName {
  return logNameOf(id)
}

function parse({ name, value }: Entry): LogEntry | undefined {
  const [ref, settings] = [refOf(name), parseValue(stored, value)]
  return ref && settings && { ...ref, ...settings }
}

function refOf(entryName: string): Pick<LogEntry, 'name' | 'id'> | undefined {
  if (!entryName.startsWith(logEntries)) return undefined
  const [, name = '', id] = /^([^/]+)\/([0-9a-f]{16})$/.exec(entryName.slice(logEntries.length)) ?? []
  return id !== undefined && isTopicName(name) ? { name: name as TopicName, id } : undefined
}

/** Whether the log holds the cluster's own state, and not a user's records. */
export function isInternal({ name }: Pick<LogEntry, 'name'>): boolean {
  return name === coordinatorLog || name.startsWith(schemaLogPrefix)
}
