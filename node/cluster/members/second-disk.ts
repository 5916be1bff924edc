/**
 * Decides how many members must have a record before it is confirmed, and explains why a peer waits. See
 * docs/concepts/guarantees.md. In a cluster without disks, the members' memories take the place of disks.
 */

import type { PeerId } from '../../base/types.ts'
import type { Witnesses } from '../registry/barrier.ts'
import type { Entry } from '../registry/entry.ts'
import { type EntryKind, invalidValue } from '../registry/kind.ts'
import type { Registry } from '../registry/registry.ts'
import type { Members } from './members.ts'

const entryName = 'cluster/never-alone'
const namedMax = 3

export const clusterSettingKind: EntryKind = {
  prefix: 'cluster/',
  needsNoMajority: true,
  problemOf: (_path, value) => (['true', 'false'].includes(value) ? undefined : invalidValue),
}

export interface SecondDiskOptions {
  readonly registry: Registry
  readonly members: Members
  tell(entry: Entry): Promise<void>
  /** Says why no member has admitted this peer yet. */
  whyJoining(): string
}

export class SecondDisk {
  /** How many records this peer has confirmed on fewer than two disks, although the cluster has more disks. */
  loneRecords = 0
  readonly #options: SecondDiskOptions

  constructor(options: SecondDiskOptions) {
    this.#options = options
  }

  /** The cluster's setting `neverAlone`, under which a pair waits even for a partner that is known to be down. */
  get isOn(): boolean {
    return this.#options.registry.get(entryName)?.value === 'true'
  }

  /** The number of members, possibly including this peer, that a confirmation needs. Infinite until admission. */
  get disksMin(): number {
    const { members } = this.#options
    if (!members.isAdmitted) return Number.POSITIVE_INFINITY
    // The returning partner of a lone member has missed records, so its own copy is not enough.
    if (members.aloneMember !== undefined) return members.isGone(members.me) ? 2 : 1
    if (members.entries.count >= 2) return 2
    if (members.disks.exist) return Math.min(2, Math.max(members.expectedDisks, this.ownDisks + members.disks.others))
    return Math.min(2, Math.max(members.inMemoryCount, Number(members.isJoining)))
  }

  /** 1 if this peer's own copy counts, and otherwise 0. */
  get ownDisks(): number {
    const { me, disks, entries } = this.#options.members
    return Number(disks.isEligible(me) || entries.has(me))
  }

  /** Whether a confirmation needs the copies of two members. */
  get isNeeded(): boolean {
    return this.disksMin > 1
  }

  /** Whether a confirmation needs another peer. If not, this peer is the whole majority. */
  get needsOthers(): boolean {
    return this.disksMin > this.ownDisks
  }

  /** Whether confirmations have to wait, because too few members are running. */
  get isMissing(): boolean {
    const { members } = this.#options
    const needed = this.disksMin - this.ownDisks
    return needed > 0 && members.reachable().take(needed).toArray().length < needed
  }

  /** Whether a wait for other members should fail at once. */
  get isHopeless(): boolean {
    return this.#options.members.isLoneCommand && this.needsOthers
  }

  /** Returns the members that must answer a barrier, unless every majority of these arbiters has two members. */
  witnessesFor(arbiters: readonly PeerId[]): Witnesses | undefined {
    const { members } = this.#options
    const count = this.disksMin
    const counting = arbiters.filter((peer) => members.disks.counts(peer) && !members.isGone(peer))
    if (count <= 2 && counting.length === arbiters.length && arbiters.length > 1) return undefined
    const own = this.ownDisks > 0 ? [members.me] : []
    return { peers: [...new Set([...counting, ...own, ...members.reachable().take(2)])], count: Math.max(1, count) }
  }

  /** Returns the sentences that say what this peer is waiting for, and what to do. Empty if no member is missing. */
  advice(silent: readonly PeerId[] = []): string {
    const { members, whyJoining } = this.#options
    if (!members.isAdmitted) return `This peer waits until a member admits it: ${whyJoining()}.`
    const isAwaited = (peer: PeerId) => peer !== members.me && !members.isGone(peer)
    const missing = [...new Set([...members.missing(), ...silent])].filter(isAwaited)
    // A restored peer cannot know whether the cluster has grown since its backup, so it must not go on by itself.
    if (missing.length === 0 && silent.includes(members.me))
      return 'This peer was restored. Start the other members, or run `grapevine log recover` if there are none.'
    const unmet = members.expectedDisks - members.entries.count
    if (missing.length === 0)
      return unmet > 0 ? `The cluster expects ${members.expectedDisks} members with disks: start ${unmet} more.` : ''
    const nameOf = (id: PeerId) => members.titleOf(id)
    const more = missing.length > namedMax ? ` and ${missing.length - namedMax} more` : ''
    const names = `${missing.slice(0, namedMax).map(nameOf).join(', ')}${more}`
    if (!members.disks.exist) return `Missing: ${names}. A member in memory is given up after a minute of silence.`
    const command = `\`grapevine peer delete ${missing[0]?.slice(-6)} --force\``
    const lost = missing.length > 1 ? 'Remove each peer that is lost for good, as in' : 'If it is lost for good, run'
    const start = members.isLoneCommand ? `Start ${names} with \`grapevine up\`` : `Start or reconnect ${names}`
    return `${start}. ${lost} ${command}.`
  }

  async set(isOn: boolean): Promise<void> {
    const { registry, tell } = this.#options
    if (this.isOn === isOn) return
    const entry = await registry.put(entryName, String(isOn), 0, { mayOverfill: true })
    registry.tasks.run('send a registry entry', tell(entry))
  }

  onConfirmed(records: number, disks: number): void {
    if (disks < 2 && disks < this.#options.members.expectedDisks) this.loneRecords += records
  }
}
