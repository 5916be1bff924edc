/**
 * Runs message move tasks, which move messages out of a dead-letter queue. The tasks are stored in the registry, so all
 * peers know them. One SQS server runs each task and writes heartbeats to the registry. If the heartbeats stop, another
 * server takes the task over.
 */
import { randomUUID } from 'node:crypto'
import { namespaceOf } from '../../base/wire/namespace.ts'
import { brokerErrors } from '../../broker/errors.ts'
import { anybody, type Right } from '../../broker/permissions.ts'
import type { Timer } from '../contract.ts'
import { SqsError, sqsErrorOf } from './error.ts'
import type { Queues, SqsQueue } from './queues.ts'
import { may } from './rights.ts'

/** The number of recent tasks that are listed for each queue, as in AWS. */
const listedMax = 10
const batchMax = 100
const heartbeatMs = 2_000
/**
 * If the server that runs a task sends no heartbeat for this long, another server takes the task over. If the first
 * server is in fact still running, both servers move messages, but each message still moves only once.
 */
const heartbeatTimeoutMs = 8_000

export interface MoveTask {
  readonly id: string
  readonly source: string
  /** The destination queue. If undefined, each message returns to the queue that it originally came from. */
  readonly destination?: string | undefined
  readonly perSecond?: number | undefined
  /** The user of the cluster who started the task. The task has only this user's current permissions. */
  readonly user?: string | undefined
  readonly startedMs: number
  /** The number of messages in the source queue when the task began. */
  readonly total: number
  status: 'RUNNING' | 'COMPLETED' | 'CANCELLING' | 'CANCELLED' | 'FAILED'
  moved: number
  failure?: string
  /** The id of the server that runs the task. */
  runner: string
  /** A heartbeat counter, which increases while the server runs the task. */
  beats: number
}

export class MoveTasks {
  readonly #queues: Queues
  /** The id of this server. It is not the peer id, because one peer can run several servers. */
  readonly #me = randomUUID()
  /** The tasks that this server runs, by source queue. */
  readonly #running = new Map<string, MoveTask>()
  /**
   * For each task that another server runs: the task's last heartbeat, and when this server first saw that heartbeat.
   */
  readonly #lastHeartbeats = new Map<string, { text: string; at: number }>()
  readonly #waits = new Set<() => void>()
  #timer: Timer | undefined
  #isClosed = false

  constructor(queues: Queues) {
    this.#queues = queues
  }

  /** Starts sending heartbeats, and watching for tasks that other servers have abandoned. */
  open(): void {
    this.#timer = this.#queues.clock.every(heartbeatMs, () => this.#onHeartbeat())
  }

