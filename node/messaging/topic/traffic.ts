/** Counts the messages that pass this peer's queues, exchanges and logs, whichever protocol carries them. */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { setBounded, setRecent } from '../../base/wire/maps.ts'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { Tally } from '../../base/wire/tally.ts'

export const flowKinds = ['queue', 'exchange', 'namespace'] as const
export type FlowKind = (typeof flowKinds)[number]

/**
 * An exchange counts `published`, and either `routed` for each queue or `dropped` or `returned`. A queue counts the
 * others. The last four are parts of `delivered`, and `auto` marks deliveries that the client need not acknowledge.
 * Only logs count bytes and `expired`. For a log, `redelivered` counts the messages that consumers have returned.
 */
export type FlowEvent =
  | 'published'
  | 'routed'
  | 'dropped'
  | 'returned'
  | 'stored'
  | 'storedBytes'
  | 'deliveredBytes'
  | 'expired'
  | 'acked'
  | 'delivered'
  | 'redelivered'
  | 'polled'
  | 'autoPolled'
  | 'autoPushed'

export type FlowCounts = Record<string, [total: number, perSecond: number]>

export type FlowReadings = Record<string, [total: number, perSecond: number, lastAt: number]>

export class Flow {
  readonly #clock: Clock
  readonly #whole: Flow | undefined
  readonly #tallies: { [Event in FlowEvent]?: Tally } = {}

  constructor(clock: Clock, whole?: Flow) {
    this.#clock = clock
    this.#whole = whole
  }

  add(event: FlowEvent, count = 1, now: number = this.#clock.now()): void {
    this.#tallies[event] ??= new Tally()
    this.#tallies[event].add(count, now)
    this.#whole?.add(event, count, now)
  }

  onPublished(queues: number, isMandatory: boolean, count = 1): void {
    this.add('published', count)
    this.add(queues > 0 ? 'routed' : isMandatory ? 'returned' : 'dropped', count * (queues || 1))
  }

  onDelivered(attempt: number): void {
    this.add('delivered')
    if (attempt > 1) this.add('redelivered')
  }

  onStored(count: number, bytes: number): void {
    this.add('stored', count)
    this.add('storedBytes', bytes)
  }

  get deliveredAt(): number | undefined {
    return this.#tallies.delivered?.lastAt
  }

  readings(now: number): FlowReadings {
    const tallies = Object.entries(this.#tallies)
    return Object.fromEntries(tallies.map(([event, each]) => [event, [each.total, each.perSecond(now), each.lastAt]]))
  }

  counts(now: number): FlowCounts {
    const tallies = Object.entries(this.#tallies)
    return Object.fromEntries(tallies.map(([event, tally]) => [event, [tally.total, tally.perSecond(now)]]))
  }
}

export class Traffic {
  /** Queues and exchanges have their stored names. */
  readonly flows: Record<FlowKind, Map<string, Flow>> = { queue: new Map(), exchange: new Map(), namespace: new Map() }
  /** The flows of partitions, and of their groups, consumers and producers. See `partNameOf`. */
  readonly logFlows = new Map<string, Flow>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  of(kind: FlowKind, name: string): Flow {
    const known = this.flows[kind].get(name)
    if (known !== undefined) return known
    const flow = new Flow(this.#clock, kind === 'namespace' ? undefined : this.of('namespace', namespaceOf(name)))
    setBounded(this.flows[kind], name, flow, limits.flowsMax)
    return flow
  }

  /** Whether a consumer on this peer has received a message of a queue within `ms`. */
  hasDelivered(ms: number): boolean {
    const since = this.#clock.now() - ms
    return this.flows.namespace.values().some(({ deliveredAt = since }) => deliveredAt > since)
  }

  /** What the flow counts is also added to `whole`. */
  ofLog(name: string, whole?: Flow): Flow {
    const flow = this.logFlows.get(name) ?? new Flow(this.#clock, whole)
    setRecent(this.logFlows, name, flow, limits.flowsMax)
    return flow
  }
}

/** Names the flow of a partition's consumer or producer by its id, and the flow of a group by its origin and name. */
export function partNameOf(partition: string, ...part: (string | number)[]): string {
  return [partition, ...part].join('/')
}
