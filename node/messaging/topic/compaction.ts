/**
 * Compacts topics that have the setting `compact`. Removes records that a newer record with the same key has replaced,
 * after republishing the few old records that would block the removal of their segments. A peer removes a record only
 * if its own log holds the replacement, so peers need not coordinate.
 * See docs/internals/topics.md, "Compaction".
 */
import { limits } from '../../base/limits.ts'
import { diskErrors, operatingErrors } from '../../base/tasks.ts'
import type { CodecName, PeerId, Receipt, TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { AgeClock } from './age-clock.ts'
import { copyOf } from './compaction-copy.ts'
import { type Scan, scanLog } from './compaction-scan.ts'
import { SentCopies } from './compaction-sent.ts'
import { openBatch } from './message.ts'
import type { ReplicaPlacement } from './placement.ts'
import { compactSegmentBytes, stricter } from './retention.ts'
import type { TopicsOptions } from './topics.ts'

export interface CompactionOptions
  extends Pick<TopicsOptions, 'me' | 'members' | 'clock' | 'state' | 'onLimit' | 'syncEveryMs'> {
  placement: Pick<ReplicaPlacement, 'held' | 'keepersOf' | 'unsent' | 'retention'>
  presence: Pick<Presence, 'self' | 'keepersOf'>
  registry: Pick<TopicRegistry, 'settings' | 'deletedAt' | 'isDeleted' | 'safeCopies' | 'addSafeCopies'>
  /** Publishes a record, and resolves when `confirm` other peers have it on disk. */
  publish(topic: TopicName, record: RecordInput, confirm: number): Promise<Receipt>
}

/**
 * A record counts as settled after this many sweeps (calls of `run`), when other peers should have it too. Only settled
 * records replace older records. `syncEveryMs` adds further sweeps.
 */
const settledSweeps = 3
/**
 * A log that could not be compacted is scanned again after this many sweeps, or when it has grown by a quarter. The
 * value is a guess.
 */
const restSweeps = 30
/**
 * A log is compacted when it exceeds this multiple of its live data. A lower factor would rewrite most records again
 * and again. The value is a guess.
 */
const growthFactor = 2
/** The number of sweeps that each keeper waits for the keeper ranked before it to publish copies. */
const turnSweeps = 6
const copiesAtOnce = 1_000
/** The time that a returning member has to fetch the tombstones. Without them, it would bring deleted keys back. */
const catchUpMs = 3_600_000

/** The compaction state of one log, including how the log has changed since its last scan. */
class Watched {
  /** The log's end offset at each recent sweep, oldest first. */
  ends: readonly number[] = []
  /** Records before this offset are settled. See `settledSweeps`. */
  settled = 0
  sweeps = 0
  changes = -1
  bytes = 0
  liveBytes = 0
  expiresAt = 0
  safeCopies: object | undefined
  /** The log's end offset when new copies became safe. The log is scanned again once it has settled up to there. */
  readyAt: number | undefined
  /** The number of sweeps for which copies have been needed but no peer has published them. */
  needed = 0
  endWarning: (() => void) | undefined
}

export class Compaction {
  readonly #options: CompactionOptions
  readonly #watched = new WeakMap<TopicLog, Watched>()
  readonly #ageClock: AgeClock
  #ageNow: number
  #resumed: Promise<void> | undefined
  #isBusy = false
  #removalsUntil = 0

  constructor(options: CompactionOptions) {
    this.#options = options
    this.#ageNow = options.clock.now()
    this.#ageClock = new AgeClock(this.#ageNow)
  }

  /** Performs one sweep over all compacted topics. Call it every `limits.compactSweepMs`. */
  async run(): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    const { clock, placement, registry, state, members } = this.#options
    this.#resumed ??= this.#ageClock.resume(state).catch(clock.tasks.reporting('load the time', diskErrors))
    await this.#resumed
    this.#ageNow = this.#ageClock.look(clock.now())
    const isAway = (peer: PeerId) => members.cardOf(peer) === undefined && !members.isLost(peer, true)
    if (members.entries.peers().some(isAway)) this.#removalsUntil = this.#ageNow + catchUpMs
    for (const [topic, { log }] of placement.held()) {
      const { compact } = registry.settings(topic)
      // If the disk fails, the next sweep tries again.
      if (compact) await this.#sweep(log, compact).catch(clock.tasks.reporting('compact a topic', operatingErrors))
    }
    this.#isBusy = false
  }

  async #sweep(log: TopicLog, codec: CodecName): Promise<void> {
    const watched = getOrAdd(this.#watched, log, () => new Watched())
    this.#note(log, watched)
    if (watched.settled <= log.startOffset || !this.#isDue(log, watched)) return
    const scan = await this.#scan(log, watched, codec)
    if (scan === undefined) return
    if (scan.free > log.startOffset) {
      const rule = { beforeOffset: scan.free, segmentBytesMax: compactSegmentBytes(log) }
      await log.retain(rule, this.#options.clock.now())
      watched.bytes = log.bytes
    }
    const needsCopies = scan.copyUpTo > scan.free && !this.#isSmall(log, watched)
    watched.needed = needsCopies ? Math.max(1, watched.needed) : 0
    if (needsCopies && watched.readyAt === undefined && this.#isOurTurn(log, watched))
      await this.#copy(log, watched, scan)
  }

  #note(log: TopicLog, watched: Watched): void {
    const sweeps = settledSweeps + Math.ceil(this.#options.syncEveryMs / limits.compactSweepMs)
    watched.ends = [...watched.ends, log.endOffset].slice(-sweeps - 1)
    watched.settled = watched.ends.length > sweeps ? (watched.ends[0] as number) : 0
    watched.sweeps++
    if (watched.needed > 0) watched.needed++
    const safeCopies = this.#options.registry.safeCopies(log.topic)
    if (watched.safeCopies !== undefined && watched.safeCopies !== safeCopies) watched.readyAt = log.endOffset
    watched.safeCopies = safeCopies
  }

  #isSmall(log: TopicLog, { liveBytes }: Watched): boolean {
    return log.bytes <= Math.max(limits.compactBytesMin, growthFactor * liveBytes)
  }

  #isDue(log: TopicLog, watched: Watched): boolean {
    if (watched.readyAt !== undefined) {
      if (watched.settled < watched.readyAt) return false
      watched.readyAt = undefined
      return true
    }
    if (this.#ageNow >= watched.expiresAt) return true
    if (this.#isSmall(log, watched)) return false
    if (watched.needed > 0 && this.#isOurTurn(log, watched)) return true
    return log.changes !== watched.changes && (watched.sweeps >= restSweeps || log.bytes > 1.25 * watched.bytes)
  }

  /**
   * Whether this peer should publish the copies. The highest-ranked keeper does so at once, and each following keeper
   * takes over after a further `turnSweeps`.
   */
  #isOurTurn({ topic }: TopicLog, { needed }: Watched): boolean {
    const { presence, me } = this.#options
    const rank = presence.keepersOf(topic, Number.POSITIVE_INFINITY).indexOf(me)
    return rank >= 0 && needed > rank * turnSweeps
  }

  async #scan(log: TopicLog, watched: Watched, codec: CodecName): Promise<Scan | undefined> {
    const { clock, registry, presence, placement, onLimit } = this.#options
    const { topic } = log
    const { maxAgeMs, maxBytes } = presence.self()
    const scan = await scanLog(log, {
      clock,
      now: this.#ageNow,
      end: watched.settled,
      codec,
      removalsUntil: this.#removalsUntil,
      rule: stricter({ ...(maxAgeMs && { maxAgeMs }), ...(maxBytes && { maxBytes }) }, registry.settings(topic)),
      keepFrom: placement.retention.keepFrom(log),
      deletedAt: registry.deletedAt(topic),
      safeCopies: registry.safeCopies(topic),
    })
    watched.sweeps = 0
    // The scan has left out the records that are not settled, so they count as a change.
    watched.changes = watched.settled < log.endOffset ? -1 : log.changes
    watched.bytes = log.bytes
    if (scan === 'too-many-keys') {
      const reason = `${topic} has more than ${limits.compactKeysMax} keys and is not compacted: use several topics`
      watched.endWarning ??= onLimit('compactKeysMax', reason, topic)
    } else watched.endWarning?.()
    if (typeof scan === 'string') return undefined
    watched.endWarning = undefined
    watched.liveBytes = scan.liveBytes
    watched.expiresAt = scan.expiresAt
    return scan
  }

  /**
   * Republishes the live records before `copyUpTo`, and records in the registry which copies are confirmed. After a
   * failure, the next attempt comes much later, because copies would otherwise fill the disk while the other keepers
   * are unreachable.
   */
  async #copy(log: TopicLog, watched: Watched, { live, copyUpTo }: Scan): Promise<void> {
    const { clock, registry, publish } = this.#options
    const { topic } = log
    watched.needed = 0
    // Force a later scan. If no copy can be written, the log does not change and would never be scanned again.
    watched.changes = -1
    const confirm = this.#othersToHave(topic)
    const deletedAt = registry.deletedAt(topic)
    const isDeleted = () => registry.deletedAt(topic) !== deletedAt || registry.isDeleted(topic)
    const copies = new SentCopies()
    const wanted = live.filter((offset) => offset < copyUpTo)
    try {
      for (let next = 0; next < wanted.length && !copies.hasFailed; ) {
        await clock.breathe()
        const at = await log.at(wanted[next] as number)
        // Stop if the topic was deleted, because publishing a copy would recreate it.
        if (at === undefined || 'damaged' in at || isDeleted()) break
        const records = openBatch(at.batch)
        for (; (wanted[next] ?? at.nextOffset) < at.nextOffset; next++)
          if (records !== undefined)
            copies.add(publish(topic, copyOf(at.batch.head, records, (wanted[next] as number) - at.offset), confirm))
        if (copies.pending >= copiesAtOnce) await copies.settle()
      }
      await copies.settle()
    } finally {
      if (Object.keys(copies.safe).length > 0 && !isDeleted()) await registry.addSafeCopies(topic, copies.safe)
    }
  }

  /** Returns how many other peers must confirm a copy: all other keepers, and at least one if any carrier exists. */
  #othersToHave(topic: TopicName): number {
    const { placement, me } = this.#options
    const keepers = placement.keepersOf(topic).filter((peer) => peer !== me)
    return Math.max(keepers.length, Number(placement.unsent.hasReplica(topic)))
  }
}
