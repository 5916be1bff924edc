/**
 * Two clusters that were founded apart can each have a log for one queue. When they merge, the older log keeps the
 * name. The leader of the other log takes no more requests, moves its unfinished messages over, and deletes its log.
 * For a group, it tells the older log's leader which records it still needed.
 */

import { limits } from '../../base/limits.ts'
import { operatingErrors } from '../../base/tasks.ts'
import { appendAgain, recordsFrom } from '../log/access/salvage.ts'
import type { LogContext } from '../log/context.ts'
import type { Replica } from '../log/contract.ts'
import { committedProgress } from '../log-progress/progress-store.ts'
import { widenCall } from './calls.ts'
import type { QueueLog, QueueLogs } from './catalog.ts'
import { endOf, References } from './feeder/references.ts'
import { queueGroup } from './settings.ts'

export class Merges {
  readonly #logs: LogContext
  readonly #catalog: QueueLogs
  /** The leaderships under which a merge is running. */
  readonly #running = new WeakSet<object>()

  constructor(logs: LogContext, catalog: QueueLogs) {
    this.#logs = logs
    this.#catalog = catalog
  }

  start(partition: Replica, log: QueueLog): void {
    const { leadership } = partition
    if (leadership === undefined || this.#running.has(leadership)) return
    this.#running.add(leadership)
    const merge = () => this.#merge(partition, log).finally(() => this.#running.delete(leadership))
    // After this commit, the log has every message that was confirmed.
    partition.confirm(() => this.#logs.clock.tasks.run('merge a queue', merge(), operatingErrors))
  }

  async #merge(partition: Replica, log: QueueLog): Promise<void> {
    const logs = this.#logs
    const { leadership } = partition
    const winner = this.#catalog.find(log.name)
    const isDue = () => partition.leadership === leadership && this.#catalog.find(log.name) === winner
    if (winner === undefined || winner === log) return
    const finished = logs.hooks.finishedIn(partition)
    if (log.group === undefined)
      for await (const part of recordsFrom(partition, 0, finished)) {
        if (!isDue()) return
        await appendAgain(logs, winner.topic, part)
      }
    const references = log.group && new References(partition.registers, () => undefined)
    if (references?.facts.start !== undefined) {
      const progress = committedProgress(partition.registers, queueGroup)
      const start = references.needs((span) => progress?.openIn([span.offset, endOf(span)]).length === 0)
      await logs.calls.ask(winner.topic, widenCall, { start }, limits.coordinatorCallMs)
    }
    if (isDue()) await logs.delete(log.entry)
  }
}
