/** Keeps the leases of one duration alive, with one heartbeat for all of them. See docs/architecture/claims.md. */
import type { Clock, Timer } from '../ports.ts'
import type { CouncilKeeper } from './council.ts'
import { isMajority } from './electorate.ts'
import type { Round } from './rounds.ts'

export class Session {
  readonly id: string
  readonly #keeper: CouncilKeeper
  readonly #clock: Clock
  readonly #leaseMs: number
  readonly #ended = new AbortController()
  readonly #beating: Timer
  #expiry: Timer
  #endsAt: number
  /** The origin of the council that has granted the leases. */
  #origin = ''
  #users = 0

  /** `clock` never goes back. */
  constructor(keeper: CouncilKeeper, clock: Clock, leaseMs: number) {
    this.id = keeper.newId()
    this.#keeper = keeper
    this.#clock = clock
    this.#leaseMs = leaseMs
    this.#endsAt = clock.now() + leaseMs
    this.#expiry = clock.after(leaseMs, () => this.end())
    this.#beating = clock.every(leaseMs / 4, () => void this.#renew().catch(() => this.end()))
  }

  /** Aborts when the leases are over. Other peers can take the names only after that. */
  get ended(): AbortSignal {
    return this.#ended.signal
  }

  get isAlive(): boolean {
    const { origin } = this.#keeper.council
    this.#origin ||= origin
    // Timers are late after a pause. The council of a mesh that was apart knows nothing of these leases.
    if (this.#clock.now() >= this.#endsAt || origin !== this.#origin) this.end()
    return !this.ended.aborted
  }

  /** Returns the function that ends this use. The session ends with its last use. */
  use(): () => void {
    this.#users++
    return () => {
      if (--this.#users === 0) this.end()
    }
  }

  end(): void {
    this.#beating.cancel()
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
    // Counted from the sending, so that the lease ends here before it ends on any arbiter.
    this.#endsAt = sentAt + this.#leaseMs
    this.#expiry.cancel()
    this.#expiry = this.#clock.after(this.#endsAt - this.#clock.now(), () => this.end())
  }
}
