/**
 * One client's access to the groups and transactions of its namespace. Using the group NAME needs the `read` permission
 * on `group:NAME`. Using the transactional id NAME needs the `write` permission on `transaction:NAME`.
 * Kafka's ACLs grant single operations instead.
 */
import { limits } from '../base/limits.ts'
import type { PeerId } from '../base/types.ts'
import {
  type AnswerOf,
  coordinatedNameOf,
  type Operation,
  type RequestOf,
} from '../messaging/coordinator/coordination.ts'
import type { Readable } from '../messaging/coordinator/member.ts'
import type { Turns } from '../messaging/log/access/turns.ts'
import { peerOf } from '../messaging/log/consensus/replica-id.ts'
import type { Logs } from '../messaging/log-api/logs.ts'
import type { AclOperation } from './acls.ts'
import type { Guard } from './guard.ts'

type Kind = 'group' | 'transaction'
type TransactionOperation = 'startProducer' | 'addPartitions' | 'latestTransaction' | 'endTransaction'
type GroupOperation = Exclude<
  Operation,
  TransactionOperation | 'commitInTransaction' | 'list' | 'groupsOn' | 'transactions'
>

/** All other operations on a group need `read`. */
const groupOperations: Partial<Record<GroupOperation, AclOperation>> = {
  describe: 'describe',
  describeShare: 'describe',
  forgetShared: 'delete',
  offsets: 'describe',
  deleteGroup: 'delete',
  deleteOffsets: 'delete',
}

/** Kafka lets a consumer that joins no group keep its offsets under the empty name. */
const ofEmptyName: readonly GroupOperation[] = ['commit', 'offsets', 'describe', 'deleteGroup']

export interface Quorum {
  readonly leader: PeerId | undefined
  readonly term: number
  readonly end: number
  /** `end` is -1 for a voter that has acknowledged nothing. */
  readonly replicas: readonly { peer: PeerId; end: number; isVoter: boolean }[]
}

export type TransactionSummary = AnswerOf<'transactions'>['transactions'][number]

/** The methods reject with `BrokerError`, or with the errors of `Coordination.ask`. */
export class ScopeCoordinator {
  readonly #logs: Logs
  readonly #guard: Guard
  readonly #turns: Turns | undefined

  constructor(logs: Logs, guard: Guard, turns?: Turns) {
    this.#logs = logs
    this.#guard = guard
    this.#turns = turns
  }

  /** Returns the same access for one connection, whose requests must not overtake those of a later connection. */
  inOrder(turns: Turns): ScopeCoordinator {
    return new ScopeCoordinator(this.#logs, this.#guard, turns)
  }

  get readable(): Readable {
    const { user, namespace } = this.#guard
    return { readable: user.readPattern?.(namespace), acls: user.acls?.readable(namespace) }
  }

  /** Describes the replicas of the coordinator's log. */
  async quorum(): Promise<Quorum> {
    const topic = await this.#logs.coordination.open()
    const view = await this.#logs.view(topic)
    if (view === undefined) throw this.#logs.noMajority(topic)
    const { leader, term, end, voters, copies } = view
    const replicas = [...new Set([...voters, ...copies.map(({ replica }) => replica)])].map((replica) => ({
      peer: peerOf(replica),
      end: copies.find((copy) => copy.replica === replica)?.end ?? -1,
      isVoter: voters.includes(replica),
    }))
    return { leader: leader && peerOf(leader), term, end, replicas }
  }

  /** Resolves with an id that is the same on all peers of the cluster. */
  async clusterId(): Promise<string> {
    return (await this.#logs.coordination.open()).split('.')[1] as string
  }

  require(kind: Kind, name: string, operation: AclOperation, { mayBeEmpty = false } = {}): void {
    this.#nameOf(kind, name, operation, mayBeEmpty)
  }

  may(kind: Kind, name: string, operation: AclOperation): boolean {
    const { user, namespace } = this.#guard
    const ruling = user.acls?.on(namespace, operation, kind, name)
    const right = operation === 'alterConfigs' ? 'configure' : kind === 'group' ? 'read' : 'write'
    return ruling ?? this.#guard.may(right, `${kind}:${name}`)
  }

  /** Returns the coordinator's peer if it is known. */
  async locate(): Promise<PeerId | undefined> {
    return this.#logs.leaderOf(await this.#logs.coordination.open())
  }

  newProducer(): number {
    return this.#logs.coordination.newProducer()
  }

  async forGroup<O extends GroupOperation>(
    name: string,
    operation: O,
    request: Omit<RequestOf<O>, 'group'>,
    timeoutMs?: number,
  ): Promise<AnswerOf<O>> {
    const group = this.#nameOf('group', name, groupOperations[operation] ?? 'read', ofEmptyName.includes(operation))
    return this.#logs.coordination.ask(operation, { ...request, group } as RequestOf<O>, timeoutMs, this.#turns)
  }

  async forTransaction<O extends TransactionOperation>(
    name: string,
    operation: O,
    request: Omit<RequestOf<O>, 'id'>,
  ): Promise<AnswerOf<O>> {
    const id = this.#nameOf('transaction', name, 'write')
    return this.#logs.coordination.ask(operation, { ...request, id } as RequestOf<O>, undefined, this.#turns)
  }

  async commitInTransaction(
    transaction: string,
    group: string,
    request: Omit<RequestOf<'commitInTransaction'>, 'id' | 'group'>,
  ): Promise<object> {
    const names = {
      id: this.#nameOf('transaction', transaction, 'write'),
      group: this.#nameOf('group', group, 'read', true),
    }
    return this.#logs.coordination.ask('commitInTransaction', { ...request, ...names }, undefined, this.#turns)
  }

  /** Lists the groups that the user may describe, or with `isAll` every group. */
  async groups(isAll = false): Promise<AnswerOf<'list'>['groups']> {
    const { groups } = await this.#logs.coordination.ask('list', { prefix: this.#prefix })
    const named = groups.map((each) => ({ ...each, group: each.group.slice(this.#prefix.length) }))
    return named.filter(({ group }) => isAll || this.may('group', group, 'describe'))
  }

  /** Lists the transactional ids that the user may describe. */
  async transactions(): Promise<TransactionSummary[]> {
    const { transactions } = await this.#logs.coordination.ask('transactions', { prefix: this.#prefix })
    const named = transactions.map((each) => ({ ...each, id: each.id.slice(this.#prefix.length) }))
    return named.filter(({ id }) => this.may('transaction', id, 'describe'))
  }

  get #prefix(): string {
    return coordinatedNameOf(this.#guard.namespace, '')
  }

  #nameOf(kind: Kind, name: string, operation: AclOperation, mayBeEmpty = false): string {
    if ((name === '' && !mayBeEmpty) || name.length > limits.kafkaNameCharsMax)
      throw this.#guard.refusal('invalid-name', kind, name.slice(0, 100))
    if (!this.may(kind, name, operation)) throw this.#guard.refusal('forbidden', kind, name)
    return this.#prefix + name
  }
}
