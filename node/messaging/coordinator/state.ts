/**
 * The coordinator's state during one period of leadership. Each public method is one operation that other peers can
 * call. A method changes the state in memory immediately, and `coordination.ts` holds back the response until the
 * journal has committed the change. Names of groups and transactions have the form `NAMESPACE/NAME`, where the
 * namespace is URI-encoded.
 */

import { limits } from '../../base/limits.ts'
import {
  AssignedGroup,
  type Heartbeat,
  type HeartbeatAnswer,
  type StoredAssignedGroup,
  type Subscription,
} from './assigned-group.ts'
import { assignors } from './assignors.ts'
import {
  ClassicGroup,
  type Joined,
  type JoinRequest,
  type StoredClassicGroup,
  type Synced,
  type SyncRequest,
} from './classic-group.ts'
import { downgraded, upgraded } from './conversion.ts'
import type { Journal, JournalRecord } from './journal.ts'
import { type MemberInfo, type MemberRef, type PartitionKey, placeOf } from './member.ts'
import { type CommittedOffset, Offsets, offsetPrefix, type StoredOffset } from './offsets.ts'
import { CoordinatorRefused, refuse } from './refusal.ts'
import { type ShareBeat, ShareGroups, type StoredShareGroup, shareGroupPrefix } from './share-groups.ts'
import {
  type NumberedRef,
  type ProducerRef,
  refOf,
  type StartRequest,
  type StoredTransaction,
  type TransactionRef,
  Transactions,
  type TransactionsParts,
  transactionPrefix,
} from './transactions.ts'

export interface StateParts extends Pick<TransactionsParts, 'clock' | 'steady' | 'newProducer' | 'append'> {
  logsOf(group: string, subscription: Subscription): Map<string, number>
  logsVersion(): object
  /** Whether the log with this id is known. */
  hasLog(id: string): boolean
}

export type StoredGroup = (StoredClassicGroup | StoredAssignedGroup) & { readonly changedAt: number }

export interface GroupOnLog {
  readonly group: string
  readonly members: readonly (Partial<Pick<MemberInfo, 'id' | 'client' | 'host'>> & {
    readonly peer: string
    readonly partitions: readonly PartitionKey[]
  })[]
  readonly offsets: readonly CommittedOffset[]
}

interface Named {
  readonly group: string
}

interface Known {
  readonly group: ClassicGroup | AssignedGroup
  changedAt: number
  /** The number of changes in the journal after the group was last written. */
  written?: number
}

type None = Record<string, never>

/** The key `group/NAMESPACE/NAME` has a group's protocol, generation, members and assignment. */
const groupPrefix = 'group/'

export class CoordinatorState {
  readonly #parts: StateParts
  readonly #journal: Journal
  readonly #groups = new Map<string, Known>()
  readonly #offsets = new Offsets()
  readonly #transactions: Transactions
  readonly #shares: ShareGroups
  #sweptAt: number

  constructor(parts: StateParts, journal: Journal, records: ReadonlyMap<string, unknown>) {
    this.#parts = parts
    this.#journal = journal
    this.#sweptAt = parts.steady.now()
    this.#transactions = new Transactions({ ...parts, journal, offsets: this.#offsets })
    this.#shares = new ShareGroups(parts, journal)
    for (const [key, value] of records) {
      if (key.startsWith(offsetPrefix)) this.#offsets.restore(value)
      else if (key.startsWith(shareGroupPrefix)) this.#shares.restore(value as StoredShareGroup)
      else if (key.startsWith(transactionPrefix)) this.#transactions.restore(value)
      else if (key.startsWith(groupPrefix)) this.#restore(key.slice(groupPrefix.length), value as StoredGroup)
    }
  }

