/**
 * Commits delivery attempts and acknowledgements in groups with a quorum. A message is committed when a majority of the
 * voters has it on disk. See docs/internals/queues.md, "Quorum".
 */
import { isError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import type { ControlLog } from '../journal/control-log.ts'
import type { GroupMessage } from '../journal/message.ts'
import type { Roster } from './roster.ts'

export interface QuorumCommitOptions {
  me: PeerId
  leaseMs: number
  roster: Roster
  controlLog: ControlLog
  clock: Clock
}

interface PendingCommit {
  /**
   * The sequence number of the first heartbeat that we write after the message. A voter that has received this
   * heartbeat has also received the message.
   */
  beat: number
  until: number
  resolve(isCommitted: boolean): void
}

export class QuorumCommit {
  readonly #options: QuorumCommitOptions
  readonly #pending = new Set<PendingCommit>()
  #replicas: { voters: readonly PeerId[]; others: PeerId[] } = { voters: [], others: [] }

  constructor(options: QuorumCommitOptions) {
    this.#options = options
  }

  /**
   * Writes the message, and resolves with true once the message is committed. Resolves with false if our lease expires
   * first. In that case, another member may have taken over our slots without seeing the message.
   */
  async commit(message: GroupMessage): Promise<boolean> {
    const { leaseMs, controlLog, roster, clock } = this.#options
    const among = this.#otherVoters()
    const confirm = this.#majority()
    const committed = Promise.withResolvers<boolean>()
    this.#pending.add({ beat: roster.nextBeat, until: clock.now() + leaseMs, resolve: committed.resolve })
    // Only voters that are our friends can confirm this write directly. For the other voters, `update()` learns from
    // their heartbeats whether they have the message.
    controlLog.write(message, { confirm, timeoutMs: leaseMs, among }).then(
      () => committed.resolve(true),
      (error) => {
        if (!isError(error, 'ConfirmTimeout')) committed.reject(error)
      },
    )
    return (await committed.promise) && roster.isLeaseValid(clock.now())
  }

  /**
   * Writes the message. Resolves with true if a majority of the voters stores it in time. Unlike `commit`, this method
   * does not check that our lease is still valid.
   */
  async store(message: GroupMessage): Promise<boolean> {
    const { leaseMs, controlLog } = this.#options
    try {
      await controlLog.write(message, { confirm: this.#majority(), timeoutMs: leaseMs, among: this.#otherVoters() })
      return true
    } catch (error) {
      if (!isError(error, 'ConfirmTimeout')) throw error
      return false
    }
  }

  /**
   * Resolves the pending commits that have reached a majority or timed out. Call this after every heartbeat of any
   * member.
   */
  update(): void {
    const { roster, clock } = this.#options
    const heard = roster.majorityHeardBeat()
    for (const pending of this.#pending) {
      const isCommitted = heard >= pending.beat
      if (!isCommitted && clock.now() < pending.until) continue
      pending.resolve(isCommitted)
      this.#pending.delete(pending)
    }
  }

  close(): void {
    for (const { resolve } of this.#pending) resolve(false)
    this.#pending.clear()
  }

  /** Returns how many other voters must confirm a message. This member counts towards the majority if it is a voter. */
  #majority(): number {
    const { roster, me } = this.#options
    const voters = roster.voters?.peers ?? []
    return Math.floor(voters.length / 2) + (voters.includes(me) ? 0 : 1)
  }

  /**
   * Returns the voters other than this member. The method returns the same array object until the voters change. This
   * lets control messages share a batch, because the publisher batches two messages only if their voter arrays are
   * identical (`===`).
   */
  #otherVoters(): PeerId[] {
    const voters = this.#options.roster.voters?.peers ?? []
    if (this.#replicas.voters !== voters)
      this.#replicas = { voters, others: voters.filter((peer) => peer !== this.#options.me) }
    return this.#replicas.others
  }
}
