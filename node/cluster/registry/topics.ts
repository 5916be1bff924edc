/** Reads and writes the registry entries for the settings and deletions of topics. */
import { z } from 'zod'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { getOrAdd, memoized } from '../../base/wire/maps.ts'
import {
  hasWildcard,
  isLogTopic,
  isTopicName,
  passingKindOf,
  passingTopicOf,
  readableTopicMax,
} from '../../base/wire/topic.ts'
import type { Entry } from './entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from './kind.ts'
import { logCleaning } from './log-cleaning.ts'
import { goneEntries, type Registry } from './registry.ts'
import type { View } from './view.ts'

export interface Deletion {
  topic: TopicName
  /** If set, only the named subscription was deleted, and the topic remains. */
  subscription: string | undefined
  /** The cut-off time in ms. Records that were published up to this time are deleted. */
  time: number
  by: PeerId
}

const topicEntries = 'topic/'
const copyEntries = 'copies/'

const amounts = z.object({ maxAgeMs: z.number().min(0).optional(), maxBytes: z.number().min(0).optional() })
const quota = amounts.extend({ action: z.enum(['refuse', 'hold', 'evict']) })
/** The settings of a log that depend on what its groups have acknowledged. `LogChange` describes them. */
const backlogRules = z.object({
  acknowledged: amounts.optional(),
  backlog: quota.optional(),
  /** A second quota, which has only `maxAgeMs`. An age in `backlog` takes precedence. */
  ageBacklog: quota.optional(),
  ttlMs: z.number().positive().optional(),
})
export type BacklogRules = z.infer<typeof backlogRules>

/** The schema keeps unknown fields, so that a write does not drop the settings of other modules. */
export const storedSettings = z.looseObject({
  maxAgeMs: z.number().positive().optional(),
  maxBytes: z.number().positive().optional(),
  maxRecords: z.number().positive().optional(),
  keep: z.number().int().min(0).optional(),
  /**
   * Enables compaction, and names the codec by which tombstones are recognised. False means that compaction was enabled
   * earlier and is now off.
   */
  compact: z.union([z.literal(['json', 'text', 'bytes']), z.literal(false)]).optional(),
  /** When retention was last relaxed. Some peers may already have removed records that are older than this. */
  relaxedAt: z.number().optional(),
  ...logCleaning.shape,
  ...backlogRules.shape,
  /** If set, the log takes each setting that it lacks from its namespace, or else from this object. */
  inherits: backlogRules.optional(),
  /** A shared group without consumers is deleted after this time. */
  groupsUnusedMs: z.number().positive().optional(),
  /** For a terminated log: the end offset of each partition. */
  terminatedAt: z.array(z.number()).optional(),
  /** For a group's control topic that is named by a hash: the group's topic. */
  parent: z.string().optional(),
  /** What only the gateway for Pulsar interprets. Kafka's clients replace `properties` as a whole. */
  pulsar: z.record(z.string(), z.unknown()).optional(),
})
export type StoredSettings = z.infer<typeof storedSettings>
export const settingFields = { maps: ['properties', 'defaults', 'pulsar'] }

const unset: StoredSettings = {}

/**
 * Compaction republishes the records that it keeps, so that their old segments can be removed. For each feed, this is
 * the index up to which those copies are fully replicated, so that peers may remove the originals.
 */
type SafeCopies = Readonly<Record<FeedId, number>>
const safeCopies = z.record(z.string().regex(/^[0-9a-f]{32}$/), z.int().min(0))
const noCopies: SafeCopies = {}
/** The maximum number of feeds that fit into one entry. Records in older feeds are copied again when necessary. */
const copyFeedsMax = 50

export const topicKinds: EntryKind[] = [
  { prefix: goneEntries, problemOf: problemOfDeletion, isRemoval: () => true },
  { prefix: topicEntries, problemOf: problemIn(storedSettings), deletionsOf },
  { prefix: copyEntries, needsNoMajority: true, problemOf: problemIn(safeCopies), deletionsOf },
]

/** Stands in place of a subscription's name, which has no `$`, when only the topic's queue is deleted. */
const queueMark = '$queue'
const queueDeletionNameOf = memoized((topic: TopicName) => `${goneEntries}${topic}/${queueMark}`)
const deletionNameOf = memoized((topic: TopicName) => `${goneEntries}${topic}`)

/** A deletion must be dated after the topic's newest record, even if the publisher's clock is ahead of ours. */
export interface RecordTimes {
  /** Returns the timestamp of the newest record on this peer. */
  newestTime(topic: TopicName): number
  /** The same for the other peers that store the topic and answer in time. */
  newestElsewhere(topic: TopicName): Promise<number>
  /** Returns the ids of the logs of the queue or group with this name, and optionally those of the topic's groups. */
  logsOf(topic: TopicName, withGroups: boolean): string[]
}

