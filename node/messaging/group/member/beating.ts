import { limits } from '../../../base/limits.ts'
import type { PeerId } from '../../../base/types.ts'
import type { Beat as BeatMessage } from '../last-beats.ts'
import type { RosterEffect } from '../membership/roster.ts'

import type { MemberCore } from './core.ts'

export class Beating {
  readonly #core: MemberCore
  #isAsking = false
  #leaveBy = Number.POSITIVE_INFINITY
  #idle = false
  /** Whether this member neither holds slots nor borrows, because its disk would not store the records. */
  isYielding = false

  constructor(core: MemberCore) {
    this.#core = core
  }

  activate(): void {
    const { parts, options, clock, roster, heartbeat } = this.#core
    this.#core.member.wakeUp()
    if (!this.isYielding) roster.enter(clock.now(), parts.sync.holders(options.control).length > 0)
    this.#leaveBy = Number.POSITIVE_INFINITY
    if (!heartbeat.isRunning) heartbeat.start()
  }

  /**
   * If a consumer has stopped requesting records, takes its prefetched records back. If no consumer is active and no
   * record is in flight, also gives up this member's slots.
   */
  #suspendStalledConsumers(now: number): void {
    const { options, roster, backlog, consumers } = this.#core
    consumers.onBeat(now, 2 * options.settings.leaseMs, this.#core.opened?.dispatcher)
    if (!consumers.isActive && backlog.isIdle) roster.leave()
  }

