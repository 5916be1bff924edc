/**
 * Tracks the current friends (directly connected peers), measures their round-trip times, and detects silent friends.
 */

import { limits } from '../../base/limits.ts'
import type { Random, Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import type { Direction, Host } from '../host/host.ts'
import type { Link } from '../host/link.ts'
import { encodeFriendFrame } from './frame.ts'

export interface Friend {
  readonly peer: PeerId
  readonly since: number
  link: Link
  direction: Direction
  rttMs: number | undefined
  readonly roundTrips: number[]
  /** True if the friend dialled us soon after we had disconnected it. */
  readonly hasReturned: boolean
  heardAt: number
  received: number
  /**
   * Set if either side ends the friendship on purpose. The disconnect that follows is then not treated as a failure.
   */
  leavingReason: string | undefined
  isRedialled: boolean
  redialledAt: number | undefined
  ping: { nonce: number; sentAt: number } | undefined
}

/**
 * The number of round-trip samples kept. The shortest sample counts, as in NTP (RFC 5905, section 10), because longer
 * samples include time spent waiting for a busy CPU.
 */
const roundTripsMax = 8
/**
 * The number of samples taken right after connecting. One is not enough, because a newly started peer is often busy.
 */
const firstRoundTrips = 4

export class FriendTable {
  readonly #host: Host
  readonly #random: Random
  readonly #friends = new Map<PeerId, Friend>()
  readonly #pingTimer: Timer
  #pingedAt: number

  constructor(host: Host, random: Random) {
    this.#host = host
    this.#random = random
    this.#pingedAt = host.clock.now()
    this.#pingTimer = host.clock.every(limits.pingMs, () => this.#pingAll())
  }

  get(peer: PeerId): Friend | undefined {
    return this.#friends.get(peer)
  }

  all(): Friend[] {
    return [...this.#friends.values()]
  }

  /** Returns whether the friend is new. `isBack` is true if we disconnected this peer a short time ago. */
  onLinkOpen(link: Link, isBack = false): boolean {
    const now = this.#host.clock.now()
    const direction = this.#host.connectionOf(link.peer)?.direction ?? 'inbound'
    const known = this.#friends.get(link.peer)
    if (known !== undefined) {
      known.link = link
      known.direction = direction
      known.isRedialled = false
      known.leavingReason = undefined
      known.heardAt = now
      return false
    }
    const friend: Friend = {
      peer: link.peer,
      since: now,
      link,
      direction,
      rttMs: undefined,
      roundTrips: [],
      hasReturned: isBack && direction === 'inbound',
      heardAt: now,
      received: 0,
      leavingReason: undefined,
      isRedialled: false,
      redialledAt: undefined,
      ping: undefined,
    }
    this.#friends.set(link.peer, friend)
    this.#ping(friend, now)
    return true
  }

  remove(peer: PeerId): void {
    this.#friends.delete(peer)
  }

  onHeard(peer: PeerId): void {
    const friend = this.#friends.get(peer)
    if (friend !== undefined) friend.heardAt = this.#host.clock.now()
  }

  onPong(peer: PeerId, nonce: number): void {
    const friend = this.#friends.get(peer)
    if (friend?.ping?.nonce !== nonce) return
    const now = this.#host.clock.now()
    const measured = now - friend.ping.sentAt
    friend.ping = undefined
    // The clock was set back during the measurement.
    if (measured < 0) return
    friend.roundTrips.push(measured)
    if (friend.roundTrips.length > roundTripsMax) friend.roundTrips.shift()
    friend.rttMs = Math.min(...friend.roundTrips)
    if (friend.roundTrips.length < firstRoundTrips) this.#ping(friend, now)
  }

  close(): void {
    this.#pingTimer.cancel()
  }

  #pingAll(): void {
    const now = this.#host.clock.now()
    // Time during which this process was suspended does not count as silence, because the frames that arrived in that
    // time have not been read yet.
    const suspendedMs = Math.max(0, now - this.#pingedAt - limits.pingMs)
    this.#pingedAt = now
    for (const friend of this.#friends.values()) {
      if (friend.isRedialled) continue
      friend.heardAt = Math.min(now, friend.heardAt + suspendedMs)
      const received = this.#host.receivedFrom(friend.peer)
      const isReceiving = received !== friend.received
      friend.received = received
      // Any received bytes show that the friend is alive. A busy peer answers pings late, and on a slow connection the
      // pong is queued behind other data.
      if (now - friend.heardAt > limits.silentMs && !isReceiving)
        // The connection is dead already, so it does not matter how closing it fails.
        void this.#host.hangUp(friend.peer).catch(() => undefined)
      else this.#ping(friend, now)
    }
  }

  #ping(friend: Friend, now: number): void {
    const nonce = Math.floor(this.#random.float() * 2 ** 32)
    friend.ping = { nonce, sentAt: now }
    friend.link.send(encodeFriendFrame({ type: 'ping', nonce }))
  }
}
