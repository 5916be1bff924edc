/** Keeps one producer registered with the leader of a partition, on the producer's peer. See `writers.ts`. */

import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere, expecting } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { sharingErrors } from '../log-progress/refusal.ts'
import { type Flow, partNameOf } from '../topic/traffic.ts'
import type { SharingContext } from './sharing.ts'
import { type Registered, registerCall, unregisterCall, type WriterTerms } from './writers.ts'

export interface RegistrationEvents {
  /** Called when a producer that had to wait gets its access. */
  onReady(registered: Registered): void
  /** Called when the registration is lost, for example with `SharingRefused` if the producer has been fenced. */
  onLost(error: unknown): void
}

export class Registration {
  /** The producer's owner counts the stored records here. */
  readonly flow: Flow
  readonly #logs: SharingContext
  readonly #topic: TopicName
  readonly #terms: WriterTerms
  readonly #events: RegistrationEvents
  readonly #id: string
  #epoch: number | undefined
  #stopWaiting: (() => void) | undefined
  #asking: Promise<unknown> | undefined
  #isClosed = false

  constructor(logs: SharingContext, topic: TopicName, terms: WriterTerms, events: RegistrationEvents) {
    this.#logs = logs
    this.#topic = topic
    this.#terms = terms
    this.#events = events
    this.#id = logs.sharing.newId()
    this.flow = logs.topics.traffic.ofLog(partNameOf(topic, this.#id))
  }

  /** Rejects with `SharingRefused` or `NoMajority`. */
  async open(): Promise<Registered> {
    const isRenewal = this.#epoch !== undefined
    const request = { ...this.#terms, id: this.#id, isRenewal, epoch: this.#epoch ?? this.#terms.epoch }
    const asking = this.#logs.sharing.ask(this.#topic, registerCall, request)
    this.#asking = asking.catch(awaitedElsewhere)
    const registered = await asking
    this.#epoch = registered.epoch
    this.#renewLater()
    return registered
  }

  /** Never rejects. If the leader is unreachable, the registration expires. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#stopWaiting?.()
    this.#logs.topics.traffic.logFlows.delete(partNameOf(this.#topic, this.#id))
    await this.#asking
    await this.#logs.sharing
      .ask(this.#topic, unregisterCall, { id: this.#id }, limits.logLeaseMs)
      .catch(expecting(...sharingErrors))
  }

  /** A new leader does not know the producer, so the renewal is then due at once. */
  #renewLater(): void {
    if (this.#isClosed) return
    const ms = this.#epoch === undefined ? limits.logTickMs : limits.logLeaseMs / 3
    const renew = () => {
      this.#stopWaiting?.()
      this.#renew().catch(this.#logs.clock.tasks.reporting('renew a producer'))
    }
    const timer = this.#logs.steady.after(ms, renew)
    const unwatch = this.#logs.onLeader(this.#topic, renew)
    this.#stopWaiting = () => {
      timer.cancel()
      unwatch()
    }
  }

  async #renew(): Promise<void> {
    const isWaiting = this.#epoch === undefined
    try {
      const registered = await this.open()
      if (isWaiting && registered.epoch !== undefined && !this.#isClosed) this.#events.onReady(registered)
    } catch (error) {
      if (isError(error, 'NoMajority')) this.#renewLater()
      else if (!this.#isClosed) this.#events.onLost(error)
    }
  }
}
