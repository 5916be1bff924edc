/**
 * Holds the election state of one replica: its own vote, and the votes that it collects as a candidate. This file does
 * no I/O. `campaign.ts` writes the ballot to disk before it sends a vote. See docs/internals/logs.md, "Electing a
 * leader".
 */
import { isMajority } from './majority.ts'
import type { Opening, SignedVote } from './opening.ts'
import { isLater, type Position } from './position.ts'
import type { ReplicaId } from './replica-id.ts'

/**
 * The highest term that a replica has agreed to follow, and its vote in that term (Raft's currentTerm and votedFor).
 */
export interface Ballot {
  readonly term: number
  readonly candidate: ReplicaId | undefined
}

export interface Vote extends SignedVote {
  readonly term: number
  /** The voter has the log on disk up to this position. */
  readonly held: Position
  /** True if the voter's log was damaged. The voter may then have acknowledged batches beyond `held`, and lost them. */
  readonly isUnsure: boolean
}

export interface Mandate {
  readonly voters: readonly ReplicaId[]
  readonly before: readonly ReplicaId[]
  readonly votes: readonly SignedVote[]
}

export class Election {
  readonly #me: ReplicaId
  #ballot: Ballot
  #votes: Map<ReplicaId, Vote> | undefined

  constructor(me: ReplicaId, ballot: Ballot) {
    this.#me = me
    this.#ballot = ballot
  }

  get ballot(): Ballot {
    return this.#ballot
  }

  get isCandidate(): boolean {
    return this.#votes !== undefined
  }

  /** Becomes a candidate for the next term. The candidate's own vote arrives through `onVote`, like any other vote. */
  startElection(): Ballot {
    this.#ballot = { term: this.#ballot.term + 1, candidate: this.#me }
    this.#votes = new Map()
    return this.#ballot
  }

  /** Stops being a candidate, for example because too few votes arrived in time. */
  giveUp(): void {
    this.#votes = undefined
  }

  /**
   * Whether this replica may vote for the candidate. A replica votes for only one candidate per term, and never votes
   * in a term below its current term. It may repeat a vote that it has already given. See election rule 2 in
   * docs/internals/logs.md.
   */
  mayVote(candidate: ReplicaId, term: number): boolean {
    return term > this.#ballot.term || (term === this.#ballot.term && candidate === this.#ballot.candidate)
  }

  vote(candidate: ReplicaId, term: number): Ballot {
    if (term > this.#ballot.term) this.follow(term, candidate)
    return this.#ballot
  }

  /**
   * Adopts `term` as the current term, and ends this replica's own candidacy. From then on, the replica acknowledges no
   * batches of earlier terms. See election rules 3 and 5 in docs/internals/logs.md.
   */
  follow(term: number, candidate?: ReplicaId): Ballot {
    if (term > this.#ballot.term) this.#ballot = { term, candidate }
    this.#votes = undefined
    return this.#ballot
  }

  voteOf(voter: ReplicaId): Vote | undefined {
    return this.#votes?.get(voter)
  }

  onVote(vote: Vote): void {
    if (vote.term === this.#ballot.term) this.#votes?.set(vote.voter, vote)
  }

  /**
   * Returns undefined unless this candidate has won. Otherwise returns the voters and the signed votes, which the
   * winner writes into its first batch. The parameters are:
   * - `held`: the position at which the candidate's log ends.
   * - `voters`, `before`: the current and the previous voters, from the opening of the last term in that log.
   * - `isOpeningCommitted`: whether that opening is committed.
   * - `desiredVoters`: the new voters. Given only if a leader is running for re-election in order to change the voters.
   */
  mandate(
    held: Position,
    { voters, before }: Opening,
    isOpeningCommitted: boolean,
    desiredVoters?: readonly ReplicaId[],
  ): Mandate | undefined {
    const counted = [...(this.#votes?.values() ?? [])].filter((vote) => !isLater(vote.held, held))
    const votes = new Map(counted.map((vote) => [vote.voter, vote]))
    // The candidate needs either a majority or a unanimous vote. A replica that may have lost data (`isUnsure`) counts
    // only towards a unanimous vote. See election rule 10 in docs/internals/logs.md.
    const has = (list: readonly ReplicaId[]) =>
      isMajority(list, (voter) => votes.get(voter)?.isUnsure === false) || list.every((voter) => votes.has(voter))
    if (!has(voters)) return undefined
    const signed = counted.map(({ voter, signature }) => ({ voter, signature }))
    if (isOpeningCommitted) return { voters: desiredVoters ?? voters, before: voters, votes: signed }
    // We do not know whether the last change of voters is committed. The candidate therefore needs a majority of the
    // old voters as well, and lists both sets again in its own first batch. See election rule 9 in
    // docs/internals/logs.md.
    return has(before) ? { voters, before, votes: signed } : undefined
  }
}