  async join({ group, ...request }: Named & JoinRequest): Promise<Joined> {
    if (request.id !== '' && !this.#groups.has(group)) refuse('unknown-member')
    const known = this.#groups.get(group)?.group
    return (known?.isEmpty === false ? known : this.#classic(group)).join(request)
  }

  async sync({ group, ...request }: Named & SyncRequest): Promise<Synced> {
    return this.#existing(group).sync(request)
  }

  heartbeat({ group: name, ...member }: Named & MemberRef): None {
    const group = this.#existing(name)
    if (group instanceof ClassicGroup) group.heartbeat(member)
    else {
      group.classicHeartbeat(member)
      const classic = downgraded(group)
      if (classic === undefined) return {}
      this.#addClassic(name, classic)
      this.#save(name)
    }
    return {}
  }

  /** The heartbeat of a group whose assignment the coordinator computes. It also joins and leaves the group. */
  beat({ group: name, ...beat }: Named & Heartbeat): HeartbeatAnswer {
    // Validate first, so that a refused heartbeat creates no group.
    if (beat.assignor !== null && !Object.hasOwn(assignors, beat.assignor)) refuse('unknown-assignor')
    if (beat.pattern) this.#parts.logsOf(name, { names: [], pattern: beat.pattern })
    const group = this.#groups.get(name)?.group
    if (group instanceof AssignedGroup) return group.heartbeat(beat)
    if (this.#shares.has(name)) refuse('other-protocol')
    if (beat.generation !== 0) refuse(group?.isEmpty === false ? 'other-protocol' : 'unknown-member')
    const stored = group?.isEmpty === false ? upgraded(group.stored) : undefined
    group?.close()
    return this.#addAssigned(name, stored).heartbeat(beat)
  }

  /** The heartbeat of a share group's member. It also joins and leaves the group. */
  shareBeat({ group, ...beat }: Named & ShareBeat): HeartbeatAnswer {
    if (this.#groups.has(group) && !this.#shares.has(group)) refuse('no-group')
    return this.#shares.heartbeat(group, beat)
  }

  describeShare({ group }: Named): StoredShareGroup {
    return this.#shares.describe(group)
  }

  /** Notes that a share group without members is about to get a position in these logs. Creates a missing group. */
  addShared({ group, logs }: Named & { logs: readonly string[] }): None {
    if (this.#groups.has(group) && !this.#shares.has(group)) refuse('no-group')
    this.#shares.addLogs(group, logs)
    return {}
  }

  /** Notes that a share group without members has no position in these logs. `isDeleted` also deletes the group. */
  forgetShared({ group, logs, isDeleted }: Named & { logs: readonly string[]; isDeleted: boolean }): None {
    this.#shares.removeLogs(group, logs, isDeleted)
    return {}
  }

  /** Whether the group's last change is committed. */
  isSaved({ group }: Named): boolean {
    return this.#journal.hasCommitted(Math.max(this.#groups.get(group)?.written ?? 0, this.#shares.writtenOf(group)))
  }

  leave({ group, ...member }: Named & Omit<MemberRef, 'generation'>): None {
    this.#existing(group).leave(member)
    return {}
  }

  commit({ group, member, offsets }: Named & { member: MemberRef; offsets: readonly CommittedOffset[] }): None {
    this.#checkCommit(group, member, offsets, false)
    for (const change of this.#offsets.commit(group, offsets, this.#parts.clock.now())) this.#journal.write(change)
    this.#transactions.overtakeOffsets(group, offsets)
    return {}
  }

  /** `pending` lists the partitions for which an open transaction has offsets. `partitions` null means all. */
  offsets({ group, partitions }: Named & { partitions: readonly PartitionKey[] | null }): {
    offsets: CommittedOffset[]
    pending: PartitionKey[]
  } {
    const known = this.#offsets.of(group)
    const offsets = (partitions ?? [...known.keys()]).flatMap((key) => known.get(key) ?? [])
    return { offsets: offsets.map(plain), pending: this.#transactions.pendingOf(group) }
  }

  /** Deletes offsets, except in the logs that the group's members read. Returns the ids of those logs. */
  deleteOffsets({ group: name, partitions }: Named & { partitions: readonly PartitionKey[] }): { inUse: string[] } {
    const { stored } = this.#groups.get(name)?.group ?? refuse('no-group')
    if (stored.type === 'classic' && stored.members.length > 0 && stored.protocolType !== 'consumer')
      refuse('not-empty')
    const inUse = new Set(this.#logsOf(name, stored))
    const removed = new Set(partitions.filter((key) => !inUse.has(placeOf(key).log)))
    this.#removeOffsets(name, ({ partition }) => removed.has(partition))
    return { inUse: [...inUse] }
  }

  describe({ group }: Named): StoredClassicGroup | StoredAssignedGroup {
    return shown(this.#groups.get(group)?.group ?? refuse('no-group'))
  }

  list({ prefix }: { prefix: string }): { groups: (Named & { type: string; state: string; protocolType: string })[] } {
    const groups = [...this.#groups].filter(([name]) => name.startsWith(prefix))
    const listed = groups.map(([group, known]) => {
      const stored = shown(known.group)
      const protocolType = stored.type === 'classic' ? stored.protocolType : 'consumer'
      return { group, type: stored.type, state: stored.state, protocolType }
    })
    return { groups: [...listed, ...this.#shares.list(prefix)] }
  }

  /** Lists the groups that have offsets in the log with this id, or members that read it. */
  groupsOn({ log }: { log: string }): { groups: GroupOnLog[] } {
    const isIn = (key: PartitionKey) => key.startsWith(log)
    const groups = [...this.#groups].map(([group, known]) => ({
      group,
      members: known.group.stored.members.map(({ id, client, host, peer, partitions }) => ({
        ...{ id, client, host, peer },
        partitions: partitions.filter(isIn),
      })),
      offsets: [...this.#offsets.of(group).values()].filter(({ partition }) => isIn(partition)).map(plain),
    }))
    const used = groups.filter(
      ({ members, offsets }) => offsets.length > 0 || members.some(({ partitions }) => partitions.length > 0),
    )
    return { groups: used.slice(0, limits.logGroupsListedMax) }
  }

  /** Refuses a share group with `other-protocol`, because its positions in the partitions must be deleted first. */
  deleteGroup({ group }: Named): None {
    if (this.#shares.has(group)) refuse('other-protocol')
    if (!(this.#groups.get(group)?.group ?? refuse('no-group')).isEmpty) refuse('not-empty')
    this.#removeOffsets(group, () => true)
    this.#forget(group)
    return {}
  }

  async startProducer(request: StartRequest): Promise<ProducerRef> {
    return refOf(await this.#transactions.start(request))
  }

  async addPartitions(
    request: TransactionRef & { partitions: readonly PartitionKey[]; adds: boolean },
  ): Promise<{ transaction: number }> {
    return { transaction: await this.#transactions.add(request) }
  }

  latestTransaction({ id }: { id: string }): { transaction: number } {
    return { transaction: this.#transactions.numberOf(id) }
  }

  async commitInTransaction(
    request: NumberedRef & Named & { member: MemberRef; offsets: readonly CommittedOffset[]; adds: boolean },
  ): Promise<None> {
    await this.#transactions.add({ ...request, partitions: [] })
    this.#checkCommit(request.group, request.member, request.offsets, true)
    this.#transactions.addOffsets(request, request.group, request.offsets)
    return {}
  }

  async endTransaction(request: Parameters<Transactions['end']>[0]): Promise<ProducerRef> {
    return refOf(await this.#transactions.end(request))
  }

  /** With `isUnfinished`, lists only the ids whose transaction is open or ending. */
  transactions({ prefix, isUnfinished = false }: { prefix: string; isUnfinished?: boolean }): {
    transactions: Omit<StoredTransaction, 'offsets'>[]
  } {
    const all = this.#transactions.list(isUnfinished).filter(({ id }) => id.startsWith(prefix))
    return { transactions: all.map(({ offsets: _, ...rest }) => rest) }
  }

  /** Takes over records from the journal of a superseded coordinator. `log` is the id of that coordinator's log. */
  adopt(records: readonly JournalRecord[], log: string): void {
    for (const [key, value] of records) {
      if (key.startsWith(transactionPrefix)) this.#transactions.adopt(value as StoredTransaction, log)
      else if (key.startsWith(offsetPrefix)) this.#adoptOffset(value as StoredOffset)
      else if (key.startsWith(shareGroupPrefix)) this.#shares.adopt(value as StoredShareGroup)
    }
  }

  /** Call this every `limits.logTickMs`. */
  tick(): void {
    for (const { group } of this.#groups.values()) if (!group.isEmpty) group.tick()
    this.#transactions.tick()
    this.#shares.tick()
    if (this.#parts.steady.now() - this.#sweptAt < limits.coordinatorSweepMs) return
    this.#sweptAt = this.#parts.steady.now()
    this.#transactions.sweep()
    this.#shares.sweep()
    for (const [name, known] of this.#groups) this.#sweep(name, known)
  }

  /** Removes the offsets of deleted logs, the old offsets of an empty group, and then the group if nothing is left. */
  #sweep(name: string, { group, changedAt }: Known): void {
    const now = this.#parts.clock.now()
    const isOld = (time: number, ms: number) => now - Math.max(time, group.isEmpty ? changedAt : 0) > ms
    this.#removeOffsets(name, ({ partition, time }) =>
      this.#parts.hasLog(placeOf(partition).log)
        ? group.isEmpty && isOld(time, limits.coordinatorKeepMs)
        : isOld(time, limits.coordinatorSweepMs),
    )
    const isUnused =
      group.isEmpty && this.#offsets.of(name).size === 0 && this.#transactions.pendingOf(name).length === 0
    if (isUnused && isOld(0, limits.coordinatorSweepMs)) this.#forget(name)
  }

  /** Drops the offset if the coordinator is full. */
  #adoptOffset(other: StoredOffset): void {
    try {
      this.#makeRoom(other.group, [other])
    } catch (error) {
      if (error instanceof CoordinatorRefused) return
      throw error
    }
    this.#journal.write(...this.#offsets.adopt(other, this.#parts.clock.now()))
  }

  #checkCommit(name: string, member: MemberRef, offsets: readonly CommittedOffset[], isTransactional: boolean): void {
    const group = this.#groups.get(name)?.group
    if (group === undefined && member.generation >= 0) refuse('wrong-generation')
    group?.checkCommit(member, isTransactional)
    this.#makeRoom(name, offsets)
  }

  /** Creates the group if necessary. Throws if the group or the offsets would exceed a limit. */
  #makeRoom(name: string, offsets: readonly CommittedOffset[]): void {
    this.#offsets.checkRoom(name, offsets)
    if (this.#groups.has(name)) return
    if (this.#shares.has(name)) refuse('no-group')
    this.#classic(name)
    this.#save(name)
  }

  #logsOf(name: string, stored: StoredClassicGroup | StoredAssignedGroup): string[] {
    if (stored.type === 'classic') return stored.members.flatMap(({ logs }) => logs)
    return stored.members.flatMap((member) => [...this.#parts.logsOf(name, member).keys()])
  }

  #removeOffsets(group: string, isRemoved: Parameters<Offsets['remove']>[1]): void {
    for (const change of this.#offsets.remove(group, isRemoved)) this.#journal.write(change)
  }

  #existing(name: string): Known['group'] {
    return this.#groups.get(name)?.group ?? refuse('unknown-member')
  }

  /** Returns the classic group with this name. An empty group of the other kind is converted, and keeps its offsets. */
  #classic(name: string): ClassicGroup {
    const group = this.#groups.get(name)?.group
    if (this.#shares.has(name)) refuse('other-protocol')
    return group instanceof ClassicGroup ? group : this.#addClassic(name)
  }

  #addClassic(name: string, stored?: StoredClassicGroup): ClassicGroup {
    return this.#add(
      name,
      new ClassicGroup({ now: () => this.#parts.steady.now(), save: () => this.#save(name) }, stored),
    )
  }

  #addAssigned(name: string, stored?: StoredAssignedGroup): AssignedGroup {
    const { steady, logsOf, logsVersion } = this.#parts
    const parts = { now: () => steady.now(), save: () => this.#save(name), logsVersion }
    return this.#add(
      name,
      new AssignedGroup({ ...parts, logsOf: (subscription) => logsOf(name, subscription) }, stored),
    )
  }

  #add<G extends Known['group']>(name: string, group: G): G {
    if (!this.#groups.has(name) && this.#groups.size >= limits.coordinatorGroupsMax) refuse('full')
    this.#groups.set(name, { group, changedAt: this.#parts.clock.now() })
    return group
  }

  #restore(name: string, stored: StoredGroup): void {
    const group = stored.type === 'classic' ? this.#addClassic(name, stored) : this.#addAssigned(name, stored)
    this.#groups.set(name, { group, changedAt: stored.changedAt })
  }

  #save(name: string): void {
    const known = this.#groups.get(name)
    if (known === undefined) return
    known.changedAt = this.#parts.clock.now()
    this.#journal.write([groupPrefix + name, { ...known.group.stored, changedAt: known.changedAt }])
    known.written = this.#journal.written
  }

  #forget(name: string): void {
    this.#groups.delete(name)
    this.#journal.write([groupPrefix + name, undefined])
  }
}

function plain({ partition, offset, metadata, epoch }: CommittedOffset): CommittedOffset {
  return { partition, offset, metadata, ...(epoch !== undefined && { epoch }) }
}

/** A group converts back with its next heartbeat. Until then, it must not look like a settled consumer group. */
function shown(group: ClassicGroup | AssignedGroup): StoredClassicGroup | StoredAssignedGroup {
  return (group instanceof AssignedGroup && downgraded(group)) || group.stored
}
