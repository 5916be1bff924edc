/** Stores the rules of queues in the registry, together with protocol-specific settings such as SQS tags. */

import type { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { TopicName, TopicStatus } from '../../base/types.ts'
import { memoized } from '../../base/wire/maps.ts'
import { isTopicName } from '../../base/wire/topic.ts'
import type { Entry } from './entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from './kind.ts'
import type { Registry, WriteOptions } from './registry.ts'
import { queueDeletionsOf, type TopicRegistry } from './topics.ts'

export type TopicKind = NonNullable<TopicStatus['kinds']>[number]

const queueEntries = 'queue/'
/** The settings whose fields can be changed separately. */
const settingFields = new Map<string, WriteOptions['fields']>([
  ['settings', {}],
  ['sqs', { maps: ['attributes', 'statements'] }],
  ['sqs-tags', {}],
])

export const queueKind: EntryKind = {
  prefix: queueEntries,
  problemOf: (path) => {
    const [queue = '', ...about] = path.split('/')
    return isTopicName(queue) && about.length === 1 ? undefined : invalidName
  },
  deletionsOf: (path) => queueDeletionsOf(path.split('/')[0] ?? ''),
}

/** If the entry holds a setting of a queue, returns the queue and the name of the setting. */
export function queueSettingOf({ name }: Entry): { queue: TopicName; about: string } | undefined {
  if (!name.startsWith(queueEntries)) return undefined
  const [queue, about = ''] = name.slice(queueEntries.length).split('/')
  return { queue: queue as TopicName, about }
}

/** Each message looks up several settings of its queue. */
const entryNamesOf = memoized((about: string) => memoized((queue: TopicName) => `${queueEntries}${queue}/${about}`))

export class QueueRegistry {
  readonly #registry: Registry
  readonly #topics: TopicRegistry
  readonly #tell: (entry: Entry) => Promise<void>
  readonly #shapes = new Map<string, z.ZodType>()
  /** Caches whether each entry matches its schema, because gateways read the settings for every request. */
  readonly #checked = new WeakMap<Entry, boolean>()

  /** `tell` sends an entry to the connected peers, and resolves when they have it. */
  constructor(registry: Registry, topics: TopicRegistry, tell: (entry: Entry) => Promise<void>) {
    this.#registry = registry
    this.#topics = topics
    this.#tell = tell
  }

  /**
   * Registers the schema of the setting `about`. `get` and `names` then skip and report values that do not match it.
   */
  expect(about: string, shape: z.ZodType): void {
    this.#shapes.set(about, shape)
  }

  /**
   * Returns one setting of a queue. `about` is the setting's name, such as `settings` or `sqs`. Returns undefined if
   * the setting does not exist, or if the queue was deleted after the setting was written.
   */
  get(queue: TopicName, about: string): string | undefined {
    return this.entry(queue, about)?.value
  }

  entry(queue: TopicName, about: string): Entry | undefined {
    const entry = this.#registry.live(entryNamesOf(about)(queue))
    if (entry === undefined || entry.time <= this.#topics.queueDeletedAt(queue)) return undefined
    return this.#hasShape(entry, this.#shapes.get(about)) ? entry : undefined
  }

  /** Whether the queue was deleted and has not been used since. */
  isDeleted(queue: TopicName): boolean {
    return this.#topics.isDeleted(queue)
  }

  /** Returns when the queue was last deleted, or 0. */
  deletedAt(queue: TopicName): number {
    return this.#topics.queueDeletedAt(queue)
  }

  /**
   * Writes a setting, and recreates the queue if it was deleted. `later` is an optional second setting, which gets a
   * later timestamp but is sent to other peers first. Rejects with `RegistryFull`, or with `InvalidOption` if a value
   * is too large.
   */
  async set(queue: TopicName, about: string, value: string, later?: [about: string, value: string]): Promise<void> {
    // Without a wait, the value applies before any other caller reads the value that it replaces.
    if (this.isDeleted(queue)) await this.#topics.use(queue)
    // Two declarations of a new queue do not merge, because their mixture is a queue that nobody asked for.
    const isCreation = later !== undefined && this.entry(queue, later[0]) === undefined
    const put = (about: string, value: string, after: number) => {
      const fields = isCreation ? undefined : settingFields.get(about)
      return this.#registry.put(`${queueEntries}${queue}/${about}`, value, after, { fields })
    }
    const first = put(about, value, this.#topics.queueDeletedAt(queue))
    // `put` applies the entry in memory before its first await. If the value is not there now, the write was refused.
    const written = this.entry(queue, about)
    const second = later !== undefined && written?.value === value ? [put(...later, written.time)] : []
    await Promise.all((await Promise.all([...second, first])).map(this.#tell))
  }

  /** The entry's value is the time of the last deletion that its author knew, so any other deletion ends the kind. */
  hasKind(topic: TopicName, kind: TopicKind): boolean {
    const known = this.get(topic, `kind.${kind}`)
    return known !== undefined && Number(known) >= this.#topics.queueDeletedAt(topic) && !this.isDeleted(topic)
  }

  /** Stores a kind in the background. The user did not ask for the entry, so it must leave half the registry free. */
  addKind(topic: TopicName, kind: TopicKind): void {
    const registry = this.#registry
    if (this.hasKind(topic, kind) || this.isDeleted(topic) || registry.counts.live >= limits.registryEntriesMax / 2)
      return
    const deletedAt = this.#topics.queueDeletedAt(topic)
    const stored = registry.put(`${queueEntries}${topic}/kind.${kind}`, String(deletedAt), deletedAt)
    registry.tasks.run('store the kind of a topic', stored.then(this.#tell), operatingErrors)
  }

  /** Returns the queues that have the setting `about`. */
  names(about: string): TopicName[] {
    const end = `/${about}`
    return [...this.#registry.names(queueEntries)]
      .filter((name) => name.endsWith(end))
      .map((name) => name.slice(queueEntries.length, -end.length) as TopicName)
      .filter((queue) => this.get(queue, about) !== undefined)
  }

  #hasShape(entry: Entry, shape: z.ZodType | undefined): boolean {
    if (shape === undefined) return true
    const known = this.#checked.get(entry)
    if (known !== undefined) return known
    const isValid = parseValue(shape, entry.value) !== undefined
    this.#checked.set(entry, isValid)
    if (!isValid) this.#registry.alerts.skipped(entry, invalidValue)
    return isValid
  }
}
