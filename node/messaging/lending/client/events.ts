/** The iterator of `events()`. It polls the leader from its creation on, so events between two leaders are lost. */

import { isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { PullIterator } from '../../../base/pull-iterator.ts'
import { expecting } from '../../../base/tasks.ts'
import type { GroupEvent } from '../../../base/types/group.ts'
import type { EventCursor } from '../calls.ts'
import { eventsCall } from '../calls.ts'
import type { LogQueue } from './queue.ts'

export class QueueEvents extends PullIterator<GroupEvent> {
  onEnded: (() => void) | undefined
  readonly #events: GroupEvent[] = []

  /** Adds the events of a queue or group. Rejects if that is deleted, or cannot be opened. */
  async follow(
    opening: LogQueue | Promise<LogQueue | undefined>,
    about: Pick<GroupEvent, 'topic'> = {},
  ): Promise<void> {
    let queue = opening instanceof Promise ? await opening : opening
    let cursor: EventCursor | undefined
    while (queue !== undefined && !this.isOver) {
      const asking = queue.ask(eventsCall, { cursor }, limits.queuePollMs + limits.coordinatorCallMs)
      const answer = await asking.catch(expecting('NoMajority'))
      cursor = answer?.cursor
      for (const event of answer?.events ?? []) this.#events.push({ ...event, ...about })
      this.#events.splice(0, this.#events.length - limits.eventsMax)
      this.serve()
      if (queue.isReplaced) queue = queue.logs.queues.open(queue.name)
    }
  }

  /** The iteration ends with its queue or group. The caller's other calls report the reason. */
  onFailed(error: unknown): void {
    this.fail(isError(error) ? undefined : error)
  }

  static of(open: (events: QueueEvents) => LogQueue | Promise<LogQueue | undefined>): QueueEvents {
    const events = new QueueEvents()
    events.follow(open(events)).catch((error) => events.onFailed(error))
    return events
  }

  protected take(): GroupEvent | undefined {
    return this.#events.shift()
  }

  protected onEnd(): void {
    this.#events.length = 0
    this.onEnded?.()
  }
}
