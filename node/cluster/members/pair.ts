/**
 * Two members with disks have one right to go on alone. Comments cite the rules in docs/internals/claims.md, "Pairs".
 * `test/cluster/members/pair-model.test.ts` checks them.
 */
import { z } from 'zod'
import { Serial, waitAtMost, within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random, StateDb, Timer } from '../../base/ports.ts'
import { diskErrors, operatingErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { lockShape } from '../../network/presence/card.ts'
import type { Presence } from '../../network/presence/presence.ts'
import { synced } from '../../storage/store/feed-state.ts'
import type { Calls, Subject } from './calls.ts'
import type { Members } from './members.ts'

export interface PairOptions {
  readonly members: Members
  readonly calls: Calls
  readonly presence: Pick<Presence, 'self' | 'setAlone'>
  readonly state: StateDb
  /** A monotonic clock. */
  readonly clock: Clock
  readonly random: Random
  isNeverAlone(): boolean
  isLinked(peer: PeerId): boolean
  /** Undefined unless this peer has a friend, and may not know the members yet. */
  firstFetch(): Promise<void> | undefined
  /** Resolves with true once this peer has everything that the partner had at the call. */
  fetchAll(partner: PeerId): Promise<boolean>
}

/** Names the partner without which this peer may go on. */
export const aloneKey = 'pair/alone'

const greeting = z.object({
  peer: z.custom<PeerId>((peer) => typeof peer === 'string'),
  run: z.string(),
  lock: z.string().regex(lockShape).optional(),
  device: z.number().optional(),
})
type Greeting = z.infer<typeof greeting>

const meetCalls: Subject<Greeting, Greeting | null> = {
  name: 'pair-meet',
  request: greeting,
  answer: greeting.nullable(),
}
const surrenderCalls: Subject<string, boolean> = { name: 'pair-surrender', request: z.string(), answer: z.boolean() }
const syncedCalls: Subject<string, null> = { name: 'pair-synced', request: z.string(), answer: z.null() }

export class Pair {
  readonly #options: PairOptions
  readonly #writes = new Serial()
  /** The partner without which this peer may go on. The same is on disk. */
  #aloneWithout: PeerId | undefined
  /** The partner whose confirmed records are all here. A start forgets that, except for the holder (rule 2). */
  #inSyncWith: PeerId | undefined
  /** The partner's latest run. */
  #met: (Greeting & { hasSurrendered?: true }) | undefined
  /** Tells this run of the peer from all its other runs. */
  #run: string | undefined
  #syncing: Promise<void> | undefined
  #taking: Promise<void> | undefined
  #looking: Timer | undefined
  #isStopping = false
  /** Whether the partner may still have to fetch from this peer. */
  #isNeeded = true

  constructor(options: PairOptions) {
    this.#options = options
    const stored = options.state.getSync(aloneKey)
    this.#setAlone(stored && (Buffer.from(stored).toString() as PeerId))
    this.#inSyncWith = this.#aloneWithout
    options.calls.serve(meetCalls, (its) => this.#onMeet(its))
    options.calls.serve(surrenderCalls, (run) => this.#onSurrender(run))
    options.calls.serve(syncedCalls, (run) => {
      if (run === this.#met?.run) this.#isNeeded = false
      return null
    })
  }

  /** The other member, if the cluster has exactly two members with disks, and this peer is one of them. */
  get partner(): PeerId | undefined {
    const { me, pair } = this.#options.members
    return pair?.includes(me) ? pair.find((peer) => peer !== me) : undefined
  }

  get isInSync(): boolean {
    return this.#inSyncWith !== undefined
  }

  /** Whether both data directories are on one file system of one machine. */
  get isOnOneDisk(): boolean {
    const { locks } = this.#options.members
    const met = this.#met
    if (met === undefined || met.peer !== this.partner) return false
    return locks.stateOf(met.peer) !== 'unknown' && met.device === locks.device
  }

  /** Call this when a member, a link, a lock or the setting `neverAlone` has changed. */
  readonly look = (): void => {
    const { members, clock, isNeverAlone, isLinked } = this.#options
    const { partner } = this
    if (this.#isStopping) return
    if (this.#inSyncWith !== partner) this.#inSyncWith = undefined
    if (this.#aloneWithout !== undefined && (this.#aloneWithout !== partner || isNeverAlone()))
      clock.tasks.run('give up going on alone', this.#endRight(), diskErrors)
    if (partner === undefined) return
    if (this.isInSync) this.#takeIfDown()
    // A command that borrows a member's directory takes no part, because it stops in a moment.
    else if (isLinked(partner) && [members.me, partner].every((peer) => members.cardOf(peer)?.role === 'peer'))
      this.#syncing ??= this.#sync(partner)
        .catch(clock.tasks.reporting('catch up with the other member', operatingErrors))
        .finally(() => {
          this.#syncing = undefined
          this.#lookAgain()
        })
  }

  /** Call this before other modules close, because a partner that has not caught up fetches from them. */
  async closeIfNeeded(): Promise<void> {
    const { members, clock, firstFetch } = this.#options
    if (!this.#isNeeded || !members.entries.has(members.me)) return
    const fetching = firstFetch()
    if (fetching !== undefined) await waitAtMost(clock, limits.closingHandOverMs, fetching)
    await this.close()
  }

  /** Gives the right to the partner, unless this peer holds it (rule 4). */
  async close(): Promise<void> {
    const { calls, clock, isLinked } = this.#options
    const { partner } = this
    if (this.#isStopping) return
    this.#isStopping = true
    this.#looking?.cancel()
    await this.#writes.idle
    if (partner === undefined || this.#aloneWithout !== undefined || !isLinked(partner)) return
    const { run } = this.#greeting()
    await within(clock, limits.closingHandOverMs, (signal) => calls.call(partner, surrenderCalls, run, signal))
  }

  #greeting(): Greeting {
    const { members, presence, random } = this.#options
    this.#run ??= Buffer.from(random.bytes(16)).toString('hex')
    return { peer: members.me, run: this.#run, lock: presence.self().lock, device: members.locks.device }
  }

  async #sync(partner: PeerId): Promise<void> {
    const { calls, clock, fetchAll } = this.#options
    const meet = (signal: AbortSignal) => calls.call(partner, meetCalls, this.#greeting(), signal)
    const its = await within(clock, limits.dialTimeoutMs, meet)
    if (!its) return
    this.#note(its)
    if (!(await fetchAll(partner)) || this.partner !== partner) return
    this.#inSyncWith = partner
    this.look()
    const { run } = this.#greeting()
    const telling = within(clock, limits.dialTimeoutMs, (signal) => calls.call(partner, syncedCalls, run, signal))
    clock.tasks.run('tell the other member of the sync', telling, operatingErrors)
  }

  /** From the answer on, this peer confirms nothing that the partner lacks (rule 1). */
  async #onMeet(its: Greeting): Promise<Greeting | null> {
    if (its.peer !== this.partner) return null
    this.#note(its)
    this.#isNeeded = true
    await this.#endRight()
    return this.#greeting()
  }

  #note(its: Greeting): void {
    if (this.#met?.run !== its.run) this.#met = its
    this.#options.members.locks.watch(its)
  }

  async #onSurrender(run: string): Promise<boolean> {
    // The partner stays until this answer, so that a peer which has just started can finish catching up.
    await this.#syncing
    this.look()
    await this.#syncing
    if (this.#met?.run !== run) return false
    this.#met.hasSurrendered = true
    this.look()
    await this.#taking
    return true
  }

  /** Silence proves nothing, because the partner may be running, and take this peer for dead (rule 3). */
  #takeIfDown(): void {
    const { members, state, clock, isNeverAlone } = this.#options
    const met = this.#met
    if (met === undefined || met.peer !== this.#inSyncWith || this.#aloneWithout !== undefined || isNeverAlone()) return
    if (!met.hasSurrendered && members.locks.stateOf(met.peer, met.lock) !== 'free') return
    const take = async (): Promise<void> => {
      await state.put(aloneKey, Buffer.from(met.peer), synced)
      if (this.#met === met) this.#setAlone(met.peer)
    }
    this.#taking ??= this.#writes
      .run(take)
      .catch(clock.tasks.reporting('go on alone', diskErrors))
      .finally(() => {
        this.#taking = undefined
        this.#lookAgain()
      })
  }

  #endRight(): Promise<void> {
    this.#setAlone(undefined)
    const { state } = this.#options
    return this.#writes.run(async () => {
      if (state.getSync(aloneKey) !== undefined) await state.del(aloneKey, synced)
    })
  }

  #setAlone(partner: PeerId | undefined): void {
    if (partner === this.#aloneWithout) return
    this.#aloneWithout = partner
    this.#options.presence.setAlone(partner !== undefined)
    this.#options.members.onChange()
  }

  #lookAgain(): void {
    this.#looking?.cancel()
    if (!this.#isStopping) this.#looking = this.#options.clock.after(limits.barrierRetryMs, this.look)
  }
}
