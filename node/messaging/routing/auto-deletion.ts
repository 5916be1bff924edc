/**
 * Deletes an auto-delete exchange when it loses its last binding. The peer that removed the binding does so
 * immediately. The other peers check again a moment later. That covers the case in which two peers each removed one of
 * the last two bindings, and each still saw the other binding.
 */
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Entry } from '../../cluster/registry/entry.ts'

export interface AutoDeletionOptions {
  me: PeerId
  clock: Clock
  /** Returns the exchange's registry entry if the exchange is auto-delete and has no bindings. */
  unboundEntryOf(exchange: TopicName): Entry | undefined
  /** Resolves when our registry has caught up with the connected peers, or when there are no such peers. */
  registryFetched(): Promise<void>
  delete(exchange: TopicName): Promise<void>
}

export class AutoDeletion {
  readonly #options: AutoDeletionOptions
  /** The exchanges that lost their last binding through the registry entry that is currently being applied. */
  #unbound: TopicName[] = []
  readonly #running = new Set<Promise<void>>()
  readonly #timers = new Set<Timer>()

  constructor(options: AutoDeletionOptions) {
    this.#options = options
  }

  onUnbound(exchange: TopicName): void {
    this.#unbound.push(exchange)
  }

  /** Call this after the routing table has applied an entry. */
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

  /** Resolves when all deletions that this peer has started are complete. */
  async done(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running)
  }

  close(): void {
    for (const timer of this.#timers) timer.cancel()
  }

  #begin(exchange: TopicName, entry: Entry): void {
    const { registryFetched, unboundEntryOf } = this.#options
    const running: Promise<void> = registryFetched()
      .then(() => (unboundEntryOf(exchange) === entry ? this.#options.delete(exchange) : undefined))
      // Ignore a failure. The exchange then remains, and no data is lost.
      .catch(this.#options.clock.tasks.reporting('delete an exchange', operatingErrors))
      .finally(() => this.#running.delete(running))
    this.#running.add(running)
  }
}
