/** Delivers one queue to its endpoint, as one of the queue's consumers. */

import { limits } from '../../base/limits.ts'
import { unpackContent } from '../../base/message/overflow.ts'
import type { Clock, Random } from '../../base/ports.ts'
import { awaitedElsewhere, operatingErrors, settleErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import type { View } from '../../cluster/registry/view.ts'
import type { LogConsumer } from '../lending/client/consumer.ts'
import type { DeliveredRecord } from '../lending/client/delivered-record.ts'
import { noRules } from '../lending/rules.ts'
import type { Queues } from '../queue/queues.ts'
import { Endpoint, type EndpointParts, type Outcome } from './endpoint.ts'
import type { PushSettings } from './settings.ts'
import { isConfirmation, snsDelayMsOf, snsHeadersOf } from './sns.ts'
import { type Attempt, retryAfterMsOf, webhookDelayMsOf, webhookHeadersOf } from './standard.ts'

export interface PusherParts extends EndpointParts {
  queues: Queues
  view: View
  clock: Clock
  random: Random
  isForbidden(): boolean
  /** Stops the push on all peers. */
  onGone(): Promise<void>
}

type Delivered = DeliveredRecord<Uint8Array>

export class Pusher {
  readonly settings: PushSettings
  /** The outcome of the latest attempt, with its time on the monotonic clock. */
  latest: (Outcome & { at: number }) | undefined
  readonly #queue: TopicName
  readonly #parts: PusherParts
  readonly #endpoint: Endpoint
  readonly #open = new Set<Delivered>()
  /** Undefined while the push is paused or stopped. */
  #consumer: LogConsumer<Uint8Array> | undefined
  #onIdle: (() => void) | undefined
  #isStopped = false

  constructor(queue: TopicName, settings: PushSettings, parts: PusherParts) {
    this.settings = settings
    this.#queue = queue
    this.#parts = parts
    this.#endpoint = new Endpoint(new URL(settings.url), parts)
  }

  /** Resolves after `stop`. Rejects with `PeerClosed`. */
  async run(): Promise<void> {
    const { tasks } = this.#parts.steady
    while (!this.#isStopped) {
      await this.#consume().catch(tasks.reporting('push a queue', operatingErrors))
      if (!this.#isStopped) await tasks.sleep(limits.pushResumeMs)
    }
  }

  /** Takes no further message. The open requests still finish, or their messages would be delivered twice. */
  stop(): void {
    this.#isStopped = true
    this.#pause()
  }

  #pause(): void {
    const consumer = this.#consumer
    this.#consumer = undefined
    if (consumer === undefined) return
    consumer.limit(0)
    this.#onIdle = () => void consumer.return().catch(awaitedElsewhere)
    if (this.#open.size === 0) this.#onIdle()
  }

  async #consume(): Promise<void> {
    const { queues, view, isForbidden, steady } = this.#parts
    // The push may have ended while this peer was away, and opening a deleted queue would create it again.
    await view.lookUp()
    if (this.#isStopped || isForbidden()) return
    const queue = await queues.openWithCurrentSettings(this.#queue)
    if (this.#isStopped) return
    const { concurrency = limits.pushConcurrency, sns } = this.settings
    // The default of `maxReceives` would end a webhook's attempts within minutes.
    const consumer = queue.consume({ concurrency }, undefined, sns === undefined ? 'unlimited' : undefined)
    this.#consumer = consumer
    this.#onIdle = undefined
    for await (const record of consumer) {
      this.#open.add(record)
      this.#deliver(record)
        .catch(steady.tasks.reporting('push a message', settleErrors))
        .finally(() => this.#open.delete(record) && this.#open.size === 0 && this.#onIdle?.())
        .catch(steady.tasks.reporting('end a push'))
    }
  }

  async #deliver(record: Delivered): Promise<void> {
    const { clock, steady } = this.#parts
    const { sns, timeoutMs = limits.pushTimeoutMs } = this.settings
    if (!(await this.#mayDeliver())) return this.#giveBack(record)
    if (record.visibilityMs < timeoutMs + limits.pushSettleMs) await record.extend(timeoutMs + limits.pushSettleMs)
    const { value, headers: own } = unpackContent(record)
    const message = { value, headers: own, feed: record.feed, index: record.index, attempt: record.attempt }
    const headers =
      sns === undefined ? webhookHeadersOf(message, this.settings, clock.now()) : snsHeadersOf(message, sns)
    const outcome = await this.#endpoint.post({ headers, body: value }, timeoutMs)
    this.latest = { ...outcome, at: steady.now() }
    if (outcome.kind === 'accepted') return record.ack()
    if (outcome.kind === 'refused') return this.#giveBack(record)
    if (outcome.status === 410 && sns === undefined) return this.#onGone(record)
    const delayMs = this.#delayMsOf(message, outcome.status)
    // As at Amazon, a confirmation never becomes a dead letter.
    if (delayMs === undefined) return isConfirmation(message) ? record.ack() : record.reject()
    return record.nack({ delayMs: Math.max(delayMs, retryAfterMsOf(outcome.retryAfter, clock.now())) })
  }

  /** A peer that is cut off may have missed the end of the push, or of its user's permission. */
  async #mayDeliver(): Promise<boolean> {
    const { view, isForbidden, steady } = this.#parts
    const onFailed = steady.tasks.reporting('check a push', operatingErrors)
    const isFresh = view.isFresh || (await view.fresh()?.then(() => true, onFailed))
    return isFresh === true && this.#consumer !== undefined && !isForbidden()
  }

  /** If the stop cannot be stored, the push resumes, and the next answer tries again. */
  async #onGone(record: Delivered): Promise<void> {
    const { onGone, steady } = this.#parts
    this.#pause()
    // A push that was set again meanwhile must not be stopped by an answer to the earlier push.
    if (!this.#isStopped) await onGone().catch(steady.tasks.reporting('stop a push', operatingErrors))
    record.returnUnused()
  }

  #giveBack(record: Delivered): void {
    this.#pause()
    record.returnUnused()
  }

  #delayMsOf({ attempt }: Attempt, status: number | undefined): number | undefined {
    const [{ queues, random }, { sns }] = [this.#parts, this.settings]
    if (sns !== undefined) return snsDelayMsOf(sns, attempt, status)
    return webhookDelayMsOf(queues.rules.catalog.rulesOf(this.#queue) ?? noRules, attempt, random)
  }
}
