/** The migration of a system of queues. It follows queues that are created or deleted meanwhile. */
import { mkdir } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { inParallel } from '../../../node/base/async.ts'
import { aborted } from '../../process/stop.ts'
import type { Migration, Plan, Progress, Setting, Verification } from '../migration.ts'
import { Journal } from './journal.ts'
import { Mover } from './mover.ts'
import type { QueueSystem, Survey } from './system.ts'
import { verifyQueues } from './verify.ts'

const queuesAtOnce = 16
/** While messages are left, the definitions are compared at every tenth question for the progress. */
const surveyEvery = 10

export class QueueMigration implements Migration {
  readonly #system: QueueSystem
  readonly #setting: Setting
  readonly #movers = new Map<string, Mover>()
  readonly #runs: Promise<void>[] = []
  /** The objects that were created. One that the user then deletes at the destination is not created again. */
  readonly #created = new Set<string>()
  #copiedByEnded = 0
  #questions = 0
  #stop: AbortSignal | undefined

  constructor(system: QueueSystem, setting: Setting) {
    this.#system = system
    this.#setting = setting
  }

  async plan(): Promise<Plan> {
    const { creates, skips, queues } = await this.#system.survey()
    const copies = queues.map((queue) => ({ name: queue.name, messages: 0, queue }))
    await inParallel(copies, queuesAtOnce, async (copy) => {
      copy.messages = (await copy.queue.backlog()).messages
    })
    const refused = await this.#system.check()
    const refusedNames = new Set(refused.map(({ what }) => what))
    return {
      // A user without a password is still created.
      creates: creates.filter(({ kind, name }) => kind === 'user' || !refusedNames.has(`${kind} ${name}`)),
      copies: copies.map(({ name, messages }) => ({ name, messages })),
      skips: [...refused, ...skips],
    }
  }

  async create(): Promise<void> {
    await mkdir(this.#setting.folder, { recursive: true, mode: 0o700 })
    await this.#createNew(await this.#system.survey())
    await this.#system.reachDestination?.()
  }

  async copy(stop: AbortSignal): Promise<void> {
    this.#stop = stop
    await aborted(stop)
    for (const mover of this.#movers.values()) mover.stop()
    await Promise.all(this.#runs)
  }

  async progress(): Promise<Progress> {
    if (this.#questions++ % surveyEvery === 0) await this.#follow()
    const { left, obstacles } = await this.#count()
    if (left === 0 && obstacles.length === 0) {
      const names = await this.#follow()
      obstacles.push(...names.map((name) => `${name} is new`), ...(await this.#system.obstacles()))
    }
    const copied = this.#movers.values().reduce((sum, mover) => sum + mover.copied, this.#copiedByEnded)
    return { copied, left, obstacles }
  }

  verify(): Promise<Verification> {
    return verifyQueues(this.#system, this.#setting)
  }

  close(): Promise<void> {
    return this.#system.close()
  }

  async #count(): Promise<{ left: number; obstacles: string[] }> {
    const found = { left: 0, obstacles: [] as string[] }
    await inParallel(this.#movers.values(), queuesAtOnce, async ({ queue, journal, problem }) => {
      try {
        const { messages, obstacle = problem } = await queue.backlog()
        found.left += messages
        if (obstacle !== undefined) found.obstacles.push(`${queue.name}: ${problem ?? obstacle}`)
        if (!queue.isStream && (await queue.arrivals()).isConsumed) journal.markConsumed()
      } catch (error) {
        found.left = Number.NaN
        found.obstacles.push(`${queue.name}: ${(error as Error).message}`)
      }
    })
    return found
  }

  async #createNew({ creates }: Survey): Promise<void> {
    const fresh = creates.filter(({ kind, name }) => !this.#created.has(`${kind} ${name}`))
    if (fresh.length === 0) return
    // A journal of an earlier attempt describes a queue that is gone.
    for (const { kind, name } of fresh) if (kind === 'queue') new Journal(this.#setting.folder, name).clear()
    await this.#system.create()
    for (const { kind, name } of fresh) this.#created.add(`${kind} ${name}`)
  }

  /** Starts and stops movers. Returns the names of the new queues. */
  async #follow(): Promise<string[]> {
    const survey = await this.#system.survey()
    await this.#createNew(survey)
    if (this.#stop?.aborted) return []
    const names = new Set(survey.queues.map(({ name }) => name))
    for (const [name, mover] of this.#movers) {
      if (names.has(name)) continue
      mover.stop()
      this.#copiedByEnded += mover.copied
      this.#movers.delete(name)
    }
    const added = survey.queues.filter(({ name }) => !this.#movers.has(name))
    const { folder } = this.#setting
    const opposite = join(folder, '..', basename(folder) === 'from' ? 'to' : 'from')
    for (const queue of added) {
      if (!queue.isStream) new Journal(opposite, queue.name).markConsumed()
      const mover = new Mover(queue, new Journal(folder, queue.name))
      this.#movers.set(queue.name, mover)
      this.#runs.push(mover.run())
    }
    return added.map(({ name }) => name)
  }
}
