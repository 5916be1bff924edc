/** Adds up the counts of all peers, and gives them the names of RabbitMQ's `message_stats`. */
import type { FlowEvent, FlowKind, Listed } from '../../broker/inventory.ts'

/** Each field is its first event, less the other events. */
type Fields = Readonly<Record<string, readonly [FlowEvent, ...FlowEvent[]]>>

const deliveries: Fields = {
  deliver_get: ['delivered'],
  deliver: ['delivered', 'polled', 'autoPolled', 'autoPushed'],
  deliver_no_ack: ['autoPushed'],
  get: ['polled'],
  get_no_ack: ['autoPolled'],
  redeliver: ['redelivered'],
  ack: ['acked', 'autoPolled', 'autoPushed'],
}
const fields: Record<FlowKind, Fields> = {
  queue: { publish: ['stored'], ...deliveries },
  exchange: { publish_in: ['published'], publish_out: ['routed'] },
  namespace: { publish: ['published'], drop_unroutable: ['dropped'], return_unroutable: ['returned'], ...deliveries },
}

export class Statistics {
  readonly #rows: Map<string, Listed<'flows'>[]>

  constructor(rows: readonly Listed<'flows'>[]) {
    this.#rows = Map.groupBy(rows, ({ kind, name }) => `${kind} ${name}`)
  }

  /** Returns the sum for the objects with these stored names. */
  of(kind: FlowKind, names: readonly (string | undefined)[]): Record<string, number | { rate: number }> {
    const rows = names.flatMap((name) => this.#rows.get(`${kind} ${name}`) ?? [])
    const stats: ReturnType<Statistics['of']> = {}
    for (const [field, [first, ...others]] of Object.entries(fields[kind])) {
      const [total = 0, rate = 0] = [0, 1].map((at) => {
        const sumOf = (event: FlowEvent) => rows.reduce((sum, { counts }) => sum + (counts[event]?.[at] ?? 0), 0)
        return Math.max(
          0,
          others.reduce((rest, event) => rest - sumOf(event), sumOf(first)),
        )
      })
      stats[field] = total
      stats[`${field}_details`] = { rate: Math.round(10 * rate) / 10 }
    }
    return stats
  }
}
