/** Applies `confirm-policy.ts` to one topic, with this peer's current view of the cluster. */
import type { PeerId, TopicName } from '../../base/types.ts'
import { isOwn, isRequestTopic, passingKindOf } from '../../base/wire/topic.ts'
import type { ConfirmOptions, CopyRules } from './confirm.ts'
import { autoNeed, disksNeeded, needsOtherZone, type Surroundings } from './confirm-policy.ts'
import type { TopicsOptions } from './topics.ts'
import type { OtherZones } from './zone-copy.ts'

export interface CopyRulesOptions extends TopicsOptions {
  mayFindPeer(): boolean
}

export class TopicCopyRules implements CopyRules, Surroundings {
  readonly #topic: TopicName
  readonly #options: CopyRulesOptions
  /** Heartbeats and requests confirm no message, so they never wait for a disk that is away. */
  readonly #hasMessages: boolean
  /** Requests and replies end with their peers, so they need no disk at all. */
  readonly #isDurable: boolean

  constructor(topic: TopicName, options: CopyRulesOptions) {
    this.#topic = topic
    this.#options = options
    this.#hasMessages = passingKindOf(topic) === undefined
    this.#isDurable = !isRequestTopic(topic)
  }

  counts(peer: PeerId): boolean {
    return !this.#isDurable || this.#options.members.disks.counts(peer)
  }

  /** Only queues, subjects and their like need a majority. A plain topic works on every side of a partition. */
  ticketFor({ confirm, among }: ConfirmOptions): number {
    const { view, isQueue } = this.#options
    const isRouted = this.#hasMessages && (isOwn(this.#topic) || isQueue(this.#topic))
    const needsView = isRouted && confirm !== 0 && among === undefined
    return needsView && !view.isFresh ? view.ticket() : 0
  }

  lackOf(holders: readonly PeerId[], wait: ConfirmOptions): string | undefined {
    const isOutdated = wait.ticket !== undefined && !this.#options.view.hasPassed(wait.ticket)
    return this.#lackOfCopies(holders, wait) ?? (isOutdated ? 'only a minority of the cluster has' : undefined)
  }

  isHopeless(): boolean {
    return this.#options.secondDisk.isHopeless
  }

  advice(): string {
    return this.#options.secondDisk.advice()
  }

  #lackOfCopies(holders: readonly PeerId[], wait: ConfirmOptions): string | undefined {
    const { members, placement, isMemory } = this.#options
    const { zoneCopy } = placement
    if (!holders.some((peer) => zoneCopy.isElsewhere(peer)) && needsOtherZone(this, wait))
      return 'no peer in another zone has'
    if (!this.#isDurable) return undefined
    const isMember = (peer: PeerId) => members.disks.isEligible(peer) || members.disks.has(peer)
    const disks = holders.filter((peer) => isMember(peer) && !members.isGone(peer))
    const needed = disksNeeded(this, wait)
    if (disks.length >= needed)
      return isMemory && this.#hasMessages && needed > 1 && zoneCopy.couldSpread(disks)
        ? 'only one zone has'
        : undefined
    if (this.#isUninformed()) return 'this peer is still joining its cluster, and too few members have'
    if (!members.disks.exist) return `only members count, and ${disks.length} of ${needed} have`
    if (needed === 1 && this.hasOwnDisk) return 'the confirmation needs a second disk, but no other peer has'
    return `only members with a data directory count, and ${disks.length} of ${needed} have`
  }

  /** Asks more peers to carry the topic, if the wait needs them. Even `confirm: 0` must not leave a record alone. */
  seek({ confirm, among, mayStayInZone }: ConfirmOptions): void {
    const { placement, secondDisk, members } = this.#options
    const least = this.#isDurable && !this.hasOwnDisk && secondDisk.isNeeded ? 2 : 1
    const isChosen = confirm !== 'auto' && confirm > 0 && among === undefined && !mayStayInZone
    const count = Math.max(least, confirm === 'auto' ? 1 : confirm)
    placement.seekCarriers(
      this.#topic,
      count,
      (isChosen && confirm > members.disks.others) || (!this.#isDurable && confirm !== 0) ? 'any' : 'replicas',
    )
  }

  autoNeed(): number {
    return autoNeed(this)
  }

  get hasOwnDisk(): boolean {
    return this.#options.secondDisk.ownDisks > 0
  }

  otherDisks(): number {
    return this.#options.members.disks.others
  }

  reachableDisks(): number {
    const { members, friendIds } = this.#options
    let count = 0
    if (!members.disks.exist) return count
    for (const _ of members.reachable()) if (++count === 2) return count
    if (count === members.disks.others || members.aloneMember !== undefined) return count
    // A friend that was taken for dead is connected again before its next card arrives.
    return count + friendIds().filter((peer) => members.cardOf(peer) === undefined && members.disks.has(peer)).length
  }

  disksMin({ isReplicated }: ConfirmOptions): number {
    if (!this.#hasMessages && !isReplicated) return 0
    return Math.max(this.#options.secondDisk.disksMin, this.#isUninformed() ? 2 : 0)
  }

  /** A new peer does not know yet how many disks its cluster has and requires. */
  #isUninformed(): boolean {
    const { exchange, isMemory, members } = this.#options
    if (!members.isAdmitted) return true
    return !exchange.wasEverLevel && ((isMemory && members.disks.exist) || exchange.isFetching)
  }

  mayFindPeer(): boolean {
    return this.#options.mayFindPeer()
  }

  hasCarrier(): boolean {
    return this.#options.placement.carriers(this.#topic).some((peer) => this.#helps(peer))
  }

  hasCandidate(): boolean {
    const { sync, presence, friendIds } = this.#options
    if ([...sync.friends(), ...friendIds()].some((peer) => presence.card(peer) === undefined)) return true
    for (const { peer, role } of presence.cards()) if (role === 'peer' && this.#helps(peer)) return true
    return false
  }

  /** Away from all disks, a record is still safer in the memory of two peers than of one. */
  #helps(peer: PeerId): boolean {
    return (this.counts(peer) || this.#options.isMemory) && !this.#options.members.isGone(peer)
  }

  otherZones(): OtherZones {
    return this.#options.placement.zoneCopy.others
  }

  hasCarrierElsewhere(): boolean {
    const { placement } = this.#options
    return placement.carriers(this.#topic).some((peer) => placement.zoneCopy.isElsewhere(peer))
  }
}
