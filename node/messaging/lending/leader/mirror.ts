/**
 * Copies the messages of a queue to the topic of the same name, for as long as that topic has readers. Like a copy that
 * compaction makes, each copy names its original, so readers see the message's own id and time.
 */

import { Wakeup } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import { jobEndHeader, movedHeader } from '../../../base/message/headers.ts'
import { awaitedElsewhere } from '../../../base/tasks.ts'
import { copyOf, originalOf } from '../../topic/compaction-copy.ts'
import type { QueueLeader } from './leader.ts'

export class Mirror {
  readonly #leader: QueueLeader
  readonly #progress = new Wakeup()
  #readAt: number
  #isRunning = false

  constructor(leader: QueueLeader) {
    this.#leader = leader
    this.#readAt = leader.logs.steady.now()
  }

  /** The first offset that the log must keep for the readers. */
  get needed(): number {
    const { isRead, mirrored = 0 } = this.#leader.state.facts
    return isRead ? mirrored : Number.POSITIVE_INFINITY
  }

  /** Resolves with the end of the log at the time of the call. */
  async onReader(awaitsCopies: boolean): Promise<number> {
    const { state, committedEnd, logs } = this.#leader
    this.#readAt = logs.steady.now()
    if (!state.facts.isRead) this.#leader.act(() => state.learn({ isRead: true }))
    await state.store.saved()
    while (awaitsCopies && this.needed < committedEnd) await this.#progress.next()
    return committedEnd
  }

  tick(): void {
    const { state, host, queue, steadyNow } = this.#leader
    const { isRead = false } = state.facts
    if (isRead ? steadyNow - this.#readAt < limits.queueReaderMs : host.topicEndOf(queue.name) === undefined) return
    this.#readAt = steadyNow
    // A topic that was there first keeps getting its publishers' records, even while nobody reads it.
    if ((queue.hadTopic || host.hasDurableReaders(queue.name)) !== isRead) state.learn({ isRead: !isRead })
  }

  copy(): void {
    if (this.#isRunning || this.needed >= this.#leader.committedEnd) return
    this.#isRunning = true
    const copying = this.#copyAll().finally(() => {
      this.#isRunning = false
    })
    this.#leader.run('copy a queue to its topic', copying)
  }

  async #copyAll(): Promise<void> {
    const { state, logReader, partition, logs, queue, host } = this.#leader
    const wait = { confirm: 'auto', timeoutMs: limits.confirmTimeoutMs, needsTopic: true } as const
    while (this.needed < this.#leader.committedEnd) {
      const writes: Promise<unknown>[] = []
      let end = this.#leader.committedEnd
      let bytes = 0
      await logReader.scan(Math.max(this.needed, partition.start), end, (offset, { head, records }, at) => {
        // A message that came from the topic may still be there.
        const original = originalOf(records, at)
        if (!original && records.hasHeader(at, [jobEndHeader])) return undefined
        const topic = original && host.placement.openedLog(queue.name)
        if (original && topic?.offsetOf(original.feed, original.seq) !== undefined) return undefined
        if (original && records.headers(at, movedHeader)[movedHeader] === 'finished') return undefined
        writes.push(logs.topics.publishers.write(queue.name, copyOf(head, records, at), wait))
        writes.at(-1)?.catch(awaitedElsewhere)
        bytes += records.encoded(at).length
        if (bytes < limits.queueResponseBytes && writes.length < limits.batchRecordsMax) return undefined
        end = offset + 1
        return 'stop'
      })
      await Promise.all(writes)
      state.learn({ mirrored: end })
      this.#progress.wake()
    }
  }
}
