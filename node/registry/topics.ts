/** Deletions and settings of topics, as the registry has them. */
import { z } from 'zod'
import type { FeedId, PeerId, TopicName } from '../types.ts'
import { hasWildcard, isLogTopic, isTopicName, passingKindOf, passingTopicOf } from '../wire/topic.ts'
import type { Entry } from './entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from './kind.ts'
import { goneEntries, type Registry } from './registry.ts'

export interface Deletion {
  topic: TopicName
  /** Only the subscription with this name was deleted. */
  subscription: string | undefined
  /** Records up to this time (ms) are gone. */
  time: number
  by: PeerId
}

const topicEntries = 'topic/'
const copyEntries = 'copies/'

/** Fields of later versions are kept, so that an older peer can change the others. */
const storedSettings = z.looseObject({
  maxAgeMs: z.number().positive().optional(),
  maxBytes: z.number().positive().optional(),
  maxRecords: z.number().positive().optional(),
  keep: z.number().int().min(0).optional(),
  /** The codec that says which records have no value; false: the topic was compacted before. */
  compact: z.union([z.literal(['json', 'text', 'bytes']), z.literal(false)]).optional(),
  /** When records were last allowed to stay longer: earlier ones may be gone on some peers. */
  relaxedAt: z.number().optional(),
})
export type StoredSettings = z.infer<typeof storedSettings>

const unset: StoredSettings = {}

/** By feed, the index up to which copies made by compaction are on enough peers for the others to go. */
type SafeCopies = Readonly<Record<FeedId, number>>
const safeCopies = z.record(z.string().regex(/^[0-9a-f]{32}$/), z.int().min(0))
const noCopies: SafeCopies = {}
/** More do not fit an entry. Copies in older feeds are made again when they are needed. */
const copyFeedsMax = 50

export const topicKinds: EntryKind[] = [
  { prefix: goneEntries, problemOf: problemOfDeletion, isRemoval: () => true },
  { prefix: topicEntries, problemOf: problemIn(storedSettings), deletionsOf },
  { prefix: copyEntries, problemOf: problemIn(safeCopies), deletionsOf },
]

export class TopicRegistry {
  readonly #registry: Registry
  readonly #tell: (entry: Entry) => Promise<void>
  readonly #newestTime: (topic: TopicName) => number
  /** Parsed values, since retention asks every few seconds. */
  readonly #parsed = new WeakMap<Entry, StoredSettings>()
  readonly #copies = new WeakMap<Entry, SafeCopies>()

  /**
   * `tell` resolves when friends have the entry. `newestTime` returns the time of the topic's latest record here. A
   * deletion has to cover that, though the publisher's clock may be ahead of ours.
   */
  constructor(registry: Registry, tell: (entry: Entry) => Promise<void>, newestTime: (topic: TopicName) => number) {
    this.#registry = registry
    this.#tell = tell
    this.#newestTime = newestTime
  }

  /** Records of the topic up to this time (ms) are gone. 0: it was never deleted. */
  deletedAt(topic: TopicName): number {
    const own = this.#registry.get(`${goneEntries}${topic}`)?.time ?? 0
    const parent = parentOf(topic)
    return parent === undefined ? own : Math.max(own, this.deletedAt(parent))
  }

  /** Acknowledgements up to this time (ms) do not count. */
  subscriptionDeletedAt(topic: TopicName, name: string): number {
    const own = this.#registry.get(`${goneEntries}${topic}/${name}`)?.time ?? 0
    return Math.max(own, this.deletedAt(topic))
  }

  async deleteSubscription(topic: TopicName, name: string): Promise<void> {
    const newest = this.#newestTime(passingTopicOf('$cursors.', topic))
    await this.#tell(await this.#registry.put(`${goneEntries}${topic}/${name}`, '', newest))
  }

  /** Whether it was deleted and nobody has used it since. */
  isDeleted(topic: TopicName): boolean {
    const deletedAt = this.deletedAt(topic)
    return deletedAt > 0 && (this.#registry.get(`${topicEntries}${topic}`)?.time ?? 0) <= deletedAt
  }

  async delete(topic: TopicName): Promise<void> {
    const after = Math.max(this.#newestTime(topic), this.#registry.get(`${topicEntries}${topic}`)?.time ?? 0)
    await this.#tell(await this.#registry.put(`${goneEntries}${topic}`, '', after))
  }

  /** Makes a deleted topic anew, without its former settings. */
  async use(topic: TopicName): Promise<void> {
    if (!this.isDeleted(topic)) return
    // Reading goes on while the registry or the disk is full: the entry counts already, and is saved and told later.
    const entry = await this.#write(topic, unset, { mayOverfill: true }).catch(() => undefined)
    if (entry !== undefined) void this.#tell(entry)
  }

  settings(topic: TopicName): StoredSettings {
    const entry = this.#registry.get(`${topicEntries}${topic}`)
    if (entry === undefined || entry.time <= this.deletedAt(topic)) return unset
    const known = this.#parsed.get(entry) ?? parseValue(storedSettings, entry.value) ?? unset
    this.#parsed.set(entry, known)
    return known
  }

  async configure(topic: TopicName, settings: StoredSettings): Promise<void> {
    await this.#tell(await this.#write(topic, settings))
  }

  /** The same object until there are more. */
  safeCopies(topic: TopicName): SafeCopies {
    const entry = this.#registry.get(`${copyEntries}${topic}`)
    if (entry === undefined || entry.time <= this.deletedAt(topic)) return noCopies
    const known = this.#copies.get(entry) ?? parseValue(safeCopies, entry.value) ?? noCopies
    this.#copies.set(entry, known)
    return known
  }

  async addSafeCopies(topic: TopicName, more: SafeCopies): Promise<void> {
    const others = Object.entries(this.safeCopies(topic)).filter(([feed]) => !(feed in more))
    const all = Object.fromEntries([...others, ...Object.entries(more)].slice(-copyFeedsMax))
    await this.#tell(await this.#registry.put(`${copyEntries}${topic}`, JSON.stringify(all), this.deletedAt(topic)))
  }

  #write(topic: TopicName, settings: StoredSettings, options?: { mayOverfill: boolean }): Promise<Entry> {
    return this.#registry.put(`${topicEntries}${topic}`, JSON.stringify(settings), this.deletedAt(topic), options)
  }
}

/** The deletion that an entry stands for. */
export function deletionOf({ name, time, author }: Entry): Deletion | undefined {
  if (!name.startsWith(goneEntries)) return undefined
  const [topic, subscription] = name.slice(goneEntries.length).split('/')
  return { topic: topic as TopicName, subscription, time, by: author }
}

/** The topic whose settings an entry has. */
export function configuredBy({ name }: Entry): TopicName | undefined {
  return name.startsWith(topicEntries) ? (name.slice(topicEntries.length) as TopicName) : undefined
}

/** Control topics go with their topic. Those of names that are too long have a hash, which does not tell. */
export function parentOf(topic: TopicName): TopicName | undefined {
  const kind = passingKindOf(topic)
  if (kind === '$cursors.') return topic.slice(kind.length) as TopicName
  if (kind === '$groups.') return topic.slice(kind.length, topic.lastIndexOf('.')) as TopicName
  return undefined
}

/** The names of the deletions that end what is known of a topic. */
export function deletionsOf(topic: string): string[] {
  const own = `${goneEntries}${topic}`
  // The settings of a log are under a name that is no topic. They end with its first partition.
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