export class TopicRegistry {
  readonly #registry: Registry
  readonly #view: Pick<View, 'write' | 'current'>
  readonly #records: RecordTimes
  /** Caches the parsed settings, because retention reads them every few seconds. */
  readonly #parsed = new WeakMap<Entry, StoredSettings>()
  readonly #copies = new WeakMap<Entry, SafeCopies>()

  constructor(registry: Registry, view: Pick<View, 'write' | 'current'>, records: RecordTimes) {
    this.#registry = registry
    this.#view = view
    this.#records = records
  }

  /** Returns the time in ms up to which the topic's records are deleted, or 0 if the topic was never deleted. */
  deletedAt(topic: TopicName): number {
    const own = this.#registry.get(deletionNameOf(topic))?.time ?? 0
    const parent = parentOf(topic)
    return parent === undefined ? own : Math.max(own, this.deletedAt(parent))
  }

  /** Returns the time in ms up to which the subscription's acknowledgements are void because of a deletion. */
  subscriptionDeletedAt(topic: TopicName, name: string): number {
    const own = this.#registry.get(`${goneEntries}${topic}/${name}`)?.time ?? 0
    return Math.max(own, this.deletedAt(topic))
  }

  async deleteSubscription(topic: TopicName, name: string): Promise<void> {
    await this.#view.current()
    const newest = this.#records.newestTime(passingTopicOf('$cursors.', topic))
    await this.#view.write(await this.#registry.put(`${goneEntries}${topic}/${name}`, '', newest))
  }

