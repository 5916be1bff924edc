/**
 * Manages the bindings of this peer's temporary queues. Queues with identical bindings share one registry entry. If a
 * thousand clients subscribe to an exchange in the same way, other peers therefore see one binding, and send this peer
 * one copy of each message.
 */
import type { TypedBindOptions } from '../../base/message/properties.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { PeerId, PublishOptions } from '../../base/types.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import type { Registry } from '../../cluster/registry/registry.ts'
import type { TemporaryQueue } from '../queue/temporary/queue.ts'
import { type TemporaryBindings as Contract, refusedError, type TemporaryQueues } from '../queue/temporary/queues.ts'
import type { TemporarySendOptions } from '../queue/temporary/shared-queue.ts'
import { type Binding, bindingEntries } from './entries.ts'
import type { Reached } from './table.ts'

export interface TemporaryBindingsOptions {
  me: PeerId
  registry: Registry
  /** Validates a binding. Returns the name of its registry entry, and a function that writes the entry. */
  entryOf(queue: TemporaryQueue, exchange: string, options: TypedBindOptions | undefined): Promise<EntryToWrite>
  binding(entry: string): Binding | undefined
  withdraw(entry: string): Promise<void>
  queues(): TemporaryQueues
}

/** A pending send to one queue, or to the temporary queues of one peer. */
export interface Sent {
  queue: string
  copies: Promise<number>
}

export interface EntryToWrite {
  entry: string
  /** Writes the entry, and resolves when the connected peers have it. */
  write(): Promise<void>
}

interface Bound {
  readonly queues: Set<TemporaryQueue>
  /** The write of the entry. It is reset to undefined if it fails, so that the next `bind` writes the entry again. */
  told: Promise<void> | undefined
}

const none: ReadonlySet<TemporaryQueue> = new Set()

export class TemporaryBindings implements Contract {
  readonly #options: TemporaryBindingsOptions
  /** The entries that this peer has written since it started and has not removed, by name. */
  readonly #bound = new Map<string, Bound>()
  readonly #entries = new Map<TemporaryQueue, Set<string>>()
  readonly #prefix: string

  constructor(options: TemporaryBindingsOptions) {
    this.#options = options
    this.#prefix = `${bindingEntries}peer/${options.me}/`
  }

  async bind(queue: TemporaryQueue, exchange: string, options?: TypedBindOptions): Promise<void> {
    const { entry, write } = await this.#options.entryOf(queue, exchange, options)
    if (queue.isDeleted) return
    const entries = this.#entries.get(queue) ?? new Set()
    this.#entries.set(queue, entries.add(entry))
    const known = this.#bound.get(entry)
    // If the entry has disappeared, its exchange was deleted. That ended the bindings of the queues in `known`, so
    // start with an empty set.
    const isKnown = known !== undefined && this.#options.binding(entry) !== undefined
    const bound: Bound = isKnown ? known : { queues: new Set(), told: undefined }
    this.#bound.set(entry, bound)
    bound.queues.add(queue)
    if (bound.told !== undefined) return bound.told
    bound.told = write()
    await bound.told.catch((error) => {
      bound.told = undefined
      // If only the disk write failed, the entry is in effect anyway. Forget the binding only if the entry is missing.
      if (this.#options.binding(entry) === undefined && this.#bound.get(entry) === bound) this.#bound.delete(entry)
      throw error
    })
  }

  /** Yields the bindings of this peer's temporary queues. */
  *all(): Generator<[TemporaryQueue, Binding]> {
    for (const [entry, { queues }] of this.#bound) {
      const binding = this.#options.binding(entry)
      if (binding !== undefined) for (const queue of queues) yield [queue, binding]
    }
  }

  async unbind(queue: TemporaryQueue, exchange: string, options?: TypedBindOptions): Promise<void> {
    const { entry } = await this.#options.entryOf(queue, exchange, options)
    if (this.#entries.get(queue)?.delete(entry)) await this.#release(queue, entry)
  }

  onDeleted(queue: TemporaryQueue): void {
    for (const entry of this.#entries.get(queue) ?? [])
      this.#release(queue, entry).catch(this.#options.registry.tasks.reporting('remove a binding', operatingErrors))
    this.#entries.delete(queue)
  }

  /** Sends a message to the temporary queues that it has not reached before. They keep `value` without copying it. */
  *send(
    { temporary, before }: Reached,
    value: Uint8Array,
    { key: _, ...options }: PublishOptions & TemporarySendOptions,
  ): Generator<Sent> {
    for (const [peer, bindings] of Map.groupBy(temporary, ({ name }) => name as PeerId)) {
      const earlier = before?.temporary.filter(({ name }) => name === peer) ?? []
      if (peer !== this.#options.me) {
        const [targets, except] = [bindings.map(targetOf), earlier.map(targetOf)]
        yield {
          queue: `of ${peer}`,
          copies: this.#options.queues().sendTo(peer, targets, value, { ...options, except }),
        }
        continue
      }
      const queuesOf = (all: readonly Binding[]) => new Set(all.flatMap((binding) => [...this.#queuesOf(binding)]))
      for (const queue of queuesOf(bindings).difference(queuesOf(earlier))) {
        const isSent = queue.send(value, options)
        yield { queue: queue.name, copies: isSent ? Promise.resolve(0) : Promise.reject(refusedError(queue.name)) }
      }
    }
  }

  #queuesOf({ entry }: Binding): ReadonlySet<TemporaryQueue> {
    return this.#bound.get(entry)?.queues ?? none
  }

  boundTo(target: string): ReadonlySet<TemporaryQueue> {
    const at = target.lastIndexOf('/')
    const binding = this.#options.binding(this.#prefix + target.slice(0, Math.max(0, at)))
    return binding !== undefined && String(binding.time) === target.slice(at + 1) ? this.#queuesOf(binding) : none
  }

  /** Removes the binding entries that this peer left in the registry when it last stopped. */
  withdrawLeftovers(): void {
    const { registry } = this.#options
    for (const name of [...registry.names(this.#prefix)]) this.onEntry(registry.get(name) as Entry)
  }

  /** Removes an entry that this peer wrote before its restart. Such entries can also arrive later, from other peers. */
  onEntry({ name, value }: Entry): void {
    if (value !== '' && name.startsWith(this.#prefix) && !this.#bound.has(name))
      this.#options.withdraw(name).catch(this.#options.registry.tasks.reporting('remove a binding', operatingErrors))
  }

  async #release(queue: TemporaryQueue, entry: string): Promise<void> {
    const bound = this.#bound.get(entry)
    if (bound === undefined || !bound.queues.delete(queue) || bound.queues.size > 0) return
    this.#bound.delete(entry)
    await this.#options.withdraw(entry)
  }
}

/**
 * Returns the id by which other peers address this binding in the messages that they send us. The id includes the
 * entry's timestamp, to distinguish the binding from an identical binding that existed before a restart.
 */
function targetOf({ entry, time }: Binding): string {
  return `${entry.slice(entry.indexOf('/', bindingEntries.length + 'peer/'.length) + 1)}/${time}`
}
