/**
 * Claims decide which peer owns a name in the whole cluster, either permanently or under a lease. A council of up to
 * five peers (the arbiters) decides by majority, and a claim fails without that majority. Safety does not depend on
 * wall clocks or on the speed of peers. See docs/internals/claims.md.
 *
 * - `proposer.ts` changes the owner of a name, and `session.ts` renews leases. Both send requests through `rounds.ts`.
 * - `arbiter.ts` answers those requests, and `promises.ts` persists its state.
 * - `council.ts` tracks the current council. `succession.ts` and `electorate.ts` elect the next council.
 */

import assert from 'node:assert'
import { closedError } from '../../base/errors.ts'
import { Invariants } from '../../base/invariant.ts'
import { limits } from '../../base/limits.ts'
import type { StateDb } from '../../base/ports.ts'
import { operatingErrors, type Tasks } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Link } from '../../network/host/link.ts'
import type { Arbiters } from '../registry/barrier.ts'
import { Arbiter } from './arbiter.ts'
import { CouncilKeeper, type CouncilOptions } from './council.ts'
import type { Holder } from './message.ts'
import { Promises } from './promises.ts'
import { type Change, Proposer } from './proposer.ts'
import { Session } from './session.ts'

export interface ClaimRequest {
  /** Data that describes the owner. Claimants that lose receive this value. */
  readonly value: string
  /**
   * The claim ends if this peer cannot reach the council for this long. By default, a claim lasts until it is released.
   */
  readonly leaseMs?: number
  /** Given the current owner's value, returns whether that owner no longer needs the name and can be replaced. */
  isObsolete?(value: string): boolean
  readonly timeoutMs: number
}

export interface Owner {
  readonly peer: PeerId
  readonly value: string
  /** The fencing token. Each new owner of the name gets a higher token. */
  readonly token: number
}

export type ClaimResult =
  /** `ended` aborts when the lease expires, before any other claimant can win. */
  | { readonly outcome: 'won'; readonly owner: Owner; readonly ended: AbortSignal; release(): Promise<void> }
  | { readonly outcome: 'lost'; readonly owner: Owner }
  /**
   * No majority responded in time. A claim without a lease may still take effect. `missing` lists the peers or
   * addresses that did not respond.
   */
  | { readonly outcome: 'unknown'; readonly missing: readonly string[] }
  /** The cluster already has `limits.claimsMax` claims. */
  | { readonly outcome: 'full' }

export class Claims {
  readonly tasks: Tasks
  readonly #options: CouncilOptions
  readonly #keeper: CouncilKeeper
  /** The active sessions, keyed by lease duration. One session renews all leases of the same duration. */
  readonly #sessions = new Map<number, Session>()
  #isClosed = false

  private constructor(options: CouncilOptions, keeper: CouncilKeeper) {
    this.#options = options
    this.tasks = options.clock.tasks
    this.#keeper = keeper
  }

  static async open(options: CouncilOptions, state: StateDb): Promise<Claims> {
    const promises = new Promises(state)
    const arbiter = new Arbiter(promises, await promises.load(), new Invariants(options.clock.tasks, 'the arbiter'))
    return new Claims(options, new CouncilKeeper(options, arbiter, promises))
  }

  /** The peers that decide claims. Empty until the cluster's first claim. */
  get arbiters(): readonly PeerId[] {
    return this.#keeper.council.arbiters
  }

  get keeper(): Arbiters {
    return this.#keeper
  }

  /** False for an arbiter that was restored or away, until the next election gives it the table of names. */
  get hasTable(): boolean {
    return this.#keeper.hasTable
  }

