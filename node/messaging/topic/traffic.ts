/** Counts the messages that pass this peer's queues and exchanges, whichever protocol carries them. */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { setBounded } from '../../base/wire/maps.ts'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { Tally } from '../../base/wire/tally.ts'

export const flowKinds = ['queue', 'exchange', 'namespace'] as const
export type FlowKind = (typeof flowKinds)[number]

/**
 * An exchange counts `published`, and either `routed` for each queue or `dropped` or `returned`. A queue counts the
 * others. The last four are parts of `delivered`, and `auto` marks deliveries that the client need not acknowledge.
 */
export type FlowEvent =
  | 'published'
  | 'routed'
  | 'dropped'
  | 'returned'
  | 'stored'
  | 'acked'
  | 'delivered'
  | 'redelivered'
  | 'polled'
  | 'autoPolled'
  | 'autoPushed'

export type FlowCounts = Record<string, [total: number, perSecond: number]>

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

  counts(now: number): FlowCounts {
    const tallies = Object.entries(this.#tallies)
    return Object.fromEntries(tallies.map(([event, tally]) => [event, [tally.total, tally.perSecond(now)]]))
  }
}

export class Traffic {
  /** Queues and exchanges have their stored names. */
  readonly flows: Record<FlowKind, Map<string, Flow>> = { queue: new Map(), exchange: new Map(), namespace: new Map() }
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
}
