/**
 * A session renews all of this peer's leases that have the same duration, with one shared heartbeat. See
 * docs/internals/claims.md.
 */
import type { Clock, Timer } from '../../base/ports.ts'
import type { CouncilKeeper } from './council.ts'
import { isMajority } from './electorate.ts'
import type { Round } from './rounds.ts'

export class Session {
  readonly id: string
  readonly #keeper: CouncilKeeper
  readonly #clock: Clock
  readonly #leaseMs: number
  readonly #ended = new AbortController()
  readonly #heartbeatTimer: Timer
  #expiry: Timer
  #endsAt: number
  /** The `origin` of the council that granted the leases, which identifies the cluster. */
  #origin = ''
  #users = 0

  /** `clock` must be monotonic. */
  constructor(keeper: CouncilKeeper, clock: Clock, leaseMs: number) {
    this.id = keeper.newId()
    this.#keeper = keeper
    this.#clock = clock
    this.#leaseMs = leaseMs
    this.#endsAt = clock.now() + leaseMs
    this.#expiry = clock.after(leaseMs, () => this.end())
    this.#heartbeatTimer = clock.every(leaseMs / 4, () => clock.tasks.run('renew a lease', this.#renew()))
  }

  /** Aborts when the leases expire. Other peers can take the names only after that. */
  get ended(): AbortSignal {
    return this.#ended.signal
  }

  get isAlive(): boolean {
    const { origin } = this.#keeper.council
    this.#origin ||= origin
    // Check the clock, because timers fire late after a process pause. Also end the session if this cluster has merged
    // into another cluster, whose council does not know these leases.
    if (this.#clock.now() >= this.#endsAt || origin !== this.#origin) this.end()
    return !this.ended.aborted
  }

  /**
   * Adds a reference to the session, and returns a function that drops it. The session ends with its last reference.
   */
  use(): () => void {
    this.#users++
    return () => {
      if (--this.#users === 0) this.end()
    }
  }

  end(): void {
    this.#heartbeatTimer.cancel()
    this.#expiry.cancel()
    this.#ended.abort()
  }

  async #renew(): Promise<void> {
    if (!this.isAlive) return
    const { council, rounds, term } = this.#keeper
    const sentAt = this.#clock.now()
    const isRenewed = ({ agreed }: Round) => isMajority(agreed.size, council.arbiters.length)
    const round = await rounds.within(this.#leaseMs, [term, this.ended], (signal) =>
      rounds.run({
        signal,
        ask: (peer, over) => rounds.ask(peer, council, { type: 'renew', session: this.id }, over),
        next: (sofar) => (isRenewed(sofar) ? undefined : council.arbiters),
      }),
    )
    if (!isRenewed(round) || !this.isAlive || sentAt + this.#leaseMs <= this.#endsAt) return
    // Count the lease from the send time, so that it expires on this peer before it expires on any arbiter.
    this.#endsAt = sentAt + this.#leaseMs
    this.#expiry.cancel()
    this.#expiry = this.#clock.after(this.#endsAt - this.#clock.now(), () => this.end())
  }
}
