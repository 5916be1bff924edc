/**
 * Binds subjects to logs. All filters of a log share one session, so a message is stored once, and the first-ranked
 * peer forwards it. Two peers may do so for a moment, which the positions in the log make harmless.
 */
import { z } from 'zod'
import { optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { linkHeaders, sendHeaders } from '../../base/message/headers.ts'
import { unpackContent } from '../../base/message/overflow.ts'
import type { SubjectLogBinding, TopicName } from '../../base/types.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { isSubjectFilter } from '../../base/wire/subject.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { inOrder, preparing, type Store } from '../../messaging/forward/destination.ts'
import { Duties, type Duty } from '../../messaging/forward/duties.ts'
import { FlowBlocked, Forwarder } from '../../messaging/forward/forwarder.ts'
import type { Parcel } from '../../messaging/forward/parcel.ts'
import type { LogEntry } from '../../messaging/log/catalog/entries.ts'
import { printOf } from '../../messaging/routing/entries.ts'
import { filterOf } from '../../messaging/subject/bindings.ts'
import { accepts, withoutDeliveryHeaders } from '../../messaging/subject/message.ts'
import { FilterIndex } from '../../messaging/subject/tree.ts'
import type { SubjectFilter } from '../subjects.ts'
import type { ForwardParts } from './parts.ts'
import { forgetSubjects, openSubjectSource, prepareSubjects, type SubjectCursor } from './subject-source.ts'
import { Table } from './table.ts'

/** The name of an entry is `LOG/ID/HASH`. */
const table = new Table(
  'subject-log/',
  z.object({ filter: z.string().refine(isSubjectFilter), where: z.string().optional() }),
)
export const subjectLogKind = table

type Filters = Omit<SubjectLogBinding, 'log'>[]

export class SubjectLogs {
  readonly #parts: ForwardParts
  readonly #duties: Duties

  constructor(parts: ForwardParts) {
    this.#parts = parts
    this.#duties = new Duties(
      parts.steady,
      () => new Map(Array.from(this.#byLog().keys(), (log) => [log, this.#dutyOf(log)])),
    )
  }

  start(): void {
    this.#duties.watch()
  }

  onEntry(entry: Entry): void {
    if (table.onEntry(this.#parts, entry) !== undefined) this.#duties.watch()
  }

  close(): Promise<void> {
    return this.#duties.close()
  }

  /** `log` is the stored name. */
  list(): SubjectLogBinding[] {
    return [...this.#byLog()].flatMap(([log, filters]) => {
      const entry = this.#entryOf(log)
      return entry === undefined ? [] : filters.map(({ filter, where }) => ({ log: entry.name, filter, where }))
    })
  }

  /** Returns the stored name of the log whose bindings use this session. */
  logOf(namespace: string, session: string): TopicName | undefined {
    for (const log of this.#byLog().keys()) {
      const cursor = this.#cursorOf(log)
      if (cursor.namespace === namespace && cursor.key === session) return this.#entryOf(log)?.name
    }
    return undefined
  }

  /** Creates the log if necessary. Rejects with `InvalidOption` or `NoMajority`. */
  async change(change: 'bind' | 'unbind', { log: name, filter, where }: SubjectLogBinding): Promise<void> {
    const parts = this.#parts
    await parts.view.lookUp()
    if (change === 'bind' && parts.logs.entries.find(name) === undefined) await parts.logs.log(name).create()
    const entry = parts.logs.entries.find(name)
    if (entry === undefined) return
    const log = `${entry.name}/${entry.id}`
    const row = `${log}/${printOf(JSON.stringify([filter, where]))}`
    const isKnown = table.get(parts, row) !== undefined
    if (change === 'unbind' && !isKnown) return
    if (!isKnown && table.all(parts).length >= limits.logBindingsMax)
      throw optionError('log', `the cluster has ${limits.logBindingsMax} bindings to logs, which is the limit`)
    await table.put(parts, row, change === 'bind' ? { filter, where } : undefined)
    const cursor = this.#cursorOf(log)
    if (this.#byLog().has(log)) await prepareSubjects(parts, cursor)
    else await forgetSubjects(parts, cursor.namespace, cursor.key)
    this.#duties.check()
  }

  /** Returns a function that finds the logs that are bound to a message of the namespace. */
  matcher(namespace: string): (parcel: Parcel) => LogEntry[] {
    const index = new FilterIndex<SubjectFilter & { entry: LogEntry }>()
    for (const [log, filters] of this.#byLog()) {
      const entry = this.#entryOf(log)
      if (entry === undefined || namespaceOf(entry.name) !== namespace) continue
      for (const filter of merged(filters)) index.add(filter.filter, { ...filter, entry })
    }
    return ({ key = '', headers, time = 0 }) => {
      const matching = index.isEmpty ? [] : index.match(key).filter((each) => accepts(each, { headers, time }))
      return [...new Set(matching.map(({ entry }) => entry))]
    }
  }

  /** Stores messages of subjects in a log, with the subject as the key. */
  storeIn(entry: LogEntry, name: string): Store {
    const recordOf = (parcel: Parcel) => {
      if (parcel.headers[linkHeaders.storedIn]?.includes(entry.id)) return undefined
      const { value, headers } = unpackContent(parcel)
      const { [sendHeaders.expires]: _, ...kept } = withoutDeliveryHeaders(headers)
      return { ...parcel, value, headers: kept }
    }
    return preparing(recordOf, this.#parts.logs.deposits.inLog(entry, { name, isOrdered: true }))
  }

  #byLog(): Map<string, Filters> {
    const rows = Map.groupBy(table.all(this.#parts), ([row]) => row.slice(0, row.lastIndexOf('/')))
    return new Map(Array.from(rows, ([log, own]) => [log, own.map(([, { filter, where }]) => ({ filter, where }))]))
  }

  #entryOf(log: string): LogEntry | undefined {
    return this.#parts.logs.entries.find(log.replace('/', '@'))
  }

  #dutyOf(log: string): Duty | undefined {
    const { members, entries } = this.#parts
    const isAble = (peer: typeof members.me) => members.disks.isEligible(peer) && !members.isUnreachable(peer)
    if (members.ranked(log as TopicName).find(isAble) !== members.me) return undefined
    if (this.#entryOf(log) !== undefined) return (signal) => this.#forward(log, signal)
    // The entry of a new log can arrive after its bindings.
    const isDeleted = entries.get(`log/${log}`)?.value === ''
    return isDeleted ? () => this.#forget(log) : undefined
  }

  async #forward(log: string, signal: AbortSignal): Promise<void> {
    const parts = this.#parts
    const deleted = new AbortController()
    const entryOf = () => {
      const entry = this.#entryOf(log)
      if (entry !== undefined && this.#byLog().has(log)) return entry
      deleted.abort()
      throw new FlowBlocked('the binding was removed')
    }
    const forwarder = new Forwarder({
      clock: parts.steady,
      openSource: async (run) => entryOf() && openSubjectSource(parts, this.#cursorOf(log), run),
      openDestination: () =>
        inOrder(parts.steady, async (parcels) => this.storeIn(this.#entryOf(log) ?? entryOf(), 'subjects')(parcels)),
    })
    let endTrouble: (() => void) | undefined
    const watching = parts.steady.every(limits.logBindingRetryMs, () => {
      const [entry, { problem }] = [this.#entryOf(log), forwarder]
      if (entry === undefined) return deleted.abort()
      if (problem === undefined) endTrouble = void endTrouble?.()
      const reason = `The subjects that are bound to log ${entry.name} wait: ${problem}.`
      if (problem !== undefined)
        endTrouble ??= parts.events.report({
          type: 'limit-reached',
          limit: 'forwardPatienceMs',
          reason,
          time: parts.clock.now(),
        })
    })
    // Node keeps a signal from `AbortSignal.any` alive, and with it each peer that has crashed in a simulation.
    if (signal.aborted) deleted.abort()
    signal.addEventListener('abort', () => deleted.abort())
    await forwarder.run(deleted.signal)
    watching.cancel()
    endTrouble?.()
    // This peer may have claimed the session again while another peer deleted it.
    if (!this.#duties.isClosed && !this.#byLog().has(log)) await this.#forget(log)
  }

  async #forget(log: string): Promise<void> {
    const { namespace, key } = this.#cursorOf(log)
    await forgetSubjects(this.#parts, namespace, key)
    for (const [row] of table.all(this.#parts))
      if (row.startsWith(`${log}/`)) await table.put(this.#parts, row, undefined)
  }

  #cursorOf(log: string): SubjectCursor {
    const [name = '', id] = log.split('/')
    return {
      namespace: namespaceOf(name),
      key: `log/${nameOf(name)}/${id}`,
      deadLetter: `${name}.dead`,
      retainedFor: 'none',
      filters: () => merged(this.#byLog().get(log) ?? []),
    }
  }
}

/** A session has each filter once, so the selectors of a filter are joined. */
function merged(filters: Filters): SubjectFilter[] {
  return Array.from(
    Map.groupBy(filters, ({ filter }) => filter),
    ([filter, all]) => {
      const hasSelector = all.every(({ where }) => where !== undefined)
      return filterOf({ filter, selector: hasSelector ? all.map(({ where }) => `(${where})`).join(' OR ') : undefined })
    },
  )
}
