/**
 * Periodically writes a snapshot of the group's state, so that older control messages can be removed. See
 * docs/internals/queues.md, "Control log and snapshots".
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import type { WorkSharing } from '../lending/work-sharing.ts'
import type { Roster } from '../membership/roster.ts'
import type { ControlLog } from './control-log.ts'
import type { GroupState } from './group-state.ts'
import { encodeMessage, type SnapshotMessage } from './message.ts'

export interface SnapshotWriterOptions {
  me: PeerId
  clock: Clock
  controlLog: ControlLog
  state: GroupState
  roster: Roster
  sharing: WorkSharing
}

/** The thresholds grow with a member's rank, so a later member writes a snapshot only if the earlier ones do not. */
export class SnapshotWriter {
  readonly #options: SnapshotWriterOptions
  #lastSnapshotBytes = 0

  constructor(options: SnapshotWriterOptions) {
    this.#options = options
  }

  /**
   * Writes a snapshot if one is due. Called on each heartbeat or sweep. `isBehind` is true if control messages are
   * unread or missing.
   */
  writeIfDue(isBehind: boolean): void {
    const { me, clock, controlLog, state, roster } = this.#options
    const now = clock.now()
    const active = roster.active(now)
    // A peer that is not a member, such as one that only acknowledges by receipt, ranks after all members.
    const rank = active.includes(me) ? active.indexOf(me) : active.length
    // Do not write a snapshot if our state is incomplete. For example, we may have missed a seek. Our snapshot would
    // then lack the acknowledgements that other members made after the seek.
    if (isBehind || state.isMissingSeek) return
    const bytes = Math.max(limits.groupSumBytes, this.#lastSnapshotBytes * limits.groupSumTimes) * (1 + rank)
    const hasWaited = active.includes(me) && now - controlLog.lastSnapshotAt >= limits.groupSumMs * (1 + rank)
    // In a group with only short-lived members, `hasWaited` may never become true. So a snapshot is also due once the
    // control log has grown by a large amount.
    const isOverdue = controlLog.bytesSinceSnapshot >= limits.groupNoticeBytes * (1 + rank)
    const isDue = controlLog.bytesSinceSnapshot >= bytes && (hasWaited || isOverdue)
    if (isDue) this.#write(now)
  }

  #write(now: number): void {
    const { controlLog, state, roster, sharing } = this.#options
    const parts = [...state.snapshotParts(roster)]
    const heard = roster.lastBeats(now)
    const lent = sharing.loans.state((slot, feed, index) => state.progress.isDone(slot, feed, index))
    const lastFields = {
      covers: controlLog.versionVector(),
      had: state.recentDeliveries(),
      ...(heard && { heard }),
      ...(lent.length > 0 && { lent }),
    }
    this.#lastSnapshotBytes = 0
    for (const [index, content] of parts.entries()) {
      const part: SnapshotMessage['part'] = [index, parts.length]
      const message: SnapshotMessage = { ...content, part, ...(index + 1 === parts.length && lastFields) }
      this.#lastSnapshotBytes += encodeMessage(message).length
      controlLog.post(message)
    }
    controlLog.onSnapshotTaken()
  }
}
