/**
 * Limits the memory that clients can make a peer use. Each connection has a `Budget`, and all connections share one
 * `PeerBudget`. Both classes have four counters, each with a limit:
 * - `passing`: bytes of queued commands and of published messages not yet stored. At the limit, the peer stops reading.
 * - `unsent`: bytes of output that the client has not read. At the limit, deliveries pause.
 * - `kept`: bytes of open transactions and partly received messages. At the limit, the client waits or gets an error.
 * - `unsettled`: the number of messages that the client has not acknowledged. At the limit, deliveries pause.
 *
 * If a client is waiting for memory, the peer closes stalled connections. The one that uses most memory closes first.
 */
import { limits } from '../../base/limits.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Broker, Clock, Timer } from '../contract.ts'

/**
 * The fraction of a memory budget that open transactions and partly received messages may use. The rest is reserved, so
 * that other messages can still flow while transactions are open.
 */
const keptShare = 3 / 4
const keptMax = limits.clientBytesMax * keptShare
const allKeptMax = limits.allClientsBytesMax * keptShare
const watchMs = 1_000

export interface BudgetOwner {
  /** Called when the result of `Budget.mustPause` may have changed. The owner then pauses or resumes reading. */
  onChange(): void
  /** Called when the shared budget of the peer has room again. */
  onRoom(): void
  /** Called when a client that had reached its limit of unacknowledged messages settles some of them. */
  onSettled(): void
  /** Called when the connection must close immediately, because other clients need its memory. */
  onEvicted(): void
}

const byPeer = new WeakMap<Broker, PeerBudget>()

export class PeerBudget {
  readonly clock: Clock
  readonly budgets = new Set<Budget>()
  /** The connections that wait for memory, in the order in which they began to wait. */
  readonly #waiting = new Set<Budget>()
  passing = 0
  unsent = 0
  kept = 0
  /**
   * The number of delivered messages that clients have not acknowledged. The size of these messages is left out of the
   * memory total. Otherwise the peer might disconnect a client to free memory, merely because the client is slow to
   * acknowledge.
   */
  unsettled = 0
  #willWake = false
  #watching: Timer | undefined

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Returns the budget that all protocols of a peer share. */
  static of(broker: Broker): PeerBudget {
    return getOrAdd(byPeer, broker, () => new PeerBudget(broker.clock))
  }

  get bytes(): number {
    return this.passing + this.unsent + this.kept
  }

  get isFull(): boolean {
    return this.bytes > limits.allClientsBytesMax
  }

  /** Adds a connection's budget to the waiting list. `budget.retry` is called when memory has been freed. */
  wait(budget: Budget): void {
    this.#waiting.add(budget)
    this.#watching ??= this.clock.every(watchMs, () => this.#evictStalled())
  }

  onFreed(): void {
    if (this.#waiting.size === 0 || this.#willWake) return
    this.#willWake = true
    this.clock.after(0, () => {
      this.#willWake = false
      this.#wake()
    })
  }

  remove(budget: Budget): void {
    this.budgets.delete(budget)
    this.#waiting.delete(budget)
    this.#stopIfNoneWaits()
    this.onFreed()
  }

  #wake(): void {
    for (const budget of [...this.#waiting]) if (this.#waiting.delete(budget)) budget.retry()
    this.#stopIfNoneWaits()
  }

  #stopIfNoneWaits(): void {
    if (this.#waiting.size > 0) return
    this.#watching?.cancel()
    this.#watching = undefined
  }

  #evictStalled(): void {
    const before = this.clock.now() - limits.clientStalledMs
    const stalled = [...this.budgets]
      .map((budget) => ({ budget, bytes: budget.stalledBytes(before) }))
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => b.bytes - a.bytes)
    for (const { budget } of stalled) {
      if (this.#waiting.size === 0) return
      // Check again whether this client is stalled, because the previous eviction may have freed enough memory for it.
      if (budget.stalledBytes(before) === 0) continue
      budget.evict()
      this.#wake()
    }
  }
}

export class Budget {
  readonly #peer: PeerBudget
  readonly #owner: BudgetOwner
  #passing = 0
  #unsent = 0
  #kept = 0
  /** Counts messages instead of bytes, because the bodies of a durable queue's messages are not kept in memory. */
  #unsettled = 0
  /** True while a consumer waits because the client has too many unsettled messages. */
  #isSettlingAwaited = false
  /**
   * The number of bytes that this connection is waiting to reserve, because the shared budget has no room for them. The
   * peer does not read from the client until the reservation succeeds.
   */
  #wanted = 0
  /**
   * `#sentAt` is when the client last read some of its output. `#workedAt` is when the client last sent more of a
   * transaction or of an incomplete message.
   */
  #sentAt = 0
  #workedAt = 0
  #isClosed = false

  constructor(peer: PeerBudget, owner: BudgetOwner) {
    this.#peer = peer
    this.#owner = owner
    peer.budgets.add(this)
  }

  get unsent(): number {
    return this.#unsent
  }

  /**
   * Adds `bytes` to the memory in use for queued commands and for published messages that are not stored yet. Pass a
   * negative number when that memory is freed.
   */
  hold(bytes: number): void {
    this.#passing += bytes
    this.#peer.passing += bytes
    if (bytes < 0) this.#peer.onFreed()
    this.#owner.onChange()
  }

