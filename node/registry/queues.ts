/** The rules of queues, and the settings that only a protocol knows, such as tags. All peers share them. */
import type { z } from 'zod'
import type { TopicName } from '../types.ts'
import { isTopicName } from '../wire/topic.ts'
import type { Entry } from './entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from './kind.ts'
import type { Registry } from './registry.ts'
import { deletionsOf, type TopicRegistry } from './topics.ts'

const queueEntries = 'queue/'

export const queueKind: EntryKind = {
  prefix: queueEntries,
  problemOf: (path) => {
    const [queue = '', ...about] = path.split('/')
    return isTopicName(queue) && about.length === 1 ? undefined : invalidName
  },
  deletionsOf: (path) => deletionsOf(path.split('/')[0] ?? ''),
}

/** The setting of a queue that an entry has. */
export function queueSettingOf({ name }: Entry): { queue: TopicName; about: string } | undefined {
  if (!name.startsWith(queueEntries)) return undefined
  const [queue, about = ''] = name.slice(queueEntries.length).split('/')
  return { queue: queue as TopicName, about }
}

export class QueueRegistry {
  readonly #registry: Registry
  readonly #topics: TopicRegistry
  readonly #tell: (entry: Entry) => Promise<void>
  readonly #shapes = new Map<string, z.ZodType>()
  /** Whether an entry has its shape. Kept, since protocols ask for each request. */
  readonly #checked = new WeakMap<Entry, boolean>()

  /** `tell` resolves when friends have the entry. */
  constructor(registry: Registry, topics: TopicRegistry, tell: (entry: Entry) => Promise<void>) {
    this.#registry = registry
    this.#topics = topics
    this.#tell = tell
  }

  /** From now on, `get` and `names` skip and report the values about this that are not JSON of this shape. */
  expect(about: string, shape: z.ZodType): void {
    this.#shapes.set(about, shape)
  }

  /** `about` names the protocol, and what it keeps. Undefined if there is nothing, or the queue was deleted since. */
  get(queue: TopicName, about: string): string | undefined {
    return this.entry(queue, about)?.value
  }

  entry(queue: TopicName, about: string): Entry | undefined {
    const entry = this.#registry.get(`${queueEntries}${queue}/${about}`)
    if (entry === undefined || entry.time <= this.#topics.deletedAt(queue)) return undefined
    return this.#hasShape(entry, this.#shapes.get(about)) ? entry : undefined
  }

  /** Whether it was deleted and nobody has used it since. */
  isDeleted(queue: TopicName): boolean {
    return this.#topics.isDeleted(queue)
  }

  /**
   * Makes a deleted queue anew. `later` gets a later time, and reaches friends first. Rejects with `RegistryFull`, and
   * `InvalidOption` if a value is too large.
   */
  async set(queue: TopicName, about: string, value: string, later?: [about: string, value: string]): Promise<void> {
    await this.#topics.use(queue)
    const put = (about: string, value: string, after: number) =>
      this.#registry.put(`${queueEntries}${queue}/${about}`, value, after)
    const first = put(about, value, this.#topics.deletedAt(queue))
    // An entry counts at once, unless it was refused.
    const written = this.entry(queue, about)
    const second = later !== undefined && written?.value === value ? [put(...later, written.time)] : []
    await Promise.all((await Promise.all([...second, first])).map(this.#tell))
  }

  /** The queues that have such a setting. */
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
