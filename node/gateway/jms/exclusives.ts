/**
 * Decides whose turn it is on a queue with exclusive consumers. The core refuses a consumer that conflicts with an
 * exclusive one, whereas ActiveMQ lets it stand by, and lets an exclusive consumer displace the others.
 *
 * Each exclusive consumer therefore declares a ticket: an empty temporary queue, which all peers see and which goes
 * with its connection or its peer. While a queue has tickets, only the consumer with the best ticket reads the queue.
 */
import { z } from 'zod'
import { jsonOf } from '../../base/wire/json.ts'
import type { Scope } from '../../broker/scope.ts'
import { protocol } from './destinations.ts'
import { ownQueueName } from './names.ts'

const shape = z.object({ exclusiveOn: z.string(), id: z.string(), priority: z.number(), since: z.number() })
type Settings = z.infer<typeof shape>

export interface Ticket {
  readonly id: string
  withdraw(): Promise<unknown>
}

export class Exclusives {
  readonly #scope: Scope
  readonly #newId: () => string
  /** For each queue, its tickets with the best first. */
  readonly #tickets = new Map<string, Settings[]>()
  readonly #listeners = new Map<() => void, string>()
  #unwatch: (() => void) | undefined

  constructor(scope: Scope, newId: () => string) {
    this.#scope = scope
    this.#newId = newId
  }

  /** Calls `listener` when the tickets of the queue change, until the returned function is called. */
  watch(queue: string, listener: () => void): () => void {
    this.#unwatch ??= this.#scope.queues.watchTemporary((text, exists) => this.#onQueue(text, exists))
    this.#listeners.set(listener, queue)
    return () => this.#listeners.delete(listener)
  }

  /** Call `watch` first. */
  async enter(queue: string, priority: number): Promise<Ticket> {
    const id = this.#newId()
    // A new ticket must rank behind the existing ones, even if this peer's clock is behind.
    const latest = (this.#tickets.get(queue) ?? []).reduce((most, { since }) => Math.max(most, since), 0)
    const since = Math.max(Math.floor(this.#scope.clock.now()), latest + 1)
    const settings: Settings = { exclusiveOn: queue, id, priority, since }
    const ticket = await this.#scope.queues.declareUnique(ownQueueName('exclusive', id), {
      rules: {},
      protocol,
      settings,
    })
    return { id, withdraw: () => ticket.delete() }
  }

  isTurnOf(queue: string, ticket: Ticket | undefined): boolean {
    return this.#tickets.get(queue)?.[0]?.id === ticket?.id
  }

  close(): void {
    this.#unwatch?.()
  }

  #onQueue(text: string, exists: boolean): void {
    const ticket = text.includes('exclusiveOn') ? jsonOf(text, shape) : undefined
    if (ticket === undefined) return
    const queue = ticket.exclusiveOn
    const tickets = (this.#tickets.get(queue) ?? []).filter(({ id }) => id !== ticket.id)
    if (exists) tickets.push(ticket)
    tickets.sort((a, b) => b.priority - a.priority || a.since - b.since || (a.id < b.id ? -1 : 1))
    if (tickets.length === 0) this.#tickets.delete(queue)
    else this.#tickets.set(queue, tickets)
    for (const [listener, watched] of this.#listeners) if (watched === queue) listener()
  }
}
