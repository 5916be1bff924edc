/**
 * Decides whether this peer may act on its copy of the registry, and when a change counts as confirmed. See
 * docs/internals/views.md, "A current view".
 *
 * The view is *strict* unless this peer is the whole majority. It then needs a majority of the council (`barrier.ts`).
 */
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { diskErrors, operatingErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { Barrier, type BarrierOptions, type Purpose } from './barrier.ts'
import type { Entry } from './entry.ts'
import type { Registry } from './registry.ts'

export interface ViewOptions extends Omit<BarrierOptions, 'saved' | 'onPassed'> {
  registry: Registry
  /** How long a view stays fresh. It is longer than `limits.viewFreshMs` if the council is far away. */
  freshMs(): number
  /** Whether enough members seem to be running for a barrier. */
  seesMajority(): boolean
  /** Resolves when this peer has met another peer, or has stopped looking for one. */
  joined(): Promise<void>
}

/**
 * `fresh` follows the next passed barrier after `isFresh` or `hasPassed` was false. `lost` means that the barrier has
 * failed for `limits.barrierTimeoutMs`.
 */
export type ViewChange = 'fresh' | 'lost'

export class View {
  /** Increases when another peer has changed an entry that decides where messages go. */
  changes = 0
  readonly #options: ViewOptions
  readonly #clock: Clock
  readonly #barrier: Barrier
  readonly #watchers = new Set<(change: ViewChange) => void>()
  #freshUntil = Number.NEGATIVE_INFINITY
  #usedAt = Number.NEGATIVE_INFINITY
  #renewing: Timer | undefined
  #refreshing: Promise<void> | undefined
  #refreshedAt = Number.NEGATIVE_INFINITY
  #isAwaited = false
  #isLost = false
  #isClosed = false

  constructor(options: ViewOptions) {
    this.#options = options
    this.#clock = options.clock
    const onPassed = (beganAt: number) => {
      this.#freshUntil = Math.max(this.#freshUntil, beganAt + options.freshMs())
      this.#onFresh()
    }
    this.#barrier = new Barrier({ ...options, saved: () => options.registry.saved(), onPassed })
  }

  get isStrict(): boolean {
    return this.#options.isStrict()
  }

  /** Whether a barrier has passed within the last second. Asking keeps the view fresh for a while. */
  get isFresh(): boolean {
    if (!this.isStrict) return true
    this.keepFresh()
    const isFresh = this.#usedAt < this.#freshUntil
    this.#isAwaited ||= !isFresh
    return isFresh
  }

  /** Whether no barrier has passed since the watchers were told `lost`. */
  get isLost(): boolean {
    return this.#isLost && this.isStrict
  }

  /** Whether a barrier can be expected to pass. Asking begins no barrier. */
  get hasMajority(): boolean {
    return !this.isStrict || (!this.#isLost && this.#options.seesMajority())
  }

  /** Repeats the barrier for `limits.viewUsedMs`. */
  keepFresh(): void {
    this.#usedAt = this.#clock.now()
    if (!this.#isClosed && this.isStrict)
      this.#renewing ??= this.#clock.every(limits.viewFreshMs / 3, () => this.#renew())
  }

  /** Like `check`, for a caller that watches the view. */
  hasPassed(ticket: number): boolean {
    const hasPassed = !this.isStrict || this.#barrier.hasPassed(ticket)
    this.#isAwaited ||= !hasPassed
    if (!hasPassed) this.keepFresh()
    return hasPassed
  }

  /**
   * Sends an entry that this peer has just put. Resolves when our disk and the friends have it, and in a strict view,
   * when a majority of the council has it on disk. After `NoMajority`, the entry may still take effect.
   */
  readonly write = async (entry: Entry): Promise<void> => {
    const { exchange, registry } = this.#options
    const saved = () =>
      registry.isTemporary(entry)
        ? undefined
        : registry.saved().catch(this.#clock.tasks.reporting('save the registry', diskErrors))
    // The wait for the friends comes last, so that it outlasts the freshness of a friend that does not answer.
    await exchange.publish(entry, registry.needsMajority(entry) ? () => this.current() ?? saved() : undefined)
  }

  /**
   * Call this before reading the entries on which a change depends, even if the change turns out to be unnecessary.
   * Resolves when this peer and a majority have the same entries. Undefined unless the view is strict.
   */
  current(): Promise<void> | undefined {
    return this.isStrict ? this.#pass('write') : undefined
  }

  /** Like `current`, for a decision that changes no entry. */
  barrier(): Promise<void> | undefined {
    return this.isStrict ? this.#pass('read') : undefined
  }

  /** Like `barrier`, but undefined while the view is fresh. */
  fresh(): Promise<void> | undefined {
    return this.isFresh ? undefined : this.#pass('read')
  }

  /** Call this when routing a message. It begins a barrier beside the replication. Pass the result to `check`. */
  ticket(): number {
    return this.isStrict ? this.#barrier.ticket('read') : 0
  }

  /** Call this when the message is stored. Afterwards, route it again if `changes` has increased. */
  check(ticket: number): Promise<void> {
    return this.isStrict ? this.#barrier.passed(ticket || this.ticket(), 'read') : Promise.resolve()
  }

  /**
   * Sends a message whose order does not matter, and resolves when it may be confirmed. `send` runs a second time if
   * the routes have changed, and must then skip the destinations that it has reached.
   */
  async route(send: () => Promise<void>): Promise<void> {
    const waiting = this.fresh()
    if (waiting !== undefined) await waiting
    const [{ changes }, ticket] = [this, this.ticket()]
    await send()
    await this.check(ticket)
    if (changes !== this.changes) await send()
  }

  /**
   * Fetches the latest entries from the friends that answer, and needs no majority. Returns undefined if a fetch has
   * just completed, so that lookups of many unknown names cannot flood the friends.
   */
  refresh(): Promise<void> | undefined {
    const { joined, exchange } = this.#options
    if (this.#clock.now() - this.#refreshedAt < limits.viewRefreshMs) return this.#refreshing
    this.#refreshedAt = this.#clock.now()
    const refreshing: Promise<void> = joined()
      .then(() => exchange.current())
      .finally(() => {
        if (this.#refreshing === refreshing) this.#refreshing = undefined
      })
    this.#refreshing = refreshing
    return refreshing
  }

  /** Fetches the registry from a friend, unless this peer has done so before and can rely on the next barrier. */
  async beforeBarrier(): Promise<void> {
    const { joined, exchange } = this.#options
    await joined()
    if (!this.isStrict || !exchange.wasEverLevel) await exchange.level()
  }

  /** Call this before reporting that something does not exist. */
  lookUp(): Promise<void> | undefined {
    return this.barrier() ?? this.refresh()
  }

  /** Resolves when a new peer has the rules and bindings of its cluster. Undefined if there is nothing to wait for. */
  get loading(): Promise<void> | undefined {
    return this.#options.exchange.firstSync.pending
  }

  /** Passes the entries from a sealed arbiter (`read`), or to an arbiter of the next council (`write`). */
  inherit(peer: PeerId, purpose: Purpose): Promise<void> {
    return this.#barrier.passed(this.#barrier.ticket(purpose), purpose, peer)
  }

  onCouncil(): void {
    this.#barrier.retry()
  }

  /** Returns a function that removes the watcher. */
  watch(watcher: (change: ViewChange) => void): () => void {
    this.#watchers.add(watcher)
    return () => void this.#watchers.delete(watcher)
  }

  close(): void {
    this.#isClosed = true
    this.#renewing?.cancel()
    this.#barrier.close()
  }

  #pass(purpose: Purpose): Promise<void> {
    return this.#barrier.passed(this.#barrier.ticket(purpose), purpose)
  }

  #renew(): void {
    const now = this.#clock.now()
    if ((now - this.#usedAt > limits.viewUsedMs && !this.#isAwaited && !this.#isLost) || !this.isStrict) {
      this.#onFresh()
      this.#renewing?.cancel()
      this.#renewing = undefined
      return
    }
    // The barriers of a busy peer's messages keep its view fresh.
    if (this.#freshUntil - now > this.#options.freshMs() - limits.viewFreshMs / 2) return
    this.#barrier.passed(this.#barrier.ticket('read'), 'read').catch((error) => {
      this.#clock.tasks.report('renew the view of the registry', error, operatingErrors)
      if (this.#isClosed || this.#isLost || this.#clock.now() < this.#freshUntil) return
      this.#isLost = true
      if (this.isStrict) for (const watcher of this.#watchers) watcher('lost')
    })
  }

  #onFresh(): void {
    this.#isLost = false
    if (!this.#isAwaited) return
    this.#isAwaited = false
    for (const watcher of this.#watchers) watcher('fresh')
  }
}
