/**
 * Decides whether a publish must wait for a copy outside the publisher's zone, and which peers can provide that copy.
 * See docs/internals/topics.md, "Publishing and confirmation".
 */

import type { PeerId } from '../../base/types.ts'
import type { Members } from '../../cluster/members/members.ts'

export interface ZoneCopyOptions {
  me: PeerId
  members: Pick<Members, 'cardOf' | 'known' | 'zoneOf' | 'disks'>
}

/**
 * `absent` means that the only other zone has crashed or is unreachable. If that is true of several other zones, this
 * zone is probably the one that is failing, and the state is `cut-off`.
 */
export type OtherZones = 'none' | 'absent' | 'cut-off' | 'running'

export class ZoneCopy {
  readonly #options: ZoneCopyOptions
  #others: OtherZones | undefined

  constructor(options: ZoneCopyOptions) {
    this.#options = options
  }

  /** Cached until `refresh`, because each confirmation asks. */
  get others(): OtherZones {
    this.#others ??= this.#findOthers()
    return this.#others
  }

  refresh(): void {
    this.#others = undefined
  }

  /** A member without a zone counts as a zone of its own. A guest is no zone, and neither is a copy in memory. */
  isElsewhere(peer: PeerId): boolean {
    const { me, members } = this.#options
    const zone = members.zoneOf(peer)
    return members.disks.isEligible(peer) && (zone === undefined || zone !== members.zoneOf(me))
  }

  /** Whether all holders are in one zone, although a disk in another zone can be reached. */
  couldSpread(holders: readonly PeerId[]): boolean {
    const { members } = this.#options
    const zone = holders[0] && members.zoneOf(holders[0])
    if (zone === undefined || holders.some((peer) => members.zoneOf(peer) !== zone)) return false
    return members.disks.reachable().some((peer) => (members.zoneOf(peer) ?? zone) !== zone)
  }

  #findOthers(): OtherZones {
    const { me, members } = this.#options
    const own = members.zoneOf(me)
    if (own === undefined) return 'none'
    const replicas = members.known().filter(({ peer }) => members.disks.counts(peer))
    // This peer is a guest or runs in memory, and every replica is elsewhere.
    if (!replicas.some(({ peer }) => members.zoneOf(peer) === own)) return 'none'
    const others = replicas.filter(({ peer }) => (members.zoneOf(peer) ?? own) !== own)
    if (others.length === 0) return 'none'
    if (others.some(({ peer }) => members.cardOf(peer)?.role === 'peer')) return 'running'
    return new Set(others.map(({ peer }) => members.zoneOf(peer))).size > 1 ? 'cut-off' : 'absent'
  }
}
