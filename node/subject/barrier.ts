/**
 * Lets a peer read what was confirmed on any other peer. It asks its friends what they have of a topic, fetches that,
 * and waits for the topic's follower. Concurrent callers share the next round, so a storm of connections is cheap.
 */
import { limits } from '../limits.ts'
import type { Sync } from '../sync/sync.ts'
import type { LogFollower } from './follower.ts'

export class ReadBarrier {
  readonly #sync: Sync
  readonly #follower: LogFollower
  #last: Promise<unknown> = Promise.resolve()
  /** The queued round, which has not started yet. */
  #next: Promise<boolean> | undefined

  constructor(sync: Sync, follower: LogFollower) {
    this.#sync = sync
    this.#follower = follower
  }

  /** Resolves with false if a friend did not answer or deliver in time. */
  pass(): Promise<boolean> {
    this.#next ??= this.#last.then(() => {
      this.#next = undefined
      return this.#round()
    })
    this.#last = this.#next
    return this.#next
  }

  async #round(): Promise<boolean> {
    const { log } = this.#follower
    const isHeard = await this.#sync.settled(log.topic, limits.subjectAskMs, 'heard')
    const targets = [...this.#sync.targets(log.topic)]
    const isFetched = () => targets.every(([feed, last]) => (log.feeds.get(feed)?.last ?? 0) >= last)
    // Stop waiting for batches that no friend offers any more, because they were removed or their peer has died.
    const isOver = () => isFetched() || !targets.some(([feed]) => this.#sync.targets(log.topic).has(feed))
    await this.#sync.until(isOver, limits.subjectAskMs)
    await this.#follower.caughtUp()
    return isHeard && isOver() && log.isWhole
  }
}
