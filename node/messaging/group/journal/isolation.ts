/**
 * Detects that this peer is cut off from all friends that store the control topic. A broken connection can still look
 * open for several seconds. See docs/internals/queues.md, "Peers that are cut off".
 */

import type { PeerId, TopicName } from '../../../base/types.ts'
import type { Sync } from '../../../network/sync/sync.ts'

/** When a message was sent, and how many bytes we had received from each friend at that time. */
export interface Sent {
  at: number
  received: Map<PeerId, number>
}

export class Isolation {
  readonly #sync: Pick<Sync, 'holders' | 'receivedFrom'>
  readonly #control: TopicName
  /**
   * Set while we may be cut off from our friends, and cleared when we have caught up with them. `endedAt` is when a
   * friend first responded again.
   */
  #silence: { endedAt: number | undefined } | undefined

  constructor(sync: Pick<Sync, 'holders' | 'receivedFrom'>, control: TopicName) {
    this.#sync = sync
    this.#control = control
  }

  /**
   * Whether this peer may be cut off from its friends. The result is false if no friend stores the topic, because a
   * peer that runs alone must keep delivering.
   */
  get isCutOff(): boolean {
    return this.#silence !== undefined && this.#sync.holders(this.#control).length > 0
  }

  onSend(now: number): Sent {
    const received = new Map(this.#sync.holders(this.#control).map((peer) => [peer, this.#sync.receivedFrom(peer)]))
    return { at: now, received }
  }

  onCaughtUp(): void {
    this.#silence = undefined
  }

  /**
   * Call this when another member's heartbeats stop arriving. The cause may be our own connection, so we count as cut
   * off until we have caught up with our friends.
   */
  onMemberLost(): void {
    this.#silence ??= { endedAt: undefined }
  }

  /**
   * Call this when no friend has confirmed a control message in time. We count as cut off only if we have also received
   * no data since we sent the message. A friend that still sends data is reachable, and may have failed to confirm only
   * because its disk is full.
   */
  onTimeout({ at, received }: Sent, now: number): void {
    const isHeard = [...received].some(([peer, bytes]) => this.#sync.receivedFrom(peer) !== bytes)
    if (!isHeard) this.#silence = { endedAt: undefined }
    // A friend has sent data. If we currently count as cut off, there are two cases:
    // - This is the first sign of contact. Store the time, but stay cut off, because we may have lost our slots.
    // - The control message was sent after contact had resumed. It timed out only because the friend cannot store it,
    //   so we no longer count as cut off.
    else if (this.#silence?.endedAt === undefined) this.#silence &&= { endedAt: now }
    else if (at >= this.#silence.endedAt) this.#silence = undefined
  }
}
