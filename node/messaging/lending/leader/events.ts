/** The latest events of a queue or group. Listeners on any peer poll the leader for them, and nothing stores them. */

import { Wakeup, waitAtMost } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { GroupEvent } from '../../../base/types/group.ts'
import type { EventCursor } from '../calls.ts'
import type { QueueLeader } from './leader.ts'

type Happening = GroupEvent extends infer E ? (E extends GroupEvent ? Omit<E, 'time'> : never) : never

const warnEveryMs = 60_000

export class LeaderEvents {
  readonly #leader: QueueLeader
  readonly #added = new Wakeup()
  readonly #latest: GroupEvent[] = []
  #count = 0
  /** Events are kept only while somebody has asked for them lately. */
  #askedAt = Number.NEGATIVE_INFINITY
  #hasSkipped = false
  #warnedAt = Number.NEGATIVE_INFINITY

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  add(happening: Happening): void {
    const { logs } = this.#leader
    this.#hasSkipped ||= happening.type === 'skipped'
    if (logs.steady.now() - this.#askedAt > 2 * limits.queuePollMs) return
    if (this.#latest.push({ ...happening, time: logs.clock.now() }) > limits.queueEventsMax) this.#latest.shift()
    this.#count++
    this.#added.wake()
  }

  /** Returns the number of skipped records if a consumer's peer should now warn about further ones. */
  takeSkipped(): number | undefined {
    const { steadyNow, feeder } = this.#leader
    if (!this.#hasSkipped || steadyNow - this.#warnedAt < warnEveryMs) return undefined
    this.#hasSkipped = false
    this.#warnedAt = steadyNow
    return feeder?.references.facts.skipped
  }

  /** The first call of a listener, and its first call at each new leader, only learns where to go on. */
  async after(cursor: EventCursor | undefined): Promise<{ cursor: EventCursor; events: GroupEvent[] }> {
    const { logs, id } = this.#leader
    const from = cursor?.leader === id ? cursor.count : undefined
    this.#askedAt = logs.steady.now()
    if (from === this.#count) await waitAtMost(logs.steady, limits.queuePollMs, this.#added.next())
    const missed = this.#count - (from ?? this.#count)
    return { cursor: { leader: id, count: this.#count }, events: missed > 0 ? this.#latest.slice(-missed) : [] }
  }

  close(): void {
    this.#added.wake()
  }
}
