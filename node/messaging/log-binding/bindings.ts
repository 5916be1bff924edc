/**
 * Binds logs to queues and exchanges. Each binding has a consumer group on its log, and a few peers join that group to
 * forward the records. See docs/internals/logs.md, "Bindings".
 */

import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { LogBinding, LogGroupOptions, PeerId, TopicName } from '../../base/types.ts'
import { nameOf } from '../../base/wire/namespace.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { parseValue } from '../../cluster/registry/kind.ts'
import type { Deposits } from '../forward/deposits.ts'
import { inOrder, preparing, type Store, sending } from '../forward/destination.ts'
import { Duties, type Duty } from '../forward/duties.ts'
import { FlowBlocked, Forwarder } from '../forward/forwarder.ts'
import { openLogSource } from '../forward/log-source.ts'
import type { Origins } from '../forward/origins.ts'
import type { LogQueues } from '../lending/log-queues.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import type { LogContext } from '../log/context.ts'
import type { LogsOptions } from '../log/options.ts'
import type { PublicLogGroup } from '../log-group/group.ts'
import type { Intake } from '../queue/intake.ts'
import type { Destination } from '../routing/entries.ts'
import type { Routing } from '../routing/routing.ts'
import { bindingEntries, bindingPrefixOf, type CheckedBinding, storedBinding } from './entries.ts'
import { letterOf } from './letter.ts'

export interface LogBindingsOptions extends Pick<LogsOptions, 'registry' | 'members' | 'tell' | 'view'> {
  me: PeerId
  logs: LogContext & {
    readonly origins: Origins
    readonly deposits: Deposits
    readonly queues: LogQueues
    log<T>(
      name: string,
      options: { codec: 'bytes' },
    ): { group(name: string, options: LogGroupOptions): PublicLogGroup<T> }
  }
  intake: Intake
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
  readonly #duties: Duties

  constructor(options: LogBindingsOptions) {
    this.#options = options
    const list = () => new Map(this.#all(bindingEntries).map((binding) => [binding.group, this.#dutyOf(binding)]))
    this.#duties = new Duties(options.logs.steady, list)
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
    if (to === 'queue') await logs.queues.create(name)
    let group = this.#read(entry)?.group
    if (group === undefined) {
      this.#requireRoom()
      // Each binding gets a new group, so that a late deletion of an earlier binding's group cannot affect it.
      const added = `binding-${Buffer.from(logs.random.bytes(8)).toString('hex')}`
      await this.#groupOf(log, added).startAt(from)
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

  watch(): void {
    this.#duties.watch()
  }

  close(): Promise<void> {
    return this.#duties.close()
  }

  #dutyOf(binding: Binding): Duty | undefined {
    const { members, me } = this.#options
    const isMine = members.ranked(binding.log.name).slice(0, limits.logBindingPeers).includes(me)
    return isMine ? (signal) => this.#forward(binding, signal) : undefined
  }

  async #forward(binding: Binding, signal: AbortSignal): Promise<void> {
    const { logs } = this.#options
    const [log, group] = [nameOf(binding.log.name), this.#groupOf(binding.log, binding.group)]
    const { origins } = logs
    await new Forwarder({
      clock: logs.steady,
      windowMax: limits.logBindingInFlightMax,
      openSource: async () => {
        this.#requireCurrent(binding)
        return openLogSource({ id: binding.log.id, group, origins, contentOf: (record) => letterOf(log, record) })
      },
      openDestination: () => inOrder(logs.steady, async (parcels) => this.#storeOf(binding)(parcels)),
    }).run(signal)
    if (!this.#duties.isClosed && this.#current(binding) === undefined) await group.delete()
  }

  #storeOf(binding: Binding): Store {
    const { logs, routing, intake } = this.#options
    const { to, name, group, route = nameOf(binding.log.name) } = this.#requireCurrent(binding)
    const queue = to === 'queue' ? logs.queues.catalog.find(name) : undefined
    if (queue === undefined)
      return sending(
        (parcel) => routing.sendTo(binding, parcel, route),
        () => to === 'queue' && intake.mustAdmit(name, undefined),
      )
    const ruled = intake.headersFor(name, {})
    return preparing(
      (parcel) => ({ ...parcel, headers: { ...parcel.headers, ...ruled } }),
      logs.deposits.inQueue(queue, { name: group, isOrdered: true }),
    )
  }

  /** A message that is sent to a deleted queue would create the queue again. */
  #requireCurrent(binding: Binding): Binding {
    const current = this.#current(binding)
    if (current === undefined) throw new FlowBlocked('the binding was removed')
    return current
  }

  /** Reads the binding again. Returns undefined if it has been removed, or replaced by a binding with another group. */
  #current({ entry, group }: Binding): Binding | undefined {
    const current = this.#read(entry)
    return current?.group === group ? current : undefined
  }

  #groupOf({ name, id }: LogEntry, group: string): PublicLogGroup<Uint8Array> {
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
