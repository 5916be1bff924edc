/**
 * Reports work that is stalled at a limit, once per stall. Time is accumulated from the calls of `look`, so a change of
 * the wall clock has no effect.
 */
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'

/**
 * Reports that a limit was reached. `reason` says what stopped or was lost, and then what to do. Returns a function
 * that withdraws the report.
 */
export type OnLimit = (limit: keyof typeof limits | 'retention', reason: string, topic?: TopicName) => () => void

export interface Stall {
  limit: keyof typeof limits
  topic: TopicName
  reason: string
  /** A counter that changes whenever the work makes progress. */
  step: number
  patienceMs: number
}

interface WatchedStall extends Stall {
  stoodMs: number
  /** The time since the work was last stalled for at least `patienceMs`. */
  movingMs: number
  takeBack: (() => void) | undefined
}

const readerPatienceMs = 2_000
/**
 * A stall ends after the work has progressed for this multiple of `patienceMs`. Without this delay, every single step
 * would clear the alert and raise it again.
 */
const recoveryFactor = 2

export class StallAlerts {
  readonly #onLimit: OnLimit
  readonly #watched = new Map<object, WatchedStall>()

  constructor(onLimit: OnLimit) {
    this.#onLimit = onLimit
  }

  /**
   * Updates the alerts. `found` lists all work that is at a limit now, keyed by the object that does the work.
   * `sinceMs` is the time since the previous call.
   */
  look(found: ReadonlyMap<object, Stall>, sinceMs: number): void {
    for (const [worker, stall] of found)
      if (!this.#watched.has(worker))
        this.#watched.set(worker, { ...stall, stoodMs: -sinceMs, movingMs: 0, takeBack: undefined })
    for (const [worker, stall] of this.#watched) {
      const step = found.get(worker)?.step
      stall.stoodMs = step === stall.step ? stall.stoodMs + sinceMs : 0
      stall.step = step ?? Number.NaN
      stall.movingMs = stall.stoodMs < stall.patienceMs ? stall.movingMs + sinceMs : 0
      if (stall.movingMs === 0) stall.takeBack ??= this.#onLimit(stall.limit, stall.reason, stall.topic)
      if (stall.movingMs < recoveryFactor * stall.patienceMs && (step !== undefined || stall.takeBack)) continue
      this.#watched.delete(worker)
      stall.takeBack?.()
    }
  }
}

/** Describes a subscription that has too many unacknowledged records, like `max_ack_pending` in NATS. */
export function unackedStall(topic: TopicName, name: string, step: number): Stall {
  const reason = `Subscription ${name} on ${topic} gets nothing more: ${limits.unackedMax} delivered records are unacknowledged. Acknowledge every record, including records that the application ignores.`
  return { limit: 'unackedMax', topic, reason, step, patienceMs: readerPatienceMs }
}

export function ackStall(topic: TopicName, name: string, step: number): Stall {
  const reason = `An acknowledgement of subscription ${name} on ${topic} waits: the subscription has reached its limit of ${limits.ackRangesMax} gaps of unacknowledged records. Acknowledge every record, including records that the application ignores.`
  return { limit: 'ackRangesMax', topic, reason, step, patienceMs: readerPatienceMs }
}

export function missedReason(topic: TopicName, name: string | undefined): string {
  const reader = name === undefined ? `A subscription to ${topic}` : `Subscription ${name} on ${topic}`
  return `${reader} missed records: they were removed before it read them. Read more often, or increase the retention of the topic.`
}

/**
 * Describes a publisher that has too many unconfirmed batches. Waits normally end after `confirmTimeoutMs`, but
 * publishes with a longer timeout block all later publishes.
 */
export function publishStall(topic: TopicName, step: number): Stall {
  const reason = `Publishing to ${topic} is blocked: ${limits.unconfirmedBatchesMax} batches are waiting for other peers to store them. Start peers that replicate the topic, or publish with a shorter \`timeoutMs\`.`
  return { limit: 'unconfirmedBatchesMax', topic, reason, step, patienceMs: limits.confirmTimeoutMs }
}
