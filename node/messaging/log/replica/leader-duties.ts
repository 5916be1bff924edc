/** Decides when a leader steps down, changes the voters, or hands over to another voter. */

import { limits } from '../../../base/limits.ts'
import type { Campaign } from '../consensus/campaign.ts'
import { isMajority } from '../consensus/majority.ts'
import type { Opening } from '../consensus/opening.ts'
import { Reach } from '../consensus/reach.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import { RecordSources } from '../consensus/sources.ts'
import type { Lead } from './lead.ts'
import type { PartitionOptions } from './options.ts'
import type { Partition } from './partition.ts'

interface DutiesParts extends PartitionOptions {
  readonly partition: Partition
  readonly campaign: Campaign
  stepDown(): void
}

export class LeaderDuties {
  readonly #options: DutiesParts
  readonly #campaign: Campaign
  readonly #partition: Partition
  readonly sources = new RecordSources()
  readonly #reach: Reach
  leadSince = 0
  #invitedAt = Number.NEGATIVE_INFINITY

  constructor(options: DutiesParts) {
    this.#options = options
    this.#campaign = options.campaign
    this.#partition = options.partition
    this.#reach = new Reach(options)
  }

  handOver(lead: Lead): void {
    const { clock, me, isAlive, random, send } = this.#options
    const others = this.#partition.voters.filter((voter) => voter !== me && isAlive(voter) && lead.isCaughtUp(voter))
    if (others.length === 0 || clock.now() - this.#invitedAt < limits.logVoteMs) return
    this.#invitedAt = clock.now()
    send(others[Math.floor(random.float() * others.length)] as ReplicaId, {
      type: 'invite',
      term: this.#partition.term,
    })
  }

  /**
   * The leader's periodic work. It steps down if it has lost contact with a majority, changes the voters when needed,
   * and transfers leadership if another voter is better suited.
   */
  tick(lead: Lead): void {
    const { clock, me, isAlive, isLeaving, isLowOnDisk, send, ranked, desiredVoters } = this.#options
    const now = clock.now()
    const { voters, before, term } = lead.opening as Opening
    const isThere = (voter: ReplicaId) => voter === me || isAlive(voter)
    this.#partition.requestCopies()
    // A change of voters also needs a majority of the previous voters.
    const mayOpen = lead.isOpeningCommitted || before.length === 0 || isMajority(before, isThere)
    if (!mayOpen || !isMajority(voters, isThere)) {
      this.#campaign.silentSince ??= now
      if (now - this.#campaign.silentSince >= limits.logLeaseMs) this.#options.stepDown()
      return
    }
    this.#campaign.silentSince = undefined
    const desired = desiredVoters(voters)
    const isCaughtUp = (replica: ReplicaId) => replica === me || lead.isCaughtUp(replica)
    lead.standbys = voters.length === 1 ? desired.filter((each) => !voters.includes(each) && isCaughtUp(each)) : []
    lead.advanceCommit()
    if (this.#campaign.election.isCandidate && now >= this.#campaign.nextAttemptAt) {
      this.#campaign.election.giveUp()
      this.#options.stepDown()
      return
    }
    if (lead.isPaused) return
    if (this.#campaign.higherTerm > term) {
      this.#reelectSelf(lead, undefined).catch(this.#options.onFailed)
      return
    }
    const added = desired.filter((replica) => !voters.includes(replica))
    // A sole voter may need a new replica as the witness of its first batch.
    if (lead.isOpeningCommitted || voters.length === 1)
      for (const replica of added) if (!isCaughtUp(replica)) send(replica, { type: 'copy' })
    if (!lead.isOpeningCommitted) return
    const isOther = desired.length !== voters.length || added.length > 0
    const isReady = (replica: ReplicaId) => isThere(replica) && isCaughtUp(replica)
    const mayChange = isOther && desired.length % 2 === 1 && added.every(isReady) && isMajority(desired, isReady)
    if (mayChange) {
      this.#reelectSelf(lead, desired).catch(this.#options.onFailed)
      return
    }
    const staying = voters.filter((voter) => isThere(voter) && !isLeaving(voter))
    const withRoom = staying.filter((voter) => !isLowOnDisk(voter))
    const there = this.#reach.widest(withRoom.length > 0 ? withRoom : staying, voters, now)
    const preferred = there.find((voter) => this.#options.isPreferred(voter))
    const first = preferred ?? there.find((voter) => voter === this.sources.main) ?? ranked(there)[0]
    // A preferred leader that has only just returned gets a moment to settle.
    const leadMsMin = preferred === undefined ? limits.logLeadMsMin : 2 * limits.logVoteMs
    const mustGo = !there.includes(me) && now - this.#invitedAt >= limits.logVoteMs
    if (
      first !== undefined &&
      first !== me &&
      (mustGo || now - this.leadSince >= leadMsMin) &&
      isCaughtUp(first) &&
      (!there.includes(me) || this.#options.mayTransfer(preferred !== undefined))
    ) {
      this.leadSince = this.#invitedAt = now
      send(first, { type: 'invite', term })
    }
  }

  /**
   * Makes the leader run for election in the next term. There are two reasons to do so:
   * - The leader wants to change the voters, which is possible only at the start of a term (docs/internals/logs.md,
   * "Electing a leader", rule 9).
   * - A voter has moved on to a later term, and no longer acknowledges batches of the current term.
   */
  async #reelectSelf(lead: Lead, desired: readonly ReplicaId[] | undefined): Promise<void> {
    this.#campaign.desiredVoters = desired
    await lead.pause()
    await this.#partition.refresh().catch(this.#options.onFailed)
    const { held } = this.#partition.stored.chain
    if (this.#partition.leadership !== lead) return
    if (held.term !== lead.opening?.term || held.seq !== lead.length) {
      this.#options.stepDown()
      return
    }
    await this.#campaign.startElection()
  }
}
