/**
 * Applies the rules of a durable queue to each incoming message, whether it comes from `queue.send`, an exchange, a
 * gateway or dead-lettering. Temporary queues apply their own rules. See docs/internals/queues.md.
 */

import { retainedText, sendHeaders } from '../../base/message/headers.ts'
import type { Clock } from '../../base/ports.ts'
import type { DeadReason, Headers, TopicName } from '../../base/types.ts'
import { headersOf, noDelay } from '../lending/headers.ts'
import { applyRules, hasNoRoom, isImmediate, isRefusing, noRules, type Rules, type Wishes } from '../lending/rules.ts'
import { tooLong } from '../lending/settings.ts'
import type { LengthLimit } from '../topic/sender.ts'
import type { Catalog } from './catalog.ts'

export interface Letter {
  readonly value: Uint8Array
  readonly headers: Headers
  readonly key?: string | undefined
}

export interface IntakeOptions {
  catalog: Catalog
  clock: Clock
  /** Resolves with false if the queue has reached its length limit and rejects new messages. */
  hasRoom(queue: TopicName, bytes: number, count?: number): Promise<boolean>
  hasConsumers(queue: TopicName): Promise<boolean>
  onDead(queue: TopicName, rules: Rules, letter: Letter, reason: DeadReason): Promise<void>
}

/** `dropped` means that a rule discarded or dead-lettered the message. The sender is not notified of that. */
export type Admission = 'admitted' | 'refused' | 'dropped'

export class Intake {
  readonly #options: IntakeOptions

  constructor(options: IntakeOptions) {
    this.#options = options
  }

  /**
   * Returns the headers that give a message its delay, priority and expiry in this queue. `heldMs` is how long this
   * peer has held the message since the send. That time counts towards the delay and the time to live.
   */
  headersFor(queue: TopicName, requested: Wishes, heldMs = 0): Headers {
    const { catalog, clock } = this.#options
    const rules = catalog.rulesOf(queue) ?? noRules
    // A message that must be delivered immediately needs all of its short time to live to reach a consumer.
    const sentAt = clock.now() - (isImmediate(rules, requested.expiresMs) ? 0 : heldMs)
    return headersOf(applyRules(rules, requested), sentAt)
  }

  /**
   * Applies the queue's default delay and time to live to records that a client in another process has sent. The client
   * has already encoded its own send options in the headers of those records.
   */
  withRules<R extends { headers?: Headers | undefined }>(queue: TopicName, records: R[]): R[] {
    const { catalog, clock } = this.#options
    const rules = catalog.rulesOf(queue) ?? noRules
    const { notBefore, expires } = sendHeaders
    const hasRules = rules.ignorePriority || rules.delayMs || rules.expiresMs !== undefined || hasNoRoom(rules)
    if (!hasRules && !records.some(({ headers }) => headers?.[notBefore] === noDelay)) return records
    const now = clock.now()
    const ruled = headersOf(applyRules(rules, {}), now)
    return records.map((record) => {
      const headers: Record<string, string> = { ...ruled, ...record.headers }
      if (Number(ruled[expires]) < Number(headers[expires])) headers[expires] = ruled[expires] as string
      const ownMs = Math.max(1, Number(record.headers?.[expires]) - now)
      const retained = ownMs > 0 && applyRules(rules, { expiresMs: ownMs }).retained
      if (retained) headers[sendHeaders.retained] = retainedText(retained)
      if (headers[notBefore] === noDelay) delete headers[notBefore]
      return { ...record, headers }
    })
  }

  /**
   * Returns the headers for a dead letter that is being added to `queue`. By default, the dead letter gets that queue's
   * time to live. The original sender can override this with the header `expiresDead`.
   */
  headersOfDead(queue: TopicName, headers: Headers): Headers {
    const { catalog, clock } = this.#options
    const rules = catalog.rulesOf(queue)
    if (rules === undefined) return headers
    const { expiresMs, priority, level } = applyRules(rules, { rank: Number(headers[sendHeaders.rank]) || 0 })
    const expiresDead = headers[sendHeaders.expiresDead] === undefined ? expiresMs : undefined
    return { ...headers, ...headersOf({ priority, level, expiresDead }, clock.now()) }
  }

  /** Whether the caller must call `admit` before storing each message. */
  mustAdmit(queue: TopicName, expiresMs: number | undefined): boolean {
    const rules = this.#options.catalog.rulesOf(queue) ?? noRules
    return isImmediate(rules, expiresMs) || !isLeftToLeader(rules)
  }

  /** Whether the sender must call `requireRoom`, because the queue's rules reject new messages when it is full. */
  isRefusing(queue: TopicName): boolean {
    const rules = this.#options.catalog.rulesOf(queue) ?? noRules
    return isRefusing(rules) && !isLeftToLeader(rules)
  }

  lengthLimitOf(queue: TopicName): LengthLimit | undefined {
    if (!this.isRefusing(queue)) return undefined
    const rules = this.#options.catalog.rulesOf(queue) ?? noRules
    return {
      hasRoom: async (...more) => !hasNoRoom(rules) && this.#options.hasRoom(queue, ...more),
      requireRoom: ({ headers = {}, ...record }) => this.requireRoom(queue, { ...record, headers }),
    }
  }

  /**
   * Decides whether a message may be stored, and applies the length limit. The promise rejects if the queue cannot be
   * opened.
   *
   * If the message's time to live or the queue's length limit is 0, the message is not allowed to wait in the queue.
   * Such a message is admitted only if the queue has a consumer.
   *
   * `ahead` describes the admitted messages of the same transaction, which are not stored yet.
   */
  async admit(
    queue: TopicName,
    letter: Letter,
    expiresMs: number | undefined,
    ahead = { count: 0, bytes: 0 },
  ): Promise<Admission> {
    const { catalog, hasRoom, hasConsumers, onDead } = this.#options
    const rules = catalog.rulesOf(queue) ?? noRules
    const wouldWait = isImmediate(rules, expiresMs) && !(await hasConsumers(queue))
    const isFull =
      (hasNoRoom(rules) && (wouldWait || isRefusing(rules))) ||
      !(await hasRoom(queue, ahead.bytes + letter.value.length, ahead.count + 1))
    if (!isFull && !wouldWait) return 'admitted'
    const isRefused = isFull && (isRefusing(rules) || !wouldWait)
    await (isRefused ? this.#onRefused(queue, letter) : onDead(queue, rules, letter, isFull ? 'maxlen' : 'expired'))
    return isRefused ? 'refused' : 'dropped'
  }

  /** Rejects with `QueueTooLong` if the queue is full and does not accept new messages. */
  async requireRoom(queue: TopicName, letter: Letter): Promise<void> {
    const { catalog, hasRoom } = this.#options
    const rules = catalog.rulesOf(queue) ?? noRules
    if (isLeftToLeader(rules)) return
    if (!(hasNoRoom(rules) && isRefusing(rules)) && (await hasRoom(queue, letter.value.length))) return
    await this.#onRefused(queue, letter)
    throw tooLong(queue)
  }

  async #onRefused(queue: TopicName, letter: Letter): Promise<void> {
    const rules = this.#options.catalog.rulesOf(queue)
    if (rules?.overflow === 'reject-publish-dlx') await this.#options.onDead(queue, rules, letter, 'maxlen')
  }
}

/** The leader checks the length as it appends. It cannot dead-letter a refused message, or apply a limit of 0. */
function isLeftToLeader(rules: Rules): boolean {
  return rules.overflow !== 'reject-publish-dlx' && !hasNoRoom(rules)
}
