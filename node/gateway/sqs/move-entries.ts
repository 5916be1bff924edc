/** The tasks of each queue of dead letters, as the registry has them for all peers. */
import { z } from 'zod'
import type { TopicName } from '../../types.ts'
import type { QueueRegistry } from '../contract.ts'
import type { MoveTask } from './tasks.ts'

const tasksEntry = 'sqs-moves'
/** An entry of its own, so that it is not lost when the endpoint that works on the task writes at the same time. */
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

  /** The newest first. */
  tasks(source: string): MoveTask[] {
    return JSON.parse(this.#registry.get(source as TopicName, tasksEntry) ?? '[]')
  }

  /** Resolves when friends know. Does not bring back a deleted queue. */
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
