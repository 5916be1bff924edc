/**
 * Bindings lead the messages that match a filter into a durable queue. Each binding is a registry entry, so the
 * publisher's own peer routes each message. The index is built on first use.
 */

import { z } from 'zod'
import { isError } from '../../base/errors.ts'
import { parseSelector, type Selectable } from '../../base/message/selector/selector.ts'
import type { TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { isSubjectFilter } from '../../base/wire/subject.ts'
import { isTopicName } from '../../base/wire/topic.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../../cluster/registry/kind.ts'
import { deletedQueueOf, queueDeletionsOf } from '../../cluster/registry/topics.ts'
import { printOf } from '../routing/entries.ts'
import type { SubjectFilter } from './address.ts'
import { accepts } from './message.ts'
import type { SubjectParts } from './parts.ts'
import { FilterIndex } from './tree.ts'

const prefix = 'subject-binding/'
const stored = z.object({
  namespace: z.string(),
  filter: z.string().refine(isSubjectFilter),
  selector: z.string().optional(),
  notFrom: z.string().optional(),
  /** The user who bound a filter with wildcards. The binding passes only the subjects that this user may read. */
  user: z.string().optional(),
})
export type StoredBinding = z.infer<typeof stored>

const queueOf = (path: string): TopicName => path.slice(0, path.indexOf('/')) as TopicName

export const subjectBindingKind: EntryKind = {
  prefix,
  isRouting: true,
  isRemoval: (value) => value === '',
  deletionsOf: (path) => queueDeletionsOf(queueOf(path)),
  problemOf: (path, value) => {
    if (!isTopicName(queueOf(path))) return invalidName
    return value === '' || parseValue(stored, value) !== undefined ? undefined : invalidValue
  },
}

interface Binding extends SubjectFilter {
  readonly queue: TopicName
  readonly stored: StoredBinding
}

const noQueues: ReadonlySet<TopicName> = new Set()

export class SubjectBindings {
  readonly #parts: SubjectParts
  readonly #byEntry = new Map<string, Binding>()
  readonly #byNamespace = new Map<string, FilterIndex<Binding>>()

  constructor(parts: SubjectParts) {
    this.#parts = parts
    for (const name of parts.entries.names(prefix)) this.onChange(name)
  }

  onEntry(entry: Entry): void {
    this.onChange(entry.name)
    const deleted = deletedQueueOf(entry)
    if (deleted === undefined) return
    for (const [name, { queue }] of [...this.#byEntry]) if (queue === deleted) this.onChange(name)
  }

  onChange(name: string): void {
    if (!name.startsWith(prefix)) return
    const known = this.#byEntry.get(name)
    if (known !== undefined) this.#byNamespace.get(known.stored.namespace)?.delete(known.filter, known)
    this.#byEntry.delete(name)
    const binding = this.#read(name)
    if (binding === undefined) return
    const index = getOrAdd(this.#byNamespace, binding.stored.namespace, () => new FilterIndex())
    index.add(binding.filter, binding)
    this.#byEntry.set(name, binding)
  }

  /** Returns the queues that receive a message. */
  match(
    namespace: string,
    name: string,
    given: Omit<Selectable, 'time'>,
    mayRead: (user: string) => boolean,
  ): ReadonlySet<TopicName> {
    const bindings = this.#byNamespace.get(namespace)?.match(name) ?? []
    if (bindings.length === 0) return noQueues
    const message = { ...given, time: this.#parts.clock.now() }
    const permitted = bindings.filter(({ stored: { user } }) => user === undefined || mayRead(user))
    return new Set(permitted.filter((binding) => accepts(binding, message)).map(({ queue }) => queue))
  }

  list(): (StoredBinding & { queue: TopicName })[] {
    return Array.from(this.#byEntry.values(), ({ queue, stored }) => ({ ...stored, queue }))
  }

  /**
   * Resolves when the connected peers have the change. `unbind` removes the filter for all users. Rejects with
   * `RegistryFull`.
   */
  async change(
    change: 'bind' | 'unbind',
    namespace: string,
    queue: TopicName,
    asked: SubjectFilter & Pick<StoredBinding, 'user'>,
  ): Promise<void> {
    const { entries, registry, tell, view } = this.#parts
    await view.current()
    const { filter, selector, notFrom } = asked
    const users = change === 'bind' ? [asked.user] : new Set(this.list().map(({ user }) => user))
    for (const user of users) {
      const value = JSON.stringify({ namespace, filter, selector: selector?.text, notFrom, user })
      const name = `${prefix}${queue}/${printOf(value)}`
      if (this.#byEntry.has(name) === (change === 'bind')) continue
      if (change === 'bind') await registry.use(queue)
      await tell(await entries.put(name, change === 'bind' ? value : '', registry.queueDeletedAt(queue)))
    }
  }

  #read(name: string): Binding | undefined {
    const { entries, registry } = this.#parts
    const entry = entries.get(name)
    const binding = entry && parseValue(stored, entry.value)
    const queue = queueOf(name.slice(prefix.length))
    if (entry === undefined || binding === undefined || entry.time <= registry.queueDeletedAt(queue)) return undefined
    return { ...filterOf(binding), queue, stored: binding }
  }
}

/**
 * Restores a stored filter. A selector that only a later version can parse matches everything, so that its messages are
 * not lost.
 */
export function filterOf<F extends { selector?: string | undefined }>({ selector, ...filter }: F) {
  try {
    return { ...filter, selector: selector === undefined ? undefined : parseSelector(selector) }
  } catch (error) {
    if (!isError(error, 'InvalidSelector')) throw error
    return { ...filter, selector: undefined }
  }
}