  /** Stops the tasks that this server runs. Other servers take over the unfinished tasks. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    for (const end of this.#waits) end()
  }

  /** Returns the tasks of a queue, newest first. */
  of(source: string): readonly MoveTask[] {
    const running = this.#running.get(source)
    const known = this.#queues.moves.tasks(source).map((task) => (task.id === running?.id ? running : task))
    const [last, ...others] = known
    if (last?.status !== 'RUNNING' || !this.#queues.moves.isCancelled(last)) return known
    return [{ ...last, status: 'CANCELLING' }, ...others]
  }

  async start(
    { name, core }: SqsQueue,
    { destination, perSecond, user }: Pick<MoveTask, 'destination' | 'perSecond' | 'user'>,
  ): Promise<MoveTask> {
    const { ready } = await core.stats()
    const [last] = this.of(name)
    if (this.#running.has(name) || last?.status === 'RUNNING' || last?.status === 'CANCELLING')
      throw new SqsError(
        'InvalidParameterValueException',
        'There is already a task running. Only one active task is allowed for a source queue arn at a given time.',
      )
    const task: MoveTask = {
      ...{ id: randomUUID(), source: name, destination, perSecond, startedMs: this.#queues.clock.now(), total: ready },
      ...{ status: 'RUNNING', moved: 0, runner: this.#me, beats: 0, user },
    }
    this.#running.set(name, task)
    try {
      await this.#save(task)
    } catch (error) {
      this.#running.delete(name)
      throw error
    }
    this.#run(task).catch(this.#reporting)
    return task
  }

  get #reporting(): (error: unknown) => undefined {
    return this.#queues.clock.tasks.reporting('save a move task', brokerErrors)
  }

  #save(task: MoveTask): Promise<void> {
    const others = this.#queues.moves.tasks(task.source).filter(({ id }) => id !== task.id)
    return this.#queues.moves.save(task.source, [task, ...others].slice(0, listedMax))
  }

  async #run(task: MoveTask): Promise<void> {
    const { source } = task
    this.#running.set(source, task)
    try {
      const { core } = await this.#queues.get(source)
      while (this.#isOurs(task) && task.status === 'RUNNING') await this.#step(task, core)
    } catch (error) {
      task.status = 'FAILED'
      task.failure = sqsErrorOf(error).code
    }
    if (this.#isOurs(task)) await this.#save(task).catch(this.#reporting)
    this.#running.delete(source)
  }

  async #step(task: MoveTask, core: SqsQueue['core']): Promise<void> {
    const { clock, moves } = this.#queues
    const { destination, perSecond, total } = task
    const began = clock.now()
    if (moves.isCancelled(task)) {
      task.status = 'CANCELLED'
      return
    }
    const max = Math.min(batchMax, perSecond ?? batchMax, total - task.moved)
    if (destination !== undefined) await this.#queues.get(destination)
    const expiryOf = (queue: string) => this.#queues.expiryOf(queue)
    const mayUse = this.#permissionsOf(task)
    const moved = max > 0 ? await core.moveLetters({ max, to: destination, expiryOf, mayUse }) : 0
    task.moved += moved
    if (moved === 0) {
      const isLeft = task.moved < total && destination === undefined && (await core.stats()).ready > 0
      if (isLeft)
        throw new SqsError(
          'CouldNotDetermineMessageSource',
          'Some messages were sent directly to the dead-letter queue.',
        )
      task.status = 'COMPLETED'
    } else if (perSecond !== undefined) await this.#wait(began + (1_000 * moved) / perSecond - clock.now())
  }

  /** Returns the check for the queues that dead letters name. Throws if the user may no longer run the task. */
  #permissionsOf({ user: name, source, destination }: MoveTask): (right: Right, queue: string) => boolean {
    const user = name === undefined ? anybody : this.#queues.accountOf(name)
    if (user === undefined || !may(user, 'read', source) || (destination && !may(user, 'write', destination)))
      throw new SqsError('AccessDeniedException', `User: ${name} is no longer authorized to move these messages.`)
    const sources = new Set(this.#queues.sourcesOf(source))
    return (right, queue) =>
      (sources.has(queue) || namespaceOf(queue) === namespaceOf(source)) && may(user, right, queue)
  }

  /** Whether this server still runs the task. False if another server has taken over, or the queue was deleted. */
  #isOurs({ id, source }: MoveTask): boolean {
    const [last] = this.#queues.moves.tasks(source)
    return !this.#isClosed && last?.id === id && last.runner === this.#me
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        timer.cancel()
        this.#waits.delete(end)
        resolve()
      }
      const timer = this.#queues.clock.after(Math.max(0, ms), end)
      this.#waits.add(end)
    })
  }

  #onHeartbeat(): void {
    const now = this.#queues.clock.now()
    for (const task of this.#running.values()) {
      task.beats++
      if (this.#isOurs(task)) this.#save(task).catch(this.#reporting)
    }
    const sources = new Set(this.#queues.moves.sources())
    for (const source of this.#lastHeartbeats.keys()) if (!sources.has(source)) this.#lastHeartbeats.delete(source)
    for (const source of sources) {
      const [last] = this.#queues.moves.tasks(source)
      if (last?.status !== 'RUNNING' || this.#running.has(source)) {
        this.#lastHeartbeats.delete(source)
        continue
      }
      const text = `${last.id} ${last.runner} ${last.beats}`
      const previous = this.#lastHeartbeats.get(source)
      if (previous?.text !== text) this.#lastHeartbeats.set(source, { text, at: now })
      else if (now - previous.at >= heartbeatTimeoutMs) this.#takeOver(last).catch(this.#reporting)
    }
  }

  async #takeOver(task: MoveTask): Promise<void> {
    this.#lastHeartbeats.delete(task.source)
    const ours = { ...task, runner: this.#me, beats: task.beats + 1 }
    // Two servers may take over at the same time, and the later registry write then wins. So wait until the connected
    // peers have our write, and run the task only if it is still ours.
    await this.#save(ours).catch(this.#reporting)
    if (this.#isOurs(ours) && !this.#running.has(task.source)) await this.#run(ours)
  }
}
