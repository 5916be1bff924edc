/** An application that deletes a topic, group or named subscription once, while other applications are using it. */
import { isError } from '../../../node/index.ts'
import type { DeleterPlan, GroupPlan } from '../../plan.ts'
import { groupIn } from '../group/work-source.ts'
import type { Stage, StagePeer } from '../stage.ts'
import { entryOf } from './history.ts'

export class Deleter {
  readonly plan: DeleterPlan
  readonly #stage: Stage

  readonly #groups: readonly GroupPlan[]

  constructor(stage: Stage, plan: DeleterPlan, groups: readonly GroupPlan[]) {
    this.#stage = stage
    this.plan = plan
    this.#groups = groups
  }

  async run({ name, peer }: StagePeer): Promise<void> {
    const { world, history } = this.#stage
    const wait = this.plan.atMs - world.time.elapsed()
    if (wait <= 0) return
    await world.sleep(wait)
    const call = history.deletions.call({ entry: entryOf(this.plan), peer: name, by: peer.id })
    await this.#delete(peer).then(
      () => history.deletions.end(call),
      (error: unknown) => history.deletions.end(call, isError(error) ? error.code : String(error)),
    )
    world.trace.text(`${call.entry} ${call.failure ?? 'deleted'}`)
  }

  async #delete(peer: StagePeer['peer']): Promise<void> {
    const { topic: name, group, subscription } = this.plan
    const topic = peer.topic<Uint8Array>(name, { codec: 'bytes' })
    const plan = this.#groups.find((each) => each.topic === name && each.name === group)
    if (plan !== undefined) return groupIn(topic, plan).delete()
    return subscription === undefined ? topic.delete() : topic.deleteSubscription(subscription)
  }
}
