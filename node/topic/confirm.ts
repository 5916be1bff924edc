/** Counts copies of our batches on other peers, for publishes that wait. Only what a peer says of itself counts. */
import { GrapevineError } from '../errors.ts'
import type { Clock, Timer } from '../ports.ts'
import type { FeedId, PeerId } from '../types.ts'

/** How many other peers must have the record; `auto`: as many as makes sense now. */
export type Confirm = number | 'auto'

export interface ConfirmOptions {
  readonly confirm: Confirm
  readonly timeoutMs: number
  readonly among?: readonly PeerId[] | undefined
  /** The record is dropped if its topic is deleted first. Default: it creates the topic again. */
  readonly needsTopic?: true
  /** Called once the kernel has the record, which is then left to `TopicLog.sync`. Default: it is synced before. */
  readonly onWritten?: () => void
}

interface Waiting extends ConfirmOptions {
  feed: FeedId
  seq: number
  /** The time of the batch, ms. */
  time: number
  timer: Timer | undefined
  resolve(copies: number): void
  reject(error: GrapevineError): void
}

export class Confirmations {
  readonly #clock: Clock
  readonly #isMemory: boolean
  readonly #autoNeed: () => number
  readonly #onWaits: (isWaiting: boolean) => void
  readonly #have = new Map<FeedId, Map<PeerId, number>>()
  readonly #waiting = new Set<Waiting>()
  #closed = false
  #deleted: { time: number; error: GrapevineError } | undefined
  ended = 0

  /**
   * `autoNeed` returns what `auto` means now. `isMemory`: records here end with the peer. `onWaits` hears when the
   * first wait begins, and when the last one ends.
   */
  constructor(clock: Clock, autoNeed: () => number, isMemory = false, onWaits = (_isWaiting: boolean) => {}) {
    this.#clock = clock
    this.#isMemory = isMemory
    this.#autoNeed = autoNeed
    this.#onWaits = onWaits
  }

  get waiting(): number {
    return this.#waiting.size
  }

  get wanted(): number {
    let wanted = 0
    for (const { confirm } of this.#waiting) wanted = Math.max(wanted, this.#need(confirm))
    return wanted
  }

  copies(feed: FeedId, seq: number, among?: readonly PeerId[]): number {
    let copies = 0
    for (const [peer, have] of this.#have.get(feed) ?? [])
      if (have >= seq && (among === undefined || among.includes(peer))) copies++
    return copies
  }

  /**
   * Resolves with the number of copies once there are enough. Rejects with `ConfirmTimeout`, `PeerClosed`,
   * `TopicDeleted`. `time`: that of the batch.
   */
  wait(feed: FeedId, seq: number, confirmOptions: ConfirmOptions, time = Number.POSITIVE_INFINITY): Promise<number> {
    this.#forgetBehind(feed, seq)
    // The deletion came while the batch was written.
    if (this.#deleted !== undefined && time <= this.#deleted.time) return Promise.reject(this.#deleted.error)
    const copies = this.copies(feed, seq, confirmOptions.among)
    if (copies >= this.#need(confirmOptions.confirm)) return Promise.resolve(copies)
    if (this.#closed) return Promise.reject(this.#closedError())
    return new Promise((resolve, reject) => {
      const { confirm, timeoutMs, among } = confirmOptions
      const waiting: Waiting = { feed, seq, time, confirm, timeoutMs, among, timer: undefined, resolve, reject }
      waiting.timer = this.#clock.after(timeoutMs, () => this.#onTimeout(waiting))
      this.#waiting.add(waiting)
      if (this.#waiting.size === 1) this.#onWaits(true)
    })
  }

  onConfirmed(peer: PeerId, feed: FeedId, seq: number): void {
    const peers = this.#have.get(feed) ?? new Map<PeerId, number>()
    this.#have.set(feed, peers)
    if ((peers.get(peer) ?? 0) >= seq) return
    peers.set(peer, seq)
    this.recheck()
  }

  recheck(): void {
    for (const waiting of this.#waiting) {
      const copies = this.copies(waiting.feed, waiting.seq, waiting.among)
      if (copies < this.#need(waiting.confirm)) continue
      this.#end(waiting)
      waiting.resolve(copies)
    }
  }

  /** Ends the waits for batches up to this time (ms), which were deleted. */
  onDeleted(time: number, error: GrapevineError): void {
    this.#deleted = { time, error }
    for (const waiting of this.#waiting) {
      if (waiting.time > time) continue
      this.#end(waiting)
      waiting.reject(error)
    }
  }

  /** Ends all waits with `PeerClosed`, also those that a write under way begins later. */
  close(): void {
    this.#closed = true
    for (const waiting of this.#waiting) {
      this.#end(waiting)
      waiting.reject(this.#closedError())
    }
  }

  /** Drops what no wait needs: other feeds, and peers that are behind the oldest batch waited for. */
  #forgetBehind(feed: FeedId, seq: number): void {
    const [oldest = { feed, seq }] = this.#waiting
    if (oldest.feed !== feed) return
    for (const other of this.#have.keys()) if (other !== feed) this.#have.delete(other)
    const peers = this.#have.get(feed)
    for (const [peer, have] of peers ?? []) if (have < oldest.seq) peers?.delete(peer)
  }

  #need(confirm: Confirm): number {
    return confirm === 'auto' ? this.#autoNeed() : confirm
  }

  #onTimeout(waiting: Waiting): void {
    const { feed, seq, timeoutMs, among } = waiting
    const wanted = this.#need(waiting.confirm)
    const copies = this.copies(feed, seq, among)
    this.#end(waiting)
    const message = `${copies} of ${wanted} other peers have the record on disk after ${timeoutMs} ms. It is stored here and stays on its way; \`status\` and \`topics\` show who carries the topic`
    waiting.reject(new GrapevineError('ConfirmTimeout', message, { wanted, copies, timeoutMs, feed, seq }))
  }

  #closedError(): GrapevineError {
    const message = this.#isMemory
      ? 'the peer stopped before the record was confirmed, and had it in memory only: publish it again'
      : 'the peer stopped before the record was confirmed. It is on its disk and stays on its way: others get it when the peer runs again'
    return new GrapevineError('PeerClosed', message, {})
  }

  #end(waiting: Waiting): void {
    this.ended++
    waiting.timer?.cancel()
    if (this.#waiting.delete(waiting) && this.#waiting.size === 0) this.#onWaits(false)
  }
}
