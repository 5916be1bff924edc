/** Counts each peer's protocol violations, and temporarily bans a peer that has too many. Old violations expire. */
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import { setRecent } from '../../base/wire/maps.ts'

interface PeerOffences {
  offences: number[]
  bannedUntil: number
}

export class Offences {
  readonly #byPeer = new Map<PeerId, PeerOffences>()

  /** Records a violation, and returns whether it caused a ban. */
  add(peer: PeerId, now: number): boolean {
    const record = this.#byPeer.get(peer) ?? { offences: [], bannedUntil: 0 }
    record.offences = record.offences.filter((time) => now - time < limits.misbehaviourMs)
    record.offences.push(now)
    setRecent(this.#byPeer, peer, record, limits.offendersMax)
    if (record.offences.length < limits.misbehavioursMax) return false
    record.offences = []
    record.bannedUntil = now + limits.banMs
    return true
  }

  isBanned(peer: PeerId, now: number): boolean {
    return (this.#byPeer.get(peer)?.bannedUntil ?? 0) > now
  }
}
