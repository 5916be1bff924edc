import { awaitedElsewhere } from '../../../base/tasks.ts'
import type { DeadReason, FeedId, PeerId } from '../../../base/types.ts'
import type { RecordInput } from '../../../base/wire/body.ts'
import { findRecord } from '../../topic/find.ts'
import { type DeadRecord, isKept, moveToDeadLetters } from '../delivery/dead-letter.ts'
import { DeliveryLog, type Written } from '../delivery/delivery-log.ts'
import { Receipts } from '../delivery/receipts.ts'
import type { DeliveriesMessage } from '../journal/message.ts'
import { Indexes } from '../progress/indexes.ts'
import type { MemberCore } from './core.ts'

export class Settlements {
  readonly #core: MemberCore
  #deadLettersUnderWay = 0

  constructor(core: MemberCore) {
    this.#core = core
  }

  /** Resolves when all records that this member is moving to the dead letters have been stored there. */
  async deadLettersSent(): Promise<void> {
    while (!this.#core.isClosed && (this.#deadLettersUnderWay > 0 || this.#core.opened?.dispatcher.movingDead.length))
      await this.#core.pollDelay()
  }

  readonly moveToDeadLetters = async (dead: DeadRecord, reason: DeadReason, attempts: number): Promise<void> => {
    const { parts, options, events } = this.#core
    const { topic, group, settings } = options
    if (!isKept(settings, reason)) return
    const { feed, index } = dead.delivery
    const { sendDeadLetter, clock } = parts
    const send = (letter: RecordInput) => sendDeadLetter(this.#core.member, letter, reason)
    this.#deadLettersUnderWay++
    await moveToDeadLetters(dead, { send, group, topic, reason, attempts }).finally(() => this.#deadLettersUnderWay--)
    events.emit({ type: 'dead-letter', id: `${feed}/${index}`, reason, time: clock.now() })
  }

  newDeliveryLog(): DeliveryLog {
    const { parts, options, clock, state, controlLog, quorumCommit, sharing } = this.#core
    return new DeliveryLog({
      progress: state.progress,
      clock,
      wallTime: () => parts.clock.now(),
      write: (message) => {
        for (const [feed, , acks] of message.feeds)
          for (const [slot, , indexes] of acks) {
            state.addDelivery(slot, feed, indexes, parts.me)
            this.onDone(feed, indexes)
          }
        const { era } = state
        const { keepInFlight, visibilityMs } = options.settings
        const ready = sharing.readyCount()
        const full = {
          ...message,
          ...(era && { era }),
          ...(ready !== undefined && { ready }),
          ...(keepInFlight && { visibilityMs }),
        }
        const written =
          quorumCommit === undefined ? controlLog.announce(full) : this.#voted(full, quorumCommit.commit(full))
        if (keepInFlight) written.replicated.then(() => this.onOut(full, clock.now(), parts.me), awaitedElsewhere)
        return written
      },
    })
  }

  /** A majority of the group's voters can be this peer alone. */
  #voted(message: DeliveriesMessage, replicated: Promise<boolean>): Written {
    return { replicated, synced: this.#core.controlLog.confirmAcks(message, replicated) }
  }

  onOut({ feeds, visibilityMs, era }: DeliveriesMessage, since: number, by: PeerId): void {
    if (visibilityMs === undefined || this.#core.state.isSuperseded(era)) return
    this.#core.sharing.loans.onAttempts(feeds, since + visibilityMs, by)
  }

  newReceiptLog(): DeliveryLog {
    const { parts, clock, state, controlLog, quorumCommit } = this.#core
    return new DeliveryLog({
      progress: state.progress,
      clock,
      wallTime: () => parts.clock.now(),
      write: (message) => {
        const { era } = state
        const full = { ...message, byReceipt: true as const, ...(era && { era }) }
        if (quorumCommit === undefined) return controlLog.announce(full)
        // No lease is required, because a peer can use a receipt without joining the group.
        return this.#voted(full, quorumCommit.store(full))
      },
    })
  }

  newReceipts(): Receipts {
    const { options, roster, state, controlLog, receiptLog } = this.#core
    return new Receipts({
      group: options.group,
      progress: state.progress,
      // If we delivered the record ourselves, acknowledge it through `deliveryLog`, except in a group with a quorum. In
      // such a group, a write to `deliveryLog` fails if our lease has expired, whereas `receiptLog` needs no lease.
      logOf: (isOurs) => (isOurs && !options.settings.quorum && this.#core.opened?.deliveryLog) || receiptLog,
      open: () => this.#core.member.open(),
      catchUp: () => this.#core.member.level(),
      isInvisible: this.#core.isInvisible,
      movingDead: () => this.#core.opened?.dispatcher.movingDead ?? [],
      holderOf: (slot) => roster.holderOf(slot),
      openSlotOf: async (feed, index) => {
        const found = await this.#find(feed, index)
        const { slot, done } = found
          ? this.#core.member.standing({ feed, index, ...found })
          : { slot: undefined, done: true }
        return done ? undefined : slot
      },
      write: async (message) => {
        const { era } = state
        await controlLog.replicate({ ...message, ...(era && { era }) })
        await controlLog.caughtUp()
      },
      onAcked: ({ slot, feed, index }) => this.onDoneByReceipt(slot, feed, new Indexes(index)),
      copyToDeadLetters: async (delivery) => {
        const found = await this.#find(delivery.feed, delivery.index)
        if (found === undefined) return false
        await this.moveToDeadLetters({ delivery, batch: found, at: found.at }, 'rejected', delivery.attempt)
        return true
      },
    })
  }

  #find(feed: FeedId, index: number): ReturnType<typeof findRecord> | undefined {
    return this.#core.opened && findRecord(this.#core.opened.log, feed, index)
  }

  onDone(feed: FeedId, indexes: Indexes): void {
    this.#core.sharing.loans.onDone(feed, indexes)
    if (this.#core.options.settings.type === 'key-shared') this.#core.opened?.emptyCheck?.onDone()
  }

  onDoneByReceipt(slot: number, feed: FeedId, indexes: Indexes): void {
    this.onDone(feed, indexes)
    this.#core.opened?.dispatcher.onDone(slot, feed, indexes)
    this.#core.sharing.onDoneByReceipt(feed, indexes)
  }
}