  #yieldOnFullDisk(now: number): void {
    const { parts, options, roster, consumers, lastBeats } = this.#core
    const wasYielding = this.isYielding
    const mayTakeOver = (peer: PeerId) => lastBeats.isServing(peer) && parts.hasOutlasted?.(peer)
    this.isYielding = parts.hasRefused?.(options.topic) === true && roster.active(now).some(mayTakeOver)
    if (this.isYielding) roster.leave()
    else if (wasYielding && consumers.isActive) this.activate()
  }

  beat(): void {
    const { parts, options, clock, roster, state, lastBeats, heartbeat, rest } = this.#core
    const { controlLog, quorumCommit, consumers, sharing, snapshots, reports, receiptLog } = this.#core
    if (this.#core.isClosed) return
    if (heartbeat.isResting) {
      this.#core.member.wakeUp()
      return
    }
    if (rest.park(options.settings.quorum || !consumers.isActive)) return
    const now = clock.now()
    this.#suspendStalledConsumers(now)
    this.#yieldOnFullDisk(now)
    const strangers = parts.topics.strangers(options.control).concat(this.#core.cofounder ?? [])
    // In a group on a topic, a member with more consumers gets more slots. Skip this for a queue, which is the only
    // kind of group that has `attributesOf`. A queue's number of consumers changes with each `receive()` call, and its
    // consumers can borrow records from other members.
    if (options.attributesOf === undefined) roster.setConsumers(consumers.active)
    const isBusy = (slot: number) => this.#core.opened?.dispatcher.isBusy(slot) === true
    const { beat, effects } = roster.tick(now, isBusy, strangers, this.#core.isBehind)
    this.apply(effects)
    this.#core.opened?.deliveryLog.writeAcksNow()
    receiptLog.writeAcksNow()
    reports.write()
    const tails = beat.known && controlLog.versionVectorOf((beat.silent ?? []).map(([peer]) => peer))
    const isUpToDate = controlLog.unread === 0 && !this.#core.isBehind
    // Refused records may wait in our slots, and only the heartbeats of the others say who can take those over.
    const mayMissRecords = parts.hasRefused?.(options.topic) === true && beat.held.length > 0
    const mayRest = isUpToDate && consumers.isActive && !mayMissRecords && rest.mayRest(beat, now)
    const rests = mayRest ? { rests: parts.pulses.run } : {}
    const message = {
      type: 'beat' as const,
      ...beat,
      ...rests,
      ...(parts.isAnyLowOnDisk?.() && consumers.isServing && { serves: true }),
      ...(tails && { tails }),
      ...sharing.beatFields(),
    }
    rest.onBeat(message)
    // Ignore a failed write. Its only effect is that this heartbeat does not renew the lease.
    controlLog.append(message).then(
      () => this.#onBeatWritten(message, now),
      () => undefined,
    )
    const isDead = (peer: PeerId) => roster.isDead(peer, now)
    sharing.forgetDead(isDead)
    lastBeats.forget(isDead)
    // Let the group forget its progress on feeds that are no longer in the log. Do not do this just after opening the
    // group, because a missing feed may then still be on its way from another peer.
    if (now - (this.#core.opened?.at ?? 0) > limits.groupOpeningMs)
      state.progress.forgetGone((feed) => this.#core.opened?.log.feeds.has(feed) !== false)
    quorumCommit?.update()
    snapshots.writeIfDue(this.#core.isBehind)
    heartbeat.scheduleExtra(roster.nextAt(now))
    // Keep writing heartbeats while we have borrowed records, because lenders take records back from a silent member.
    if (consumers.isActive || sharing.borrowed?.isIdle === false) return
    const { held, claims } = beat
    if (held.length + claims.length === 0) this.#leaveBy = Math.min(this.#leaveBy, now + options.settings.leaseMs)
    if (!roster.hasLeft(now) && now < this.#leaveBy) return
    heartbeat.stop()
    rest.onStop()
  }

  #onBeatWritten(beat: BeatMessage, made: number): void {
    const { parts, clock, roster, rest, settling } = this.#core
    roster.onBeatWritten(beat.n, made)
    rest.onBeatWritten(beat, made)
    if (rest.begin()) return
    settling.check()
    const { admission } = parts
    if (admission.isStarting(this.#core.member) && roster.isSettled(clock.now(), 'there'))
      admission.leave(this.#core.member)
    this.#askRivals().catch(clock.tasks.reporting('confirm a heartbeat'))
    // Deliveries may have been waiting for this heartbeat to renew the lease.
    this.#core.opened?.dispatcher.serve()
  }

  /**
   * Tries to shorten the wait for the slots that we have claimed. A claimant normally waits in case a rival claims the
   * same slot. It can skip that wait once it has fetched the control messages of all peers, because it then knows every
   * competing claim.
   */
  async #askRivals(): Promise<void> {
    const { parts, options, clock, roster, heartbeat, controlLog } = this.#core
    const beat = roster.beatToConfirm
    if (beat === undefined || this.#isAsking || this.#core.isClosed) return
    this.#isAsking = true
    const isKnown = await parts.rivals.confirmKnown(options.control)
    await controlLog.caughtUp()
    this.#isAsking = false
    if (this.#core.isClosed) return
    const now = clock.now()
    if (isKnown && !this.#core.isBehind) roster.onBeatKnown(beat, now)
    heartbeat.beatBy(roster.urgentBeatAt(now))
    // If we have written a newer heartbeat in the meantime, check with the other peers again for that heartbeat.
    if (isKnown && roster.beatToConfirm !== beat) this.#askRivals().catch(clock.tasks.reporting('confirm a heartbeat'))
  }

  apply(effects: readonly RosterEffect[]): void {
    const { parts, clock, roster, events, controlLog, reports, settling } = this.#core
    const time = parts.clock.now()
    let granted = false
    for (const effect of effects) {
      if (effect.type === 'granted') {
        granted = true
        roster.onGranted(clock.now())
        events.emit({ type: 'slot-taken', slot: effect.slot, term: effect.term, time })
      } else if (effect.type === 'lost') {
        const { inFlight = [], unused = [] } = this.#core.opened?.dispatcher.dropSlot(effect.slot) ?? {}
        // Write this before the heartbeat that releases the slot, so that the next holder has read it.
        reports.writeUnused(unused)
        // If we lost the slot while our lease was still valid, the new holder may deliver our in-flight records too.
        // Report those records as possible double deliveries.
        if (roster.isLeaseValid(clock.now()))
          for (const { slot, feed, index } of inFlight) reports.addDoubleDelivery(slot, feed, index)
        events.emit({ type: 'slot-lost', slot: effect.slot, term: effect.term, to: effect.to, time })
      } else {
        if (effect.type === 'left') controlLog.isolation.onMemberLost()
        events.emit({ type: effect.type, peer: effect.peer, time })
      }
    }
    if (granted) this.#core.opened?.reader.restart()
    if (granted) this.#core.pickers?.wake()
    settling.check()
  }

  /**
   * Call this when no records are in flight. If no consumer is active either, this member hands over its slots now,
   * without waiting for the next regular heartbeat.
   */
  onIdle(): void {
    const { heartbeat, consumers } = this.#core
    if (this.#idle || !heartbeat.isRunning || consumers.isActive) return
    this.#idle = true
    queueMicrotask(() => {
      this.#idle = false
      if (heartbeat.isRunning && !consumers.isActive) this.beat()
    })
  }
}
