/** An application that subscribes to a topic and verifies every byte. A durable reader also acknowledges records. */

import { isError, type Message } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { Reading } from '../../history.ts'
import { type PayloadCheck, payloadId } from '../../payload.ts'
import type { ReaderPlan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import { ifRefused } from '../refusal.ts'
import type { Stage, StagePeer } from '../stage.ts'

/** A reader plan that can also start at an offset. Ordinary plans cannot, because offsets differ between peers. */
export type ReadFrom = Omit<ReaderPlan, 'from'> & { from: ReaderPlan['from'] | number }

/** How long a reader waits before it subscribes again after its topic or named subscription was deleted. */
const againMs = 300

export class Reader {
  readonly plan: ReadFrom
  readonly #stage: Stage
  readonly #random: Rng
  readonly #check: PayloadCheck
  readonly #fresh: boolean

  constructor(stage: Stage, plan: ReadFrom, stream: string, check: PayloadCheck, fresh = false) {
    this.#stage = stage
    this.plan = plan
    this.#random = new Rng(stream)
    this.#check = check
    this.#fresh = fresh
  }

  async run(peer: StagePeer): Promise<void> {
    const { world } = this.#stage
    const wait = this.plan.startMs - world.time.elapsed()
    if (wait > 0) await world.sleep(wait)
    while (await this.#read(peer)) await world.sleep(againMs)
  }

  /** Reads until the subscription ends. Returns true if the reader should subscribe again. */
  async #read(peer: StagePeer): Promise<boolean> {
    const { world, history } = this.#stage
    const { topic, name, from, endMs } = this.plan
    if (endMs !== undefined && world.time.elapsed() >= endMs) return false
    const subscription = peer.peer
      .topic<Uint8Array>(topic, { codec: 'bytes' })
      .subscribe({ from, ...(name === undefined ? {} : { name }) })
    const reading = history.open({
      peer: peer.name,
      topic,
      name,
      from,
      fresh: this.#fresh,
      openedTime: peer.clock(),
    })
    subscription.ready.then(() => {
      reading.readyAt = world.time.elapsed()
    }, ifRefused)
    if (endMs !== undefined)
      background(
        world.sleep(endMs - world.time.elapsed()).then(() => {
          // Record the end first, so that records which arrive while the subscription closes are ignored.
          reading.endedAt ??= world.time.elapsed()
          return subscription.close().catch(ifRefused)
        }),
      )
    try {
      for await (const batch of subscription.batches()) {
        for (const message of batch) this.#take(reading, message)
        if (this.plan.slowMs !== undefined) await world.sleep(this.plan.slowMs)
      }
    } catch (error) {
      reading.endedAt ??= world.time.elapsed()
      reading.deleted = isError(error, 'TopicDeleted') || isError(error, 'SubscriptionDeleted')
      // Recreating a deleted subscription needs disk space, so also retry if the disk is full.
      if (reading.deleted || (isError(error, 'StorageFull') && history.deletions.calls.length > 0)) return true
      reading.failure = error instanceof Error ? error.message : String(error)
    }
    return false
  }

  #take(reading: Reading, message: Message<Uint8Array>): void {
    const { history, world } = this.#stage
    if (reading.endedAt !== undefined) return
    const { value, feed, index, offset, publisher, time } = message
    const id = payloadId(value)
    history.deliver(reading, { id, feed, index, offset, publisher, time, wrong: this.#wrong(message, id) })
    world.trace.mix(reading.number)
    world.trace.mix(id ?? -1)
    const { name, acks = 1 } = this.plan
    if (name === undefined || !this.#random.chance(acks)) return
    const ack = history.ack(reading, { feed, index, id })
    message.ack().then(() => {
      ack.savedAt = world.time.elapsed()
    }, ifRefused)
  }

  #wrong({ value, key, publisher, topic }: Message<Uint8Array>, id: number | undefined): string | undefined {
    const publication = id === undefined ? undefined : this.#stage.history.publications[id]
    if (publication === undefined) return 'a payload that nobody published'
    if (!this.#check.holds(value)) return 'other bytes than were published'
    if (publication.topic !== topic) return `published to ${publication.topic}`
    if (publication.key !== key) return `key ${key} instead of ${publication.key}`
    if (publication.publisher !== publisher) return `said to be from ${publisher} instead of ${publication.publisher}`
    return undefined
  }
}
