/**
 * Checks whether every peer that could be a member is certain to see what we wrote to a control topic. If so, a claim
 * can be granted without the usual waiting time. See docs/internals/queues.md, "Leases".
 */

import { singleFlight, sleep } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { PeerId, TopicName } from '../../../base/types.ts'
import type { Presence } from '../../../network/presence/presence.ts'
import type { Sync } from '../../../network/sync/sync.ts'
import { SteadyClock } from '../../../storage/feed/steady.ts'
import type { Pulses } from './pulses.ts'

export interface RivalsOptions {
  sync: Sync
  pulses: Pulses
  presence: Presence
  clock: Clock
}

const pollMs = 20
/**
 * The longest time that `confirmKnown` waits for the set of peers to stop changing. Waiting longer would gain nothing,
 * because after about this long a claimant may take its slot without `confirmKnown`.
 */
const readyMs = 1_500
const answerMs = 1_000

export class Rivals {
  readonly #options: RivalsOptions
  readonly #clock: SteadyClock
  readonly #known: Set<PeerId>
  readonly #offPresence: () => void
  #changedAt = Number.NEGATIVE_INFINITY
  readonly #sharedWaitUntilReady = singleFlight(this.#waitUntilReady.bind(this))

  constructor(options: RivalsOptions) {
    this.#options = options
    const { presence, clock } = options
    this.#known = new Set([...presence.cards()].map(({ peer }) => peer))
    this.#clock = new SteadyClock(clock)
    this.#offPresence = presence.onChange((peer) => this.#onPeer(peer, presence.card(peer) !== undefined))
  }

  /** Whether this peer is directly connected to every peer that it knows in the cluster. */
  get areLinked(): boolean {
    const { sync, presence } = this.#options
    const friends = new Set(sync.friends())
    for (const { peer } of presence.cards()) if (!friends.has(peer)) return false
    return true
  }

  /** Whether every peer that may read or write the control topic sends us pulses (peer-wide heartbeats). */
  arePulsing(control: TopicName): boolean {
    const { sync, presence, pulses } = this.#options
    const isPulsing = (peer: PeerId) => pulses.isPulsing(peer)
    return sync.holders(control).every(isPulsing) && presence.carriersOf(control).every(isPulsing)
  }

  /**
   * Asks every peer for its messages on the control topic. Resolves with true once all peers have answered and we have
   * all of those messages. Resolves with false if that does not happen within a few seconds.
   */
  async confirmKnown(control: TopicName): Promise<boolean> {
    const { sync } = this.#options
    await this.#sharedWaitUntilReady()
    // Fetch the control messages of every friend, so that we see all claims that were written so far. If a friend
    // writes a claim later, that friend sees our claim, because it also fetches our messages before it takes the slot.
    const haveAnswered = this.#isReady && (await sync.settled(control, answerMs, 'level'))
    return haveAnswered && this.#isReady && sync.unanswered(control).length === 0
  }

  /**
   * True if we are connected to all known peers and no peer has joined or left recently. After a recent change, we may
   * not know all peers yet, because more presence cards may be on their way.
   */
  get #isReady(): boolean {
    return this.#clock.now() - this.#changedAt >= limits.groupCalmMs && this.areLinked
  }

  async #waitUntilReady(): Promise<void> {
    for (const end = this.#clock.now() + readyMs; !this.#isReady && this.#clock.now() < end; )
      await sleep(this.#clock, pollMs)
  }

  close(): void {
    this.#offPresence()
  }

  #onPeer(peer: PeerId, isHere: boolean): void {
    if (isHere === this.#known.has(peer)) return
    if (isHere) this.#known.add(peer)
    else this.#known.delete(peer)
    this.#changedAt = this.#clock.now()
  }
}
