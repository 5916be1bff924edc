/**
 * One client's access to the shared groups and the registered producers of one partition. The permission to read the
 * log allows everything that concerns its groups, as in Pulsar. See docs/internals/logs.md.
 */

import type { TopicName } from '../base/types.ts'
import type { Logs } from '../messaging/log-api/logs.ts'
import { groupNameOf, subscriptionNameOf } from '../messaging/log-group/settings.ts'
import { sharePrefix } from '../messaging/log-progress/members.ts'
import { Borrower, type BorrowerOptions, type LoanSink } from '../messaging/log-sharing/borrower.ts'
import type {
  Call,
  Extent,
  GroupDescription,
  GroupRef,
  NewGroup,
  Position,
  Properties,
} from '../messaging/log-sharing/calls.ts'
import * as calls from '../messaging/log-sharing/calls.ts'
import { Registration, type RegistrationEvents } from '../messaging/log-sharing/registration.ts'
import { type WriterDescription, type WriterTerms, writersCall } from '../messaging/log-sharing/writers.ts'
import { partNameOf } from '../messaging/topic/traffic.ts'
import type { Right } from './permissions.ts'

export { forKafka } from '../messaging/log/access/block-reads.ts'
export { forAll, inherit } from '../messaging/log/catalog/inheritance.ts'
export { type OffsetRange, OffsetSet, sizeOf } from '../messaging/log-progress/offset-set.ts'
export type { SharingRefusal } from '../messaging/log-progress/refusal.ts'
export { SharingRefused } from '../messaging/log-progress/refusal.ts'
export type { Borrower, Loan, LoanSink } from '../messaging/log-sharing/borrower.ts'
export type { Extent, GroupDescription, Pace, Position, Terms, TransactionId } from '../messaging/log-sharing/calls.ts'
export { openIn } from '../messaging/log-sharing/held.ts'
export type { Registration } from '../messaging/log-sharing/registration.ts'
export type { Registered, WriterTerms } from '../messaging/log-sharing/writers.ts'

/** The methods throw `BrokerError`, or reject with `SharingRefused`, `NoLog` or `NoMajority`. */
export class PartitionGroups {
  readonly #logs: Logs
  readonly #topic: TopicName
  readonly #require: (right: Right) => void
  readonly #nameOf: (name: string) => string

  /** By default, the names are those of Pulsar's subscriptions. */
  constructor(logs: Logs, topic: TopicName, require: (right: Right) => void, prefix?: typeof sharePrefix) {
    this.#nameOf = prefix === undefined ? groupNameOf : (name) => prefix + name
    this.#logs = logs
    this.#topic = topic
    this.#require = require
  }

  /** Returns a consumer, which joins the group when it is opened. It ends when its user may no longer read the log. */
  borrower(options: BorrowerOptions, sink: LoanSink): Borrower {
    this.#require('read')
    const guarded: LoanSink = {
      hasRoom: () => sink.hasRoom(),
      pace: () => sink.pace?.(),
      onEnded: (error) => sink.onEnded(error),
      onLent: (loans, news) => {
        this.#require('read')
        sink.onLent(loans, news)
      },
    }
    const own = { group: this.#nameOf(options.group), checksLateLoans: true }
    return new Borrower(this.#logs, this.#topic, { ...options, ...own }, guarded)
  }

  /** Returns the name of the flow of a consumer or a producer, or of the partition itself. See `Inventory`. */
  flowName(id?: string): string {
    return id === undefined ? this.#topic : partNameOf(this.#topic, id)
  }

  groupFlowName(name: string, { origin = 0 }: GroupDescription): string {
    return partNameOf(this.#topic, origin, this.#nameOf(name))
  }

  /** Returns a producer's registration, which takes effect when it is opened. */
  registration(terms: WriterTerms, events: RegistrationEvents): Registration {
    this.#require('write')
    return new Registration(this.#logs, this.#topic, terms, events)
  }

  /** Leaves out Kafka's share groups, which the coordinator lists. */
  async list(): Promise<string[]> {
    const { groups } = await this.#logs.sharing.ask(this.#topic, calls.listCall, {})
    return groups.filter((group) => !group.startsWith(sharePrefix)).map(subscriptionNameOf)
  }

  async writers(): Promise<WriterDescription[]> {
    return (await this.#logs.sharing.ask(this.#topic, writersCall, {})).writers
  }

  /** Finds the offsets that were stored together with each offset. `last` stands for the newest record. */
  async locate(offsets: readonly (number | 'last')[]): Promise<(Extent | null)[]> {
    return (await this.#logs.sharing.ask(this.#topic, calls.locateCall, { offsets })).extents
  }

  /** See `Backlogs.startOfLast`. */
  startOfLast(bytes: number): Promise<number> {
    return this.#logs.backlogs.startOfLast(this.#topic, bytes)
  }

  async describe(name: string): Promise<GroupDescription> {
    return this.#logs.sharing.ask(this.#topic, calls.describeCall, { group: this.#nameOf(name) })
  }

  /** Resolves with false if the group exists. */
  async create(name: string, options: Omit<NewGroup, 'isTemporary'>): Promise<boolean> {
    return (await this.#change(name, calls.createCall, options)).isNew
  }

  async setProperties(name: string, properties: Properties): Promise<void> {
    await this.#change(name, calls.labelCall, { properties })
  }

  /** Creates a group at the end of the partition for a producer, which needs no permission to read. */
  async createForProducer(name: string, rules: Pick<NewGroup, 'mustExist' | 'groupsMax'>): Promise<void> {
    this.#require('write')
    const request = { ...rules, group: this.#nameOf(name), start: 'latest' } as const
    await this.#logs.sharing.ask(this.#topic, calls.createCall, request)
  }

  /** Moves the group. Its consumers end with the refusal `moved`. */
  async seek(name: string, to: Position): Promise<void> {
    await this.#change(name, calls.seekCall, { to })
  }

  /** Acknowledges the records before a position, or the first `count` unacknowledged records. */
  async skip(name: string, to: Position | { count: number }): Promise<void> {
    await this.#change(name, calls.skipCall, { to, id: this.#logs.sharing.newId() })
  }

  /** Unless `isForced`, rejects with the refusal `in-use` if the group has consumers. */
  async delete(name: string, isForced: boolean): Promise<void> {
    await this.#change(name, calls.deleteCall, { isForced })
  }

  #change<R extends GroupRef, A extends object>(name: string, call: Call<R, A>, request: Omit<R, 'group'>): Promise<A> {
    this.#require('read')
    return this.#logs.sharing.ask(this.#topic, call, { ...request, group: this.#nameOf(name) } as R)
  }
}