  /** Tries to become the owner of a name. Rejects with `PeerClosed`. */
  async claim(name: string, request: ClaimRequest): Promise<ClaimResult> {
    const { value, leaseMs = limits.claimLeaseMsMin, timeoutMs } = request
    assert(name !== '' && name.length <= limits.claimNameBytesMax && value.length <= limits.claimValueBytesMax)
    assert(Number.isInteger(leaseMs) && leaseMs >= limits.claimLeaseMsMin && leaseMs <= limits.claimLeaseMsMax)
    return this.#keeper.rounds.within(timeoutMs, [], async (signal) => {
      for (;;) {
        if (this.#isClosed) throw closedError()
        const result = await this.#claim(name, request, signal)
        // Retry while there is time. An attempt ends without a result if its lease expires while the claim is being
        // decided.
        if (result.outcome !== 'unknown' || signal.aborted) return result
      }
    })
  }

  /**
   * Frees a name if its owner is obsolete. A failure is ignored, because the next claimant can also replace an obsolete
   * owner.
   */
  async release(name: string, isObsolete: (value: string) => boolean): Promise<void> {
    if (this.#keeper.council.epoch === 0) return
    const { rounds } = this.#keeper
    await rounds.within(limits.confirmTimeoutMs, [], (signal) =>
      this.#free(name, ({ value }) => isObsolete(value), signal),
    )
  }

  /** Call this when the peer is leaving. Resolves when the council no longer needs this peer, or after `timeoutMs`. */
  handOver(timeoutMs: number): Promise<void> {
    return this.#keeper.rounds.within(timeoutMs, [], (signal) => this.#keeper.handOver(signal))
  }

  onLink(link: Link): void {
    this.#keeper.onLink(link)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const session of this.#sessions.values()) session.end()
    await this.#keeper.close()
  }

  async #claim(name: string, { value, leaseMs, isObsolete }: ClaimRequest, signal: AbortSignal): Promise<ClaimResult> {
    const { me, random } = this.#options
    const session = leaseMs === undefined ? undefined : this.#sessionOf(leaseMs)
    const endUse = session?.use()
    const lease = session && leaseMs !== undefined ? { session: session.id, ms: leaseMs } : undefined
    const mine: Holder = { id: this.#keeper.newId(), peer: me, value, lease }
    const isFree = (holder: Holder, isExpired: boolean) =>
      holder.id !== mine.id && (isExpired || isObsolete?.(holder.value) === true)
    const next: Change['next'] = (holder, isExpired) =>
      holder === undefined || isFree(holder, isExpired) ? mine : holder
    const proposer = new Proposer(this.#keeper, random, { name, next }, this.tasks)
    const { token = 0, holder } = (await proposer.run(signal)) ?? {}
    const owner = holder && { peer: holder.peer, value: holder.value, token }
    let releasing: Promise<void> | undefined
    const release = () => {
      releasing ??= this.#free(name, ({ id }) => id === mine.id, session?.ended).finally(endUse)
      return releasing
    }
    if (owner !== undefined && holder?.id === mine.id && session?.isAlive !== false)
      return { outcome: 'won', owner, ended: session?.ended ?? new AbortController().signal, release }
    if (owner !== undefined && holder?.id !== mine.id) {
      endUse?.()
      return { outcome: 'lost', owner }
    }
    // The claim may have won without our knowledge, so release it. It would not expire by itself, because our other
    // claims may keep renewing the same lease session.
    if (session !== undefined) release().catch(this.tasks.reporting('release a claim', operatingErrors))
    return proposer.isFull ? { outcome: 'full' } : { outcome: 'unknown', missing: proposer.missing }
  }

  /**
   * Frees a name if `isFreed` matches its holder. Retries until that succeeds, `signal` aborts, or this peer closes.
   */
  async #free(name: string, isFreed: (holder: Holder) => boolean, signal?: AbortSignal): Promise<void> {
    const next: Change['next'] = (holder) => (holder !== undefined && isFreed(holder) ? undefined : holder)
    const proposer = new Proposer(this.#keeper, this.#options.random, { name, next }, this.tasks)
    await this.#keeper.rounds.within(limits.claimLeaseMsMax, signal ? [signal] : [], (over) => proposer.run(over))
  }

  #sessionOf(leaseMs: number): Session {
    for (const [ms, session] of this.#sessions) if (!session.isAlive) this.#sessions.delete(ms)
    return getOrAdd(this.#sessions, leaseMs, () => new Session(this.#keeper, this.#options.clock, leaseMs))
  }
}
