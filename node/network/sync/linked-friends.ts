/**
 * Tracks the friends that have an open `/grapevine/sync/1` stream (a link), and the state that belongs to each link.
 */

import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { FeedId, PeerId, TopicName } from '../../base/types.ts'
import { WireError } from '../../base/wire/error.ts'
import { decodeFrame, encodePiece, type Frame, type FrontierEntry, type HaveEntry } from '../../base/wire/frame.ts'
import type { Batch } from '../../base/wire/head.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { Host } from '../host/host.ts'
import { type FrameBytes, type Link, type Links, links } from '../host/link.ts'
import { AuthorConfirmations } from './author-confirmations.ts'
import { Comparison } from './comparison.ts'
import type { Holdings } from './holdings.ts'
import { SendWindow } from './send-window.ts'
import { WantServer } from './serve.ts'

export interface Friend {
  readonly link: Link
  readonly server: WantServer
  readonly comparison: Comparison
  readonly confirmations: AuthorConfirmations
  readonly sendWindow: SendWindow
  /** True for the feeds that the friend has grafted, and false for the feeds that it has pruned. */
  readonly grafts: Map<FeedId, boolean>
  /** The friend's latest report of each feed whose batches we still expect from another friend. */
  readonly awaited: Map<FeedId, HaveEntry>
  /** The total bytes received from the friend, over all protocols, when `sending` was last called. */
  received: number
}

export interface LinkedFriendsOptions {
  host: Host
  clock: Clock
  holdings: Holdings
  onOpen(peer: PeerId): void
  onClose(peer: PeerId): void
  onFrame(friend: Friend, frame: Frame): void
  onEntry(link: Link, log: TopicLog, entry: FrontierEntry): void
  onMisbehaved(peer: PeerId, reason: string): void
}

const noBody = new Uint8Array(0)

export class LinkedFriends {
  readonly #options: LinkedFriendsOptions
  readonly #friends = new Map<PeerId, Friend>()
  readonly #links: Links

  constructor(options: LinkedFriendsOptions) {
    this.#options = options
    this.#links = links(options.host, '/grapevine/sync/1', {
      onOpen: (link) => this.#onOpen(link),
      onFrame: (link, frame) => this.#onFrame(link, frame),
      onClose: (link, _reason, fault) => {
        if (fault === 'oversize') options.onMisbehaved(link.peer, 'sent a sync frame that is too large')
        this.#onClose(link)
      },
    })
  }

  get(peer: PeerId): Friend | undefined {
    return this.#friends.get(peer)
  }

  all(): Friend[] {
    return [...this.#friends.values()]
  }

  linksWhere(fits: (comparison: Comparison) => boolean): Link[] {
    return this.all().flatMap(({ comparison, link }) => (fits(comparison) ? link : []))
  }

  compare(topic: TopicName): void {
    for (const { comparison } of this.#friends.values()) comparison.ask([topic])
  }

  /**
   * Sends a batch to these peers, and includes the body for each peer that is keeping up. If any of the peers is not
   * linked, sends nothing and returns false.
   */
  push(peers: readonly PeerId[], { head, body }: Batch, isPatient: boolean): boolean {
    const friends = peers.flatMap((peer) => this.#friends.get(peer) ?? [])
    if (friends.length < peers.length) return false
    const encode = (body: Uint8Array) => encodePiece({ type: 'pushed', isPatient, head: head.bytes, body })
    const whole = encode(body)
    for (const { link, sendWindow } of friends) {
      const takesBody = sendWindow.takesBody(head.feed, head.fields.seq, body.length, link.hasRoom)
      link.send(takesBody ? whole : encode(noBody))
    }
    return true
  }

  /** Returns the friends that sent enough bytes since the last call to suggest that they are serving a want. */
  sending(): PeerId[] {
    const sending: PeerId[] = []
    for (const [peer, friend] of this.#friends) {
      const received = this.#options.host.receivedFrom(peer)
      if (received - friend.received >= limits.sendingBytesMin) sending.push(peer)
      friend.received = received
    }
    return sending
  }

  close(): Promise<void> {
    return this.#links.close()
  }

  #onOpen(link: Link): void {
    const { clock, host, holdings, onEntry } = this.#options
    const now = () => clock.now()
    const comparison = new Comparison(link, holdings, now, (log, entry) => onEntry(link, log, entry))
    const confirmations = new AuthorConfirmations(link, clock)
    this.#friends.set(link.peer, {
      link,
      server: new WantServer(link, (topic) => holdings.get(topic)?.log),
      comparison,
      confirmations,
      sendWindow: new SendWindow(),
      grafts: new Map(),
      awaited: new Map(),
      received: host.receivedFrom(link.peer),
    })
    comparison.ask(holdings.topics())
    confirmations.sendNewest(holdings.logs())
    this.#options.onOpen(link.peer)
  }

  #onClose(link: Link): void {
    const friend = this.#friends.get(link.peer)
    if (friend?.link !== link) return
    this.#friends.delete(link.peer)
    this.#options.onClose(link.peer)
  }

  #onFrame(link: Link, bytes: FrameBytes): void {
    const friend = this.#friends.get(link.peer)
    if (friend?.link !== link) return
    try {
      const frame = decodeFrame(bytes)
      if (frame !== undefined) this.#options.onFrame(friend, frame)
    } catch (error) {
      if (!(error instanceof WireError)) throw error
      this.#options.onMisbehaved(link.peer, `sent a sync frame that is wrong: ${error.message}`)
      link.close('misbehaved')
    }
  }
}
