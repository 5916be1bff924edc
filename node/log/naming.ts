/**
 * Creates and deletes logs. A claim decides which log gets a name; its value is the signed registry entry of that log,
 * so that any peer can publish the entry if the creator fails to. See docs/architecture/logs.md, "Names".
 */
import type { Claims } from '../claim/claims.ts'
import { closedError, GrapevineError } from '../errors.ts'
import { limits } from '../limits.ts'
import type { LogSettings, PeerId, TopicName } from '../types.ts'
import type { LogEntries, LogEntry } from './entries.ts'
import type { ReplicaId } from './replica-id.ts'
import type { Waits } from './waits.ts'

export interface NamingOptions {
  readonly entries: LogEntries
  readonly claims: Claims
  readonly waits: Waits
  me(): ReplicaId
  newId(): string
  now(): number
  /** Resolves when this peer knows the logs that its friends know. */
  met(): Promise<void>
  /** The friends whose registries are still being fetched after the start. */
  awaited(): readonly PeerId[]
}

/** The log that has the name. `unpublished` is its signed entry if the registry lacks that so far. */
export interface Named {
  readonly entry: LogEntry
  readonly unpublished?: string
}

export class Naming {
  readonly #options: NamingOptions
  /** The id of the log that programs on this peer have used under each name. */
  readonly #used = new Map<string, string>()

  constructor(options: NamingOptions) {
    this.#options = options
  }

  /** Finds the log with this name, or claims the name for a new log. Rejects with `NoMajority`, `NoLog`. */
  async claim(name: TopicName, settings: LogSettings): Promise<Named> {
    const { entries, waits, me, met } = this.#options
    if (entries.find(name) === undefined) await met()
    // The council knows nothing of logs that an earlier release has created.
    await this.#fetch(name)
    for (;;) {
      if (waits.isClosed) throw closedError()
      const known = entries.find(name)
      if (known !== undefined) return { entry: known }
      const signed = await this.#decide(name, settings)
      const entry = signed === undefined ? undefined : entries.read(signed)
      if (signed === undefined || entry === undefined) continue
      // The creator publishes its log when the partitions are open.
      const isSettled = () => entries.isDeleted(entry) || entries.find(name) !== undefined
      if (entry.creator !== me()) await waits.until(isSettled, limits.logLeaseMs)
      if (!isSettled()) return { entry, unpublished: signed }
    }
  }

  /** Waits a moment for a log that another peer has just made. Rejects with `NoLog`, `ReadTimeout`. */
  async lookUp(name: string): Promise<LogEntry> {
    const { entries, waits } = this.#options
    if (!(await waits.until(() => entries.find(name) !== undefined, limits.logKnownMs))) await this.#fetch(name)
    if (waits.isClosed) throw closedError()
    const entry = entries.find(name)
    if (entry !== undefined) return entry
    throw new GrapevineError('NoLog', `there is no log ${name}, as far as is known here: create it`, { log: name })
  }

  /** Lets the council forget the name of a deleted log. */
  async release(entry: LogEntry): Promise<void> {
    await this.#options.claims.release(claimOf(entry.name), (signed) => this.#isDeleted(signed))
  }

  /** Notes that a program uses a log by its name. Throws `LogSuperseded` if the name had stood for a rival log. */
  use(entry: LogEntry): void {
    const used = this.#used.get(entry.name)
    if (used === entry.id) return
    if (used !== undefined) this.check(entry.name, used)
    this.#used.set(entry.name, entry.id)
  }

  /** Throws `LogSuperseded` if the log with this id exists, and another log has its name. */
  check(name: string, id: string): void {
    const { entries } = this.#options
    if (name.includes('@') || entries.find(name)?.id === id || entries.find(`${name}@${id}`) === undefined) return
    const readableAs = `${name}@${id}`
    const message = `log ${name} was also created in another part of the mesh, and that log has the name now. The records written here can be read as ${readableAs}. Call create() to use the other log`
    throw new GrapevineError('LogSuperseded', message, { log: name, readableAs })
  }

  /** The name may stand for another log from now on. */
  forget(name: string): void {
    this.#used.delete(name)
  }

  /** Resolves when the log is known, or this peer has the registry of a friend. */
  async #fetch(name: string): Promise<void> {
    const { entries, waits, awaited } = this.#options
    const isKnown = () => entries.find(name) !== undefined || awaited().length === 0
    if ((await waits.until(isKnown, limits.confirmTimeoutMs)) || waits.isClosed) return
    const message = `it is not known yet whether log ${name} exists: this peer is still fetching the registry. Try again`
    throw new GrapevineError('ReadTimeout', message, { topic: name, waitingFor: [...awaited()] })
  }

  /** The signed entry of the winning log. Undefined if the log has arrived in the registry meanwhile. */
  async #decide(name: TopicName, settings: LogSettings): Promise<string | undefined> {
    const { entries, claims, me, newId, now } = this.#options
    if (name.includes('@')) throw new GrapevineError('NoLog', `there is no log ${name}`, { log: name })
    const value = entries.draft({ ...settings, id: newId(), name, creator: me(), created: now() })
    const isObsolete = (signed: string) => this.#isDeleted(signed)
    const result = await claims.claim(claimOf(name), { value, isObsolete, timeoutMs: limits.confirmTimeoutMs })
    if (result.outcome === 'won' || result.outcome === 'lost') return result.owner.value
    if (entries.find(name) !== undefined) return undefined
    if (result.outcome === 'full') {
      const message = `log ${name} was not created: the mesh has ${limits.claimsMax} claimed names. Delete logs first`
      throw new GrapevineError('RegistryFull', message, { entry: name, limit: limits.claimsMax, limitBytes: 0 })
    }
    const missing = [...result.missing]
    const waited = missing.length > 0 ? ` No answer came from ${missing.join(', ')}.` : ''
    const message = `log ${name} cannot be created without a majority of the peers that decide names.${waited} Start the missing peers, or if they are gone for good, run \`grapevine peers remove\` for each`
    throw new GrapevineError('NoMajority', message, { log: name, partition: 0, missing })
  }

  #isDeleted(signed: string): boolean {
    const { entries } = this.#options
    const entry = entries.read(signed)
    return entry === undefined || entries.isDeleted(entry)
  }
}

function claimOf(name: TopicName): string {
  return `log/${name}`
}
