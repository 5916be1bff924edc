/** Remembers the friends that logs are using, so that those friends are not disconnected as surplus. */
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'

export class KeptFriends {
  readonly #usedAt = new Map<PeerId, number>()

  keep(peer: PeerId, now: number): void {
    if (this.#usedAt.size < limits.keptFriendsMax || this.#usedAt.has(peer)) this.#usedAt.set(peer, now)
  }

  has(peer: PeerId): boolean {
    return this.#usedAt.has(peer)
  }

  expire(now: number): void {
    for (const [peer, usedAt] of this.#usedAt) if (now - usedAt > limits.keptFriendMs) this.#usedAt.delete(peer)
  }
}
