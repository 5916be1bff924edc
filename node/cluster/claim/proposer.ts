/**
 * The Paxos proposer: changes the owner of one name with a compare-and-set on the council. Comments cite the rules in
 * docs/internals/claims.md.
 */

import { Invariants } from '../../base/invariant.ts'
import { limits } from '../../base/limits.ts'
import type { Random } from '../../base/ports.ts'
import type { Tasks } from '../../base/tasks.ts'
import { stretchedMs } from '../../network/host/round-trips.ts'
import type { CouncilKeeper } from './council.ts'
import { isMajority } from './electorate.ts'
import { type Council, type Holder, isHigher, type Ownership, type Proposal, type Question } from './message.ts'
import { hasRefusal, highestRound, type Round } from './rounds.ts'

export interface Change {
  readonly name: string
  /**
   * Returns the new holder, undefined to release the name, or `holder` to change nothing. `isExpired` says whether the
   * holder's lease has expired.
   */
  next(holder: Holder | undefined, isExpired: boolean): Holder | undefined
}

/** Each council has its own range of fencing tokens, above the ranges of all earlier councils. */
const tokensPerEpoch = 2 ** 28

export class Proposer {
  readonly #keeper: CouncilKeeper
  readonly #random: Random
  readonly #change: Change
  /** After a failed assertion, the change stays undecided. */
  readonly #invariants: Invariants
  #round = 0
  /** How far the next ballot's round is above the highest round that this proposer has seen. */
  #step = 1
  #needsElection = false
  /** The peers that did not respond in the last whole attempt. Empty if a competing proposer was faster. */
  missing: readonly string[] = []
  /** True if the council rejected the name because its table of names is full. */
  isFull = false

  constructor(keeper: CouncilKeeper, random: Random, change: Change, tasks: Tasks) {
    this.#invariants = new Invariants(tasks, `the claim of ${change.name}`)
    this.#keeper = keeper
    this.#random = random
    this.#change = change
  }