  /**
   * Reserves memory for an open transaction or a partly received message, until `release` is called. Returns false if
   * the reservation would exceed the connection's limit.
   */
  keep(bytes: number): boolean {
    if (this.#isClosed || this.#kept + this.#wanted + bytes > keptMax) return false
    this.#wanted += bytes
    this.#grant()
    if (this.#wanted > 0) this.#owner.onChange()
    return true
  }

  /** Releases bytes that `keep` has reserved. */
  release(bytes: number): void {
    if (this.#isClosed || bytes === 0) return
    const ungranted = Math.min(bytes, this.#wanted)
    this.#wanted -= ungranted
    this.#kept -= bytes - ungranted
    this.#peer.kept -= bytes - ungranted
    this.onProgress()
    this.#peer.onFreed()
    if (ungranted > 0) this.#owner.onChange()
  }

  /** Notes that the client has sent more of a transaction or an incomplete message. Such a client is not stalled. */
  onProgress(): void {
    this.#workedAt = this.#peer.clock.now()
  }

  /** Adds `bytes` to the client's unread output. Pass a negative number when the client has read some output. */
  addUnsent(bytes: number): void {
    if (this.#isClosed) return
    if (bytes < 0 || this.#unsent === 0) this.#sentAt = this.#peer.clock.now()
    this.#unsent += bytes
    this.#peer.unsent += bytes
    if (bytes < 0) this.#peer.onFreed()
    this.#owner.onChange()
  }

  /**
   * Whether another message may be delivered to the client. `pending` is the number of buffered output bytes that have
   * not been passed to `addUnsent` yet.
   */
  hasRoomToSend(pending: number): boolean {
    const peer = this.#peer
    // Lower each client's limit on unread output when more than half of the shared budget is in use. The remaining
    // memory then suffices for many slow clients.
    const most = peer.bytes > limits.allClientsBytesMax / 2 ? limits.clientSmallBytes : limits.clientUnsentBytesMax
    return this.#unsent + pending <= most && !this.#waitsForPeer()
  }

  /** Adds `count` to the number of unsettled messages. Pass a negative number when the client settles messages. */
  addUnsettled(count: number): void {
    if (this.#isClosed) return
    this.#unsettled += count
    this.#peer.unsettled += count
    if (count >= 0 || !this.#isSettlingAwaited) return
    this.#isSettlingAwaited = false
    this.#peer.clock.after(0, () => this.#isClosed || this.#owner.onSettled())
  }

  /**
   * Whether the client may receive one more message that it has to acknowledge. After this method has returned false,
   * the owner's `onSettled` is called as soon as the client settles a message.
   */
  takesUnsettled(): boolean {
    const isShort = this.#peer.unsettled >= limits.allClientsUnsettledMax
    const hasRoom = this.#unsettled < (isShort ? limits.clientUnsettledMin : limits.clientUnsettledMax)
    this.#isSettlingAwaited ||= !hasRoom
    return hasRoom
  }

  /**
   * Whether the peer must stop reading from the client. For example, reading stops when too many published bytes are
   * waiting to be stored. In that case, reading resumes only when the waiting bytes have fallen to half of their limit.
   */
  mustPause(isPaused: boolean): boolean {
    const passing = this.#passing
    if (this.#wanted > 0 || this.isUnread) return true
    if (passing > limits.clientPublishingBytesMax / (isPaused ? 2 : 1)) return true
    // If all clients together have reached a limit, pause this connection only if it has bytes waiting to be stored. A
    // connection resumes when its own bytes are stored, so without such bytes it would stay paused for ever.
    //
    // The test is `>= 1` instead of `> 0`, because `passing` is a sum of fractions and can contain rounding errors.
    if (passing >= 1 && (this.#peer.passing > limits.allClientsPublishingBytesMax || this.#peer.isFull)) return true
    return this.#unsent > limits.clientSmallBytes && this.#waitsForPeer()
  }

  /** True if the client has left too much output unread. The peer then stops reading the client's requests. */
  get isUnread(): boolean {
    return this.#unsent > limits.clientBytesMax - keptMax
  }

  /** Called by `PeerBudget` when memory has been freed. */
  retry(): void {
    if (this.#wanted > 0) this.#grant()
    this.#owner.onChange()
    if (!this.#waitsForPeer()) this.#owner.onRoom()
  }

  /**
   * Returns the number of bytes that are in use for a stalled client. A client is stalled if it has made no progress
   * since the time `before`. Unread output is included only while the shared budget is full. A small total is returned
   * as 0.
   */
  stalledBytes(before: number): number {
    const kept = this.#workedAt < before ? this.#kept : 0
    const unsent = this.#sentAt < before && this.#peer.isFull ? this.#unsent : 0
    return kept + unsent > limits.clientSmallBytes ? kept + unsent : 0
  }

  evict(): void {
    this.#owner.onEvicted()
    this.close()
  }

  /**
   * Gives the connection's memory back to the shared budget. Bytes that were added with `hold` stay in use, for example
   * for messages that are still being stored. The caller of `hold` subtracts those bytes later.
   */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#peer.unsettled -= this.#unsettled
    this.#peer.kept -= this.#kept
    this.#peer.unsent -= this.#unsent
    this.#kept = this.#wanted = this.#unsent = 0
    this.#peer.remove(this)
  }

  #grant(): void {
    const isSmall = this.#kept + this.#wanted <= limits.clientSmallBytes
    if (!isSmall && this.#peer.kept + this.#wanted > allKeptMax) {
      this.#peer.wait(this)
      return
    }
    this.#kept += this.#wanted
    this.#peer.kept += this.#wanted
    this.#wanted = 0
    this.onProgress()
  }

  #waitsForPeer(): boolean {
    if (!this.#peer.isFull) return false
    if (!this.#isClosed) this.#peer.wait(this)
    return true
  }
}
