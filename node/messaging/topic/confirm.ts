/**
 * Counts how many other peers have stored our batches, and resolves the publishes that wait for them. A peer can
 * confirm only for itself.
 */
import { GrapevineError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { FeedId, PeerId } from '../../base/types.ts'

/** How many other peers must store the record. `auto` means the copies that the guarantees promise. */
export type Confirm = number | 'auto'

export interface ConfirmOptions {
  readonly confirm: Confirm
  readonly timeoutMs: number
  readonly among?: readonly PeerId[] | undefined
  /** If set, a copy in another zone is awaited only while a friend in another zone carries the topic. */
  readonly mayStayInZone?: true | undefined
  /** If set, a control message waits for the same copies as a record. */
  readonly isReplicated?: boolean | undefined
  /** If set, a queue takes the record even above its length limit. */
  readonly isForced?: boolean | undefined
  /** If set, the record is dropped when its topic has been deleted. By default, publishing recreates the topic. */
  readonly needsTopic?: true
  /**
   * If set, the record is written without a sync, and this is called once the kernel has it. The caller then uses
   * `TopicLog.sync` to make it durable. By default, the write is synced.
   */
  readonly onWritten?: () => void
  /** See `CopyRules.ticketFor`. */
  readonly ticket?: number | undefined
}

/** Requires copies on certain kinds of peers, such as peers with a disk or in another zone. */
export interface CopyRules {
  /** Returns the start of the sentence that explains a timeout, or undefined if the holders' copies suffice. */
  lackOf(holders: readonly PeerId[], options: ConfirmOptions): string | undefined
  /** Returns the ticket of the barrier that a new wait needs (see `View`), or 0. */
  ticketFor?(options: ConfirmOptions): number
  /** Whether a wait for other members should fail at once. */
  isHopeless?(): boolean
  /** Says what to do about missing members, if any. */
  advice?(): string
  /** Whether a receipt counts the peer's copy. */
  counts(peer: PeerId): boolean
}

export interface ConfirmationsOptions {
  /** True if this peer loses its records when it stops. */
  readonly isMemory?: boolean
  readonly copyRules?: CopyRules
  /** Called when the first wait begins and when the last wait ends. */
  readonly onWaits?: (isWaiting: boolean) => void
}

interface Waiting extends ConfirmOptions {
  feed: FeedId
  seq: number
  /** The batch's timestamp in ms. */
  time: number
  timer: Timer
  resolve(copies: number): void
  reject(error: GrapevineError): void
}

export class Confirmations {
  readonly #clock: Clock
  readonly #options: ConfirmationsOptions
  readonly #autoNeed: () => number
  readonly #have = new Map<FeedId, Map<PeerId, number>>()
  readonly #waiting = new Set<Waiting>()
  #closed = false
  #deleted: { time: number; error: GrapevineError } | undefined
  ended = 0

  /** `autoNeed` returns the number of peers that `auto` currently requires. */
  constructor(clock: Clock, autoNeed: () => number, options: ConfirmationsOptions = {}) {
    this.#clock = clock
    this.#autoNeed = autoNeed
    this.#options = options
  }

  get waiting(): number {
    return this.#waiting.size
  }

  waits(): Iterable<ConfirmOptions & { readonly feed: FeedId; readonly seq: number }> {
    return this.#waiting
  }

  copies(feed: FeedId, seq: number, among?: readonly PeerId[]): number {
    return this.#holders(feed, seq, among).length
  }

  /**
   * Resolves with the number of other peers that have stored the batch, once there are enough. `time` is the batch's
   * timestamp. Rejects with `ConfirmTimeout`, `PeerClosed` or `TopicDeleted`.
   */
  wait(feed: FeedId, seq: number, confirmOptions: ConfirmOptions, time = Number.POSITIVE_INFINITY): Promise<number> {
    this.#forgetBehind(feed, seq)
    // The topic was deleted while the batch was being written.
    if (this.#deleted !== undefined && time <= this.#deleted.time) return Promise.reject(this.#deleted.error)
    const ticket = this.#options.copyRules?.ticketFor?.(confirmOptions)
    const copies = ticket ? undefined : this.#sufficient(feed, seq, confirmOptions)
    if (copies !== undefined) return Promise.resolve(copies)
    if (this.#closed) return Promise.reject(this.#closedError())
    return new Promise((resolve, reject) => {
      const { confirm, timeoutMs, among, mayStayInZone, isReplicated } = confirmOptions
      const waitMs = this.#options.copyRules?.isHopeless?.() ? 0 : timeoutMs
      const timer = this.#clock.after(waitMs, () => this.#onTimeout(waiting))
      const waiting: Waiting = {
        feed,
        seq,
        time,
        confirm,
        timeoutMs: waitMs,
        among,
        mayStayInZone,
        isReplicated,
        ticket,
        timer,
        resolve,
        reject,
      }
      this.#waiting.add(waiting)
      if (this.#waiting.size === 1) this.#options.onWaits?.(true)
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
      const copies = this.#sufficient(waiting.feed, waiting.seq, waiting)
      if (copies === undefined) continue
      this.#end(waiting)
      waiting.resolve(copies)
    }
  }

  /** Rejects the waits for batches with a timestamp up to `time` (ms), because those batches were deleted. */
  onDeleted(time: number, error: GrapevineError): void {
    this.#deleted = { time, error }
    this.fail(error, time)
  }

  /** Rejects the waits for batches with a timestamp up to `time` (ms). */
  fail(error: GrapevineError, time = Number.POSITIVE_INFINITY): void {
    for (const waiting of this.#waiting) {
      if (waiting.time > time) continue
      this.#end(waiting)
      waiting.reject(error)
    }
  }

  /** Rejects all waits with `PeerClosed`, including waits that begin later because a write is still in progress. */
  close(): void {
    this.#closed = true
    if (this.#waiting.size > 0) this.fail(this.#closedError())
  }

  /** Discards confirmations that no wait needs: for other feeds, or for batches before the oldest awaited batch. */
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

  #holders(feed: FeedId, seq: number, among?: readonly PeerId[]): PeerId[] {
    const holders: PeerId[] = []
    for (const [peer, have] of this.#have.get(feed) ?? [])
      if (have >= seq && (among === undefined || among.includes(peer))) holders.push(peer)
    return holders
  }

  /** Returns the number of copies for the receipt, or undefined if the wait must go on. */
  #sufficient(feed: FeedId, seq: number, wait: ConfirmOptions): number | undefined {
    const holders = this.#holders(feed, seq, wait.among)
    if (holders.length < this.#need(wait.confirm) || this.#lackOf(holders, wait) !== undefined) return undefined
    // If a publisher asks for more copies than the cluster has disks, other peers make up the number.
    return Math.max(this.#counted(holders), wait.confirm === 'auto' ? 0 : wait.confirm)
  }

  #counted(holders: readonly PeerId[]): number {
    return holders.filter((peer) => this.#options.copyRules?.counts(peer) ?? true).length
  }

  /** A wait for certain peers (`among`) is a vote, to which no rule applies. */
  #lackOf(holders: readonly PeerId[], wait: ConfirmOptions): string | undefined {
    if (wait.confirm === 0 || wait.among !== undefined) return undefined
    return this.#options.copyRules?.lackOf(holders, wait)
  }

  #onTimeout(waiting: Waiting): void {
    const { feed, seq, timeoutMs, among } = waiting
    const wanted = this.#need(waiting.confirm)
    const holders = this.#holders(feed, seq, among)
    const copies = this.#counted(holders)
    this.#end(waiting)
    const lack = holders.length < wanted ? undefined : this.#lackOf(holders, waiting)
    const found = lack ?? `${copies} of ${wanted} other peers have`
    const advice =
      this.#options.copyRules?.advice?.() ||
      'Run `grapevine status` and `grapevine topic list` to see which peers store the topic'
    const message = `${found} the record on disk after ${timeoutMs} ms. It is ${this.#options.isMemory ? 'in memory' : 'stored'} here and stays on its way to other peers. ${advice}`
    waiting.reject(new GrapevineError('ConfirmTimeout', message, { wanted, copies, timeoutMs, feed, seq }))
  }

  #closedError(): GrapevineError {
    const message = this.#options.isMemory
      ? 'the peer stopped before the record was confirmed, and had it in memory only: publish it again'
      : 'the peer stopped before the record was confirmed. It is on its disk and stays on its way: others get it when the peer runs again'
    return new GrapevineError('PeerClosed', message, {})
  }

  #end(waiting: Waiting): void {
    this.ended++
    waiting.timer.cancel()
    if (this.#waiting.delete(waiting) && this.#waiting.size === 0) this.#options.onWaits?.(false)
  }
}
