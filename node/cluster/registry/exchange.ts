/**
 * Replicates the registry: forwards new entries to all friends, and finds lost entries by comparing fingerprints
 * ("prints"). A peer answers a differing `print` with the prints of its `buckets`. The other peer then sends the
 * `entries` of the buckets that differ. This file is unrelated to the exchanges that route messages.
 *
 *   message Exchange { bytes print = 1; bool ask = 2; bytes buckets = 3; repeated bytes entries = 4;
 *                      uint64 contact = 5;   // the sender's contact time plus 1
 *                      bool ended = 6;       // the entries are tombstones or obsolete
 *                      uint64 ping = 7; uint64 pong = 8;     // a pong follows once all earlier messages are handled
 *                      uint64 skips = 9;     // see match.ts; barrier.ts has further fields
 *                      uint64 lack = 16; }   // 1 if the sender is blank, and 2 if it has also lost entries
 */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random, Timer } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { sameBytes } from '../../base/wire/bytes.ts'
import { WireError } from '../../base/wire/error.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { MessageReader, MessageWriter } from '../../base/wire/protobuf.ts'
import { encodeFriendFrame } from '../../network/friends/frame.ts'
import type { Link } from '../../network/host/link.ts'
import { bucketCount, differingBuckets, printBytes } from './buckets.ts'
import { Difference } from './difference.ts'
import type { Entry } from './entry.ts'
import { FirstSync } from './first-sync.ts'
import { Forwarding } from './forwarding.ts'
import { horizonEntry } from './horizon.ts'
import { Match } from './match.ts'
import type { Registry } from './registry.ts'

export interface ExchangeOptions {
  registry: Registry
  clock: Clock
  random: Random
  links(): readonly Link[]
  isLarge?(): boolean
  /** Called when this peer has the entries of a friend for the first time since its start. */
  onFirstLevel?(): void
  onMisbehaved(peer: PeerId, reason: string): void
}

/** Our knowledge of the registry of one friend (a directly connected peer). */
interface Friend {
  /** The last fingerprint that the friend sent. Each message produces a new object, even if the bytes are the same. */
  print?: Uint8Array
  /** The last time at which the friend was in sync with another peer. Undefined before its first message. */
  contactTime?: number
  /**
   * True once we have had the same entries as the friend. From then on, it sends us new entries as they are written.
   */
  wasLevel?: boolean
  isGettingEntries?: boolean
  lack?: number
  /** The number of the last ping that the friend has answered. */
  pong: number
  /** Resolves when we have handled all messages that the friend has sent so far. */
  handled: Promise<void> | undefined
  readonly difference: Difference
  readonly match: Match
}

/** The part of the protocol that `barrier.ts` adds. */
export interface Checks {
  onMessage(link: Link, message: MessageReader): void
  onMatch(): void
}

const [blank, damaged] = [1, 2]

export class RegistryExchange {
  readonly firstSync: FirstSync
  checks: Checks | undefined
  /** Set while this peer is new or damaged, and has not fetched the entries of a friend. */
  isBlank = false
  readonly #options: ExchangeOptions
  readonly #friends = new WeakMap<Link, Friend>()
  readonly #timer: Timer
  readonly #forwarding: Forwarding
  readonly #waiters = new Set<{ isDone(): boolean; resolve(): void }>()
  /** The entries that apply here, but are sent only when they are on disk, or by `flush`. */
  readonly #unsent = new Map<string, Entry>()
  #pings = 0
  #wasEverLevel = false
  #isClosed = false

