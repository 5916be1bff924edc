/**
 * Runs the elections of one replica, including the pre-vote. This class also sends a follower's acknowledgements to its
 * leader. See docs/internals/logs.md, "Electing a leader".
 */

import { Serial } from '../../../base/async.ts'
import type { Invariants } from '../../../base/invariant.ts'
import { limits } from '../../../base/limits.ts'
import { stretchedMs } from '../../../network/host/round-trips.ts'
import type { PartitionOptions } from '../replica/options.ts'
import type { StoredChain } from '../state/stored-chain.ts'
import type { LogMessage } from '../transport/message.ts'
import { type Ballot, Election, type Mandate } from './election.ts'
import { isMajority } from './majority.ts'
import { isVoteSigned, type Opening, signVote } from './opening.ts'
import { beginning, isLater, latest, type Position } from './position.ts'
import type { ReplicaId } from './replica-id.ts'

/** The election state that a replica persists. The replica writes it to disk before it sends a vote. */
export interface Promised extends Ballot {
  /** When this state was saved, the replica had the log on disk at least up to this position. */
  readonly held: Position
  /** True if this replica was the only voter in the term `held.term`. */
  readonly isAlone: boolean
  readonly isUnsure: boolean
}

/** The operations that `Campaign` needs from its `Partition`. */
export interface Replica {
  readonly invariants: Invariants
  stored(): StoredChain
  isLeading(): boolean
  isClosed(): boolean
  /** Returns the voters of the newest term in this replica's log, together with the previous set of voters. */
  electors(): ReplicaId[]
  isFollowing(opening: Opening): boolean
  /** Makes this replica the leader of its current term, and starts the feed for that term. */
  begin(opening: Omit<Opening, 'term' | 'leader'>): void
  stepDown(): void
  /** Called on the leader when the leader itself has the log on disk up to the position `held`. */
  onHeld(held: Position): void
}

/**
 * A forced recovery raises the term to the next multiple of this number. The unreachable voters may have raised the
 * term too, by electing leaders among themselves. The large jump puts the new term above any term that they can have
 * reached.
 */
export const termsPerRecovery = 1_000_000

export class Campaign {
  readonly #options: PartitionOptions
  readonly #replica: Replica
  readonly election: Election
  /** The election state that was last written to disk. */
  #saved: Promised
  readonly saves = new Serial()
  /**
   * True if this replica may have lost batches that it had acknowledged. See election rule 10 in
   * docs/internals/logs.md.
   */
  isUnsure: boolean
  awaitsCopies = false
  /**
   * The time at which this replica lost contact with the leader. On the leader itself, the time at which it lost
   * contact with a majority of the voters.
   */
  silentSince: number | undefined
  #preVote: { term: number; granted: Set<ReplicaId>; askedAt: number } | undefined
  #asked = new Set<ReplicaId>()
  nextAttemptAt = 0
  /**
   * The number of election attempts since this replica last had a leader. The election timeout grows with this number.
   */
  #tries = 0
  /**
   * The voters that the leader wants to switch to. A leader changes the set of voters by running for re-election. This
   * field is set only during such an election.
   */
  desiredVoters: readonly ReplicaId[] | undefined
  /**
   * The highest current term that any other voter has reported. The voter that reported this term no longer
   * acknowledges batches of earlier terms.
   */
  higherTerm = 0
  /** When this replica first heard of a forced recovery whose feed it lacks. */
  #unseenRecovery: { epoch: number; since: number } | undefined

  constructor(options: PartitionOptions, replica: Replica) {
    this.#options = options
    this.#replica = replica
    this.election = new Election(options.me, options.promised)
    this.#saved = options.promised
    this.isUnsure = options.promised.isUnsure
  }

