/**
 * Maps names to logs. To create a log, a peer claims the log's name in the cluster, so that only one log gets the name.
 * The claim contains the log's signed registry entry. If the creator crashes before it publishes that entry, any other
 * peer can take the entry from the claim and publish it. See docs/internals/logs.md, "Names".
 */

import { closedError, GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { LogSettings, PeerId, TopicName } from '../../../base/types.ts'
import { logNameOf } from '../../../base/wire/topic.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import type { LogsOptions } from '../options.ts'
import type { Waits } from '../waits.ts'
import type { LogEntries, LogEntry } from './entries.ts'

export interface NamingOptions
  extends Pick<LogsOptions, 'claims' | 'members' | 'view' | 'registryFetched' | 'awaited' | 'random' | 'clock'> {
  readonly entries: LogEntries
  readonly waits: Waits
  me(): ReplicaId
}

/** The log that owns a name. `unpublished` is the log's signed entry, if the registry does not have the entry yet. */
export interface Named {
  readonly entry: LogEntry
  readonly unpublished?: string
  /** Whether this call has created the log. */
  readonly isNew?: boolean
}

export class Naming {
  readonly #options: NamingOptions
  /** For each name, the id of the log that applications on this peer have used. */
  readonly #used = new Map<string, string>()

  constructor(options: NamingOptions) {
    this.#options = options
  }

  /** Finds the log with this name, or claims the name for a new log. Rejects with `NoMajority` or `NoLog`. */
  async claim(name: TopicName, settings: LogSettings): Promise<Named> {
    const { entries, waits, me } = this.#options
    // Look for the log in the registry before claiming the name. A stored log may have no claim, so our claim could
    // succeed although the log exists.
    await this.#options.view.beforeBarrier()
    await this.#awaitFetch(name)
    for (;;) {
      if (waits.isClosed) throw closedError()
      const known = entries.find(name)
      if (known !== undefined) return { entry: known }
      const id = Buffer.from(this.#options.random.bytes(8)).toString('hex')
      const signed = await this.#decide(name, settings, id)
      const entry = signed === undefined ? undefined : entries.read(signed)
      if (signed === undefined || entry === undefined) continue
      // The log's creator publishes the registry entry after it has opened the partitions. If another peer is the
      // creator, give that peer some time to do so. If the entry is still missing, our caller publishes it.
      const isSettled = () => entries.isDeleted(entry) || entries.find(name) !== undefined
      if (entry.creator !== me()) await waits.until(isSettled, limits.logLeaseMs)
      if (!isSettled()) return { entry, unpublished: signed, isNew: entry.id === id }
      if (entry.id === id && !entries.isDeleted(entry)) return { entry, isNew: true }
    }
  }

  /**
   * Finds a log by name. Waits briefly, in case another peer has just created the log. Rejects with `NoLog` or
   * `ReadTimeout`.
   */
  async lookUp(name: string): Promise<LogEntry> {
    const { entries, waits, registryFetched } = this.#options
    if (!(await waits.until(() => entries.find(name) !== undefined, limits.logKnownMs))) {
      await registryFetched()
      await this.#awaitFetch(name)
    }
    if (waits.isClosed) throw closedError()
    const entry = entries.find(name)
    if (entry !== undefined) return entry
    throw new GrapevineError('NoLog', `there is no log ${name} known to this peer. Create the log first`, { log: name })
  }

  /** Whether a log with this id exists. Waits briefly, in case another peer has just created the log. */
  async awaitId(id: string): Promise<boolean> {
    const { entries, waits, awaited } = this.#options
    const isKnown = () => entries.ofTopic(logNameOf(id)) !== undefined
    if (!(await waits.until(isKnown, limits.logKnownMs)))
      await waits.until(() => isKnown() || awaited().length === 0, Number.POSITIVE_INFINITY)
    if (waits.isClosed) throw closedError()
    return isKnown()
  }

  /** Releases the claim on the name of a deleted log. */
  async release(entry: LogEntry): Promise<void> {
    await this.#options.claims.release(claimOf(entry.name), (signed) => this.#isDeleted(signed))
  }

  /**
   * Remembers that, for applications on this peer, `entry.name` refers to this log. Throws `LogSuperseded` if they
   * previously used the name for a different log that still exists.
   */
  use(entry: LogEntry): void {
    const used = this.#used.get(entry.name)
    if (used === entry.id) return
    if (used !== undefined) this.check(entry.name, used)
    this.#used.set(entry.name, entry.id)
  }

  /** Throws `LogSuperseded` if the log with this id still exists but another log now owns its name. */
  check(name: string, id: string): void {
    const { entries } = this.#options
    if (name.includes('@') || entries.find(name)?.id === id || entries.find(`${name}@${id}`) === undefined) return
    const readableAs = `${name}@${id}`
    const message = `log ${name} was also created in a part of the cluster that was disconnected, and that log now owns the name. The records written here can be read as ${readableAs}. Call create() to use the other log`
    throw new GrapevineError('LogSuperseded', message, { log: name, readableAs })
  }

  /** Forgets which log the applications used under this name, so that `use` accepts a different log with the name. */
  forget(name: string): void {
    this.#used.delete(name)
  }

  /**
   * Waits until the log is in our registry, or until this peer has finished fetching the registry after start-up.
   * Rejects with `ReadTimeout` if neither happens in time. The caller must have waited for the first connection,
   * because `awaited` is empty while this peer has no friend.
   */
  async #awaitFetch(name: string): Promise<void> {
    const { entries, waits, awaited } = this.#options
    const isKnown = () => entries.find(name) !== undefined || awaited().length === 0
    if ((await waits.until(isKnown, limits.confirmTimeoutMs)) || waits.isClosed) return
    const message = `cannot tell yet whether log ${name} exists, because this peer is still fetching the cluster's metadata. Try again`
    throw new GrapevineError('ReadTimeout', message, { topic: name, waitingFor: [...awaited()] })
  }

  /**
   * Claims the name for a new log. Returns the winner's signed registry entry, which may come from another peer.
   * Returns undefined if no winner was decided, but the registry now has a log with this name.
   */
  async #decide(name: TopicName, settings: LogSettings, id: string): Promise<string | undefined> {
    const { entries, claims, me, clock } = this.#options
    if (name.includes('@')) throw new GrapevineError('NoLog', `there is no log ${name}`, { log: name })
    // The sole arbiter of a pair could otherwise decide without the other member.
    await this.#options.view.barrier()
    if (entries.find(name) !== undefined) return undefined
    const isRecreated = (await entries.wasUsed(name)) || undefined
    const value = entries.draft({ ...settings, id, name, creator: me(), created: clock.now(), isRecreated })
    const isObsolete = (signed: string) => this.#isDeleted(signed)
    const result = await claims.claim(claimOf(name), { value, isObsolete, timeoutMs: limits.confirmTimeoutMs })
    if (result.outcome === 'won' || result.outcome === 'lost') return result.owner.value
    if (entries.find(name) !== undefined) return undefined
    if (result.outcome === 'full') {
      const message = `log ${name} was not created: the cluster has reached its limit of ${limits.claimsMax} claimed names. Delete unused logs first`
      throw new GrapevineError('RegistryFull', message, { entry: name, limit: limits.claimsMax, limitBytes: 0 })
    }
    const missing = [...result.missing]
    const message = `log ${name} cannot be created ${whyUndecided(missing, this.#options.members)}`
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

/** Ends a sentence about a claim that timed out. `missing` has peer ids, and can also have addresses. */
export function whyUndecided(missing: readonly string[], members: LogsOptions['members']): string {
  if (missing.length === 0)
    return 'now, because the peers that decide names are busy with competing requests. Try again'
  const isKnown = (peer: PeerId): boolean => members.entries.has(peer) || members.cardOf(peer) !== undefined
  const titles = (missing as readonly PeerId[]).map((each) => (isKnown(each) ? members.titleOf(each) : each))
  return `without a majority of the peers that decide names. No response from ${titles.join(', ')}. Start the missing peers, unless they are only overloaded. If they are permanently lost, run \`grapevine peer delete PEER --force\` for each of them`
}
