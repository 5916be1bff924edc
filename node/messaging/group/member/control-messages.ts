/** Routes each message from the control topic to the part of the member that handles it. */
import { GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { operatingErrors } from '../../../base/tasks.ts'
import type { PeerId } from '../../../base/types.ts'
import { type Authored, eraOf, GroupState } from '../journal/group-state.ts'
import type { GroupMessage, Opening, Seek, SettingsChange } from '../journal/message.ts'
import type { Beat as BeatMessage } from '../last-beats.ts'
import { isWanted } from '../progress/position.ts'
import type { GroupChange } from '../settings.ts'
import type { MemberCore } from './core.ts'

export class ControlMessages {
  readonly #core: MemberCore

  constructor(core: MemberCore) {
    this.#core = core
  }

  async publishChange(asked?: GroupChange): Promise<void> {
    const { parts, sharedSettings, controlLog } = this.#core
    const change = sharedSettings.missingChange(parts.clock.now(), asked)
    if (this.#core.isClosed || change === undefined) return
    this.#onChange({ ...change, by: parts.me })
    await controlLog.replicate({ type: 'change', ...change })
  }

  onMessage(message: GroupMessage, by: PeerId, time: number): void {
    const { parts, options, clock, roster, state, lastBeats, heartbeat } = this.#core
    const { rest, quorumCommit, sharing, watch, beating, settlements } = this.#core
    const isNews =
      message.type === 'beat' ? by !== parts.me && message.rests === undefined : message.type !== 'subscribed'
    if (isNews && message.type !== 'beat') rest.onWork()
    if (isNews) rest.onActivity()
    const now = clock.now()
    const ageMs = Math.max(0, parts.clock.now() - time - parts.topics.behindMs(by))
    const isOld = ageMs > limits.clockAheadMsMax + options.settings.leaseMs
    switch (message.type) {
      case 'open':
        this.onOpening({ ...message, by })
        break
      case 'beat': {
        lastBeats.onBeat(by, message, time)
        const isOutdated = this.#isOutdated(by, message, isOld)
        if (!isOutdated && roster.isLate(by, message, now)) parts.pulses.onLate()
        const effects = roster.onBeat(by, message, now, isOutdated, this.#core.isBehind)
        if (!isOutdated && roster.silentFor(by, now) === Number.POSITIVE_INFINITY) watch.onIgnoredMember()
        if (!isOutdated && (message.passed ?? []).length > 0) this.#core.handedOverAt = now
        beating.apply(effects)
        quorumCommit?.update()
        if (!isOutdated) sharing.onBeat(by, message)
        heartbeat.beatBy(roster.urgentBeatAt(now))
        if (parts.rivals.areLinked) heartbeat.beatBy(roster.ackBeatAt(now))
        // In an exclusive group, end our consumers with an error if another member holds the slot. Skip this check if
        // that member is leaving, because it will release the slot as soon as its in-flight records are settled.
        if (options.settings.type === 'exclusive' && !isOutdated && !message.leaving) this.#enforceExclusive(by)
        // If we have just acquired a slot, send a heartbeat immediately. Other members must know that we hold the slot
        // before we deliver its records.
        if (effects.some(({ type }) => type === 'granted')) beating.beat()
        else if (by !== parts.me) rest.begin()
        break
      }
      case 'change':
        this.#onChange({ ...message, by })
        break
      case 'seek':
        this.onSeek({ ...message, by })
        break
      case 'work':
        state.onDeliveries(message, by, time)
        settlements.onOut(message, now - ageMs, by)
        if (message.visibilityMs !== undefined && !state.isSuperseded(message.era))
          this.#core.opened?.dispatcher.holdBack(message.feeds, now - ageMs + message.visibilityMs, by)
        if (message.ready !== undefined && by !== parts.me)
          sharing.onDeliveries(by, message.ready, !isOld && message.feeds.some(([, attempts]) => attempts.length > 0))
        break
      case 'subscribed':
        state.onSubscribed(message, by, time)
        break
      case 'had':
        state.onInFlight(message, by)
        break
      case 'unused':
        state.onUnused(message)
        sharing.loans.onUnused(message.records, by)
        for (const [, feed, index] of message.records) this.#core.opened?.dispatcher.holdBackUntil(feed, index, now, by)
        break
      case 'wait':
        if (state.isSuperseded(message.era)) break
        if (message.receipts === undefined) {
          // A message's time is rounded down to a millisecond, and a delay must not end early.
          const since = now - Math.max(0, ageMs - 1)
          sharing.loans.onWait(message.records, since, by)
          for (const [, feed, index, ms] of message.records)
            this.#core.opened?.dispatcher.holdBackUntil(feed, index, since + ms, by)
        } else sharing.onReceipts(message, now - ageMs)
        break
      case 'stock':
      case 'ask':
      case 'pick':
      case 'lend':
      case 'return':
        sharing.onMessage(by, message, isOld)
        break
      case 'sum':
        this.onOpening(message.opened)
        for (const change of GroupState.changesIn(message)) this.#onChange(change)
        beating.apply(roster.onSnapshot(message))
        if (message.sought !== undefined) this.onSeek(message.sought)
        // The snapshot's field `had` lists recent deliveries. If we wrote the snapshot, we already know those
        // deliveries, so ignore the list. But use the list while we are still opening the group, because it may be the
        // only trace of what we delivered before a restart.
        state.onSnapshot(
          by === parts.me && this.#core.opened?.dispatcher !== undefined ? { ...message, had: [] } : message,
        )
        this.#core.opened?.dispatcher.removeDone()
        if (message.lent !== undefined) {
          // `lent` has two kinds of entries: loans, and redelivery delays (in which the borrower `by` is null). A seek
          // cancels all delays. So drop the delays if the snapshot was written before the latest seek.
          const isOutdated = state.isSuperseded(eraOf(message.sought))
          const lent = isOutdated ? message.lent.filter(([, , , by]) => by !== null) : message.lent
          sharing.loans.merge(lent, now - ageMs, isOld)
        }
        break
      default:
        message satisfies never
    }
  }

  /**
   * Returns true if a heartbeat is outdated. An ordinary heartbeat is outdated if `isOld` is true.
   *
   * Before an idle member stops writing heartbeats, it writes a last heartbeat with the field `rests`. That heartbeat
   * stays valid at any age, unless the member's peer has left or restarted.
   */
  #isOutdated(by: PeerId, { rests }: BeatMessage, isOld: boolean): boolean {
    const { pulses, topics } = this.#core.parts
    if (rests === undefined) return isOld
    return pulses.isOtherRun(by, rests) || (isOld && !topics.isHere(by))
  }

  onOpening(opened: Authored<Opening>): void {
    const { parts, state } = this.#core
    const known = state.opening
    if (known?.by === parts.me && opened.by !== parts.me && opened.settings.quorum) this.#core.cofounder = opened.by
    if (!state.onOpening(opened)) return
    // Compare settings only after all stored messages have been read, because one of them may be an earlier `open`
    // message with different settings.
    if (this.#core.isRead) {
      this.compare()
      // If we and another member both created the group, the other member's earlier `open` message has just replaced
      // our settings. In that case, publish our settings again as a settings change. Skip this if any member has
      // already changed the group's settings.
      if (known?.by === parts.me && state.changedAt === 0)
        this.#core.clock.tasks.run('change a group', this.publishChange(), operatingErrors)
    }
    if (known !== undefined && !this.#core.isClosed) this.#core.opened?.reader.rewind()
  }

  compare(): void {
    const conflict = this.#core.sharedSettings.adopt()
    if (conflict !== undefined) this.#core.giveUp(conflict)
  }

  #onChange(changed: Authored<SettingsChange>): void {
    this.#core.state.onChange(changed)
    if (this.#core.isRead) this.compare()
    this.#core.opened?.dispatcher.serve()
  }

  onSeek(sought: Authored<Seek>): void {
    const { parts, state, sharing, reports, receiptLog } = this.#core
    if (!state.onSeek(sought)) return
    const { start } = sought
    reports.onSeek()
    sharing.loans.onSeek()
    this.#core.opened?.deliveryLog.onSeek()
    receiptLog.onSeek()
    this.#core.opened?.dispatcher.onSeek((entry) => {
      const author = this.#core.opened?.log.feeds.get(entry.feed)?.author
      return isWanted(start, entry, (since) => (author ? parts.topics.latestBy(author, since) : since))
    })
    this.#core.opened?.reader.rewind()
    this.#core.pickers?.wake()
  }

  #enforceExclusive(by: PeerId): void {
    const { parts, options, roster, consumers } = this.#core
    // Ignore heartbeats that we read while opening the group, because they may be outdated.
    if (this.#core.opened?.dispatcher === undefined || consumers.size === 0) return
    if (by === parts.me || roster.claimantOf(0) !== by) return
    const { topic, group } = options
    const sentence = `group ${group} on ${topic} is exclusive and is in use by ${by}: wait until that peer has left, or use a group of type failover`
    consumers.fail(new GrapevineError('GroupInUse', sentence, { topic, group, holder: by }))
  }
}