  /** Whether the topic was deleted and has not been used since. */
  isDeleted(topic: TopicName): boolean {
    const deletedAt = this.deletedAt(topic)
    return deletedAt > 0 && (this.#registry.get(`${topicEntries}${topic}`)?.time ?? 0) <= deletedAt
  }

  /** Returns the time in ms up to which a queue's settings and bindings are void, or 0. */
  queueDeletedAt(queue: TopicName): number {
    return Math.max(this.#registry.get(queueDeletionNameOf(queue))?.time ?? 0, this.deletedAt(queue))
  }

  /** Whether the latest deletion of this topic, queue or group names the log. */
  deletesLog(name: TopicName, id: string): boolean {
    const { value: ofTopic = '' } = this.#registry.get(deletionNameOf(name)) ?? {}
    return ofTopic.includes(id) || this.#registry.get(queueDeletionNameOf(name))?.value.includes(id) === true
  }

  /** Deletes a queue, and leaves the topic of the same name. */
  deleteQueue(queue: TopicName): Promise<void> {
    return this.#delete(queue, 'queue')
  }

  async delete(topic: TopicName): Promise<void> {
    await this.#delete(topic, 'topic')
    await Promise.all(this.#hashedUnder(topic).map((control) => this.delete(control)))
  }

  /** Lets the deletion of a topic find its control topic, if that is named by a hash. */
  setParent(control: TopicName, parent: TopicName): void {
    if (parent.length <= readableTopicMax || parentOf(control) === parent) return
    if (this.isDeleted(control) || this.settings(control).parent === parent) return
    const writing = this.#write(control, { parent }).then((entry) => this.#view.write(entry))
    this.#registry.tasks.run('name the topic of a group', writing, operatingErrors)
  }

  async #delete(topic: TopicName, kind: 'topic' | 'queue'): Promise<void> {
    const waiting = this.#view.current()?.then(() => this.#records.newestElsewhere(topic))
    const elsewhere = waiting === undefined ? 0 : await waiting
    const settings = this.#registry.get(`${topicEntries}${topic}`)
    const after = Math.max(this.#records.newestTime(topic), elsewhere, settings?.time ?? 0)
    const name = kind === 'topic' ? deletionNameOf(topic) : queueDeletionNameOf(topic)
    await this.#view.write(await this.#registry.put(name, this.#records.logsOf(topic, kind === 'topic').join(), after))
  }

  #hashedUnder(topic: TopicName): TopicName[] {
    if (topic.length <= readableTopicMax) return []
    const controls = Array.from(this.#registry.names(topicEntries), (name) => name.slice(topicEntries.length))
    return (controls as TopicName[]).filter((control) => this.settings(control).parent === topic)
  }

  /** If the topic was deleted, recreates it with default settings. */
  async use(topic: TopicName): Promise<void> {
    if (!this.isDeleted(topic)) return
    // Ignore a full registry and a failed write, so that reading still works. The entry takes effect in memory, and is
    // saved and replicated later.
    const entry = await this.#write(topic, unset, { mayOverfill: true }).catch(expecting(...operatingErrors))
    if (entry !== undefined) this.#registry.tasks.run('send a registry entry', this.#view.write(entry), operatingErrors)
  }

  settings(topic: TopicName): StoredSettings {
    const entry = this.#registry.get(`${topicEntries}${topic}`)
    if (entry === undefined || entry.time <= this.deletedAt(topic)) return unset
    return getOrAdd(this.#parsed, entry, () => parseValue(storedSettings, entry.value) ?? unset)
  }

  async configure(topic: TopicName, settings: StoredSettings): Promise<void> {
    await this.#view.write(await this.#write(topic, settings))
  }

  /** Returns the same object until the entry changes, so that callers can detect a change by identity. */
  safeCopies(topic: TopicName): SafeCopies {
    const entry = this.#registry.get(`${copyEntries}${topic}`)
    if (entry === undefined || entry.time <= this.deletedAt(topic)) return noCopies
    return getOrAdd(this.#copies, entry, () => parseValue(safeCopies, entry.value) ?? noCopies)
  }

  async addSafeCopies(topic: TopicName, more: SafeCopies): Promise<void> {
    const others = Object.entries(this.safeCopies(topic)).filter(([feed]) => !(feed in more))
    const all = Object.fromEntries([...others, ...Object.entries(more)].slice(-copyFeedsMax))
    await this.#view.write(
      await this.#registry.put(`${copyEntries}${topic}`, JSON.stringify(all), this.deletedAt(topic)),
    )
  }

  #write(topic: TopicName, settings: StoredSettings, options?: { mayOverfill: boolean }): Promise<Entry> {
    const [name, text] = [`${topicEntries}${topic}`, JSON.stringify(settings)]
    return this.#registry.put(name, text, this.deletedAt(topic), { ...options, fields: settingFields })
  }
}

/** Returns the deletion that an entry describes, or undefined for any other entry. */
export function deletionOf({ name, time, author }: Entry): Deletion | undefined {
  if (!name.startsWith(goneEntries)) return undefined
  const [topic, subscription] = name.slice(goneEntries.length).split('/')
  return subscription === queueMark ? undefined : { topic: topic as TopicName, subscription, time, by: author }
}

/** If the entry deletes a queue or group, alone or with its topic, returns that name. */
export function deletedQueueOf({ name }: Entry): TopicName | undefined {
  if (!name.startsWith(goneEntries)) return undefined
  const [topic, subscription = queueMark] = name.slice(goneEntries.length).split('/')
  return subscription === queueMark ? (topic as TopicName) : undefined
}

/** Like `deletionsOf`, for the entries of a queue. */
export function queueDeletionsOf(queue: string): string[] {
  return [`${goneEntries}${queue}/${queueMark}`, ...deletionsOf(queue)]
}

/** If the entry holds the settings of a topic, returns the name of that topic. */
export function configuredBy({ name }: Entry): TopicName | undefined {
  return name.startsWith(topicEntries) ? (name.slice(topicEntries.length) as TopicName) : undefined
}

/**
 * Returns the topic that a control topic belongs to, because deleting a topic also deletes its control topics. This
 * does not work for a control topic that is named by a hash because its full name would be too long.
 */
export function parentOf(topic: TopicName): TopicName | undefined {
  const kind = passingKindOf(topic)
  if (kind === '$cursors.') return topic.slice(kind.length) as TopicName
  if (kind === '$groups.') return topic.slice(kind.length, topic.lastIndexOf('.')) as TopicName
  return undefined
}

/** Returns the names of the deletion entries that make a topic's other entries obsolete. */
export function deletionsOf(topic: string): string[] {
  const own = `${goneEntries}${topic}`
  // A log's settings are stored under one name for the whole log, while each partition is a separate topic. Deleting
  // partition 0 therefore also ends the settings.
  if (isLogTopic(topic as TopicName) && topic.split('.').length === 2) return [own, `${own}.0`]
  const parent = parentOf(topic as TopicName)
  return parent === undefined ? [own] : [own, ...deletionsOf(parent)]
}

function problemOfDeletion(path: string): string | undefined {
  const [topic = '', subscription] = path.split('/')
  return isTopicName(topic) || (subscription !== undefined && hasWildcard(topic)) ? undefined : invalidName
}

function problemIn(shape: z.ZodType): (topic: string, value: string) => string | undefined {
  return (topic, value) => {
    if (!isTopicName(topic)) return invalidName
    return parseValue(shape, value) === undefined ? invalidValue : undefined
  }
}
