/** An application that publishes to a topic or sends to a queue. */

import { isError } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { Attributes, Outcome } from '../../history.ts'
import { payloadBytesMin, payloadOf } from '../../payload.ts'
import type { AsksPlan, GroupPlan, Plan, PublisherPlan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import { queueOf } from '../group/work-source.ts'
import type { Stage, StagePeer } from '../stage.ts'

export class Publisher {
  readonly plan: PublisherPlan
  readonly #stage: Stage
  readonly #random: Rng
  readonly #seed: number
  readonly #queue: GroupPlan | undefined
  #published = 0

  constructor(stage: Stage, plan: PublisherPlan, stream: string, { seed, workload: { groups = [] } }: Plan) {
    this.#stage = stage
    this.plan = plan
    this.#random = new Rng(stream)
    this.#seed = seed
    if (plan.asks !== undefined) this.#queue = groups.find(({ topic }) => topic === plan.topic)
  }

  async run(peer: StagePeer): Promise<void> {
    const { world } = this.#stage
    const { fromMs, untilMs, everyMs, burst, count = Number.POSITIVE_INFINITY } = this.plan
    const start = fromMs - world.time.elapsed()
    if (start > 0) await world.sleep(start)
    while (world.time.elapsed() < untilMs && this.#published < count) {
      for (let i = 0; i < burst && this.#published < count; i++) background(this.#publish(peer))
      await world.sleep(everyMs * burst * (0.5 + this.#random.float()))
    }
  }

  async #publish(peer: StagePeer): Promise<void> {
    const { topic, confirm, asks } = this.plan
    const { history, world } = this.#stage
    this.#published++
    const key = this.#key()
    const bytes = this.#size()
    const attributes = asks && this.#ask(asks)
    const about = {
      topic,
      peer: peer.name,
      publisher: peer.peer.id,
      key,
      bytes,
      confirm,
      ...(attributes && { attributes }),
    }
    const publication = history.publish(about)
    const value = payloadOf(this.#seed, publication.id, bytes)
    try {
      const queue = this.#queue && queueOf(peer.peer, this.#queue)
      const receipt = await (queue === undefined
        ? peer.peer
            .topic<Uint8Array>(topic, { codec: 'bytes' })
            .publish(value, { confirm, ...(key === undefined ? {} : { key }) })
        : queue.send(value, { confirm, ...(key === undefined ? {} : { groupId: key }), ...attributes }))
      history.ended(publication, { type: 'confirmed', at: world.time.elapsed(), ...receipt })
    } catch (error) {
      history.ended(publication, outcomeOf(error, world.time.elapsed(), this.#queue !== undefined))
    }
    world.trace.text(`${publication.id} ${publication.outcome?.type}`)
  }

  #key(): string | undefined {
    // In a queue, the key is the message group, and only FIFO queues have message groups.
    if (this.#queue?.type === 'shared') return undefined
    const { keys } = this.plan
    if (keys !== undefined) return `k${this.#random.int(0, keys - 1)}`
    return this.#random.chance(0.3) ? `k${this.#random.int(0, 9)}` : undefined
  }

  #ask({ delayed, delayMsMax, expiring, expiresMsMax, prioritised, repeated, repeatedWithin }: AsksPlan): Attributes {
    const random = this.#random
    const sent = this.#stage.history.publications.length
    return {
      ...(random.chance(delayed) && { delayMs: random.int(1, delayMsMax) }),
      ...(random.chance(expiring) && { expiresMs: random.int(1, expiresMsMax) }),
      ...(random.chance(prioritised) && { priority: random.int(0, 9) }),
      ...(random.chance(repeated) && { dedupId: `d${Math.floor(sent / repeatedWithin)}` }),
    }
  }

  /** Returns a random payload size. The distribution is log-uniform, so most payloads are small. */
  #size(): number {
    const { bytesMin, bytesMax } = this.plan
    const low = Math.max(payloadBytesMin, bytesMin)
    return Math.floor(low * (Math.max(low, bytesMax) / low) ** this.#random.float())
  }
}

/** A queue may or may not have a message whose `send` has timed out. */
function outcomeOf(error: unknown, at: number, isQueue: boolean): Outcome {
  if (isError(error, 'ConfirmTimeout') && !isQueue) {
    const { feed, seq, copies } = error.data
    return { type: 'stored', at, feed: feed as never, seq, copies }
  }
  const text = error instanceof Error ? error.message : String(error)
  return { type: 'failed', at, code: isError(error) ? error.code : 'other', text }
}
