/**
 * The set of gossipsub topics that this peer has joined. gossipsub records remote subscriptions only for these topics,
 * because a hostile peer could otherwise fill its memory. A remote peer announces each subscription only once, so this
 * class remembers a limited number of the other subscriptions, in case we join those topics later.
 */
import type { PeerId as LibPeerId } from '@libp2p/interface'
import { limits } from '../../base/limits.ts'

const nameLengthMax = 64

export class GossipTopics extends Set<string> {
  readonly #others = new Map<string, { peer: LibPeerId; names: Set<string> }>()
  /** Called when we join a topic, once for each peer that had already subscribed to the topic. */
  onJoin: (peer: LibPeerId, name: string) => void = () => undefined

  override add(name: string): this {
    if (this.has(name)) return this
    super.add(name)
    for (const { peer, names } of this.#others.values()) if (names.delete(name)) this.onJoin(peer, name)
    return this
  }

  onSubscription(peer: LibPeerId, name: string, subscribed: boolean): void {
    const noted = this.#others.get(peer.toString())
    if (!subscribed) noted?.names.delete(name)
    else if (name.length > nameLengthMax) return
    else if (noted === undefined) this.#others.set(peer.toString(), { peer, names: new Set([name]) })
    else if (noted.names.size < limits.gossipOthersMax) noted.names.add(name)
  }

  onDisconnect(peer: LibPeerId): void {
    this.#others.delete(peer.toString())
  }
}
