/**
 * One client's access to the groups and transactions of its namespace. Using the group NAME needs the `read` permission
 * on `group:NAME`. Using the transactional id NAME needs the `write` permission on `transaction:NAME`.
 */
import { limits } from '../base/limits.ts'
import type { PeerId } from '../base/types.ts'
import {
  type AnswerOf,
  coordinatedNameOf,
  type Operation,
  type RequestOf,
} from '../messaging/log/coordination/coordination.ts'
import type { Logs } from '../messaging/log/logs.ts'
import { Account } from './accounts.ts'
import type { Guard } from './parts.ts'

type Kind = 'group' | 'transaction'
type TransactionOperation = 'startProducer' | 'addPartitions' | 'latestTransaction' | 'endTransaction'
type GroupOperation = Exclude<
  Operation,
  TransactionOperation | 'commitInTransaction' | 'list' | 'groupsOn' | 'transactions'
>

export type TransactionSummary = AnswerOf<'transactions'>['transactions'][number]

/** The methods reject with `BrokerError`, or with the errors of `Coordination.ask`. */
export class ScopeCoordinator {
  readonly #logs: Logs
  readonly #guard: Guard

  constructor(logs: Logs, guard: Guard) {
    this.#logs = logs
    this.#guard = guard
  }

  /** The pattern for the names that the user may read, or undefined if the user may read everything. */
  get readable(): string | undefined {
    const { user, namespace } = this.#guard
    if (!(user instanceof Account) || user.administers(namespace)) return undefined
    return user.summary().rights.find((rights) => rights.namespace === namespace)?.read ?? ''
  }

  /** Resolves with an id that is the same on all peers of the cluster. */
  async clusterId(): Promise<string> {
    return (await this.#logs.coordination.open()).split('.')[1] as string
  }

  /** Checks the permission for a group or a transactional id, and returns the coordinator's peer if it is known. */
  async locate(kind: Kind, name: string): Promise<PeerId | undefined> {
    this.#nameOf(kind, name)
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
    const group = this.#nameOf('group', name)
    return this.#logs.coordination.ask(operation, { ...request, group } as RequestOf<O>, timeoutMs)
  }

  async forTransaction<O extends TransactionOperation>(
    name: string,
    operation: O,
    request: Omit<RequestOf<O>, 'id'>,
  ): Promise<AnswerOf<O>> {
    return this.#logs.coordination.ask(operation, { ...request, id: this.#nameOf('transaction', name) } as RequestOf<O>)
  }

  async commitInTransaction(
    transaction: string,
    group: string,
    request: Omit<RequestOf<'commitInTransaction'>, 'id' | 'group'>,
  ): Promise<object> {
    const names = { id: this.#nameOf('transaction', transaction), group: this.#nameOf('group', group) }
    return this.#logs.coordination.ask('commitInTransaction', { ...request, ...names })
  }

  /** Lists the groups that the user may use. */
  async groups(): Promise<AnswerOf<'list'>['groups']> {
    const { groups } = await this.#logs.coordination.ask('list', { prefix: this.#prefix })
    const named = groups.map((each) => ({ ...each, group: each.group.slice(this.#prefix.length) }))
    return named.filter(({ group }) => this.#may('group', group))
  }

  /** Lists the transactional ids that the user may use. */
  async transactions(): Promise<TransactionSummary[]> {
    const { transactions } = await this.#logs.coordination.ask('transactions', { prefix: this.#prefix })
    const named = transactions.map((each) => ({ ...each, id: each.id.slice(this.#prefix.length) }))
    return named.filter(({ id }) => this.#may('transaction', id))
  }

  get #prefix(): string {
    return coordinatedNameOf(this.#guard.namespace, '')
  }

  #may(kind: Kind, name: string): boolean {
    return this.#guard.may(kind === 'group' ? 'read' : 'write', `${kind}:${name}`)
  }

  #nameOf(kind: Kind, name: string): string {
    if (name === '' || name.length > limits.kafkaNameCharsMax)
      throw this.#guard.refusal('invalid-name', kind, name.slice(0, 100))
    if (!this.#may(kind, name)) throw this.#guard.refusal('forbidden', kind, name)
    return this.#prefix + name
  }
}