  /**
   * Sets `isUnsure` if this replica may have lost data. Call this after reading the log from disk.
   *
   * If the result is true, the caller must immediately write `isUnsure` to disk by calling `savePromise`. Otherwise a
   * restart would lose the flag, because the damage can be detected only once.
   */
  noteDamage(): boolean {
    if (this.#options.isCut || isLater(this.#saved.held, this.#replica.stored().chain.held)) this.isUnsure = true
    return this.isUnsure && !this.#saved.isUnsure
  }

  /**
   * Opens the first feed. This replica is the only previous voter, so the feed can list its voters like any change of
   * voters (rule 9).
   */
  async #create(): Promise<void> {
    const { me, foundingVoters } = this.#options
    const { term } = this.election.startElection()
    await this.#saveCandidacy()
    if (this.election.ballot.term !== term) return
    this.#replica.begin({
      after: beginning,
      continues: undefined,
      offset: 0,
      voters: foundingVoters(),
      before: [me],
      votes: [],
    })
  }

  /**
   * Performs a forced recovery. This replica becomes the leader without an election, and continues its own log as the
   * only voter. See election rule 11 in docs/internals/logs.md.
   */
  async recover(skippedEpochs: number): Promise<void> {
    const { me } = this.#options
    if (this.election.isCandidate && this.election.ballot.term % termsPerRecovery === 0) return
    this.#replica.stepDown()
    const newest = Math.max(this.election.ballot.term, this.#replica.stored().chain.newest?.term ?? 0)
    const term = (Math.floor(newest / termsPerRecovery) + 1 + skippedEpochs) * termsPerRecovery
    this.election.follow(term - 1)
    this.election.startElection()
    this.isUnsure = false
    this.nextAttemptAt = this.#options.clock.now() + limits.confirmTimeoutMs
    await this.#saveCandidacy()
    if (this.#replica.isClosed() || this.election.ballot.term !== term) return
    const { chain } = this.#replica.stored()
    const place = { after: chain.held, continues: chain.feed(chain.held.term), offset: chain.endOf(chain.held) }
    this.#replica.begin({ ...place, voters: [me], before: [me], votes: [], isRecovery: true })
  }

  /**
   * Sends the leader an acknowledgement, which says how much of the log this replica has on disk. Sends no
   * acknowledgement if the replica has already moved on to a later term. See election rule 5 in
   * docs/internals/logs.md.
   */
  reportHeld(): void {
    const { me, send } = this.#options
    const { chain } = this.#replica.stored()
    const { held } = chain
    const leader = chain.opening(held.term)?.leader
    const { ballot } = this.election
    if (leader === undefined) return
    const { invariants } = this.#replica
    if (invariants.isBroken) {
      // Report an empty copy, so that the leader does not wait for this replica as its standby.
      if (leader !== me) send(leader, { type: 'held', held: { term: held.term, seq: 0 }, isUnsure: false })
      return
    }
    if (held.term < ballot.term) {
      if (!this.election.isCandidate && leader !== me) send(leader, { type: 'ahead', term: ballot.term })
      return
    }
    // Before this replica acknowledges a batch, it adopts the batch's term and gives up any candidacy of its own. See
    // election rules 3 and 5 in docs/internals/logs.md.
    if (held.term > ballot.term || this.election.isCandidate) this.election.follow(held.term)
    if (this.#saved.term < held.term || this.#saved.held.term < held.term) {
      void this.savePromise().then(
        () => this.reportHeld(),
        (error) => this.#options.onFailed(error),
      )
      return
    }
    const isPromised = held.term === this.#saved.term && held.term === this.election.ballot.term
    if (!invariants.check(isPromised, 'election 5: a replica acknowledges only its promised term')) return
    if (leader !== me) send(leader, { type: 'held', held, isUnsure: this.isUnsure })
    else this.#replica.onHeld(held)
  }

  /**
   * The position of a batch that a candidate needs before it may count this replica's vote. This replica needs the
   * batch even to count its own vote. The batch is the opening of the newest term in which this replica has sent an
   * acknowledgement.
   *
   * The opening matters because it lists the voters. If disk damage destroyed the opening here, this replica could
   * otherwise help an outdated set of voters to elect a second leader. See election rule 10 in
   * docs/internals/logs.md.
   */
  get #requiredOpening(): Position {
    const { held, isAlone } = this.#saved
    return held.term === 0 || isAlone ? beginning : { term: held.term, seq: 1 }
  }

  /** Writes the current term and vote to disk, and resolves when they are durable. */
  savePromise(): Promise<void> {
    const save = async () => {
      const { chain } = this.#replica.stored()
      const { held, isAlone } =
        chain.held.term < this.#saved.held.term
          ? this.#saved
          : { held: chain.held, isAlone: this.#replica.electors().length <= 1 }
      const promised = { ...this.election.ballot, held, isAlone, isUnsure: this.isUnsure }
      const { term, candidate = promised.candidate } = this.#saved
      const isKept = promised.term > term || (promised.term === term && promised.candidate === candidate)
      if (!this.#replica.invariants.check(isKept, 'election 2: a replica votes once per term')) return
      await this.#options.save(promised)
      this.#saved = promised
    }
    return this.saves.run(save)
  }

  /**
   * Saves this replica's vote for itself. If the write fails, abandons the candidacy so that it can be retried later.
   */
  async #saveCandidacy(): Promise<void> {
    try {
      await this.savePromise()
    } catch (error) {
      this.election.giveUp()
      this.nextAttemptAt = Math.max(this.nextAttemptAt, this.#options.clock.now() + limits.logVoteMs)
      throw error
    }
  }

  async onVoteRequest(from: ReplicaId, claim: LogMessage & { type: 'claim' }): Promise<void> {
    const { term, isPreVote } = claim
    const { topic, me, key, send, ranked, clock } = this.#options
    const { newest } = this.#replica.stored().chain
    const { ballot } = this.election
    if (!this.election.mayVote(from, term)) {
      send(from, { type: 'ahead', term: ballot.term })
      return
    }
    // Ignore a pre-vote request if a replica other than the sender is the active leader. This check avoids needless
    // elections, but is not needed for safety. Real vote requests are not checked, because they normally follow a
    // successful pre-vote.
    const leader = this.#replica.isLeading()
      ? me
      : newest !== undefined && this.#replica.isFollowing(newest)
        ? newest.leader
        : undefined
    if (isPreVote && leader !== undefined && leader !== from) return
    const now = clock.now()
    // If two replicas run a pre-vote at the same time, only the higher-ranked replica continues. Otherwise they would
    // split the votes.
    const preVote = isPreVote ? this.#preVote : undefined
    if (
      preVote !== undefined &&
      now - preVote.askedAt < this.#roundMs(limits.logVoteMs) &&
      ranked([me, from])[0] === me
    ) {
      // Ask the other candidate for its pre-vote again. It may have ignored our first request while it still followed
      // the old leader.
      this.#requestPreVote(from, preVote.term)
      return
    }
    // Give the candidate time to win before this replica starts another pre-vote of its own.
    this.#preVote = undefined
    this.nextAttemptAt = Math.max(this.nextAttemptAt, now + this.#electionTimeoutMs())
    if (!isPreVote) {
      this.election.vote(from, term)
      // After voting in a new term, this replica must stop leading any earlier term. See election rule 2 in
      // docs/internals/logs.md.
      this.#replica.stepDown()
      try {
        await this.savePromise()
      } catch (error) {
        this.#options.onFailed(error)
        return
      }
      if (this.election.ballot.term !== term || !this.#checkVote(from)) return
    }
    const held = latest(this.#requiredOpening, this.#replica.stored().chain.held)
    const signature = isPreVote ? new Uint8Array(0) : signVote(key, topic, term, from, me)
    send(from, { type: 'vote', term, isPreVote, held, isUnsure: this.isUnsure, signature })
  }

  /**
   * Called when another replica has promised a later term. If that term follows a forced recovery, its feed is fetched
   * first. Otherwise the old voters could elect a leader above the recovery, and discard its records unnoticed.
   */
  onAhead(term: number): void {
    const { clock, fetch } = this.#options
    const epoch = Math.floor(term / termsPerRecovery)
    if (epoch * termsPerRecovery > (this.#replica.stored().chain.newest?.term ?? 0)) {
      if (this.#unseenRecovery?.epoch !== epoch) this.#unseenRecovery = { epoch, since: clock.now() }
      fetch()
      // The recovery may have failed before it wrote its feed.
      if (clock.now() - this.#unseenRecovery.since < 4 * limits.logLeaseMs) return
    }
    this.higherTerm = Math.max(this.higherTerm, term)
  }

  onVote(from: ReplicaId, vote: LogMessage & { type: 'vote' }): void {
    const { topic, me, fetch } = this.#options
    const { term, held, isPreVote, isUnsure, signature } = vote
    if (isPreVote) {
      if (this.#preVote?.term !== term) return
      this.#preVote.granted.add(from)
      this.#startElectionIfPreVoteWon()
      return
    }
    if (!isVoteSigned(topic, term, me, { voter: from, signature })) return
    this.election.onVote({ voter: from, term, held, isUnsure, signature })
    this.openFeed()
    // If the voter has batches that we lack, fetch them, because we may not count its vote until we have them. See
    // election rule 3 in docs/internals/logs.md.
    if (this.election.isCandidate && isLater(held, this.#replica.stored().chain.held)) fetch()
  }

  /**
   * Called when the leader confirms that this replica has caught up. Clears `isUnsure`, so that the replica's vote
   * counts normally again. See election rule 10 in docs/internals/logs.md.
   */
  onCaughtUp(held: Position): void {
    if (!this.isUnsure || this.election.ballot.term !== held.term || !this.#replica.stored().chain.has(held)) return
    this.isUnsure = false
    void this.savePromise().catch((error) => this.#options.onFailed(error))
  }

  /**
   * Starts a pre-vote if the leader is unreachable. A new log has no leader yet, so the replica that created the log
   * starts the first term instead.
   */
  tickAsFollower(): void {
    const { clock, me, creator, ranked } = this.#options
    const now = clock.now()
    const { newest } = this.#replica.stored().chain
    const isNew = newest === undefined && this.#saved.held.term === 0
    if (isNew && me === creator && !this.election.isCandidate && now >= this.nextAttemptAt)
      void this.#create().catch((error) => this.#options.onFailed(error))
    const electors = this.#replica.electors()
    if (newest === undefined || !electors.includes(me) || (this.awaitsCopies && electors.length === 1)) return
    if (this.#replica.isFollowing(newest)) {
      this.#tries = 0
      this.silentSince = undefined
      this.#preVote = undefined
      if (!this.election.isCandidate || now < this.nextAttemptAt) return
      this.election.giveUp()
      this.reportHeld()
      return
    }
    this.silentSince ??= now
    const waitMs = ranked(electors).indexOf(me) * limits.logTickMs
    if (now - this.silentSince < waitMs || now < this.nextAttemptAt) return
    this.nextAttemptAt = now + this.#electionTimeoutMs()
    this.#tries++
    this.election.giveUp()
    // Run a pre-vote first, so that a replica that returns from a network partition does not disrupt a healthy leader.
    const term = Math.max(this.election.ballot.term, this.higherTerm) + 1
    this.#preVote = { term, granted: new Set([me]), askedAt: now }
    for (const voter of electors) {
      if (voter === me) continue
      // A voter of a new partition may have no replica yet, and cannot vote without a replica.
      if (this.#tries > 1) this.#options.send(voter, { type: 'copy' })
      this.#requestPreVote(voter, term)
    }
    this.#startElectionIfPreVoteWon()
  }

  #requestPreVote(voter: ReplicaId, term: number): void {
    this.#options.send(voter, { type: 'claim', term, isPreVote: true })
  }

  /**
   * Returns a randomised election timeout. The timeout grows with each attempt, because busy peers can be slow to
   * respond.
   */
  #electionTimeoutMs(): number {
    return this.#roundMs(limits.logVoteMs * 2 ** Math.min(this.#tries, 3)) * (1 + this.#options.random.float())
  }

  /** Returns the time that one round of an election may take. */
  #roundMs(minimumMs: number): number {
    return stretchedMs(minimumMs, limits.logVoteTrips, this.#options.roundTripMs(this.#replica.electors()))
  }

  #startElectionIfPreVoteWon(): void {
    const { chain } = this.#replica.stored()
    const preVote = this.#preVote
    const voters = chain.opening(chain.held.term)?.voters
    if (preVote === undefined || voters === undefined) return
    if (!isMajority(voters, (voter) => preVote.granted.has(voter))) return
    this.#preVote = undefined
    this.startElection().catch((error) => this.#options.onFailed(error))
  }

  /** Becomes a candidate for the next term, votes for itself and requests the other votes. */
  async startElection(): Promise<void> {
    const { topic, me, key, clock } = this.#options
    this.nextAttemptAt = clock.now() + this.#electionTimeoutMs()
    if (this.higherTerm > this.election.ballot.term) this.election.follow(this.higherTerm)
    const { term } = this.election.startElection()
    this.#asked = new Set([me])
    try {
      await this.#saveCandidacy()
    } catch (error) {
      this.#options.onFailed(error)
      return
    }
    if (!this.election.isCandidate || this.election.ballot.term !== term) return
    const held = latest(this.#requiredOpening, this.#replica.stored().chain.held)
    const signature = signVote(key, topic, term, me, me)
    this.election.onVote({ voter: me, term, held, isUnsure: this.isUnsure, signature })
    this.#requestVotes()
    this.openFeed()
  }

  #requestVotes(): void {
    const { term } = this.election.ballot
    for (const voter of this.#replica.electors()) {
      if (this.#asked.has(voter)) continue
      this.#asked.add(voter)
      this.#options.send(voter, { type: 'claim', term, isPreVote: false })
    }
  }

  /**
   * Makes this replica the leader if it has won a majority of the votes. A vote counts only when this replica has every
   * batch that the voter has.
   */
  openFeed(): void {
    // A candidate that led before its own vote is on disk could crash, and then win the same term again (rule 2).
    if (!this.election.isCandidate || this.#saved.term < this.election.ballot.term) return
    const { chain } = this.#replica.stored()
    const { held } = chain
    const opening = chain.opening(held.term)
    if (opening === undefined) return
    if (isLater(this.#requiredOpening, held)) {
      this.#options.fetch()
      return
    }
    // The batches that we fetched during the election may name additional voters. Request their votes too.
    this.#requestVotes()
    const isOpeningCommitted = !isLater({ term: held.term, seq: 1 }, chain.committed)
    const mandate = this.election.mandate(held, opening, isOpeningCommitted, this.desiredVoters)
    if (mandate === undefined) return
    if (!this.#checkMandate(mandate, opening, isOpeningCommitted)) return
    this.#replica.begin({ ...mandate, after: held, continues: chain.feed(held.term), offset: chain.endOf(held) })
  }

  #checkVote(candidate: ReplicaId): boolean {
    const { invariants } = this.#replica
    const isSaved = this.#saved.term === this.election.ballot.term && this.#saved.candidate === candidate
    return !invariants.isBroken && invariants.check(isSaved, 'election 2: a vote is on disk before it counts')
  }

  #checkMandate({ votes }: Mandate, { voters, before }: Opening, isOpeningCommitted: boolean): boolean {
    const { invariants } = this.#replica
    const { held } = this.#replica.stored().chain
    const counted = new Map(votes.map(({ voter }) => [voter, this.election.voteOf(voter)]))
    const hasVoted = (voter: ReplicaId) => counted.has(voter)
    const isCaughtUp = counted.values().every((vote) => vote !== undefined && !isLater(vote.held, held))
    const isSure = voters.every(hasVoted) || isMajority(voters, (voter) => counted.get(voter)?.isUnsure === false)
    return (
      invariants.check(isCaughtUp, 'election 3: the winner holds what its voters hold') &&
      invariants.check(isOpeningCommitted || isMajority(before, hasVoted), 'election 9: the old voters elect too') &&
      invariants.check(isSure, 'election 10: the winner has a sure majority, or all votes')
    )
  }

  /** Asserts that this replica may start its current term with this opening. */
  checkOpening({ after, votes, isRecovery }: Omit<Opening, 'term' | 'leader'>): boolean {
    const { me, creator } = this.#options
    const { invariants } = this.#replica
    const isFounding = me === creator && after.term === 0 && votes.length === 0
    const keepsAll = isFounding || !isLater(this.#replica.stored().chain.held, after)
    const isEntitled = isRecovery ? this.election.ballot.term % termsPerRecovery === 0 : isFounding || votes.length > 0
    return (
      this.#checkVote(me) &&
      invariants.check(keepsAll, 'election 4: the winner keeps everything that it holds') &&
      invariants.check(isEntitled, 'election 11: only a founder or a recovery skips the election')
    )
  }

  onElected(): void {
    this.election.giveUp()
    this.#tries = 0
    this.desiredVoters = undefined
  }
}
