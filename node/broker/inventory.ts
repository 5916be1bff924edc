/**
 * The inventory of the cluster. Each peer describes what it stores and serves, and the reader merges those rows. Peers
 * that do not answer in time are left out. In `inventory/`, `rows.ts` has the rows and `merge.ts` the merged result.
 */
import { z } from 'zod'
import { within } from '../base/async.ts'
import { limits } from '../base/limits.ts'
import type { PeerId } from '../base/types.ts'
import { nameOf, namespaceOf } from '../base/wire/namespace.ts'
import type { TemporaryQueue } from '../messaging/queue/temporary/queue.ts'
import { type FlowEvent, type FlowKind, flowKinds } from '../messaging/topic/traffic.ts'
import { logGroupRows, partitionRows } from './inventory/logs.ts'
import { Merger } from './inventory/merge.ts'
import type { InventoryParts } from './inventory/parts.ts'
import { peerRow, quotaRows } from './inventory/peer.ts'
import { consumerRows, queueRows } from './inventory/queues.ts'
import { ageOf, type Listed, type Listing, type Row, shapes } from './inventory/rows.ts'
import { sessionRows, topicGroupRows } from './inventory/subscriptions.ts'

export type { FlowEvent, FlowKind, Listed }

const request = z.object({ from: z.int().min(0), name: z.string().optional() })

export class Inventory {
  readonly merged: Merger
  /** Each function returns the certificates of one listener. The listeners add and remove the entries. */
  readonly certificates = new Set<() => Row<'peers'>['expiries']>()
  readonly #options: InventoryParts

  constructor(options: InventoryParts) {
    const { connections, temporary, routing, clock } = options
    this.#options = options
    this.merged = new Merger(options, (listing) => this.list(listing))
    this.#serve('flows', (name) => this.#flows(name))
    this.#serve('logFlows', (prefix) => this.#logFlows(prefix))
    this.#serve('channels', () => connections.open.values().flatMap((each) => each.conversation?.channels?.() ?? []))
    this.#serve('consumers', () => connections.open.values().flatMap((each) => each.conversation?.consumers?.() ?? []))
    this.#serve('peers', async () => {
      const row = await peerRow(options)
      const served = new Map([...this.certificates].flatMap((list) => list()).map((each) => [each.name, each]))
      return [{ ...row, expiries: [...served.values(), ...row.expiries] }]
    })
    this.#serve('quotas', () => quotaRows(options))
    this.#serve('queues', () => queueRows(options))
    this.#serve('queueConsumers', () => consumerRows(options))
    this.#serve('partitions', () => partitionRows(options))
    this.#serve('subscriptions', async () =>
      (await Promise.all([topicGroupRows(options), logGroupRows(options)])).flat(),
    )
    this.#serve('sessions', () => sessionRows(options))
    this.#serve('temporaryBindings', () =>
      routing.temporary
        .all()
        .map(([queue, binding]) => ({ ...binding, ...namesOf(queue), source: routing.nameOf(binding.source) })),
    )
    this.#serve('temporaryQueues', () =>
      temporary.own().map((queue) => ({
        ...namesOf(queue),
        settings: queue.about.length < limits.inventoryPageBytes / 4 ? queue.about : '',
        ...queue.counts(),
        oldestAgeMs: ageOf(queue.nextAt, clock.now()),
      })),
    )
  }

  /** Lists the members of the cluster, including the members that are down. */
  members(): PeerId[] {
    return this.#options.members.entries.peers()
  }

  /** `name` selects the flows with one stored name, or the flows of logs whose names begin with it. */
  async list<L extends Listing>(listing: L, name?: string): Promise<Listed<L>[]> {
    const { me, others, calls, clock } = this.#options
    const subject = subjectOf(listing)
    const listOf = async (peer: PeerId) => {
      const all: Listed<L>[] = []
      while (all.length < limits.inventoryRowsMax) {
        const ask = (signal: AbortSignal) => calls.call(peer, subject, { from: all.length, name }, signal)
        const { rows = [], isLast = true } = (await within(clock, limits.inventoryAskMs, ask)) ?? {}
        for (const row of rows) all.push({ ...(row as Row<L>), peer })
        if (isLast || rows.length === 0) break
      }
      return all
    }
    return (await Promise.all([me, ...others().slice(0, limits.connectionsPeersMax)].map(listOf))).flat()
  }

  #serve<L extends Listing>(listing: L, rowsOf: (name?: string) => Iterable<Row<L>> | Promise<Row<L>[]>): void {
    /** The rows of a listing whose later pages have yet to be asked for. */
    let paged: { name: string | undefined; all: Row<L>[] } | undefined
    this.#options.calls.serve(subjectOf(listing), async ({ from, name }) => {
      const all = from > 0 && paged !== undefined && paged.name === name ? paged.all : [...(await rowsOf(name))]
      const rows: Row<L>[] = []
      let bytes = 0
      paged = { name, all }
      for (const row of all.values().drop(from)) {
        if (bytes > limits.inventoryPageBytes) return { rows, isLast: false }
        rows.push(row)
        bytes += Buffer.byteLength(JSON.stringify(row))
      }
      paged = undefined
      return { rows, isLast: true }
    })
  }

  *#logFlows(prefix = ''): Generator<Row<'logFlows'>> {
    const { topics, clock } = this.#options
    const now = clock.now()
    for (const [name, flow] of topics.traffic.logFlows)
      if (name.startsWith(prefix)) yield { name, readings: flow.readings(now) }
  }

  *#flows(only: string | undefined): Generator<Row<'flows'>> {
    const { topics, clock } = this.#options
    const now = clock.now()
    for (const kind of flowKinds)
      for (const [name, flow] of topics.traffic.flows[kind])
        if (name === (only ?? name)) yield { kind, name, counts: flow.counts(now) }
  }
}

function namesOf({ name, rules }: TemporaryQueue): { namespace: string; name: string } {
  return { namespace: namespaceOf(name), name: rules.name ?? nameOf(name) }
}

function subjectOf(listing: Listing) {
  const row: z.ZodType = shapes[listing]
  return { name: `inventory-${listing}`, request, answer: z.object({ rows: z.array(row), isLast: z.boolean() }) }
}
