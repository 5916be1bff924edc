/**
 * This peer's role in the council. It answers requests as an arbiter, announces new councils to directly connected
 * peers, and replaces the council when members join or leave. A cluster that has never had a claim has no council, and
 * this class then does no work.
 */

import { closedError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random, Timer } from '../../base/ports.ts'
import { diskErrors, operatingErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import type { Link } from '../../network/host/link.ts'
import { type RoundTrips, stretchedMs } from '../../network/host/round-trips.ts'
import type { Calls } from '../members/calls.ts'
import type { Members } from '../members/members.ts'
import type { Seat } from '../registry/barrier.ts'
import type { Arbiter } from './arbiter.ts'
import { isMajority, topRanked } from './electorate.ts'
import { type Council, claimCalls, type Question, type Verdict } from './message.ts'
import type { Promises } from './promises.ts'
import { Rounds } from './rounds.ts'
import { Succession, type SuccessionOptions } from './succession.ts'

export interface CouncilOptions extends Pick<SuccessionOptions, 'view' | 'awaitsMember'> {
  readonly me: PeerId
  readonly members: Members
  readonly calls: Calls
  readonly clock: Clock
  readonly random: Random
  readonly roundTrips: RoundTrips
  links(): readonly Link[]
  onCouncil(): void
}

export class CouncilKeeper {
  readonly rounds: Rounds
  readonly #options: CouncilOptions
  readonly #arbiter: Arbiter
  readonly #promises: Promises
  readonly #succession: Succession
  /** Aborts when the current council is replaced or this peer closes. */
  #term = new AbortController()
  #electing: Promise<void> | undefined
  /** The number of attempts to replace the current council. */
  #tries = 0
  /** The time until which another peer's election may still be running. */
  #yieldUntil = Number.NEGATIVE_INFINITY
  /** The number of consecutive ticks in which the council has needed a successor. */
  #dueTicks = 0
  /** When the table of names reaches this size, we count again how many of its names have been released. */
  #countAt: number = limits.claimsReleasedMax
  #ticking: Timer | undefined
  #isClosed = false

  constructor(options: CouncilOptions, arbiter: Arbiter, promises: Promises) {
    this.#options = options
    this.#arbiter = arbiter
    this.#promises = promises
    const follow = (council: Council) => this.#follow(council)
    this.rounds = new Rounds({ ...options, onCouncil: follow })
    const parts = { rounds: this.rounds, invariants: arbiter.invariants }
    this.#succession = new Succession({ ...options, ...parts, newId: () => this.newId(), onElected: follow })
    options.calls.serve(claimCalls, ({ council, question }) => this.#answer(council, question))
    if (this.council.epoch > 0) this.#beginTicking()
  }

  get council(): Council {
    return this.#arbiter.council
  }

  get hasTable(): boolean {
    return this.#arbiter.hasTable
  }

  /** Undefined unless this peer is an arbiter that may answer for its council. */
  get seat(): Seat | undefined {
    const { council, hasTable, hasSuccessor, isSealed, invariants } = this.#arbiter
    return hasTable && !hasSuccessor && !invariants.isBroken ? { council: council.id, isSealed } : undefined
  }

  /** Elects a council if there is none that can decide. Call this periodically. */
  convene(): void {
    const { random, clock } = this.#options
    // Peers that wait for a council rarely start at the same time, and start more rarely after each failure.
    if (this.isVacant && this.#electing === undefined && random.float() * (2 + Math.min(this.#tries, 10)) < 1)
      this.elect().catch(clock.tasks.reporting('elect a council', operatingErrors))
  }

  /** Aborts when the current council is replaced or this peer closes. */
  get term(): AbortSignal {
    return this.#term.signal
  }

  /** The peers that did not respond in the last election attempt. */
  get missing(): readonly string[] {
    return this.#succession.missing
  }

  /** Whether there is no council yet, or a majority of its arbiters is permanently lost. */
  get isVacant(): boolean {
    const { arbiters, inMemory } = this.council
    const able = arbiters.filter((peer) => !this.#options.members.isGone(peer, !inMemory.includes(peer)))
    return !isMajority(able.length, arbiters.length)
  }

  newId(): string {
    return Buffer.from(this.#options.random.bytes(8)).toString('hex')
  }

  /** Makes one attempt to elect the next council. Concurrent callers share the attempt. */
  elect(): Promise<void> {
    return this.#share((council, signal) => this.#succession.attempt(council, signal))
  }

  /**
   * Call this when the peer is leaving. Resolves when the council no longer needs this peer, or when `signal` aborts.
   */
  async handOver(signal: AbortSignal): Promise<void> {
    const { me, members } = this.#options
    const isNeeded = ({ arbiters } = this.council) =>
      arbiters.includes(me) &&
      isMajority(arbiters.filter((peer) => members.cardOf(peer) !== undefined).length, arbiters.length) &&
      this.#isOutdated()
    while (!signal.aborted && !this.#isClosed && isNeeded()) {
      const { term } = this
      const stopped = new Promise((resolve) => signal.addEventListener('abort', resolve, { signal: term }))
      await Promise.race([this.#replace(), stopped])
      await this.rounds.pause(limits.claimRetryMsMin * (1 + 4 * this.#options.random.float()), [signal, term])
    }
  }

  onLink(link: Link): void {
    const { council } = this
    if (council.epoch > 0) this.#options.calls.tell(link, claimCalls, { council, question: { type: 'greet' } })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#ticking?.cancel()
    this.#term.abort()
    await this.#promises.save().catch(this.#options.clock.tasks.reporting('save the council', diskErrors))
  }

  async #answer(council: Council, question: Question): Promise<{ council: Council; verdict: Verdict }> {
    this.#follow(council)
    // Finish discovering peers before voting for the first council, because this peer may find members that the
    // proposer does not know.
    if (this.council.epoch === 0 && question.type === 'seal') await this.#options.members.triedAll()
    if (this.#isClosed) throw closedError()
    const { invariants } = this.#arbiter
    const unable = { council: this.council, verdict: { outcome: 'unable' } } as const
    if (council.id !== this.council.id || invariants.isBroken) return unable
    const verdict = this.#arbiter.answer(question)
    if (invariants.isBroken) return unable
    if (question.type === 'seal' && verdict.outcome === 'granted' && question.ballot.by !== this.#succession.ballot?.by)
      this.#yieldUntil = this.#options.clock.now() + this.attemptMs(0)
    await this.#promises.save()
    if (question.type !== 'seal' && question.type !== 'elect') return { council, verdict }
    return { council, verdict: { ...verdict, known: topRanked(this.#succession.known()) } }
  }

  #follow(council: Council): void {
    if (this.#isClosed || !this.#arbiter.follow(council)) return
    // A failed write is harmless, because connected peers announce the council again after a restart.
    this.#options.clock.tasks.run('save the council', this.#promises.save(), diskErrors)
    const ended = this.#term
    this.#term = new AbortController()
    this.#tries = this.#dueTicks = 0
    this.#yieldUntil = Number.NEGATIVE_INFINITY
    this.#countAt = this.#arbiter.size + limits.claimsReleasedMax
    ended.abort()
    this.#beginTicking()
    for (const link of this.#options.links()) this.onLink(link)
    this.#options.onCouncil()
  }

  /** The longest measured round trip to the arbiters, or to the members before the first council exists. */
  get roundTripMs(): number {
    const { arbiters } = this.council
    const peers = arbiters.length > 0 ? arbiters : this.#succession.known().map(({ peer }) => peer)
    return this.#options.roundTrips.longestMs(peers)
  }

  /** Returns the timeout of an attempt. It doubles with each attempt, because busy peers can be slow to respond. */
  attemptMs(tries: number): number {
    const ms = Math.min(limits.claimAttemptMsMax, limits.claimAttemptMsMin * 2 ** tries)
    return stretchedMs(ms, limits.claimAttemptTrips, this.roundTripMs)
  }

  #share(act: (council: Council, signal: AbortSignal) => Promise<void>): Promise<void> {
    this.#electing ??= this.#attempt(act).finally(() => {
      this.#electing = undefined
    })
    return this.#electing
  }

  /** Lets another peer's election end first. Over slow links, the peers would otherwise outbid each other for ever. */
  async #attempt(act: (council: Council, signal: AbortSignal) => Promise<void>): Promise<void> {
    const [{ term }, { clock, random }] = [this, this.#options]
    const waitMs = Math.min(this.#yieldUntil - clock.now(), this.attemptMs(0))
    if (waitMs > 0) await this.rounds.pause(waitMs * (1 + random.float() / 2), [term])
    if (term.aborted) return
    await this.rounds.within(this.attemptMs(this.#tries++), [term], (signal) => act(this.council, signal))
  }

  /** Elects the next council, but only if enough peers respond for the election to be likely to succeed. */
  #replace(): Promise<void> {
    return this.#share(async (council, signal) => {
      if (await this.#succession.isFeasible(council, signal)) await this.#succession.attempt(council, signal)
    })
  }

  #isOutdated(): boolean {
    const { arbiters } = this.council
    const desired = this.#succession.desiredArbiters(this.council)
    return desired.length !== arbiters.length || desired.some((peer) => !arbiters.includes(peer))
  }

  #hasManyReleased(): boolean {
    const { size } = this.#arbiter
    if (size < this.#countAt) return false
    const released = this.#arbiter.countReleased()
    this.#countAt = Math.min(limits.claimsMax, size + limits.claimsReleasedMax - released)
    return released >= limits.claimsReleasedMax
  }

  #beginTicking(): void {
    this.#ticking ??= this.#options.clock.every(limits.claimTickMs, () => this.#tick())
  }

  #tick(): void {
    const { me, members, random } = this.#options
    const arbiter = this.#arbiter
    arbiter.elapse(limits.claimTickMs)
    // A third member ends the pair, and the partner then counts again.
    if (members.aloneMember === me) this.convene()
    const seat = this.council.arbiters.indexOf(me)
    if (seat < 0 || this.#electing !== undefined) return
    const isDue = !arbiter.hasTable || arbiter.isSealed || this.#isOutdated() || this.#hasManyReleased()
    this.#dueTicks = isDue ? this.#dueTicks + 1 : 0
    // An arbiter waits longer the later it stands in the list of arbiters, so that two arbiters rarely start an
    // election at the same time.
    if (this.#dueTicks <= seat + Math.min(this.#tries, 10) * random.float() * 2) return
    this.#dueTicks = 0
    this.#replace().catch(this.#options.clock.tasks.reporting('replace the council', operatingErrors))
  }
}
