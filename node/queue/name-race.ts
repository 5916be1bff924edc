/**
 * Decides between peers that want the same name at the same moment. The winner holds a claim only until its registry
 * entry has spread; from then on the entry says who owns the name. Without a majority every peer goes on, and the
 * newest entry wins when they meet again.
 */
import type { Claims } from '../claim/claims.ts'
import { limits } from '../limits.ts'
import type { Members } from '../members/members.ts'
import type { Clock } from '../ports.ts'
import { sha256 } from '../wire/bytes.ts'

export interface NameRaceOptions {
  claims: Claims
  members: Members
  clock: Clock
}

/** How often a loser looks for the entry of the winner. */
const lookMs = 25

export class NameRace {
  readonly #options: NameRaceOptions
  readonly #releases = new Set<() => void>()

  constructor(options: NameRaceOptions) {
    this.#options = options
  }

  /**
   * Competes for a name. Resolves with undefined if `isTaken` becomes true. Otherwise the caller has won and writes its
   * entry; the resulting function releases the name. Rejects with `PeerClosed`.
   */
  async enter(entry: string, isTaken: () => boolean): Promise<(() => void) | undefined> {
    const { claims, members, clock } = this.#options
    const name = `entry/${Buffer.from(sha256(Buffer.from(entry))).toString('base64url')}`
    while (!isTaken()) {
      const known = members.known()
      const present = known.filter(({ isPresent }) => isPresent).length
      if (known.length <= 1 || 2 * present <= known.length) return () => undefined
      const result = await claims.claim(name, {
        value: '',
        leaseMs: 2 * limits.nameHeldMs,
        timeoutMs: limits.nameRaceMs,
      })
      if (result.outcome === 'lost') await new Promise<void>((resolve) => void clock.after(lookMs, resolve))
      else {
        const release = result.outcome === 'won' ? this.#holdBriefly(result.release) : () => undefined
        if (!isTaken()) return release
        release()
      }
    }
    return undefined
  }

  close(): void {
    for (const release of this.#releases) release()
  }

  #holdBriefly(free: () => Promise<void>): () => void {
    const release = () => {
      timer.cancel()
      // The lease ends the claim too.
      if (this.#releases.delete(release)) free().catch(() => undefined)
    }
    const timer = this.#options.clock.after(limits.nameHeldMs, release)
    this.#releases.add(release)
    return release
  }
}
