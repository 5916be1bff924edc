import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { setRecent } from '../../base/wire/maps.ts'

/** Another peer may delete the queue, so the report is repeated after this time. */
const repeatMs = 10_000

/**
 * A send to a classic queue is a publish to its topic. The sender reports that the topic is a queue, so that the queue
 * is listed and protected from retention before it has had a consumer. This class limits how often it does so.
 */
export class FirstSends {
  readonly #reportedAt = new Map<TopicName, number>()

  mustReport(queue: TopicName, now: number): boolean {
    if (Math.abs(now - (this.#reportedAt.get(queue) ?? Number.NEGATIVE_INFINITY)) < repeatMs) return false
    setRecent(this.#reportedAt, queue, now, limits.topicsMax)
    return true
  }

  forget(queue: TopicName): void {
    this.#reportedAt.delete(queue)
  }
}
