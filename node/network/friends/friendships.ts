/**
 * Handles the start and end of friendships, including bans and `bye` frames. When a connection is lost, the friend is
 * redialled once, to distinguish a broken connection from a dead peer.
 */

import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { setRecent } from '../../base/wire/maps.ts'
import { type ByeReason, encodeFriendFrame } from './frame.ts'
import type { Friend } from './friend-table.ts'
import { Offences } from './offences.ts'
import type { ViewSources } from './view.ts'

export interface FriendshipsOptions extends Pick<ViewSources, 'host' | 'cards' | 'friendTable' | 'dialler'> {
  /** False if this peer listens on no address, or is behind a router. */
  isDialable: () => boolean
  /** The friend is considered dead, and its card is about to be dropped. */
  onDead: (peer: PeerId) => void
  onLost: (peer: PeerId, reason: string) => void
}

export class Friendships {
  readonly #options: FriendshipsOptions
  readonly #offences = new Offences()
  readonly #pending = new Map<PeerId, Timer>()
  readonly #disconnectedAt = new Map<PeerId, number>()
  readonly #hangUpTimers = new Set<Timer>()
  #closed = false

  constructor(options: FriendshipsOptions) {
    this.#options = options
  }

  pendingPeers(): Iterable<PeerId> {
    return this.#pending.keys()
  }

  isBanned(peer: PeerId): boolean {
    return this.#offences.isBanned(peer, this.#now())
  }

  misbehaved(peer: PeerId): void {
    if (this.#offences.add(peer, this.#now())) this.end(peer, 'misbehaved', limits.banMs)
  }

  close(): void {
    this.#closed = true
    for (const timer of [...this.#pending.values(), ...this.#hangUpTimers]) timer.cancel()
  }

  onBye(peer: PeerId, reason: ByeReason): void {
    const friend = this.#options.friendTable.get(peer)
    if (friend === undefined) return
    friend.leavingReason = reason === 'enough' ? 'it has enough friends' : `it is ${reason}`
    if (reason === 'misbehaved') friend.leavingReason = 'it says we misbehaved'
    if (reason === 'leaving') {
      this.#options.cards.forget(peer)
      this.hangUp(peer)
    }
    this.#options.dialler.backoff.hold(peer, this.#now(), this.#holdMsAfter(reason), causeOf(reason))
    this.#later(limits.farewellMs * 5, () => {
      if (this.#options.friendTable.get(peer)?.leavingReason !== undefined) this.hangUp(peer)
    })
  }

  #holdMsAfter(reason: ByeReason): number {
    if (reason === 'misbehaved') return limits.banMs
    // A peer that restarts dials its former friends, but it cannot dial a friend behind a router.
    if (reason === 'leaving') return this.#options.isDialable() ? limits.byeMs : limits.byeFewMs
    // If we have few friends, redial soon, because this peer may be the only one that we can reach. It will keep us
    // when we return, unless we are a guest.
    return this.#hasFew() ? limits.byeFewMs : limits.byeMs
  }

  #hasFew(): boolean {
    if (this.#options.cards.self().role === 'guest') return false
    const isStaying = ({ peer, leavingReason, isRedialled }: Friend) =>
      leavingReason === undefined && !isRedialled && this.#options.cards.card(peer)?.role !== 'guest'
    return this.#options.friendTable.all().filter(isStaying).length < limits.friendsMin
  }

  wasDisconnectedLately(peer: PeerId): boolean {
    return this.#now() - (this.#disconnectedAt.get(peer) ?? Number.NEGATIVE_INFINITY) < limits.returnMs
  }

  end(peer: PeerId, reason: ByeReason, holdMs: number): void {
    this.#options.dialler.backoff.hold(peer, this.#now(), holdMs, causeOf(reason))
    if (reason === 'enough') setRecent(this.#disconnectedAt, peer, this.#now(), limits.backoffsMax)
    const friend = this.#options.friendTable.get(peer)
    if (friend !== undefined) {
      friend.leavingReason = reason === 'enough' ? 'we have enough friends' : 'it misbehaved'
      friend.link.send(encodeFriendFrame({ type: 'bye', reason }))
    }
    this.#later(limits.farewellMs, () => this.hangUp(peer))
  }

  /** Sets a timer that `close` cancels, so that the timer cannot keep the process alive. */
  #later(ms: number, act: () => void): void {
    if (this.#closed) return
    const timer = this.#options.host.clock.after(ms, () => {
      this.#hangUpTimers.delete(timer)
      act()
    })
    this.#hangUpTimers.add(timer)
  }

  onConnect(peer: PeerId): void {
    if (this.isBanned(peer)) {
      this.hangUp(peer)
      return
    }
    this.#pending.get(peer)?.cancel()
    const timer = this.#options.host.clock.after(limits.acquaintMs, () => {
      this.#pending.delete(peer)
      this.hangUp(peer)
    })
    this.#pending.set(peer, timer)
  }

  onDisconnect(peer: PeerId): void {
    const wasPending = this.clearPending(peer)
    const friend = this.#options.friendTable.get(peer)
    if (friend === undefined) {
      // The peer accepted the connection but never opened the friends protocol, which counts as a failed dial.
      if (wasPending) this.#options.dialler.backoff.failed(peer, this.#now())
    } else if (friend.leavingReason !== undefined) this.#remove(friend, friend.leavingReason)
    else this.#redial(friend).catch(this.#options.host.clock.tasks.reporting('redial a friend'))
  }

  async #redial(friend: Friend): Promise<void> {
    const now = this.#now()
    const isFlapping =
      friend.isRedialled || (friend.redialledAt !== undefined && now - friend.redialledAt < limits.flapMs)
    friend.isRedialled = true
    friend.redialledAt = now
    const isAlive = !isFlapping && (await this.#options.dialler.dial(friend.peer, limits.redialMs))
    if (this.#closed || this.#options.friendTable.get(friend.peer) !== friend || !friend.isRedialled) return
    if (isAlive) return
    if (friend.leavingReason !== undefined) {
      this.#remove(friend, friend.leavingReason)
      return
    }
    // The friend may have dialled us in the meantime.
    if (this.#options.host.connectionOf(friend.peer) !== undefined) return
    this.#options.onDead(friend.peer)
    this.#options.cards.forget(friend.peer)
    if (isFlapping) this.#options.dialler.backoff.failed(friend.peer, now)
    this.#remove(friend, 'the connection was lost')
  }

  #remove(friend: Friend, reason: string): void {
    this.#options.friendTable.remove(friend.peer)
    this.#options.onLost(friend.peer, reason)
  }

  clearPending(peer: PeerId): boolean {
    this.#pending.get(peer)?.cancel()
    return this.#pending.delete(peer)
  }

  hangUp(peer: PeerId): void {
    if (this.#closed) return
    // libp2p aborts a connection that it cannot close in order, so the connection ends after any error.
    this.#options.host.hangUp(peer).catch(() => undefined)
  }

  #now(): number {
    return this.#options.host.clock.now()
  }
}

function causeOf(reason: ByeReason): 'hold' | 'surplus' {
  return reason === 'enough' ? 'surplus' : 'hold'
}
