/**
 * Sends scheduled messages when they are due. They wait as delayed records in an internal queue, from which every peer
 * that replicates the queue consumes. One atomic commit sends the message, stores its next occurrence, and acknowledges
 * the record. See docs/internals/queues.md, "Schedules".
 */

import { isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { scheduleHeaders, sendHeaders } from '../base/message/headers.ts'
import type { Timer } from '../base/ports.ts'
import { expecting } from '../base/tasks.ts'
import type { TopicName } from '../base/types.ts'
import { invalidOption } from '../base/validate.ts'
import { shown } from '../base/wire/given.ts'
import { schedulesTopic } from '../base/wire/topic.ts'
import type { EntryKind } from '../cluster/registry/kind.ts'
import type { Registry, RegistrySync } from '../cluster/registry/registry.ts'
import type { DeliveredRecord } from '../messaging/lending/client/delivered-record.ts'
import type { Letter } from '../messaging/queue/intake.ts'
import type { Address } from '../messaging/routing/routing.ts'
import type { Envelope, ScheduleOrigin } from './envelope.ts'
import { BrokerError, brokerErrors } from './errors.ts'
import { Guard } from './guard.ts'
import type { BrokerParts } from './parts.ts'
import { anybody } from './permissions.ts'
import { type Definition, keyOf, ScheduleNames } from './schedule-names.ts'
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
  readonly #names: ScheduleNames
  #isRunning = false
  #isOpen = false
  #isStored = false
  #retry: Timer | undefined

  constructor(options: SchedulerOptions) {
    this.#options = options
    this.#names = new ScheduleNames(options)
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
    const { queues, placement, view } = this.#options.parts
    if ((await queues.find(schedulesTopic)) === undefined && !placement.has(schedulesTopic)) return
    // The next occurrence is stored a moment before the current one is acknowledged.
    const seen = new Set<string>()
    await view.refresh()
    for await (const { value } of (await queues.openWithCurrentSettings(schedulesTopic)).browseAll(undefined)) {
      const each = scheduledIn(value)
      if (seen.has(each.id) || this.#isCancelled(each.id) || !this.#names.isInForce(each)) continue
      seen.add(each.id)
      yield each
    }
  }

  /** Resolves with the id of the schedule. `store` commits the message with the given envelope. */
  async add(definition: Definition, store: (envelope: Envelope) => Promise<void>): Promise<string> {
    const { envelope, schedule, user } = definition
    const storeAs = (origin: ScheduleOrigin, dedupId: string | undefined) =>
      store({ ...envelope, dedupId, schedule: { ...schedule, ...origin, user } })
    if (schedule.name !== undefined) return this.#names.add(definition, (origin) => storeAs(origin, origin.id))
    const id = Buffer.from(this.#options.parts.random.bytes(16)).toString('hex')
    await storeAs({ id }, envelope.dedupId)
    return id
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

  /** Resolves with false if there is no such schedule. Rejects with `RegistryFull` or `InvalidOption`. */
  async cancel(idOrName: string, user: string | undefined): Promise<boolean> {
    const named: Scheduled[] = []
    for await (const each of this.list()) {
      if (user !== undefined && each.user !== user) continue
      if (each.id === idOrName) return this.#cancel(each)
      if (each.schedule.name === idOrName) named.push(each)
    }
    if (named.length > 1)
      throw invalidOption('name', `${shown(idOrName)} belongs to several schedules: cancel one by its id`)
    return named[0] !== undefined && this.#cancel(named[0])
  }

  /**
   * Returns a function that cancels the namespace's schedules, or undefined if it has none. A single delayed message to
   * an exchange ends with that exchange. There can be too many such messages to mark each in the registry.
   */
  async contentsOf(namespace: string): Promise<(() => Promise<void>) | undefined> {
    const now = this.#options.parts.clock.now()
    const found: Scheduled[] = []
    for await (const { body: _, ...each } of this.list()) {
      if (each.namespace !== namespace) continue
      const isDelayed = each.envelope.exchange && each.naming === undefined && nextOccurrence(each, now) === undefined
      if (!isDelayed) found.push(each)
    }
    if (found.length === 0) return undefined
    return async () => {
      for (let at = 0; at < found.length; at += limits.scheduleConcurrency)
        await Promise.all(found.slice(at, at + limits.scheduleConcurrency).map((each) => this.#cancel(each)))
    }
  }

  async #cancel(scheduled: Scheduled): Promise<true> {
    await (scheduled.naming === undefined ? this.#mark(scheduled.id, 'cancelled') : this.#names.cancel(scheduled))
    return true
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
      this.#onDue(record)
        .catch((error) => (isPermanent(error) ? this.#end(record) : record.nack({ delayMs: limits.scheduleRetryMs })))
        .catch(this.#options.parts.clock.tasks.reporting('settle a schedule', brokerErrors))
  }

  async #end(record: DeliveredRecord<Uint8Array>): Promise<void> {
    const scheduled = await Promise.resolve(record.value).then(scheduledIn).catch(expecting('SyntaxError'))
    if (scheduled !== undefined) await this.#names.onDue(scheduled, true)
    await record.ack()
  }

  /** A young schedule may be about to get its name, so only an old one is removed. */
  #setAside(record: DeliveredRecord<Uint8Array>, addedAt: number): Promise<void> {
    const ageMs = this.#options.parts.clock.now() - addedAt
    return ageMs > limits.scheduleNamingMs ? record.ack() : record.nack({ delayMs: Math.max(100, ageMs) })
  }

  async #onDue(record: DeliveredRecord<Uint8Array>): Promise<void> {
    const { parts } = this.#options
    const { body, ...scheduled } = scheduledIn(record.value)
    const { id, naming } = scheduled
    if (this.#isCancelled(id)) {
      await record.ack()
      return this.#mark(id, '')
    }
    if (naming !== undefined) await (parts.view.barrier() ?? parts.view.refresh())
    if (naming !== undefined && !this.#names.isInForce(scheduled)) return this.#setAside(record, naming.addedAt)
    if (!this.#isRevoked(scheduled)) return this.#send(record, scheduled, body)
    await this.#end(record)
    const action = `ended the schedule ${id}, whose user may no longer send it`
    const user = scheduled.user ?? ''
    parts.events.report({ type: 'changed', protocol: 'schedule', user, address: '', action, time: parts.clock.now() })
  }

  async #send(record: DeliveredRecord<Uint8Array>, scheduled: Scheduled, body: Uint8Array): Promise<void> {
    const { parts } = this.#options
    const { id, namespace, occurrence, schedule } = scheduled
    const now = parts.clock.now()
    const isSkipped = schedule.missed === 'skip' && now - occurrence.at > limits.scheduleLateMs
    const following = nextOccurrence(scheduled, now)
    const next = following && isSkipped ? { ...following, number: occurrence.number } : following
    // After a merge of clusters, a schedule may be stored twice. The ids make one series of the two.
    const step = isSkipped ? `${id}/${occurrence.number}/${occurrence.at}` : `${id}/${occurrence.number}`
    // A schedule and its replacement may both be due at the same time.
    const isShared = scheduled.naming !== undefined && schedule.cron !== undefined
    const dedupId = isShared ? `${keyOf(scheduled)}/${occurrence.at}/${occurrence.left}` : step
    const headers = {
      ...scheduled.envelope.headers,
      [scheduleHeaders.id]: id,
      [scheduleHeaders.occurrence]: String(occurrence.number),
    }
    const stored = next && {
      topic: schedulesTopic,
      key: undefined,
      headers: { [sendHeaders.notBefore]: String(next.at), [sendHeaders.dedup]: step },
      value: Buffer.concat([prefixOf({ ...scheduled, occurrence: next }), body]),
    }
    // A full queue must not hold up the other queues of a delayed message. A series waits, or it would have no limit.
    const isForced = next === undefined && occurrence.number === 0
    const send = { envelope: { ...scheduled.envelope, headers, dedupId, isExempt: true }, body, isForced }
    const work = { sends: isSkipped ? [] : [send], acks: [record.settlement] }
    await this.#names.onDue(scheduled, next === undefined)
    await commit(parts, new Guard(anybody, namespace), work, stored === undefined ? [] : [stored])
  }
}

/** Whether the schedule can never be sent, for example because its exchange was deleted. */
function isPermanent(error: unknown): boolean {
  return error instanceof BrokerError || error instanceof SyntaxError || isError(error, 'RecordTooLarge')
}