  constructor(options: ExchangeOptions) {
    this.#options = options
    this.firstSync = new FirstSync(options.clock)
    this.#forwarding = new Forwarding({ ...options, send: (link, entries) => this.#offer(link, entries) })
    this.#timer = options.clock.every(limits.shuffleMs, () => {
      this.#tidy()
      this.flush()
      const links = options.links()
      const link = links[Math.floor(options.random.float() * links.length)]
      if (link !== undefined) this.#ask(link)
    })
  }

  onLink(link: Link): void {
    this.#ask(link)
  }

  /** Call this for each entry that the registry takes. */
  onEntry(entry: Entry): void {
    this.#unsent.set(entry.name, entry)
  }

  /** Sends the entries that this peer has held back, so that the next message on any link follows all entries. */
  flush(): void {
    this.#forwarding.flush()
    if (this.#unsent.size === 0) return
    // One message makes entries that belong together apply together.
    let [entries, size] = [[] as Entry[], 0]
    for (const entry of [...this.#unsent.values()]) {
      entries.push(entry)
      size += entry.bytes.length
      if (size < limits.frameBytesMax / 2) continue
      this.#spread(entries)
      ;[entries, size] = [[], 0]
    }
    if (size > 0) this.#spread(entries)
  }

  matchOf(link: Link): Match {
    return this.#friendAt(link).match
  }

  /** Compares the registries again, unless the link has matched. */
  advance(link: Link): void {
    if (!this.matchOf(link).isComplete) this.#ask(link)
  }

  /**
   * Sends the entry to all friends, and waits for `first`. Then resolves when the friends have the entry, or after
   * `limits.registryTellMs` at the latest.
   */
  async publish(entry: Entry, first?: () => Promise<void> | undefined): Promise<void> {
    // The entries that were written together share a message.
    if (this.#unsent.has(entry.name)) this.flush()
    // Wait only for friends that have sent a fingerprint.
    const asked = this.#options.links().filter((link) => this.#friendAt(link).print !== undefined)
    // Also accept a pong as confirmation, because the fingerprints may never match while other entries are being
    // written.
    const hasAnswered = this.#ping()
    const waiting = first?.()
    if (waiting !== undefined) await waiting
    await this.#until(() => asked.every((link) => !link.open || hasAnswered(link) || this.#isLevel(link)))
  }

  /**
   * Resolves when this peer has all entries that its friends have now. Calls `level` if necessary, and then waits
   * at most `limits.registryTellMs` for the friends to answer.
   */
  async current(): Promise<void> {
    const links = this.#options.links()
    if (!links.some((link) => this.#friendAt(link).wasLevel)) await this.level()
    // A friend forwards its entries before it answers, so its pong arrives after all entries that it had at the ping.
    const hasAnswered = this.#ping()
    await this.#until(() => links.every((link) => !link.open || !this.#answersPings(link) || hasAnswered(link)))
  }

  /**
   * Resolves when this peer has the same entries as any one friend, or has no friends. Waits at most
   * `limits.registryTellMs`. A new peer waits longer, until it has fetched the registry.
   */
  async level(): Promise<void> {
    const { links } = this.#options
    // Ask for new fingerprints, because the last fingerprint from a friend may not include its newest entries.
    for (const link of links()) this.#ask(link)
    await this.#until(() => links().length === 0 || links().some((link) => this.#isLevel(link)))
    if (this.isNew) await this.#awaitFirstSync()
  }

  /** Like `level`, but a new peer first waits for a friend, for at most `limits.registryFirstSyncMs`. */
  async levelWithFirstFriend(): Promise<void> {
    await this.#until(() => this.#options.links().length > 0 || !this.isNew, limits.registryFirstSyncMs)
    await this.level()
  }

  /** Whether this peer has just started for the first time, and has not yet fetched the registry. */
  get isNew(): boolean {
    return this.firstSync.isHeld || (!this.firstSync.hasEnded && this.#options.registry.contact.time === 0)
  }

  /** Whether this peer is new, and has a friend from which it can fetch the registry. */
  get isFetching(): boolean {
    return this.firstSync.isHeld || (this.isNew && this.#options.links().length > 0)
  }

  get wasEverLevel(): boolean {
    return this.#wasEverLevel
  }

  /**
   * Waits until this peer has fetched the registry, at most until `limits.registryFirstSyncMs` after its start. Without
   * the bindings, an exchange would silently discard messages.
   */
  async #awaitFirstSync(): Promise<void> {
    const { links } = this.#options
    const owesAnswer = (link: Link) => this.#friendAt(link).print === undefined
    const isAnswered = () => !this.isNew || this.firstSync.isHeld || !links().some(owesAnswer)
    while (!isAnswered()) await this.#until(isAnswered)
    await this.firstSync.pending
  }

  /**
   * Returns the friends whose entries this peer is still fetching after its start. The list is always empty once this
   * peer has caught up with any friend.
   */
  awaited(): PeerId[] {
    const links = this.#wasEverLevel ? [] : this.#options.links()
    return links.flatMap((link) => (this.#friendAt(link).print === undefined || this.#isLevel(link) ? [] : [link.peer]))
  }

  onMessage(link: Link, bytes: Uint8Array): void {
    const friend = this.#friendAt(link)
    const earlier = friend.handled
    const handling = this.#onMessage(link, bytes, earlier).catch((error) => {
      if (!(error instanceof WireError)) throw error
      this.#options.onMisbehaved(link.peer, error.message)
    })
    friend.handled = handling.then(() => earlier)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.firstSync.release()
    this.firstSync.end()
    this.#timer.cancel()
    this.#forwarding.close()
    for (const { resolve } of this.#waiters) resolve()
    await this.#options.registry.contact.save().catch(expecting(...diskErrors))
  }

  async #onMessage(link: Link, bytes: Uint8Array, earlier: Friend['handled']): Promise<void> {
    const message = new MessageReader(bytes)
    const friend = this.#friendAt(link)
    const { match } = friend
    match.onFriendSkips(message.int(9))
    this.checks?.onMessage(link, message)
    if (message.has(10) || message.has(12)) return
    const wasMatched = match.isComplete
    if (message.has(1)) match.onPrint()
    if (message.has(3) && !wasMatched)
      match.onBuckets(differingBuckets(this.#options.registry.prints, message.bytes(3, bucketCount * printBytes)))
    if (message.has(7) || message.has(8)) await earlier
    if (message.has(7)) this.#forwarding.flush()
    if (message.has(7)) this.send(link, new MessageWriter().int(8, message.int(7)))
    if (message.has(8)) friend.pong = Math.max(friend.pong, message.int(8))
    const [entries, asks] = [message.all(4), message.bool(2)]
    if (message.has(1)) friend.print = new Uint8Array(message.bytes(1, printBytes))
    if (message.has(5)) friend.contactTime = message.int(5) - 1
    friend.lack = message.int(16)
    if (friend.wasLevel) this.#options.registry.contact.renew()
    if (entries.length > 0) await this.#onEntries(link, entries, message.bool(6))
    if (message.has(3)) {
      // If the disk cannot be read, stop sending. The next comparison tries again.
      const sending = this.#sendDifference(link, message.bytes(3, bucketCount * printBytes))
      sending.catch(this.#options.clock.tasks.reporting('send registry entries', diskErrors))
      if (asks) this.#sendBuckets(link, false)
    }
    if (this.#isLevel(link)) this.#onLevel(friend)
    else if (this.#options.registry.contact.time === 0) this.firstSync.onDifference()
    if (!wasMatched && match.isComplete) this.checks?.onMatch()
    for (const { isDone, resolve } of this.#waiters) if (isDone()) resolve()
    if (!asks || !message.has(1)) return
    if (this.#isLevel(link)) this.#tell(link)
    else this.#sendBuckets(link, true)
  }

  async #onEntries(link: Link, entries: readonly Uint8Array[], areEnded: boolean): Promise<void> {
    const { news, merges, fault } = await this.#options.registry.accept(entries, areEnded ? 'ended' : 'live')
    for (const entry of merges) this.#spread([entry])
    this.#onSent(news)
    if (this.#options.isLarge?.() && !this.#isClosed) this.#forwarding.add(news, link)
    else if (news.length > 0) this.#spread(news, link)
    if (news.some(({ name }) => name === horizonEntry)) this.#tidy()
    if (fault !== undefined) throw fault
    this.#tell(link)
  }

  get #lack(): number {
    return this.isBlank ? (this.firstSync.isHeld ? damaged : blank) : 0
  }

  /** If this peer has the entries of all these peers, it stops waiting for an intact one. */
  settleFor(peers: readonly PeerId[]): void {
    const links = this.#options.links().filter((link) => peers.includes(link.peer) && this.#isLevel(link))
    if (!this.isBlank || links.length < peers.length) return
    this.isBlank = false
    for (const link of this.#options.links()) this.#ask(link)
  }

  #onLevel(friend: Friend): void {
    friend.match.onLevel()
    // A damaged peer and another blank peer agree, although both may lack the same entries.
    if (this.#lack + (friend.lack ?? 0) > damaged) return
    this.isBlank = false
    const isFirst = !this.#wasEverLevel
    this.#wasEverLevel = true
    this.firstSync.end()
    if (isFirst) this.#options.onFirstLevel?.()
    const { registry, links } = this.#options
    const isCurrent = ({ contactTime = 0 }: Friend) => registry.contact.isCurrent(contactTime)
    if (isCurrent(friend)) registry.contact.onLevel('current')
    else if (!friend.contactTime && !links().some((link) => isCurrent(this.#friendAt(link))))
      registry.contact.onLevel('new')
    else return
    friend.wasLevel = true
  }

  /** Runs the registry's maintenance. If it fails, for example on a full disk, the next call tries again. */
  #tidy(): void {
    const tidying = this.#options.registry.tidy().then((horizon) => {
      if (horizon === undefined || this.#isClosed) return
      this.#spread([horizon])
      this.#tidy()
    })
    this.#options.clock.tasks.run('tidy the registry', tidying, diskErrors)
  }

  async #until(isDone: () => boolean, ms: number = limits.registryTellMs): Promise<void> {
    if (isDone() || this.#isClosed) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiter = { isDone, resolve }
    this.#waiters.add(waiter)
    await waitAtMost(this.#options.clock, ms, promise)
    this.#waiters.delete(waiter)
  }

  #friendAt(link: Link): Friend {
    return getOrAdd(this.#friends, link, () => {
      const match = new Match()
      return { difference: new Difference(), match, pong: 0, handled: undefined }
    })
  }

  /** Pings all friends that have sent a message. Returns a function that checks whether a given friend has answered. */
  #ping(): (link: Link) => boolean {
    const ping = ++this.#pings
    for (const link of this.#options.links())
      if (this.#answersPings(link)) this.send(link, new MessageWriter().int(7, ping))
    return (link) => this.#friendAt(link).pong >= ping
  }

  #answersPings(link: Link): boolean {
    return this.#friendAt(link).contactTime !== undefined
  }

  #isLevel(link: Link): boolean {
    const { print } = this.#friendAt(link)
    return print !== undefined && sameBytes(print, this.#options.registry.total)
  }

  /**
   * Sends entries to all friends. If there are several entries, friends whose send buffers are full are skipped, and
   * get the entries in a later comparison.
   */
  #spread(entries: readonly Entry[], except?: Link): void {
    this.#onSent(entries)
    for (const link of this.#options.links()) if (link !== except) this.#offer(link, entries)
  }

  #onSent(entries: readonly Entry[]): void {
    for (const entry of entries) if (this.#unsent.get(entry.name) === entry) this.#unsent.delete(entry.name)
  }

  #offer(link: Link, entries: readonly Entry[]): void {
    if (entries.length === 1 || link.hasRoom) return void this.#sendEntries(link, entries, false)
    const match = this.matchOf(link)
    const wasMatched = match.isComplete
    match.onSkipped()
    if (wasMatched) this.#tell(link)
  }

  async #sendDifference(link: Link, theirs: Uint8Array): Promise<void> {
    const { registry } = this.#options
    const friend = this.#friendAt(link)
    if (friend.isGettingEntries) return
    friend.isGettingEntries = true
    try {
      const { buckets, since } = friend.difference.endedToSend({
        mine: registry.prints,
        theirs,
        endedCount: registry.counts.ended,
        contactTime: Math.min(registry.contact.time, friend.contactTime ?? 0),
        now: this.#options.clock.now(),
      })
      await this.#stream(link, [registry.liveIn(differingBuckets(registry.prints, theirs))], false)
      if (buckets.size > 0) await this.#stream(link, registry.endedIn(buckets, since), true)
    } finally {
      friend.isGettingEntries = false
    }
  }

  /**
   * Sends entries in several messages. Waits until the friend has saved each message before sending the next, so that
   * the friend's other database writes do not queue behind the whole transfer.
   */
  async #stream(link: Link, batches: AsyncIterable<Entry[]> | Iterable<Entry>[], areEnded: boolean): Promise<void> {
    const friend = this.#friendAt(link)
    let entries: Entry[] = []
    let size = 0
    for await (const batch of batches) {
      for (const entry of batch) {
        entries.push(entry)
        size += entry.bytes.length
        if (size < limits.frameBytesMax / 2) continue
        const { print } = friend
        this.#sendEntries(link, entries, areEnded)
        entries = []
        size = 0
        await this.#until(() => friend.print !== print)
        await link.writable()
        if (!link.open || this.#isClosed) return
      }
    }
    if (size > 0) this.#sendEntries(link, entries, areEnded)
  }

  #sendEntries(link: Link, entries: readonly Entry[], areEnded: boolean): void {
    const message = new MessageWriter().bool(6, areEnded)
    for (const { bytes } of entries) message.bytes(4, bytes)
    this.send(link, message)
  }

  #sendBuckets(link: Link, asks: boolean): void {
    this.send(link, this.#withHorizon().bool(2, asks).bytes(3, this.#options.registry.prints))
  }

  #ask(link: Link): void {
    this.send(link, this.#withHorizon().bytes(1, this.#options.registry.total).bool(2, true))
  }

  #tell(link: Link): void {
    this.send(link, new MessageWriter().bytes(1, this.#options.registry.total))
  }

  /**
   * Starts a message with the horizon, the time up to which deletions are forgotten. A friend needs the horizon before
   * it replies with entries, because it must withhold its old entries if it has missed forgotten deletions.
   */
  #withHorizon(): MessageWriter {
    const { entry } = this.#options.registry.horizon
    return entry === undefined ? new MessageWriter() : new MessageWriter().bytes(4, entry.bytes)
  }

  send(link: Link, message: MessageWriter): void {
    const { skips } = this.matchOf(link)
    if (skips > 0) message.int(9, skips)
    if (this.isBlank) message.int(16, this.#lack)
    message.int(5, this.#options.registry.contact.time + 1)
    link.send(encodeFriendFrame({ type: 'registry', message: message.finish() }))
  }
}
