/**
 * Computes the minimum interval between a publisher's small batches. The interval grows when busy friends take longer
 * than usual to confirm (delay-based congestion control, as in LEDBAT, RFC 6817). Sending fewer batches lowers latency,
 * because a batch costs a friend about as much with one record as with a hundred.
 *
 * The delay is measured with probes: batches that friends confirm at once. The class has no clock or I/O of its own.
 * See docs/internals/topics.md, "Publishing and confirmation".
 */
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import { setRecent } from '../../base/wire/maps.ts'

interface Probe {
  seq: number
  at: number
}

interface Stored {
  seq: number
  /** Whether the friend's CPU was busy, so that the batch may have been queued there. */
  isBusy: boolean
}

interface Friend extends Stored {
  quickestMs: number
  at: number
}

interface Sealed {
  seq: number
  bytes: number
  /** Whether a publish is waiting for friends to store this batch. */
  isAwaited: boolean
}

/**
 * How fast a friend's baseline `quickestMs` drifts up, in ms per second. Without the drift, a network path that has
 * become slower would look congested forever.
 */
const risePerSecond = 1

/**
 * The interval between batches, in ms for each ms of extra delay. With eight peers and 1,000 records per second, 10
 * lowers the p99 latency from 100 to 50 ms. A value of 2 leaves busy CPUs no spare time, and jitter does not help.
 */
const steepness = 10

export class BatchPacing {
  readonly #probes: Probe[] = []
  #bytesSinceProbe = 0
  readonly #friends = new Map<PeerId, Friend>()
  #sealedAt = Number.NEGATIVE_INFINITY
  #answeredAt = Number.NEGATIVE_INFINITY
  #lateMs = 0

  /**
   * Records a new batch, and returns true if friends may delay its confirmation. Otherwise the batch is a probe. While
   * friends are slow, only an occasional batch is a probe.
   */
  onSealed({ seq, bytes, isAwaited }: Sealed, now: number): boolean {
    this.#sealedAt = now
    this.#bytesSinceProbe += bytes
    const sinceMs = Math.abs(now - (this.#probes.at(-1)?.at ?? Number.NEGATIVE_INFINITY))
    const isDue = sinceMs >= limits.gatherAskMs || this.#bytesSinceProbe >= limits.gatherAskBytes
    if (!isAwaited && !isDue && this.#intervalMs(now) > 0) return true
    this.#bytesSinceProbe = 0
    this.#probes.push({ seq, at: now })
    if (this.#probes.length > limits.gatherBatchesMax) this.#probes.shift()
    return false
  }

  /** Records that a friend has stored our batches up to `seq`, and updates the delay estimate. */
  onStored(peer: PeerId, { seq, isBusy }: Stored, now: number): void {
    const probe = this.#probes.findLast((each) => each.seq <= seq)
    const friend = this.#friends.get(peer)
    // Ignore repeats. Friends confirm older batches again whenever frontiers are compared.
    if (probe === undefined || probe.seq <= (friend?.seq ?? 0)) return
    const tookMs = now - probe.at
    const risenMs = friend === undefined ? tookMs : friend.quickestMs + ((now - friend.at) * risePerSecond) / 1000
    const quickestMs = Math.min(tookMs, risenMs)
    setRecent(this.#friends, peer, { seq, isBusy, quickestMs, at: now }, limits.connectionsMax)
    // Only busy friends count, because on a wireless network the path and the disk vary more than friends' queues do.
    const lateMs = isBusy ? Math.min(tookMs - quickestMs, limits.gatherMsMax) : 0
    this.#lateMs += (lateMs - this.#lateMs) / limits.gatherAnswers
    this.#answeredAt = now
  }

  /** Returns how much longer a small batch should wait for more records. Zero or less means that it should not wait. */
  waitMs(now: number): number {
    const intervalMs = this.#intervalMs(now)
    return Math.min(intervalMs, this.#sealedAt + intervalMs - now)
  }

  #intervalMs(now: number): number {
    const answeredMs = now - this.#answeredAt > limits.gatherForgetMs ? 0 : this.#lateMs
    const lateMs = Math.max(answeredMs, this.#overdueMs(now))
    return Math.min(steepness * (lateMs - limits.gatherNoiseMs), limits.gatherMsMax)
  }

  /**
   * Returns how overdue the next confirmation is, as the median over all friends. This detects congestion before any
   * confirmation arrives, as when many publishers start at once.
   */
  #overdueMs(now: number): number {
    const overdue = [...this.#friends.values()].map(({ seq, isBusy, quickestMs }) => {
      if (!isBusy) return 0
      const answered = this.#probes.findLastIndex((each) => each.seq <= seq)
      const next = answered < 0 ? undefined : this.#probes[answered + 1]
      const ms = now - (next?.at ?? now) - quickestMs
      return ms > limits.gatherForgetMs ? 0 : ms
    })
    return overdue.sort((a, b) => a - b)[overdue.length >> 1] ?? 0
  }
}
