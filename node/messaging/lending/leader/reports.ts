/**
 * Tells parents how their children have ended, at least once. A child's ending stays an unfinished record of the log
 * until the parent's queue has answered. See docs/internals/queues.md, "Flows".
 */
import { limits } from '../../../base/limits.ts'
import type { AsChild } from '../../../base/message/flow.ts'
import { sendErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { QueueLeader } from './leader.ts'

export class Reports {
  readonly #leader: QueueLeader
  /** By the parent's queue, so that a queue without a leader holds up no other, and then by the ending's offset. */
  readonly #due = new Map<TopicName, Map<number, AsChild>>()

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  get isIdle(): boolean {
    return this.#due.size === 0
  }

  add(at: number, child: AsChild): void {
    const isNew = !this.#due.has(child.queue)
    const due = getOrAdd(this.#due, child.queue, () => new Map<number, AsChild>())
    due.set(at, child)
    if (isNew) this.#leader.run('report to a parent job', this.#sendAll(child.queue, due))
  }

  async #sendAll(queue: TopicName, due: Map<number, AsChild>): Promise<void> {
    const leader = this.#leader
    const { tasks } = leader.logs.clock
    await leader.loaded
    while (due.size > 0) {
      const some = due.entries().take(limits.flowReportsAtOnce).toArray()
      const send = async ([at, child]: (typeof some)[number]): Promise<void> => {
        await this.#send(at, child)
        leader.act(() => leader.state.finish(at))
        due.delete(at)
      }
      const reporting = tasks.reporting('report to a parent job', sendErrors)
      await Promise.all(some.map((each) => leader.attempt('read an ending', send(each)).catch(reporting)))
      if (some.some(([at]) => due.has(at))) await tasks.sleep(limits.queueDeadRetryMs)
      leader.assertCurrent()
    }
    this.#due.delete(queue)
  }

  async #send(at: number, { family, index, queue }: AsChild): Promise<void> {
    const { endings, host, partition, state } = this.#leader
    await state.store.saved()
    const ending = await endings.read(at)
    if (!partition.invariants.check(ending !== undefined, 'flow: an unreported ending stays in the log')) return
    await host.tellFamily(queue, { family, child: { index, ending: ending as string } })
    this.#leader.assertCurrent()
  }
}
