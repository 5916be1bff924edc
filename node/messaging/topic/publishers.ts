/** Owns the publisher of each topic, and the publishes that wait for confirmations. */

import type { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { FeedId, PeerId, Receipt, TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import { feedIdOf } from '../../base/wire/head.ts'
import { commitsTopic, isOwn, passingKindOf } from '../../base/wire/topic.ts'
import type { Deletion } from '../../cluster/registry/topics.ts'
import { FeedWriter } from '../../storage/feed/writer.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { Confirmations, type ConfirmOptions } from './confirm.ts'
import { type CopyRulesOptions, TopicCopyRules } from './copy-rules.ts'
import { Gathering } from './gathering.ts'
import { BatchLinger } from './linger.ts'
import { Publisher, type RecordWriter } from './publisher.ts'
import { publishStall, type Stall } from './stall-alerts.ts'
import type { OwnFeeds } from './subscription-start.ts'

/**
 * How many of our own feeds a topic remembers, so that a subscription from `latest` can recognise the feeds that began
 * while it was opening. The value is a guess.
 */
const begunMax = 1_000

interface Publishing {
  publisher: Publisher
  confirmations: Confirmations
  copyRules: TopicCopyRules
  linger: BatchLinger | undefined
  begun: readonly FeedId[]
}

interface PublishersOptions extends CopyRulesOptions {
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

  /** Resolves when the batches that this peer has written to the topic so far are confirmed. Rejects like a publish. */
  async confirm(topic: TopicName, wait: ConfirmOptions): Promise<void> {
    const { publisher, confirmations, copyRules } = this.of(topic)
    const { tip } = publisher
    if (tip === undefined) return
    copyRules.seek(wait)
    await confirmations.wait(tip.feed, tip.seq, wait)
  }

  ownFeeds(topic: TopicName): OwnFeeds {
    const publishing = this.#publishers.get(topic)
    return { tip: publishing?.publisher.tip, begun: publishing?.begun ?? [] }
  }

  onConfirmed(peer: PeerId, topic: TopicName, feed: FeedId, seq: number, isBusy?: boolean): void {
    this.#options.placement.unsent.onConfirmed(peer, topic, feed, seq)
    const known = this.#publishers.get(topic)
    if (isBusy !== undefined && known?.publisher.tip?.feed === feed) known.linger?.onStored(peer, seq, isBusy)
    known?.confirmations.onConfirmed(peer, feed, seq)
  }

  /** Returns the offset of the oldest batch whose publisher still waits for copies, or infinity. */
  firstAwaited(log: TopicLog): number {
    const [oldest] = this.#publishers.get(log.topic)?.confirmations.waits() ?? []
    return (oldest && log.offsetOf(oldest.feed, oldest.seq)) ?? Number.POSITIVE_INFINITY
  }

  recheck(): void {
    for (const [confirmations, topic] of this.#waiting) {
      const refusal = passingKindOf(topic) ? undefined : this.#options.joining.refusal
      if (refusal !== undefined) confirmations.fail(refusal)
      confirmations.recheck()
      const kinds = new Map(Array.from(confirmations.waits(), (wait) => [wait.confirm, wait]))
      for (const wait of kinds.values()) this.of(topic).copyRules.seek(wait)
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
    const copyRules = new TopicCopyRules(topic, this.#options)
    const confirmations = new Confirmations(clock, () => copyRules.autoNeed(), {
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
      newWriter: (log) => {
        const onFeed = (feed: FeedId) => {
          publishing.begun = publishing.begun.concat(feed).slice(-begunMax)
        }
        if (!isOwn(topic)) this.#followEarlierRuns(topic)
        const nonce = random.bytes(8)
        let started = Math.max(clock.now(), feedsEndedAt() + 1)
        // A machine that is restored from a snapshot can repeat its time and its random bytes, and would fork its feed.
        while (hasFeed(log, feedIdOf(key.publicKey, topic, started, nonce))) started++
        const writer = new FeedWriter(key, topic, started, nonce, (feed) => {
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
      onCopies: passingKindOf(topic)
        ? undefined
        : (count, copies) => this.#options.secondDisk.onConfirmed(count, copies + Number(!isMemory)),
      onFailed: (error) => this.#options.onStorageError(topic, error),
      seekCarriers: (wait) => copyRules.seek(wait),
    })
    const publishing: Publishing = { publisher, confirmations, copyRules, linger, begun: [] }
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
}

function hasFeed(log: TopicLog, feed: FeedId): boolean {
  return log.feeds.has(feed) || log.newestPending(feed) !== undefined
}
