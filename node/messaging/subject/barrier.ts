/**
 * Lets a peer read what was confirmed on any other peer. It asks its friends what they have of a topic, fetches that,
 * and waits for the topic's follower. Concurrent callers share the next round, so a storm of connections is cheap.
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import type { Sync } from '../../network/sync/sync.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { LogFollower } from './follower.ts'

/** With the waits between them, the rounds give a silent friend five times `subjectAskMs`. */
const roundsMax = 3

interface Round {
  readonly isComplete: boolean
  /** The friends whose records this peer has now. */
  readonly fetched: readonly PeerId[]
}

export class ReadBarrier {
  readonly #sync: Sync
  readonly #follower: LogFollower
  #last: Promise<unknown> = Promise.resolve()
  /** The queued round, which has not started yet. */
  #next: Promise<Round> | undefined

  constructor(sync: Sync, follower: LogFollower) {
    this.#sync = sync
    this.#follower = follower
  }

  /** Resolves with false if a friend did not answer or deliver in time, or if the log is damaged. */
  async pass(): Promise<boolean> {
    return (await this.#join()).isComplete
  }

  /**
   * Like `pass`, but rejects with `ReadTimeout` unless `isEnough` accepts the friends whose records have arrived. Asks
   * again while it has friends, because a pause or a restart's backlog can outlast a round.
   */
  async require(isEnough: (friends: readonly PeerId[]) => boolean): Promise<void> {
    const { topic } = this.#follower.log
    const isAlone = () => this.#sync.friends().length === 0
    for (let round = 1; ; round++) {
      if (isEnough((await this.#join()).fetched)) return
      if (round === roundsMax) break
      await this.#sync.until(() => isAlone() || isEnough(this.#sync.answered(topic)), limits.subjectAskMs)
    }
    const sentence = `too few peers have sent their records of ${topic}: try again, or use another peer`
    throw new GrapevineError('ReadTimeout', sentence, { topic, waitingFor: [] })
  }

  #join(): Promise<Round> {
    this.#next ??= this.#last.then(() => {
      this.#next = undefined
      return this.#round()
    })
    this.#last = this.#next
    return this.#next
  }

  /** Throws `ReadTimeout` while damage hides the newer records. The store repairs the damage, or soon skips it. */
  requireReadable(): void {
    if (this.#follower.isBlocked) throw damagedError(this.#follower.log)
  }

  async #round(): Promise<Round> {
    return (await this.#ask()) ?? (await this.#ask()) ?? { isComplete: false, fetched: [] }
  }

  /** Resolves with undefined if batches were discarded meanwhile, because the friends must then offer them again. */
  async #ask(): Promise<Round | undefined> {
    const { log } = this.#follower
    const rewinds = this.#sync.rewindsOf(log)
    const isHeard = await this.#sync.settled(log.topic, limits.subjectAskMs, 'heard')
    const answered = this.#sync.answered(log.topic)
    const targets = [...this.#sync.targets(log.topic)]
    const isFetched = () => targets.every(([feed, last]) => (log.feeds.get(feed)?.last ?? 0) >= last)
    // Stop waiting for batches that no friend offers any more, because they were removed or their peer has died.
    const isOver = () => isFetched() || !targets.some(([feed]) => this.#sync.targets(log.topic).has(feed))
    await this.#sync.until(isOver, limits.subjectAskMs)
    await this.#follower.caughtUp()
    if (this.#follower.isBlocked) {
      await this.#sync.until(() => !this.#follower.isBlocked, limits.subjectAskMs)
      await this.#follower.caughtUp()
    }
    if (this.#sync.rewindsOf(log) !== rewinds) return undefined
    const isComplete = isHeard && isOver() && log.isWhole && !this.#follower.isBlocked
    // A friend that has gone since its answer has taken its offers with it.
    const stayed = isFetched() ? answered : answered.filter((peer) => this.#sync.friends().includes(peer))
    return { isComplete, fetched: isOver() ? stayed : [] }
  }
}

export function damagedError({ topic }: TopicLog): GrapevineError {
  const sentence = `this peer is repairing damaged records of ${topic}: try again, or use another peer`
  return new GrapevineError('ReadTimeout', sentence, { topic, waitingFor: [] })
}
