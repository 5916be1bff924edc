/** Collects from all peers what each peer knows only of itself. Peers that do not answer in time are left out. */
import { z } from 'zod'
import { within } from '../base/async.ts'
import { limits } from '../base/limits.ts'
import type { PeerId, QueueSummary } from '../base/types.ts'
import { nameOf, namespaceOf } from '../base/wire/namespace.ts'
import type { TemporaryQueue } from '../messaging/queue/temporary/queue.ts'
import { storedBinding } from '../messaging/routing/entries.ts'
import { type FlowEvent, type FlowKind, flowKinds } from '../messaging/topic/traffic.ts'
import { type ConnectionsOptions, channelInfo, consumerInfo } from './connections.ts'
import type { BrokerParts } from './parts.ts'

export type { FlowEvent, FlowKind }

const count = z.number()
const shapes = {
  flows: z.object({ kind: z.enum(flowKinds), name: z.string(), counts: z.record(z.string(), z.tuple([count, count])) }),
  logFlows: z.object({ name: z.string(), readings: z.record(z.string(), z.tuple([count, count, count])) }),
  temporaryQueues: z.object({
    namespace: z.string(),
    name: z.string(),
    settings: z.string(),
    ready: count,
    inFlight: count,
    consumers: count,
  }),
  storedQueues: z.object({ name: z.string(), ready: count }),
  temporaryBindings: storedBinding.extend({ namespace: z.string(), name: z.string(), source: z.string() }),
  channels: channelInfo,
  consumers: consumerInfo,
  peers: z.object({
    upMs: count,
    isDiskFull: z.boolean(),
    freeBytes: count.optional(),
    memoryBytes: count.optional(),
    memoryBytesMax: count.optional(),
    connections: count,
  }),
}
type Listing = keyof typeof shapes
type Row<L extends Listing> = z.infer<(typeof shapes)[L]>
export type Listed<L extends Listing> = Row<L> & { peer: PeerId }

const request = z.object({ from: z.int().min(0), name: z.string().optional() })

export interface InventoryOptions
  extends ConnectionsOptions,
    Pick<BrokerParts, 'topics' | 'routing' | 'temporary' | 'connections'> {
  /** Lists the members of the cluster, including the members that are down. */
  members(): PeerId[]
  queues(): Promise<QueueSummary[]>
  describePeer(): Promise<Omit<Row<'peers'>, 'connections'>>
}

export class Inventory {
  readonly members: InventoryOptions['members']
  readonly #options: InventoryOptions

  constructor(options: InventoryOptions) {
    const { connections, temporary, routing, describePeer } = options
    this.#options = options
    this.members = options.members
    this.#serve('flows', (name) => this.#flows(name))
    this.#serve('logFlows', (prefix) => this.#logFlows(prefix))
    this.#serve('channels', () => connections.open.values().flatMap((each) => each.conversation?.channels?.() ?? []))
    this.#serve('consumers', () => connections.open.values().flatMap((each) => each.conversation?.consumers?.() ?? []))
    this.#serve('peers', async () => [{ ...(await describePeer()), connections: connections.open.size }])
    this.#serve('storedQueues', async () =>
      (await options.queues()).flatMap(({ name, ready }) => (ready === undefined ? [] : { name, ready })),
    )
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
      })),
    )
  }

  /** `name` selects the flows with one stored name, or the flows of logs whose names begin with it. */
  async list<L extends Listing>(listing: L, name?: string): Promise<Listed<L>[]> {
    const { me, others, calls, clock } = this.#options
    const subject = subjectOf(listing)
    const listOf = async (peer: PeerId) => {
      const all: Listed<L>[] = []
      while (all.length < limits.inventoryRowsMax) {
        const ask = (signal: AbortSignal) => calls.call(peer, subject, { from: all.length, name }, signal)
        const { rows = [], isLast = true } = (await within(clock, limits.connectionsAskMs, ask)) ?? {}
        for (const row of rows) all.push({ ...(row as Row<L>), peer })
        if (isLast || rows.length === 0) break
      }
      return all
    }
    return (await Promise.all([me, ...others().slice(0, limits.connectionsPeersMax)].map(listOf))).flat()
  }

  #serve<L extends Listing>(listing: L, rowsOf: (name?: string) => Iterable<Row<L>> | Promise<Row<L>[]>): void {
    this.#options.calls.serve(subjectOf(listing), async ({ from, name }) => {
      const rows: Row<L>[] = []
      let bytes = 0
      for (const row of Iterator.from(await rowsOf(name)).drop(from)) {
        if (bytes > limits.inventoryPageBytes) return { rows, isLast: false }
        rows.push(row)
        bytes += Buffer.byteLength(JSON.stringify(row))
      }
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
