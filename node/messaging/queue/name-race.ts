/**
 * Picks one winner when several peers want the same name at the same time. The peers compete for a cluster-wide claim
 * on the name. The winner writes a registry entry, and keeps the claim briefly so that the entry can reach the other
 * peers. From then on, the entry says who owns the name.
 */

import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import { sha256 } from '../../base/wire/bytes.ts'
import type { Claims } from '../../cluster/claim/claims.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { View } from '../../cluster/registry/view.ts'

export interface NameRaceOptions {
  claims: Claims
  members: Members
  view: Pick<View, 'isStrict' | 'barrier'>
  clock: Clock
}

/** The interval at which a peer that lost the claim checks for the winner's registry entry. */
const lookMs = 25
/**
 * A peer that loses the claim pauses and then retries. Each pause is `pauseFactor` times as long as the previous pause,
 * up to `pauseMsMax`.
 *
 * The loser's retry can collide with the winner's attempt to release the claim. The winner then backs off and tries
 * again. The loser's pauses must become longer than the winner's back-off, so that the release eventually succeeds.
 */
const pauseFactor = 4
const pauseMsMax = 2 * limits.claimRetryMsMax

export class NameRace {
  readonly #options: NameRaceOptions
  readonly #releases = new Set<() => void>()

  constructor(options: NameRaceOptions) {
    this.#options = options
  }

  /**
   * Competes with other peers for the right to write the registry entry named `entry`.
   * - If this peer wins, the caller must write the entry. The result is a function that releases the claim. If that
   *   function is not called, the claim is released after `limits.nameHeldMs`.
   * - If the callback `isTaken` reports that the name is already in use, the result is undefined.
   * - The call can reject with `NoMajority` or `PeerClosed`.
   */
  async enter(entry: string, isTaken: () => boolean): Promise<(() => void) | undefined> {
    const { claims, members, view } = this.#options
    const name = `entry/${Buffer.from(sha256(Buffer.from(entry))).toString('base64url')}`
    for (let pauseMs = lookMs; !isTaken(); pauseMs = Math.min(pauseFactor * pauseMs, pauseMsMax)) {
      if (!view.isStrict && members.known().length <= 1) return () => undefined
      const result = await claims.claim(name, {
        value: '',
        leaseMs: 2 * limits.nameHeldMs,
        timeoutMs: limits.nameRaceMs,
      })
      if (result.outcome === 'won') {
        const release = this.#holdBriefly(result.release)
        if (!isTaken()) return release
        release()
      } else if (result.outcome === 'lost') await this.#pause(pauseMs, isTaken)
      else await view.barrier()
    }
    return undefined
  }

  close(): void {
    for (const release of this.#releases) release()
  }

  async #pause(ms: number, isOver: () => boolean): Promise<void> {
    for (let waitedMs = 0; waitedMs < ms && !isOver(); waitedMs += lookMs) await this.#options.clock.tasks.sleep(lookMs)
  }

  #holdBriefly(free: () => Promise<void>): () => void {
    const release = () => {
      timer.cancel()
      // A failure is ignored, because the claim also ends when its lease expires.
      if (this.#releases.delete(release))
        free().catch(this.#options.clock.tasks.reporting('release a name', operatingErrors))
    }
    const timer = this.#options.clock.after(limits.nameHeldMs, release)
    this.#releases.add(release)
    return release
  }
}
