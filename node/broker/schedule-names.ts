/**
 * Decides which of the stored schedules with one name and destination is in force. The registry entry
 * `schedule-name/KEY` holds its id. See docs/internals/queues.md, "Schedules".
 */
import { hash } from 'node:crypto'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { EntryKind } from '../cluster/registry/kind.ts'
import type { Registry, RegistrySync } from '../cluster/registry/registry.ts'
import type { ScheduleOrigin } from './envelope.ts'
import type { BrokerParts } from './parts.ts'
import type { Scheduled } from './scheduled.ts'

/** The value `ended ID` frees the name just before the schedule sends its last message. */
const endedPrefix = 'ended '

export const scheduleNameKind: EntryKind = {
  prefix: 'schedule-name/',
  isRemoval: (value) => value === '' || value.startsWith(endedPrefix),
}

export type Definition = Pick<Scheduled, 'namespace' | 'envelope' | 'schedule' | 'user'> & { readonly body: Uint8Array }

export interface NamesOptions extends Pick<RegistrySync, 'tell'> {
  parts: Pick<BrokerParts, 'view' | 'clock'>
  registry: Registry
}

export class ScheduleNames {
  readonly #options: NamesOptions

  constructor(options: NamesOptions) {
    this.#options = options
  }

  /**
   * Stores the schedule, and then gives it the name, so that a failure in between leaves the earlier schedule in force.
   * Peers that add the same definition at the same time arrive at the same id.
   */
  async add(definition: Definition, store: (origin: ScheduleOrigin) => Promise<void>): Promise<string> {
    const { registry, tell, parts } = this.#options
    const name = entryNameOf(definition)
    const print = fingerprintOf(definition)
    await (parts.view.current() ?? parts.view.refresh())
    const known = registry.get(name)
    if (known?.value.startsWith(print)) return known.value
    const id = print + digestOf(`${name} ${known?.time}`).slice(0, print.length)
    const addedAt = parts.clock.now()
    await store({ id, naming: { addedAt, replaces: registry.live(name)?.value } })
    if (parts.clock.now() - addedAt > limits.scheduleNamingMs / 2) throw tooSlow()
    await parts.view.current()
    // Another peer may have added the same schedule meanwhile, which may even have ended.
    if (!registry.get(name)?.value.endsWith(id)) await tell(await registry.put(name, id))
    return id
  }

  /** The end of the replaced schedule may have overwritten the entry of the new one, if both came at the same time. */
  isInForce(scheduled: Scheduled): boolean {
    const { id, naming } = scheduled
    if (naming === undefined) return true
    const value = this.#options.registry.get(entryNameOf(scheduled))?.value
    return value === id || value === endedPrefix + id || value === endedPrefix + naming.replaces
  }

  /** Call this before a schedule that is in force sends a message, or ends. */
  async onDue(scheduled: Scheduled, isLast: boolean): Promise<void> {
    const { id, naming } = scheduled
    if (naming === undefined) return
    const value = isLast ? endedPrefix + id : id
    if (this.#options.registry.get(entryNameOf(scheduled))?.value !== value) await this.#set(scheduled, value)
  }

  cancel(scheduled: Scheduled): Promise<void> {
    return this.#set(scheduled, '')
  }

  async #set(scheduled: Scheduled, value: string): Promise<void> {
    const { registry, tell, parts } = this.#options
    await parts.view.current()
    if (this.isInForce(scheduled))
      await tell(await registry.put(entryNameOf(scheduled), value, 0, { mayOverfill: true }))
  }
}

/** The destination is part of the key, so that no user replaces a schedule of a queue that is not theirs. */
export function keyOf({ namespace, envelope, schedule }: Omit<Definition, 'body'>): string {
  const { exchange, subject, routes } = envelope
  return digestOf(JSON.stringify([namespace, exchange, subject?.name, routes, schedule.name]))
}

function entryNameOf(definition: Omit<Definition, 'body'>): string {
  return scheduleNameKind.prefix + keyOf(definition)
}

function fingerprintOf({ envelope, schedule, user, body }: Definition): string {
  const { delayMs = 0, periodMs = 0, repeat = 0, cron, timeZone, missed = 'once' } = schedule
  const { headers, key, rank, expiresMs } = envelope
  const times = [delayMs, periodMs, repeat, cron, timeZone, missed]
  const message = [Object.entries(headers).sort(), key, rank, expiresMs, digestOf(body)]
  return digestOf(JSON.stringify([times, message, user])).slice(0, 16)
}

function digestOf(data: string | Uint8Array): string {
  return hash('sha256', data, 'hex').slice(0, 32)
}

function tooSlow(): GrapevineError<'TransactionAborted'> {
  return new GrapevineError('TransactionAborted', 'storing the schedule took too long: add it again', { id: '' })
}
