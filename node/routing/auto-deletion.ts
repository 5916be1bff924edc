/**
 * Deletes an auto-delete exchange that has lost its last binding. The peer that removed the binding does so at once.
 * Other peers follow a moment later, in case two peers have each removed one of the last two bindings.
 */
import { limits } from '../limits.ts'
import type { Clock, Timer } from '../ports.ts'
import type { Entry } from '../registry/entry.ts'
import type { PeerId, TopicName } from '../types.ts'

export interface AutoDeletionOptions {
  me: PeerId
  clock: Clock
  /** The entry of the exchange, if it is an auto-delete exchange without a binding. */
  unboundEntryOf(exchange: TopicName): Entry | undefined
  /** Resolves when the registry has what friends know, or there are none. */
  met(): Promise<void>
  delete(exchange: TopicName): Promise<void>
}

export class AutoDeletion {
  readonly #options: AutoDeletionOptions
  /** Exchanges that the entry being read has left without a binding. */
  #unbound: TopicName[] = []
  readonly #running = new Set<Promise<void>>()
  readonly #timers = new Set<Timer>()

  constructor(options: AutoDeletionOptions) {
    this.#options = options
  }

  onUnbound(exchange: TopicName): void {
    this.#unbound.push(exchange)
  }

  /** Call this when the routing table has read an entry. */
  onEntry({ author }: Entry): void {
    const { me, clock, unboundEntryOf } = this.#options
    for (const exchange of this.#unbound.splice(0)) {
      const entry = unboundEntryOf(exchange)
      if (entry === undefined) continue
      if (author === me) this.#begin(exchange, entry)
      else {
        const timer = clock.after(2 * limits.registryTellMs, () => {
          this.#timers.delete(timer)
          this.#begin(exchange, entry)
        })
        this.#timers.add(timer)
      }
    }
  }

  /** Resolves when the exchanges are deleted that this peer has left without a binding. */
  async done(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running)
  }

  close(): void {
    for (const timer of this.#timers) timer.cancel()
  }

  #begin(exchange: TopicName, entry: Entry): void {
    const { met, unboundEntryOf } = this.#options
    const running: Promise<void> = met()
      .then(() => (unboundEntryOf(exchange) === entry ? this.#options.delete(exchange) : undefined))
      // The exchange stays, which loses nothing.
      .catch(() => undefined)
      .finally(() => this.#running.delete(running))
    this.#running.add(running)
  }
}
