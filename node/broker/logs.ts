/** One client's access to the ordered logs of its namespace, for protocols that append and read whole batches. */
import { limits } from '../base/limits.ts'
import type { LogSettings, PeerId, TopicName } from '../base/types.ts'
import { nameOf, namespaceOf, storedNameOf } from '../base/wire/namespace.ts'
import { isOwn, logTopicOf } from '../base/wire/topic.ts'
import type { StoredSettings } from '../cluster/registry/topics.ts'
import { type PartitionKey, partitionKeyOf } from '../messaging/coordinator/member.ts'
import type { BlockQuery } from '../messaging/log/access/block-reads.ts'
import type { BlockOrigin, Blocks } from '../messaging/log/access/blocks.ts'
import type { Import, Imported } from '../messaging/log/access/imports.ts'
import type { LogEntry } from '../messaging/log/catalog/entries.ts'
import { peerOf } from '../messaging/log/consensus/replica-id.ts'
import type { PartitionSizes } from '../messaging/log/retention/unacknowledged.ts'
import type { Logs } from '../messaging/log-api/logs.ts'
import { sharePrefix } from '../messaging/log-progress/members.ts'
import { type AclOperation, clusterName } from './acls.ts'
import type { Guard } from './guard.ts'
import { PartitionGroups } from './log-groups.ts'
import { PartitionMoves } from './partition-moves.ts'
import type { Right } from './permissions.ts'

export { retentionTime, segmentMsDefault } from '../cluster/registry/log-cleaning.ts'
export { partitionKeyOf, placeOf } from '../messaging/coordinator/member.ts'
export type { CommittedOffset } from '../messaging/coordinator/offsets.ts'
export { type CoordinatorRefusal, CoordinatorRefused } from '../messaging/coordinator/refusal.ts'
export { BlockRefused } from '../messaging/log/access/appender.ts'
export { murmur3 } from '../messaging/log/access/key-hash.ts'
export { TurnRefused, Turns } from '../messaging/log/access/turns.ts'
export type { PartitionSizes } from '../messaging/log/retention/unacknowledged.ts'
export type { BlockRefusal } from '../messaging/log/state/producers.ts'

export type LogStoredSettings = StoredSettings

export interface NewLog extends Pick<LogSettings, 'partitions' | 'replicas'> {
  readonly settings: StoredSettings
}

/** The permission `configure` grants all changes, while each of Kafka's ACLs grants one of them. */
type Change = 'delete' | 'alter' | 'alterConfigs'
export type Wanted = Right | Change | 'create' | 'see' | 'describeConfigs'

function may(logs: Logs, guard: Guard, wanted: Wanted, name: string): boolean {
  const { user, namespace } = guard
  const operation: AclOperation = wanted === 'see' ? 'describe' : wanted === 'configure' ? 'all' : wanted
  if (wanted === 'create' && user.acls?.on(namespace, 'create', 'cluster', clusterName)) return true
  return user.acls?.on(namespace, operation, 'topic', name) ?? isPermitted(logs, guard, wanted, name)
}

/** `create` is granted by `configure` on the log's name or on `NAME:create`. Any permission lets a user see a log. */
function isPermitted(logs: Logs, guard: Guard, wanted: Wanted, name: string): boolean {
  if (wanted === 'see' || wanted === 'describeConfigs')
    return (['read', 'write', 'create'] as const).some((each) => isPermitted(logs, guard, each, name))
  if (wanted === 'create') return guard.may('configure', name) || guard.may('configure', `${name}:create`)
  return wanted === 'read' || wanted === 'write' ? guard.mayUseLog(wanted, name, logs) : guard.may('configure', name)
}

/** The methods throw `BrokerError` if the user lacks a permission, whether or not the log exists. */
export class ScopeLogs {
  readonly #logs: Logs
  readonly #guard: Guard

  constructor(logs: Logs, guard: Guard) {
    this.#logs = logs
    this.#guard = guard
  }