  /**
   * Retries the change until it is decided. Resolves with undefined if `signal` aborts first; the change may still take
   * effect in that case.
   */
  async run(signal: AbortSignal): Promise<Ownership | undefined> {
    const keeper = this.#keeper
    const { rounds } = keeper
    const stopped = new Promise((resolve) => signal.addEventListener('abort', resolve))
    for (let tries = 0; !signal.aborted && !keeper.term.aborted && !this.isFull; tries++) {
      const [{ council, term }, { missing }] = [keeper, this]
      if (keeper.isVacant || this.#needsElection) {
        this.#needsElection = false
        await Promise.race([keeper.elect(), stopped])
        this.missing = keeper.missing
      } else if (!this.#invariants.isBroken) {
        const ms = keeper.attemptMs(tries)
        const decided = await rounds.within(ms, [signal, term], (over) => this.#attempt(council, over))
        if (decided !== undefined) return decided
        if (signal.aborted && tries > 0) this.missing = missing
      }
      // Randomise the back-off, so that one of several competing proposers completes both phases.
      const backoffMs = Math.min(limits.claimRetryMsMax, limits.claimRetryMsMin * 2 ** tries)
      await rounds.pause(backoffMs * (0.5 + this.#random.float()), [signal, term])
      if (term.aborted) this.#needsElection = false
    }
    return undefined
  }

  async #attempt(council: Council, signal: AbortSignal): Promise<Ownership | undefined> {
    const { name, next } = this.#change
    const firstToken = council.epoch * tokensPerEpoch
    const first = this.#round === 0 ? next(undefined, false) : undefined
    if (first !== undefined && (await this.#takeUnused(council, { token: firstToken + 1, holder: first }, signal)))
      return { token: firstToken + 1, holder: first }
    this.#round += this.#step
    const ballot = { round: this.#round, by: this.#keeper.newId() }
    const prepared = await this.#ask(council, { type: 'prepare', name, ballot }, signal)
    if (prepared === undefined) return undefined
    const verdicts = [...prepared.agreed.values()]
    const best = verdicts.reduce<Proposal | undefined>(
      (best, { accepted }) => (accepted && isHigher(accepted.ballot, best?.ballot) ? accepted : best),
      undefined,
    )
    const before = best?.ownership ?? { token: 0 }
    const agreeing = verdicts.filter(({ accepted }) => accepted && best && !isHigher(best.ballot, accepted.ballot))
    const leaseMs = before.holder?.lease?.ms ?? Number.POSITIVE_INFINITY
    const isExpired = agreeing.length === verdicts.length && verdicts.every(({ silentMs = 0 }) => silentMs >= leaseMs)
    const holder = next(before.holder, isExpired)
    // If the owner is unchanged and a quorum has already accepted it, return it directly. Otherwise it must be written
    // back first (rule 2). For a proposal from round 0, the fast path, the quorum is all arbiters.
    const isFast = best?.ballot.round === 0 && best.ballot.by !== ''
    const { length } = council.arbiters
    if (holder === before.holder && (isFast ? agreeing.length === length : isMajority(agreeing.length, length))) {
      const isDecided = isMajority(agreeing.length, length)
      return this.#invariants.check(isDecided, 'claim 2: a reported owner is decided') ? before : undefined
    }
    const ownership = holder === before.holder ? before : { token: Math.max(firstToken, before.token) + 1, holder }
    return (await this.#ask(council, { type: 'accept', name, ballot, ownership }, signal)) && ownership
  }

  /**
   * The fast path (rule 3): takes a name in one round trip. This succeeds only if the name was never requested before
   * and all arbiters accept.
   */
  async #takeUnused(council: Council, ownership: Ownership, signal: AbortSignal): Promise<boolean> {
    const { rounds } = this.#keeper
    const { arbiters } = council
    const ballot = { round: 0, by: this.#keeper.newId() }
    const question: Question = { type: 'accept', name: this.#change.name, ballot, ownership }
    const fastMs = stretchedMs(limits.claimFastMs, limits.claimFastTrips, this.#keeper.roundTripMs)
    const round = await rounds.within(fastMs, [signal], (quick) =>
      rounds.run({
        signal: quick,
        ask: (peer, over) => rounds.ask(peer, council, question, over),
        next: ({ agreed, refused }) => (refused.size > 0 || agreed.size === arbiters.length ? undefined : arbiters),
      }),
    )
    this.#round = highestRound(round)
    return round.agreed.size === arbiters.length
  }

  /** Sends a request to all arbiters. Returns the responses, or undefined unless a majority granted it (rule 1). */
  async #ask(council: Council, question: Question, signal: AbortSignal): Promise<Round | undefined> {
    const keeper = this.#keeper
    const { arbiters } = council
    const isWon = ({ agreed }: Round) => isMajority(agreed.size, arbiters.length)
    const isLost = (round: Round) =>
      hasRefusal(round, 'outbid') ||
      hasRefusal(round, 'sealed') ||
      !isMajority(arbiters.length - round.refused.size, arbiters.length) ||
      keeper.isVacant
    const round = await keeper.rounds.run({
      signal,
      ask: (peer, over) => keeper.rounds.ask(peer, council, question, over),
      next: (sofar) => (isWon(sofar) || isLost(sofar) ? undefined : arbiters),
    })
    const hasMajority = isMajority(round.agreed.size, arbiters.length)
    if (isWon(round) && this.#invariants.check(hasMajority, 'claim 1: a majority grants each phase')) return round
    this.#round = Math.max(this.#round, highestRound(round))
    // Other claims raise the promised round while this proposer backs off. Without a growing step, each of its ballots
    // would already be too low when it is sent.
    if (hasRefusal(round, 'outbid')) this.#step = Math.min(limits.claimRoundStepMax, 2 * this.#step)
    this.missing = hasRefusal(round, 'outbid') ? [] : arbiters.filter((peer) => !round.agreed.has(peer))
    this.isFull = hasRefusal(round, 'full')
    // `sealed` means that a peer has begun to replace the council. That peer may have crashed, so after a few attempts
    // we complete the election ourselves.
    this.#needsElection = hasRefusal(round, 'unable') || (hasRefusal(round, 'sealed') && this.#round > 3)
    return undefined
  }
}
