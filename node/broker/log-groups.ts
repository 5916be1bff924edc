/**
 * One client's access to the shared groups and the registered producers of one partition. The permission to read the
 * log allows everything that concerns its groups, as in Pulsar. See docs/architecture/log-sharing.md.
 */

import type { TopicName } from '../base/types.ts'
import { groupNameOf, subscriptionNameOf } from '../messaging/log/group/settings.ts'
import type { Logs } from '../messaging/log/logs.ts'
import { Borrower, type BorrowerOptions, type LoanSink } from '../messaging/log/sharing/borrower.ts'
import type { Call, Extent, GroupDescription, GroupRef, Position } from '../messaging/log/sharing/calls.ts'
import * as calls from '../messaging/log/sharing/calls.ts'
import { Registration, type RegistrationEvents } from '../messaging/log/sharing/registration.ts'
import { type WriterDescription, type WriterTerms, writersCall } from '../messaging/log/sharing/writers.ts'
import type { Right } from './permissions.ts'

export { type OffsetRange, OffsetSet } from '../messaging/log/group/offset-set.ts'
export type { Borrower, Loan, LoanSink } from '../messaging/log/sharing/borrower.ts'
export type {
  Extent,
  GroupDescription,
  Position,
  SharingRefusal,
  Terms,
  TransactionId,
} from '../messaging/log/sharing/calls.ts'
export { SharingRefused } from '../messaging/log/sharing/calls.ts'
export { openIn } from '../messaging/log/sharing/held.ts'
export type { Registration } from '../messaging/log/sharing/registration.ts'
export type { Registered, WriterTerms } from '../messaging/log/sharing/writers.ts'

/** The methods throw `BrokerError`, or reject with `SharingRefused`, `NoLog` or `NoMajority`. */
export class PartitionGroups {
  readonly #logs: Logs
  readonly #topic: TopicName
  readonly #require: (right: Right) => void

  constructor(logs: Logs, topic: TopicName, require: (right: Right) => void) {
    this.#logs = logs
    this.#topic = topic
    this.#require = require
  }

  /** Returns a consumer, which joins the group when it is opened. */
  borrower(options: BorrowerOptions, sink: LoanSink): Borrower {
    this.#require('read')
    return new Borrower(this.#logs, this.#topic, { ...options, group: groupNameOf(options.group) }, sink)
  }

  /** Returns a producer's registration, which takes effect when it is opened. */
  registration(terms: WriterTerms, events: RegistrationEvents): Registration {
    this.#require('write')
    return new Registration(this.#logs, this.#topic, terms, events)
  }

  async list(): Promise<string[]> {
    return (await this.#logs.sharing.ask(this.#topic, calls.listCall, {})).groups.map(subscriptionNameOf)
  }

  async writers(): Promise<WriterDescription[]> {
    return (await this.#logs.sharing.ask(this.#topic, writersCall, {})).writers
  }

  /** Finds the offsets that were stored together with each offset. `last` stands for the newest record. */
  async locate(offsets: readonly (number | 'last')[]): Promise<(Extent | null)[]> {
    return (await this.#logs.sharing.ask(this.#topic, calls.locateCall, { offsets })).extents
  }

  async describe(name: string): Promise<GroupDescription> {
    return this.#logs.sharing.ask(this.#topic, calls.describeCall, { group: groupNameOf(name) })
  }

  /** Resolves with false if the group exists. */
  async create(name: string, start: Position): Promise<boolean> {
    return (await this.#change(name, calls.createCall, { start })).isNew
  }

  /** Creates a group at the end of the partition for a producer, which needs no permission to read. */
  async createForProducer(name: string): Promise<void> {
    this.#require('write')
    await this.#logs.sharing.ask(this.#topic, calls.createCall, { group: groupNameOf(name), start: 'latest' })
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
    return this.#logs.sharing.ask(this.#topic, call, { ...request, group: groupNameOf(name) } as R)
  }
}
