import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { Dispatcher, type DispatcherOptions } from '../delivery/dispatcher.ts'
import { Duplicates, forAllKeys } from '../delivery/duplicates.ts'
import { FeedMerge } from '../delivery/feed-merge.ts'
import { LengthLimit } from '../delivery/length-limit.ts'
import { OpenRecords } from '../delivery/open-records.ts'
import { Reader, type ReaderOptions, type SlotRecord } from '../delivery/reader.ts'
import { EmptyCheck } from '../lending/empty-check.ts'
import { Slots } from '../membership/slots.ts'
import { startAt } from '../progress/position.ts'
import { queueGroup } from '../settings.ts'
import type { MemberCore, MemberOptions } from './core.ts'

/** How long the first consumer waits for this peer to fetch the records that its friends have. */
const arriveMs = 1_500

export class Opener {
  readonly #core: MemberCore

  constructor(core: MemberCore) {
    this.#core = core
  }

  async run(): Promise<void> {
    const { parts, options, state, sharedSettings, controlLog } = this.#core
    const { topics, registry, clock } = parts
    const { topic, control, from } = options
    // Note the current end of the topic before the first `await`. A new group that starts at `latest` then receives
    // every record that this peer publishes from now on.
    const latest = options.group === queueGroup ? undefined : topics.latest(topic)
    const log = await this.#carry(topic)
    const messages = await this.#carry(control)
    registry.setParent(control, topic)
    // Fetch the existing records from friends before delivery starts. Otherwise we could deliver a record ahead of one
    // that has a higher priority, or ahead of an earlier record with the same key.
    this.#core.arriving = parts.sync.settled(topic, arriveMs, 'level')
    const recovery = parts.recovery?.()
    if (recovery !== undefined) this.#core.arriving = Promise.all([this.#core.arriving, recovery])
    const restoring = topics.restoring(control)?.then(() => controlLog.caughtUp())
    if (restoring !== undefined)
      this.#core.arriving = Promise.all([
        this.#core.arriving,
        restoring.catch(clock.tasks.reporting('catch up', operatingErrors)),
      ])
    await topics.meet(control, 'level')
    if (this.#core.failure !== undefined) throw this.#core.failure
    await controlLog.open(messages)
    this.#core.isRead = true
    this.#core.control.compare()
    if (state.opening === undefined) {
      // If an earlier group with this name was deleted, one of its members may have written a late heartbeat. We would
      // then wait forever for the deleted messages that precede that heartbeat. `coverAll` prevents that wait.
      if (messages.isEmpty || registry.deletedAt(control) > 0) controlLog.coverAll()
      const position = typeof from === 'function' ? await from() : from
      const start = await startAt(position, async (cursor) => latest?.(log, cursor))
      const opening = { settings: sharedSettings.initial(), start, created: clock.now() }
      this.#core.control.onOpening({ ...opening, by: parts.me })
      if (!this.#core.isClosed) await controlLog.replicate({ type: 'open', ...opening })
    } else await this.#core.control.publishChange()
    if (this.#core.failure !== undefined) throw this.#core.failure
    if (this.#core.isClosed) return
    this.#begin(log)
    options.onOpened?.()
  }

  /**
   * Starts storing the topic on this peer. Rejects if the group has been deleted in the meantime, because storing a
   * deleted topic would create it again.
   */
  async #carry(topic: TopicName): Promise<TopicLog> {
    const { placement } = this.#core.parts
    if (this.#core.failure !== undefined) throw this.#core.failure
    const log = await placement.carry(topic, 'subscribed')
    if (this.#core.isClosed) placement.drop(topic, 'subscribed')
    else this.#core.carried.push(topic)
    return log
  }

  #begin(log: TopicLog): void {
    const { options, clock, roster, state, sharing, reports, settlements } = this.#core
    const { group, settings } = options
    const attributesOf =
      options.attributesOf && Object.assign(this.#attributesOf, { revision: options.attributesOf.revision })
    const duplicates = new Duplicates()
    const deliveryLog = settlements.newDeliveryLog()
    const dispatcher = this.#newDispatcher({ log, duplicates, deliveryLog })
    sharing.begin({
      dispatcher,
      settings,
      pacing: options.pacing,
      group,
      log,
      deliveryLog,
      attributesOf,
      isLeaseValid: () => roster.isLeaseValid(clock.now()),
      isOutranked: this.#isOutranked,
      moveToDeadLetters: settlements.moveToDeadLetters,
      readNamed: (records) => reader.readNamed(records),
      onUnused: (records) => reports.writeUnused(records),
      firstAttemptAt: (slot, feed, index) => state.progress.firstAttemptAt(slot, feed, index),
    })
    const readerOptions = this.#readerOptions({ log, duplicates, attributesOf })
    const open = new OpenRecords(readerOptions)
    const reader = new Reader(readerOptions, open)
    const isQueue = attributesOf !== undefined
    this.#core.opened = {
      at: clock.now(),
      log,
      reader,
      duplicates,
      dispatcher,
      deliveryLog,
      emptyCheck: isQueue ? this.#newEmptyCheck(log, reader) : undefined,
      lengthLimit: isQueue ? this.#newLengthLimit(log, reader, dispatcher) : undefined,
      finderParts: { ...readerOptions, open },
    }
  }

  #newLengthLimit(log: TopicLog, reader: Reader, dispatcher: Dispatcher): LengthLimit {
    const { options, clock, state, backlog } = this.#core
    const isWaiting = ({ slot, feed, index }: SlotRecord, onOut?: (isHere: boolean) => void) => {
      const known = backlog.isWaiting(feed, index)
      if (known ?? state.progress.attempts(slot, feed, index) === 0) return true
      onOut?.(known !== undefined)
      return false
    }
    return new LengthLimit({
      clock,
      settings: options.settings,
      log,
      waiting: (onOut) => reader.waiting((record) => isWaiting(record, onOut)),
      drop: (records) => {
        for (const { feed, index } of records) backlog.drop(feed, index)
        dispatcher.serve()
      },
    })
  }

  readonly #isOutranked = (slot: number, term: number) => this.#core.roster.isOutranked(slot, term)

  #newDispatcher(parts: Pick<DispatcherOptions, 'log' | 'duplicates' | 'deliveryLog'>): Dispatcher {
    const { options, state, heartbeat, backlog, controlLog, sharing, reports, beating, settlements } = this.#core
    const { group, settings } = options
    const clock = this.#core.clock
    const roster = this.#core.roster
    const isBusy = (slot: number) => this.#core.opened?.dispatcher.isBusy(slot) === true
    return new Dispatcher({
      ...parts,
      group,
      clock,
      wallTime: () => this.#core.parts.clock.now(),
      backlog,
      progress: state.progress,
      settings,
      quorum: settings.quorum,
      pacing: options.pacing,
      isForAllKeys: (dedupId) => settings.type === 'key-shared' && dedupId.startsWith(forAllKeys),
      termOf: (slot, now = clock.now()) => roster.termOf(slot, now),
      ackTermOf: (slot, now = clock.now()) => roster.ackTermOf(slot, now),
      holderOf: (slot) => roster.holderOf(slot),
      isOutranked: this.#isOutranked,
      moveToDeadLetters: settlements.moveToDeadLetters,
      onDelayed: (delivery, ms) => {
        // A short redelivery delay is not announced to other members, because short delays are frequent. If the slot
        // moves to another member, the record may be redelivered a little early, which does little harm.
        if (ms <= Math.min(settings.leaseMs, limits.groupLeaseMs) && !settings.keepInFlight) return undefined
        const { isFirst, replicated } = reports.addDelay(delivery, ms)
        if (isFirst)
          parts.deliveryLog.beforeNextWrite(() => {
            reports.write()
            return undefined
          })
        return replicated
      },
      isCutOff: () => settings.keepInFlight === true && !settings.quorum && controlLog.isCutOff,
      awaitsUrgent: () =>
        this.#needsAllSlots && (this.#core.opened?.reader.isCatchingUp === true || roster.isGathering(clock.now())),
      defersToOthers: () => {
        if (sharing.overdue === undefined || !this.#core.isHeard) return false
        queueMicrotask(() => this.#core.consumers.onOffer())
        return true
      },
      onRoom: () => this.#core.opened?.reader.onRoom(),
      onIdle: () => beating.onIdle(),
      onFreed: () => heartbeat.beatBy(roster.handOverBeatAt(clock.now(), isBusy)),
      onServed: () => sharing.onServed(),
      onRefused: () => sharing.announceReturned(),
    })
  }

  /** Whether delivery waits until new slots have arrived and are read, because they may have earlier records. */
  get #needsAllSlots(): boolean {
    const { options, roster, clock } = this.#core
    const { strictPriority = false, keepPlace = false } = options.settings
    return strictPriority || (keepPlace && roster.isInheriting(clock.now()))
  }

  #readerOptions(parts: Pick<ReaderOptions, 'log' | 'duplicates' | 'attributesOf'>): ReaderOptions {
    const { options, roster, state, rest, backlog, sharing } = this.#core
    const { group, settings } = options
    const { topics, clock } = this.#core.parts
    return {
      ...parts,
      group,
      clock: this.#core.clock,
      wallTime: () => clock.now(),
      merge: group === queueGroup ? new FeedMerge(parts.log, this.#core.parts) : undefined,
      slots: new Slots(settings.type),
      progress: state.progress,
      backlog,
      byKey: settings.type === 'key-shared',
      start: () => state.start,
      where: () => settings.where,
      isStartFinal: () => state.isStartFinal(clock.now()),
      latestBy: (author, since) => topics.latestBy(author, since),
      behindMs: (author, stamp) => topics.behindMs(author, stamp),
      isOurs: (slot) => roster.isHeld(slot),
      heldUntil: (feed, index) => sharing.loans.heldUntil(feed, index),
      // A record nacked with a delay counts too, because a `wait` message does not tell a delay from an extension.
      isInFlight: (slot, feed, index) =>
        settings.keepInFlight === true &&
        state.progress.attempts(slot, feed, index) > 0 &&
        this.#core.isInvisible(slot, feed, index),
      onRead: (hasOurs) => {
        rest.onWork()
        // An idle member stops writing heartbeats, and `wakeUp` restarts them. Do that for a new record in two cases:
        // - The record is in one of our slots (`hasOurs`). We need heartbeats in order to deliver the record.
        // - The record is in another slot, and we are already scheduled to wake (`isDue`) because another peer has gone
        //   silent. We may have to take over the record's slot from that peer, so we wake immediately.
        if (hasOurs ? this.#core.hasRecords : this.#core.parts.pulses.isDue(rest)) this.#core.member.wakeUp()
        if (hasOurs) this.#core.opened?.dispatcher.onAdded()
      },
      onCaughtUp: () => {
        if (this.#needsAllSlots) this.#core.opened?.dispatcher.serve()
      },
      onExpiring: (author) => this.#core.member.queue.onExpiring(author),
      onGrouped: () => {
        if (this.#core.hasGroups) return
        this.#core.hasGroups = true
        queueMicrotask(() => this.#core.consumers.onOffer())
      },
    }
  }

  #newEmptyCheck(log: TopicLog, reader: Reader): EmptyCheck {
    const { clock, state, sharing } = this.#core
    const roster = this.#core.roster
    const { progress } = state
    return new EmptyCheck({
      log,
      clock,
      open: (from) => reader.openRecords(from),
      returned: (since) => sharing.loans.returned(since),
      firstOfKeys: () => (roster.terms().every((_, slot) => roster.isHeld(slot)) ? undefined : reader.firstOfKeys()),
      isBack: ({ slot, feed, index }) => this.#core.isInvisible(slot, feed, index) === false,
      attemptsOf: ({ slot, feed, index }) => progress.attempts(slot, feed, index),
      isUnoffered: ({ slot, feed, index, attempts = 0 }) =>
        !roster.isHeld(slot) && !progress.isDone(slot, feed, index) && progress.attempts(slot, feed, index) <= attempts,
    })
  }

  /**
   * Reads the send attributes of a record. Converts the time `notBefore` from the wall clock to our monotonic clock,
   * but leaves the expiry as a wall-clock time. A FIFO queue orders records by their keys, and ignores message groups.
   */
  readonly #attributesOf: NonNullable<MemberOptions['attributesOf']> = (records, at, batchTime) => {
    const { attributesOf, settings } = this.#core.options
    const sent = attributesOf?.(records, at, batchTime) ?? {}
    const attributes = sent.group !== undefined && settings.type === 'key-shared' ? { ...sent, group: undefined } : sent
    const { notBefore } = attributes
    return notBefore === undefined ? attributes : { ...attributes, notBefore: this.#core.clock.of(notBefore) }
  }
}
