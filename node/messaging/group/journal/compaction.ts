/**
 * Removes old messages from a group's control topic once a snapshot covers them. This runs on every peer that stores
 * the topic. See docs/internals/queues.md, "Control log and snapshots".
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { openBatch } from '../../topic/message.ts'
import { type CompleteSnapshot, SnapshotAssembler } from './coverage.ts'
import { decodeMessage, isSnapshot } from './message.ts'

export interface CompactionOptions {
  /**
   * When the control topic exceeds this size, the messages that a snapshot covers are removed. Default:
   * `limits.groupNoticeBytes`.
   */
  maxBytes?: number
  /**
   * When the control topic exceeds this size, its oldest messages are removed even without a snapshot. Default:
   * `limits.groupNoticeBytesMax`.
   */
  uncoveredBytesMax?: number
  /** Called after removing messages that no snapshot covers. */
  onLost?: () => void
}

export class ControlLogCompaction {
  readonly #log: TopicLog
  readonly #clock: Clock
  readonly #maxBytes: number
  readonly #uncoveredBytesMax: number
  readonly #onLost: () => void
  readonly #assembler = new SnapshotAssembler()
  #offset = 0
  /** The snapshot that allows the most messages to be removed. */
  #best: CompleteSnapshot | undefined
  #isRunning = false

  constructor(log: TopicLog, clock: Clock, options: CompactionOptions = {}) {
    this.#log = log
    this.#clock = clock
    this.#maxBytes = options.maxBytes ?? limits.groupNoticeBytes
    this.#uncoveredBytesMax = options.uncoveredBytesMax ?? limits.groupNoticeBytesMax
    this.#onLost = options.onLost ?? (() => undefined)
  }

  async run(maxBytes = this.#maxBytes): Promise<void> {
    if (this.#isRunning || this.#log.bytes <= maxBytes) return
    this.#isRunning = true
    try {
      await this.#findSnapshots()
      const now = this.#clock.now()
      if (this.#best !== undefined) await this.#log.retain({ maxBytes, keepFrom: this.#keepFrom(this.#best) }, now)
      if ((await this.#log.retain({ maxBytes: this.#uncoveredBytesMax }, now)) > 0) this.#onLost()
    } finally {
      this.#isRunning = false
    }
  }

  async #findSnapshots(): Promise<void> {
    for (;;) {
      const pause = this.#clock.breathe()
      if (pause !== undefined) await pause
      const at = await this.#log.at(this.#offset)
      if (at === undefined) return
      this.#offset = at.nextOffset
      if ('damaged' in at) continue
      const { head } = at.batch
      const records = openBatch(at.batch)
      for (let i = 0; i < (records?.count ?? 0); i++) {
        const bytes = records?.value(i)
        const message = bytes !== undefined && isSnapshot(bytes) ? decodeMessage(bytes) : undefined
        if (typeof message !== 'object' || message.type !== 'sum') continue
        const snapshot = this.#assembler.add(head.feed, at.offset, message)
        if (snapshot === undefined) continue
        if (this.#best === undefined || this.#keepFrom(snapshot) > this.#keepFrom(this.#best)) this.#best = snapshot
      }
    }
  }

  /**
   * Returns the lowest offset of the control topic that must be kept. We must keep both the snapshot itself and every
   * message that the snapshot does not cover. Returns 0 if the snapshot has already been removed.
   */
  #keepFrom({ offset, covers }: CompleteSnapshot): number {
    if (offset < this.#log.startOffset) return 0
    let from = offset
    for (const [feed, { base, last }] of this.#log.feeds) {
      let seq = Math.max(base, (covers[feed] ?? 0) + 1)
      // Skip messages that were lost to disk damage. They have no offset in the log.
      while (seq <= last && this.#log.offsetOf(feed, seq) === undefined) seq++
      from = Math.min(from, this.#log.offsetOf(feed, seq) ?? from)
    }
    return from
  }
}
