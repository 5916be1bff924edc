/** Owns the publisher of each topic, and the publishes that wait for confirmations. */

import type { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { FeedId, PeerId, Receipt, TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import { commitsTopic, isOwn, passingKindOf } from '../../base/wire/topic.ts'
import type { Deletion } from '../../cluster/registry/topics.ts'
import { FeedWriter } from '../../storage/feed/writer.ts'
import { Confirmations, type ConfirmOptions, type CopyRule } from './confirm.ts'
import { autoNeed, needsOtherZone, type Surroundings } from './confirm-policy.ts'
import { Gathering } from './gathering.ts'
import { BatchLinger } from './linger.ts'
import { Publisher, type RecordWriter } from './publisher.ts'
import { publishStall, type Stall } from './stall-alerts.ts'
import type { OwnFeeds } from './subscription-start.ts'
import type { TopicsOptions } from './topics.ts'

/**
 * How many of our own feeds a topic remembers, so that a subscription from `latest` can recognise the feeds that began
 * while it was opening. The value is a guess.
 */
const begunMax = 1_000

interface Publishing {
  publisher: Publisher
  confirmations: Confirmations
  linger: BatchLinger | undefined
  begun: readonly FeedId[]
}

interface PublishersOptions extends TopicsOptions {
  mayFindPeer(): boolean
  onTopic(topic: TopicName): void
}

export class Publishers {
  readonly #options: PublishersOptions
  readonly #publishers = new Map<TopicName, Publishing>()
  /**
   * The publishers that are waiting for confirmations. Tracked separately, so that checks skip the many idle topics.
   */
  readonly #waiting = new Map<Confirmations, TopicName>()

  constructor(options: PublishersOptions) {
    this.#options = options
  }

  write(topic: TopicName, record: RecordInput, wait: ConfirmOptions, writer?: RecordWriter): Promise<Receipt> {
    return new Promise((resolve, reject) => {
      const onFailed = (_count: number, _bytes: number, error: unknown) => reject(error)
      const chosen = writer ?? this.of(topic).publisher
      chosen.enqueue(record, { ...wait, onDone: resolve, onFailed })
    })
  }

  ownFeeds(topic: TopicName): OwnFeeds {
    const publishing = this.#publishers.get(topic)
    return { tip: publishing?.publisher.tip, begun: publishing?.begun ?? [] }
  }

  onConfirmed(peer: PeerId, topic: TopicName, feed: FeedId, seq: number, isBusy?: boolean): void {
    const known = this.#publishers.get(topic)
    if (isBusy !== undefined && known?.publisher.tip?.feed === feed) known.linger?.onStored(peer, seq, isBusy)
    known?.confirmations.onConfirmed(peer, feed, seq)
  }

  recheck(): void {
    for (const [confirmations, topic] of this.#waiting) {
      confirmations.recheck()
      if (confirmations.wanted > 0) this.#options.placement.seekCarriers(topic, confirmations.wanted)
      if (confirmations.isReplicated || (confirmations.wanted > 0 && this.#needsDisk(topic))) this.#seekDisk(topic)
    }
  }

  *stalls(): Generator<[object, Stall]> {
    for (const [confirmations, topic] of this.#waiting)
      if (confirmations.waiting >= limits.unconfirmedBatchesMax)
        yield [confirmations, publishStall(topic, confirmations.ended)]
  }

  onDeleted({ topic, time }: Deletion, error: GrapevineError): void {
    this.#publishers.get(topic)?.confirmations.onDeleted(time, error)
  }

  all(): Publisher[] {
    return Array.from(this.#publishers.values(), ({ publisher }) => publisher)
  }

  /** Discards the idle publishers of deleted topics whose logs have been removed. */
  forgetDeleted(): void {
    const { placement, registry } = this.#options
    for (const [topic, { publisher }] of this.#publishers)
      if (placement.openedLog(topic) === undefined && publisher.isIdle && registry.isDeleted(topic))
        this.#publishers.delete(topic)
  }

  confirmNoMore(): void {
    for (const { confirmations } of this.#publishers.values()) confirmations.close()
  }

  of(topic: TopicName): Publishing {
    const known = this.#publishers.get(topic)
    if (known !== undefined) return known
    const { placement, registry, clock, random, hybrid, key, sync, meter, isMemory } = this.#options
    const onWaits = (isWaiting: boolean) => {
      if (isWaiting) this.#waiting.set(confirmations, topic)
      else this.#waiting.delete(confirmations)
    }
    const copyRules = this.#copyRules(topic)
    const confirmations = new Confirmations(clock, () => autoNeed(this.#around(topic)), {
      isMemory,
      onWaits,
      copyRules,
    })
    const linger = isOwn(topic) ? undefined : new BatchLinger(clock)
    const openLog = async () => {
      // A group's control topic is marked as used when a member opens the group, not when it publishes. Otherwise a
      // member's last messages would recreate a deleted group.
      if (passingKindOf(topic) !== '$groups.') await registry.use(topic)
      return placement.openLog(topic)
    }
    // Start a new feed after a group is deleted. Members wait for the earlier messages of each feed, and the deleted
    // messages would never arrive.
    const feedsEndedAt = () => (passingKindOf(topic) === '$groups.' ? registry.deletedAt(topic) : 0)
    const writesLast = topic === commitsTopic
    const publisher = new Publisher({
      writesLast,
      linger,
      gathering: isMemory || passingKindOf(topic) ? undefined : new Gathering(clock),
      feedsEndedAt,
      openLog: () => (registry.isDeleted(topic) ? undefined : placement.openedLog(topic)) ?? openLog(),
      isDeleted: () => registry.isDeleted(topic),
      newWriter: () => {
        const onFeed = (feed: FeedId) => {
          publishing.begun = publishing.begun.concat(feed).slice(-begunMax)
        }
        if (!isOwn(topic)) this.#followEarlierRuns(topic)
        const started = Math.max(clock.now(), feedsEndedAt() + 1)
        const writer = new FeedWriter(key, topic, started, random.bytes(8), (feed) => {
          onFeed(feed)
          linger?.onFeed()
        })
        onFeed(writer.feed)
        return writer
      },
      stamp: () => {
        const stamp = hybrid.stamp()
        // Stamp the batch after the deletion time. Otherwise, if our clock is behind that of the deleting peer, new
        // records would count as deleted.
        return { ...stamp, time: Math.max(stamp.time, registry.deletedAt(topic) + 1) }
      },
      send: (batch, isPatient) =>
        sync.sendToCarriers(batch, isPatient, writesLast ? { sure: sync.holders(topic) } : {}),
      announce: (batch, sent) => sync.announce(batch, sent),
      confirmations,
      meter,
      onConfirmed: (count) =>
        this.#options.isQueue(topic) && this.#options.traffic.of('queue', topic).add('stored', count),
      onAlone: passingKindOf(topic) ? undefined : (count) => this.#options.secondDisk.onConfirmedAlone(count),
      onFailed: (error) => this.#options.onStorageError(topic, error),
      seekCarriers: (need) => placement.seekCarriers(topic, need),
    })
    const publishing: Publishing = { publisher, confirmations, linger, begun: [] }
    this.#publishers.set(topic, publishing)
    this.#options.onTopic(topic)
    return publishing
  }

  /** Before a restart, other peers may have moved our hybrid clock ahead of the wall clock. */
  #followEarlierRuns(topic: TopicName): void {
    const { me, placement, hybrid } = this.#options
    const log = placement.openedLog(topic)
    if (log?.feeds.values().some(({ author }) => author === me)) hybrid.observe({ time: log.newestTime + 1, tick: 0 })
  }

  #copyRules(topic: TopicName): CopyRule[] {
    const { placement, members } = this.#options
    return [
      {
        lack: 'no peer in another zone has',
        isNeeded: (wait) => needsOtherZone(this.#around(topic), wait),
        isMetBy: (peer) => placement.zoneCopy.isElsewhere(peer),
      },
      {
        lack: 'the confirmation needs a second disk, but no other peer has',
        isNeeded: ({ isReplicated }) => this.#needsDisk(topic) || (isReplicated === true && members.expectedDisks >= 3),
        isMetBy: (peer) => members.hasDisk(peer),
      },
    ]
  }

  /** Heartbeats, acknowledgements and requests confirm no message, so they never wait for a disk. */
  #needsDisk(topic: TopicName): boolean {
    const { secondDisk, isStrictQueue } = this.#options
    return passingKindOf(topic) === undefined && (secondDisk.isNeeded || isStrictQueue(topic))
  }

  /** All keepers of a topic may run in memory. */
  #seekDisk(topic: TopicName): void {
    const { me, members, placement, friends } = this.#options
    if (placement.carriers(topic).some((peer) => members.hasDisk(peer))) return
    const best = members
      .ranked(topic)
      .find((peer) => peer !== me && members.hasDisk(peer) && !members.isUnreachable(peer))
    if (best !== undefined) friends.requestCarry(best, topic, !placement.keepersOf(topic).includes(best))
  }

  #around(topic: TopicName): Surroundings {
    const { placement, mayFindPeer } = this.#options
    return {
      hasCarrier: () => placement.carriers(topic).length > 0,
      mayFindPeer,
      roles: () => this.#roles(),
      otherZones: () => placement.zoneCopy.others,
      hasCarrierElsewhere: () => placement.carriers(topic).some((peer) => placement.zoneCopy.isElsewhere(peer)),
    }
  }

  *#roles(): Generator<string | undefined> {
    const { sync, presence, friendIds } = this.#options
    for (const peer of sync.friends()) yield presence.card(peer)?.role
    for (const card of presence.cards()) yield card.role
    for (const peer of friendIds()) yield presence.card(peer)?.role
  }
}
