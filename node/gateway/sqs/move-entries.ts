/**
 * Stores the tasks that SQS clients start with `StartMessageMoveTask`. Each task moves messages out of a dead-letter
 * queue. The tasks are kept in the registry, so that all peers can read them.
 */
import { z } from 'zod'
import type { TopicName } from '../../base/types.ts'
import type { QueueRegistry } from '../contract.ts'
import type { MoveTask } from './tasks.ts'

const tasksEntry = 'sqs-moves'
/**
 * The registry entry that holds the id of a cancelled task. The cancellation is not stored in `tasksEntry`, because the
 * peer that runs a task keeps rewriting `tasksEntry`, and could overwrite the cancellation.
 */
const cancelEntry = 'sqs-move-cancelled'

const storedTasks = z.array(
  z.looseObject({ id: z.string(), source: z.string(), status: z.string(), moved: z.number(), startedMs: z.number() }),
)

export class MoveEntries {
  readonly #registry: QueueRegistry

  constructor(registry: QueueRegistry) {
    this.#registry = registry
    registry.expect(tasksEntry, storedTasks)
  }

  sources(): string[] {
    return this.#registry.names(tasksEntry)
  }

  /** Returns the tasks of a queue, newest first. */
  tasks(source: string): MoveTask[] {
    return JSON.parse(this.#registry.get(source as TopicName, tasksEntry) ?? '[]')
  }

  /**
   * Stores the tasks, and resolves when the connected peers have received them. Does nothing if the queue has been
   * deleted, because the write would recreate the queue.
   */
  async save(source: string, tasks: readonly MoveTask[]): Promise<void> {
    if (!this.#registry.isDeleted(source as TopicName))
      await this.#registry.set(source as TopicName, tasksEntry, JSON.stringify(tasks))
  }

  isCancelled({ source, id }: MoveTask): boolean {
    return this.#registry.get(source as TopicName, cancelEntry) === id
  }

  cancel({ source, id }: MoveTask): Promise<void> {
    return this.#registry.set(source as TopicName, cancelEntry, id)
  }
}
