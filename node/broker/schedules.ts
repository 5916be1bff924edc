/**
 * Sends scheduled messages when they are due. They wait as delayed records in an internal queue, from which every peer
 * that replicates the queue consumes. One atomic commit sends the message, stores its next occurrence, and acknowledges
 * the record. See docs/internals/queues.md, "Schedules".
 */
import { isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { scheduleHeaders, sendHeaders } from '../base/message/headers.ts'
import type { Timer } from '../base/ports.ts'
import type { TopicName } from '../base/types.ts'
import { schedulesTopic } from '../base/wire/topic.ts'
import type { EntryKind } from '../cluster/registry/kind.ts'
import type { Registry, RegistrySync } from '../cluster/registry/registry.ts'
import type { DeliveredRecord } from '../messaging/lending/client/delivered-record.ts'
import type { Letter } from '../messaging/queue/intake.ts'
import type { Address } from '../messaging/routing/routing.ts'
import { BrokerError, brokerErrors } from './errors.ts'
import { Guard } from './guard.ts'
import type { BrokerParts } from './parts.ts'
import { anybody } from './permissions.ts'
import { firstOccurrence, nextOccurrence, prefixOf, type Scheduled, scheduledIn } from './scheduled.ts'
import { commit } from './transaction.ts'

/** The entry `schedule/ID` marks a schedule as cancelled. It is removed when the schedule's record is next due. */
export const cancelledScheduleKind: EntryKind = { prefix: 'schedule/', isRemoval: (value) => value === '' }

export interface SchedulerOptions extends Pick<RegistrySync, 'tell'> {
  parts: BrokerParts
  registry: Registry
}

export class Scheduler {
  readonly #options: SchedulerOptions
  #isRunning = false
  #isOpen = false
  #isStored = false
  #retry: Timer | undefined

  constructor(options: SchedulerOptions) {
    this.#options = options
  }

  /** Call this once the peer has opened its stored topics. */
  start(): void {
    this.#isOpen = true
    this.#consumeIfStored()
  }

  /** Call this when the peer has begun to store the queue of scheduled messages. */
  onStored(): void {
    this.#isStored = true
    this.#consumeIfStored()
  }

  #consumeIfStored(): void {
    if (this.#isRunning || !this.#isOpen || !this.#isStored) return
    this.#isRunning = true
    this.#consume().catch((error) => {
      if (isError(error, 'PeerClosed') || !this.#isOpen) return
      this.#isRunning = false
      this.#retry = this.#options.parts.clock.after(limits.scheduleRetryMs, () => this.#consumeIfStored())
    })
  }

  close(): void {
    this.#isOpen = false
    this.#retry?.cancel()
  }

  /** Yields the schedules of all namespaces that have not ended. */
  async *list(): AsyncGenerator<Scheduled & { body: Uint8Array }> {
    const { queues, placement } = this.#options.parts
    if ((await queues.find(schedulesTopic)) === undefined && !placement.has(schedulesTopic)) return
    // The next occurrence is stored a moment before the current one is acknowledged.
    const seen = new Set<string>()
    for await (const { value } of (await queues.openWithCurrentSettings(schedulesTopic)).browseAll(undefined)) {
      const each = scheduledIn(value)
      if (seen.has(each.id) || this.#isCancelled(each.id)) continue
      seen.add(each.id)
      yield each
    }
  }

  /** Stores a dead letter that has reached a delayed exchange. Rejects like a publish. */
  async delay(
    { exchange, namespace, routes }: Address & { exchange: TopicName },
    letter: Letter,
    delayMs: number,
  ): Promise<void> {
    const { topics, routing, random, clock } = this.#options.parts
    const { headers, key } = letter
    const rank = Number(headers[sendHeaders.rank] ?? 0)
    const occurrence = firstOccurrence({ delayMs }, clock.now())
    const prefix = prefixOf({
      id: Buffer.from(random.bytes(16)).toString('hex'),
      namespace,
      envelope: { exchange: routing.nameOf(exchange), routes, headers, key, rank, expiresMs: undefined },
      schedule: { delayMs },
      occurrence,
    })
    const due = { [sendHeaders.notBefore]: String(occurrence.at) }
    const record = { value: Buffer.concat([prefix, letter.value]), headers: due }
    await topics.append(schedulesTopic, record, { confirm: 'auto', timeoutMs: limits.confirmTimeoutMs, isForced: true })
  }

  /** Resolves with false if there is no such schedule. Rejects with `RegistryFull`. */
  async cancel(id: string): Promise<boolean> {
    for await (const each of this.list()) {
      if (each.id !== id) continue
      await this.#mark(id, 'cancelled')
      return true
    }
    return false
  }

  #isCancelled(id: string): boolean {
    return Boolean(this.#options.registry.get(`${cancelledScheduleKind.prefix}${id}`)?.value)
  }

  #isRevoked({ user, namespace, envelope }: Scheduled): boolean {
    const { accounts } = this.#options.parts.users
    // A user of whom this peer has never heard is new, not deleted.
    if (user === undefined || accounts.changedAt(user) === 0) return false
    const account = accounts.find(user)
    return account === undefined || !(account.isAdministrator || new Guard(account, namespace).maySend(envelope))
  }

  async #mark(id: string, value: string): Promise<void> {
    const { registry, tell, parts } = this.#options
    await parts.view.current()
    await tell(await registry.put(`${cancelledScheduleKind.prefix}${id}`, value))
  }

  async #consume(): Promise<void> {
    // Fetch the registry first, so that a peer that was down knows the cancellations.
    await this.#options.parts.view.refresh()
    const queue = await this.#options.parts.queues.openWithCurrentSettings(schedulesTopic)
    const seat = { id: this.#options.parts.queues.logs.nextSeat() }
    for await (const record of queue.consume({ concurrency: limits.scheduleConcurrency }, seat))
      this.#send(record)
        .catch((error) => (isPermanent(error) ? record.ack() : record.nack({ delayMs: limits.scheduleRetryMs })))
        .catch(this.#options.parts.clock.tasks.reporting('settle a schedule', brokerErrors))
  }

  async #send(record: DeliveredRecord<Uint8Array>): Promise<void> {
    const { parts } = this.#options
    const { body, ...scheduled } = scheduledIn(record.value)
    const { id, namespace, occurrence } = scheduled
    if (this.#isCancelled(id)) {
      await record.ack()
      return this.#mark(id, '')
    }
    if (this.#isRevoked(scheduled)) {
      await record.ack()
      const [user = '', action] = [scheduled.user, `ended the schedule ${id}, whose user may no longer send it`]
      parts.events.report({ type: 'changed', protocol: 'schedule', user, address: '', action, time: parts.clock.now() })
      return
    }
    // After a merge of clusters, a schedule may be stored twice. The ids make one series of the two.
    const dedupId = `${id}/${occurrence.number}`
    const headers = {
      ...scheduled.envelope.headers,
      [scheduleHeaders.id]: id,
      [scheduleHeaders.occurrence]: String(occurrence.number),
    }
    const next = nextOccurrence(scheduled, parts.clock.now())
    const stored = next && {
      topic: schedulesTopic,
      key: undefined,
      headers: { [sendHeaders.notBefore]: String(next.at), [sendHeaders.dedup]: dedupId },
      value: Buffer.concat([prefixOf({ ...scheduled, occurrence: next }), body]),
    }
    // A full queue must not hold up the other queues of a delayed message. A series waits, or it would have no limit.
    const isForced = next === undefined && occurrence.number === 0
    const work = {
      sends: [{ envelope: { ...scheduled.envelope, headers, dedupId, isExempt: true }, body, isForced }],
      acks: [record.settlement],
    }
    await commit(parts, new Guard(anybody, namespace), work, stored === undefined ? [] : [stored])
  }
}

/** Whether the schedule can never be sent, for example because its exchange was deleted. */
function isPermanent(error: unknown): boolean {
  return error instanceof BrokerError || error instanceof SyntaxError || isError(error, 'RecordTooLarge')
}
