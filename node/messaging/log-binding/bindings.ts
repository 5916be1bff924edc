/**
 * Binds logs to queues and exchanges. Each binding has a consumer group on its log, and a few peers join that group to
 * forward the records. See docs/internals/logs.md, "Bindings".
 */

import { GrapevineError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import { operatingErrors, sendErrors } from '../../base/tasks.ts'
import type { LogBinding, LogGroup, Peer, PeerId, TopicName } from '../../base/types.ts'
import { nameOf } from '../../base/wire/namespace.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { parseValue } from '../../cluster/registry/kind.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import type { LogContext } from '../log/context.ts'
import type { LogsOptions } from '../log/options.ts'
import type { Destination } from '../routing/entries.ts'
import type { Routing } from '../routing/routing.ts'
import { bindingEntries, bindingPrefixOf, type CheckedBinding, storedBinding } from './entries.ts'
import { forward } from './forward.ts'

export interface LogBindingsOptions extends Pick<LogsOptions, 'registry' | 'members' | 'tell' | 'view'> {
  me: PeerId
  logs: LogContext & Pick<Peer, 'log'>
  routing: Pick<Routing, 'prepare' | 'deletedAt' | 'sendTo'>
}

interface Binding extends Destination {
  readonly entry: string
  readonly log: LogEntry
  readonly group: string
  readonly route?: string | undefined
}

export class LogBindings {
  readonly #options: LogBindingsOptions
  /** The bindings that this peer forwards, by the name of their group. */
  readonly #running = new Map<string, { binding: Binding; stop: AbortController }>()
  #checking: Timer | undefined
  #isClosed = false

  constructor(options: LogBindingsOptions) {
    this.#options = options
  }

  list(log: LogEntry): LogBinding[] {
    return this.#all(bindingPrefixOf(log)).map(({ to, name, route, group }) => ({
      to,
      name,
      ...(route !== undefined && { route }),
      group,
    }))
  }

  /** If the binding exists, changes only its routing key. */
  async bind(log: LogEntry, { to, name, route, from }: CheckedBinding): Promise<void> {
    const { logs, registry, routing } = this.#options
    const entry = entryOf(log, { to, name })
    await routing.prepare({ to, name })
    let group = this.#read(entry)?.group
    if (group === undefined) {
      this.#requireRoom()
      // Each binding gets a new group, so that a late deletion of an earlier binding's group cannot affect it.
      const added = `binding-${Buffer.from(logs.random.bytes(8)).toString('hex')}`
      await this.#groupOf(log, added).seek(from)
      // Another peer may have bound the log meanwhile. Its group may start at an earlier offset, so keep that group.
      group = this.#read(entry)?.group ?? added
      if (group !== added) await this.#groupOf(log, added).delete()
    }
    const after = Math.max(routing.deletedAt({ to, name }), registry.get(`log/${log.name}/${log.id}`)?.time ?? 0)
    await this.#options.tell(await registry.put(entry, JSON.stringify({ group, route }), after))
  }

  async unbind(log: LogEntry, destination: Destination): Promise<void> {
    const { registry, tell, view } = this.#options
    await view.current()
    const binding = this.#read(entryOf(log, destination))
    if (binding === undefined) return
    await tell(await registry.put(binding.entry, ''))
    await this.#groupOf(log, binding.group).delete()
  }

  onEntry({ name }: Entry): void {
    // A binding's entry can arrive before the entry of its log.
    if (name.startsWith(bindingEntries) || name.startsWith('log/')) this.watch()
  }

  /** Starts to check periodically which bindings this peer must forward. The checks end when no binding is left. */
  watch(): void {
    if (this.#isClosed || this.#checking !== undefined) return
    if (this.#all(bindingEntries).length > 0)
      this.#checking = this.#options.logs.steady.every(limits.logBindingRetryMs, () => this.#check())
  }

  close(): void {
    this.#isClosed = true
    this.#checking?.cancel()
    for (const { stop } of this.#running.values()) stop.abort()
  }

  #check(): void {
    const all = this.#all(bindingEntries)
    for (const { binding, stop } of this.#running.values())
      if (this.#current(binding) === undefined || !this.#isMine(binding)) stop.abort()
    for (const binding of all) if (!this.#running.has(binding.group) && this.#isMine(binding)) this.#start(binding)
    if (all.length > 0) return
    this.#checking?.cancel()
    this.#checking = undefined
  }

  #isMine({ log }: Binding): boolean {
    const { members, me } = this.#options
    return members.ranked(log.name).slice(0, limits.logBindingPeers).includes(me)
  }

  #start(binding: Binding): void {
    const { routing } = this.#options
    const [stop, group, log] = [
      new AbortController(),
      this.#groupOf(binding.log, binding.group),
      nameOf(binding.log.name),
    ]
    this.#running.set(binding.group, { binding, stop })
    const run = async () => {
      // After a failure, the next check starts the binding again.
      await forward({
        tasks: this.#options.logs.clock.tasks,
        log,
        group,
        signal: stop.signal,
        send: async (letter) => {
          const current = this.#current(binding)
          // A message that is sent to a deleted queue would create the queue again.
          if (current === undefined)
            throw new GrapevineError('GroupDeleted', 'the binding was removed', { topic: log, group: binding.group })
          await routing.sendTo(binding, letter, current.route ?? log)
        },
      }).catch(this.#options.logs.clock.tasks.reporting('forward records', sendErrors))
      this.#running.delete(binding.group)
      if (!this.#isClosed && this.#current(binding) === undefined) await group.delete()
    }
    run().catch(this.#options.logs.clock.tasks.reporting('end a binding', operatingErrors))
  }

  /** Reads the binding again. Returns undefined if it has been removed, or replaced by a binding with another group. */
  #current({ entry, group }: Binding): Binding | undefined {
    const current = this.#read(entry)
    return current?.group === group ? current : undefined
  }

  #groupOf({ name, id }: LogEntry, group: string): LogGroup<Uint8Array> {
    const { logs } = this.#options
    // A log that has lost its name is read-only, and is known by its id.
    const log = logs.log<Uint8Array>(logs.entries.find(name)?.id === id ? name : `${name}@${id}`, { codec: 'bytes' })
    return log.group(group, { maxReceives: 0, leaseMs: limits.logBindingLeaseMs })
  }

  #requireRoom(): void {
    const max = limits.logBindingsMax
    if (this.#all(bindingEntries).length < max) return
    throw optionError('queue', `the cluster has ${max} bindings of logs, which is the limit: unbind a log first`)
  }

  #all(prefix: string): Binding[] {
    return [...this.#options.registry.names(prefix)].sort().flatMap((entry) => this.#read(entry) ?? [])
  }

  #read(entry: string): Binding | undefined {
    const { registry, logs, routing } = this.#options
    const [, logName, id, to, name] = entry.split('/')
    const destination = { to, name: name as TopicName } as Destination
    const [found, log] = [registry.get(entry), logs.entries.find(`${logName}@${id}`)]
    if (found === undefined || log === undefined || found.time <= routing.deletedAt(destination)) return undefined
    const stored = parseValue(storedBinding, found.value)
    return stored && { ...stored, ...destination, entry, log }
  }
}

function entryOf(log: LogEntry, { to, name }: Destination): string {
  return `${bindingPrefixOf(log)}${to}/${name}`
}