  require(name: string, right: Wanted): void {
    if (!may(this.#logs, this.#guard, right, name)) throw this.#guard.refusal('forbidden', 'log', name)
  }

  find(name: string, right: Wanted): BrokerLog | undefined {
    this.require(name, right)
    const entry = this.#logs.entries.find(this.#storedNameOf(name))
    return entry && new BrokerLog(this.#logs, this.#guard, entry)
  }

  /** The settings for the logs of the namespace that inherit settings. */
  get defaults(): StoredSettings {
    return this.#logs.backlogs.defaults.of(this.#guard.namespace)
  }

  /** Gateways must offer this method only to the administrators of the cluster or the tenant. */
  setDefaults(settings: StoredSettings): Promise<void> {
    return this.#logs.backlogs.defaults.set(this.#guard.namespace, settings)
  }

  /** Includes the members that are down, or are still expected. */
  get memberCount(): number {
    return this.#logs.copies.memberCount
  }

  /** The running members. */
  get members(): PeerId[] {
    return this.#logs.copies.peers
  }

  /** False if no partition can be short of disk space, so that its leader need not be asked. */
  get mayLackDisks(): boolean {
    return this.#logs.mayLackDisks
  }

  byId(id: string, right: Wanted): BrokerLog | undefined {
    const name = this.#nameOf(id)
    return name === undefined ? undefined : this.find(name, right)
  }

  /** Returns the id of a log, without checking permissions. */
  idOf(name: string): string | undefined {
    return this.#logs.entries.find(storedNameOf(this.#guard.namespace, name) ?? '')?.id
  }

  /** Returns the name of the log with this id, if the user may see that log. */
  nameOf(id: string): string | undefined {
    const name = this.#nameOf(id)
    return name !== undefined && may(this.#logs, this.#guard, 'see', name) ? name : undefined
  }

  /** Whether the log with this id exists in the namespace, but the user may not see it. */
  isHidden(id: string): boolean {
    return this.#nameOf(id) !== undefined && this.nameOf(id) === undefined
  }

  /** Calls `act` when a log of any namespace is created, grown or deleted. Returns a function that stops the calls. */
  onChange(act: () => void): () => void {
    return this.#logs.entries.onChange(act)
  }

  /** Lists the logs that the user may see. */
  list(): BrokerLog[] {
    const visible = this.#logs.entries.all().filter(({ id }) => this.nameOf(id) !== undefined)
    return visible.map((entry) => new BrokerLog(this.#logs, this.#guard, entry))
  }

  /**
   * Creates a log that has no key index and hashes keys as Kafka does. Resolves with undefined if the name is taken.
   */
  async create(
    name: string,
    { settings: stored, ...shape }: NewLog,
    right: Wanted = 'create',
  ): Promise<BrokerLog | undefined> {
    this.require(name, right)
    const settings = { ...shape, keyHash: 'murmur2', keyIndex: false } as const
    const { isNew, ...entry } = await this.#logs.create(this.#storedNameOf(name), {
      settings,
      stored,
      isGiven: false,
      codec: 'bytes',
      change: {},
    })
    return isNew ? new BrokerLog(this.#logs, this.#guard, entry) : undefined
  }

  #storedNameOf(name: string): TopicName {
    const stored = this.#guard.storedName('log', name)
    // A name that is too long for its namespace is stored as a hash, from which the name could not be listed.
    if (nameOf(stored) !== name) throw this.#guard.refusal('invalid-name', 'log', name)
    return stored
  }

  #nameOf(id: string): string | undefined {
    const { entries } = this.#logs
    const entry = id === '' ? undefined : entries.ofTopic(logTopicOf(id, 0))
    if (entry === undefined || isOwn(entry.name) || entries.find(entry.name)?.id !== id) return undefined
    return namespaceOf(entry.name) === this.#guard.namespace ? nameOf(entry.name) : undefined
  }
}

export class BrokerLog {
  readonly id: string
  readonly name: string
  readonly partitions: number
  readonly #logs: Logs
  readonly #guard: Guard
  readonly #entry: LogEntry

  constructor(logs: Logs, guard: Guard, entry: LogEntry) {
    this.id = entry.id
    this.name = nameOf(entry.name)
    this.partitions = entry.partitions
    this.#logs = logs
    this.#guard = guard
    this.#entry = entry
  }

  get settings(): StoredSettings {
    return this.#logs.settings(this.#entry)
  }

  may(right: Wanted): boolean {
    return may(this.#logs, this.#guard, right, this.name)
  }

  partition(number: number): BrokerPartition | undefined {
    const require = (right: Wanted) => {
      this.#require(right)
      if (right === 'write') this.#guard.requireStorage()
    }
    return number >= 0 && number < this.partitions
      ? new BrokerPartition(this.#logs, this.id, number, require)
      : undefined
  }

  get requiresSchema(): boolean {
    return this.#logs.topics.gate.guards(this.#entry.name)
  }

  /** Call this before appending values. See `SchemaGate.checkAll`. */
  checkValues(values: readonly (Uint8Array | null)[], version?: number): Promise<void> | undefined {
    return this.#logs.topics.gate.checkAll(this.#entry.name, values, version)
  }

  async configure(settings: StoredSettings): Promise<void> {
    this.#require('alterConfigs')
    await this.#logs.store(this.#entry, settings)
  }

  /** Resolves with the end offset of each partition. */
  async terminate(): Promise<number[]> {
    this.#require('configure')
    return this.#logs.backlogs.terminate(this.#entry)
  }

  async grow(partitions: number): Promise<void> {
    this.#require('alter')
    await this.#logs.creation.grow(this.#entry, partitions)
  }

  async delete(): Promise<void> {
    this.#require('delete')
    await this.#logs.delete(this.#entry)
  }

  #require(wanted: Wanted): void {
    if (!this.may(wanted)) throw this.#guard.refusal('forbidden', 'log', this.name)
  }
}

/** `Blocks` describes the methods and their errors. */
export class BrokerPartition {
  readonly key: PartitionKey
  readonly groups: PartitionGroups
  readonly #logs: Logs
  readonly #topic: TopicName
  readonly #require: (right: Wanted) => void

  constructor(logs: Logs, id: string, number: number, require: (right: Wanted) => void) {
    this.key = partitionKeyOf(id, number)
    this.#logs = logs
    this.#topic = logTopicOf(id, number)
    this.#require = require
    this.groups = new PartitionGroups(logs, this.#topic, require)
  }

  /** The first offset on this peer's replica, or -1 if this peer has no replica. */
  get start(): number {
    return this.#logs.partition(this.#topic)?.start ?? -1
  }

  /** The size of this peer's replica, or undefined if this peer has no replica. */
  get localBytes(): number | undefined {
    return this.#logs.partition(this.#topic)?.bytes
  }

  /** The progress of Kafka's share groups. The gateway checks the permissions on a group itself. */
  get shareGroups(): PartitionGroups {
    return new PartitionGroups(this.#logs, this.#topic, this.#require, sharePrefix)
  }

  get moves(): PartitionMoves {
    return new PartitionMoves(this.#logs, this.#topic)
  }

  get isOffline(): boolean {
    return this.#logs.isOffline(this.#topic)
  }

  /** Returns the leader and the voters, as far as this peer knows them without asking. */
  placement(): { leader: PeerId | undefined; voters: { peer: PeerId; isThere: boolean }[] } {
    this.#logs.leaders.refresh(this.#topic)
    const voters = this.#logs
      .votersOf(this.#topic)
      .map((voter) => ({ peer: peerOf(voter), isThere: this.#logs.isThere(voter) }))
    return { leader: this.#logs.leaderOf(this.#topic), voters }
  }

  append(block: Uint8Array, timeoutMs: number, origin?: BlockOrigin): Promise<number> {
    this.#require('write')
    return this.#logs.blocks.append(this.#topic, block, timeoutMs, origin)
  }

  /** An import chooses offsets and bypasses the topic's configs, so writing alone does not allow it. */
  import(request: Import): Promise<Imported> {
    this.#require('configure')
    this.#require('write')
    return this.#logs.imports.store(this.#topic, request, limits.coordinatorCallMs)
  }

  imported(): Promise<Imported> {
    return this.#logs.imports.describe(this.#topic, limits.coordinatorCallMs)
  }

  /** Whether fewer than `count` replicas are known to be running. */
  lacksReplicas(count: number): boolean {
    return this.#logs.copies.lacks(this.#topic, count)
  }

  /** Resolves with false if fewer than `count` replicas get the committed record in time. */
  hasCopies(offset: number, count: number, timeoutMs: number): Promise<boolean> {
    return this.#logs.copies.has(this.#topic, { end: offset + 1, count, timeoutMs })
  }

  async read(query: BlockQuery, options: Parameters<Blocks['read']>[2]): ReturnType<Blocks['read']> {
    this.#require('read')
    const range = await this.#logs.blocks.read(this.#topic, query, options)
    // The right may have been revoked while the leader was asked.
    this.#require('read')
    return range
  }

  watch(awaited: Parameters<Blocks['watch']>[1], act: () => void): () => void {
    return this.#logs.blocks.watch(this.#topic, awaited, act)
  }

  bounds(timeoutMs: number = limits.coordinatorCallMs, isConfirmed = false): ReturnType<Blocks['bounds']> {
    return this.#logs.blocks.bounds(this.#topic, timeoutMs, isConfirmed)
  }

  sizes(): Promise<PartitionSizes> {
    return this.#logs.backlogs.sizes(this.#topic)
  }

  bytesFrom(offset: number): Promise<number> {
    return this.#logs.backlogs.bytesFrom(this.#topic, offset)
  }

  findByTime(time: number | 'latest'): ReturnType<Blocks['findByTime']> {
    return this.#logs.blocks.findByTime(this.#topic, time, limits.confirmTimeoutMs)
  }

  removeBefore(offset: number | 'end'): ReturnType<Blocks['removeBefore']> {
    this.#require('delete')
    return this.#logs.blocks.removeBefore(this.#topic, offset, limits.coordinatorCallMs)
  }

  producers(): ReturnType<Blocks['producers']> {
    this.#require('read')
    return this.#logs.blocks.producers(this.#topic, limits.coordinatorCallMs)
  }
}
