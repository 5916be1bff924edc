/**
 * Claims: decides who owns a name in the whole mesh, for good or under a lease. See docs/architecture/claims.md.
 *
 *     proposer     changes the owner of a name      arbiter, promises        what this peer has promised
 *     session      renews leases                    council                  this peer's part in the council
 *     rounds       questions to several peers       succession, electorate   electing the next council
 *
 * Refuses to decide without a majority of the council. No decision depends on a clock or on how fast peers are.
 */
import assert from 'node:assert'
import { closedError } from '../errors.ts'
import type { Link } from '../host/link.ts'
import { limits } from '../limits.ts'
import type { StateDb } from '../ports.ts'
import type { PeerId } from '../types.ts'
import { Arbiter } from './arbiter.ts'
import { CouncilKeeper, type CouncilOptions } from './council.ts'
import type { Holder } from './message.ts'
import { Promises } from './promises.ts'
import { type Change, Proposer } from './proposer.ts'
import { Session } from './session.ts'

export interface ClaimRequest {
  /** Tells other claimants about the owner. */
  readonly value: string
  /** The claim ends when this peer has not reached the council for so long. Default: the claim holds until released. */
  readonly leaseMs?: number
  /** Whether the present owner, known by its value, has no use for the name any more. */
  isObsolete?(value: string): boolean
  readonly timeoutMs: number
}

export interface Owner {
  readonly peer: PeerId
  readonly value: string
  /** The fencing token, which is higher for each later owner of the name. */
  readonly token: number
}

export type ClaimResult =
  /** `ended` aborts when the lease is over, before any other claimant can win. */
  | { readonly outcome: 'won'; readonly owner: Owner; readonly ended: AbortSignal; release(): Promise<void> }
  | { readonly outcome: 'lost'; readonly owner: Owner }
  /** No majority answered in time. A claim without a lease may still win. `missing`: peers, or addresses. */
  | { readonly outcome: 'unknown'; readonly missing: readonly string[] }
  /** The mesh has `limits.claimsMax` claims. */
  | { readonly outcome: 'full' }

export class Claims {
  readonly #options: CouncilOptions
  readonly #keeper: CouncilKeeper
  /** By the duration of their leases. */
  readonly #sessions = new Map<number, Session>()
  #isClosed = false

  private constructor(options: CouncilOptions, keeper: CouncilKeeper) {
    this.#options = options
    this.#keeper = keeper
  }

  static async open(options: CouncilOptions, state: StateDb): Promise<Claims> {
    const promises = new Promises(state)
    return new Claims(options, new CouncilKeeper(options, new Arbiter(promises, await promises.load()), promises))
  }

  /** The peers that decide claims. None before the first claim of the mesh. */
  get arbiters(): readonly PeerId[] {
    return this.#keeper.council.arbiters
  }

  /** Rejects with `PeerClosed`. */
  async claim(name: string, request: ClaimRequest): Promise<ClaimResult> {
    const { value, leaseMs = limits.claimLeaseMsMin, timeoutMs } = request
    assert(name !== '' && name.length <= limits.claimNameBytesMax && value.length <= limits.claimValueBytesMax)
    assert(Number.isInteger(leaseMs) && leaseMs >= limits.claimLeaseMsMin && leaseMs <= limits.claimLeaseMsMax)
    return this.#keeper.rounds.within(timeoutMs, [], async (signal) => {
      for (;;) {
        if (this.#isClosed) throw closedError()
        const result = await this.#claim(name, request, signal)
        // A lease may run out while its claim is being decided.
        if (result.outcome !== 'unknown' || signal.aborted) return result
      }
    })
  }

  /** Frees a name if its owner is obsolete. Gives up silently, since the next claimant can replace that owner too. */
  async release(name: string, isObsolete: (value: string) => boolean): Promise<void> {
    if (this.#keeper.council.epoch === 0) return
    const { rounds } = this.#keeper
    await rounds.within(limits.confirmTimeoutMs, [], (signal) =>
      this.#free(name, ({ value }) => isObsolete(value), signal),
    )
  }

  /** Resolves when the council can do without this peer, which is leaving, or after `timeoutMs`. */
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
    const proposer = new Proposer(this.#keeper, random, { name, next })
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
    // Other leases may keep the session alive, and with it a claim that won after all.
    if (session !== undefined) release().catch(() => undefined)
    return proposer.isFull ? { outcome: 'full' } : { outcome: 'unknown', missing: proposer.missing }
  }

  /** Tries until the name is free, `signal` aborts, or this peer closes. */
  async #free(name: string, isFreed: (holder: Holder) => boolean, signal?: AbortSignal): Promise<void> {
    const next: Change['next'] = (holder) => (holder !== undefined && isFreed(holder) ? undefined : holder)
    const proposer = new Proposer(this.#keeper, this.#options.random, { name, next })
    await this.#keeper.rounds.within(limits.claimLeaseMsMax, signal ? [signal] : [], (over) => proposer.run(over))
  }

  #sessionOf(leaseMs: number): Session {
    for (const [ms, session] of this.#sessions) if (!session.isAlive) this.#sessions.delete(ms)
    const session = this.#sessions.get(leaseMs) ?? new Session(this.#keeper, this.#options.clock, leaseMs)
    this.#sessions.set(leaseMs, session)
    return session
  }
}
