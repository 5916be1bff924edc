/** One consumer or reader of a client on one partition. A reader's subscription is a temporary group. */

import { limits } from '../../base/limits.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { Long } from '../../base/wire/pulsar-fields.ts'
import {
  type Borrower,
  type Loan,
  type LoanSink,
  type OffsetRange,
  openIn,
  type Pace,
  type Terms,
} from '../../broker/log-groups.ts'
import { LogTraffic } from '../../broker/log-traffic.ts'
import { Steps } from '../kit/steps.ts'
import { type CompactedView, compactedEndOf, compactedViewOf } from './compacted.ts'
import { entriesOf } from './entries.ts'
import { fail } from './errors.ts'
import { Extents, startAt } from './extents.ts'
import type { Command, Entry } from './frames.ts'
import { ackSetOf, lastIdIn, ledgerOf } from './ids.ts'
import { terminatedAt } from './policies.ts'
import { unrequested } from './producer.ts'
import { checkConsumerSchema } from './schemas.ts'
import { failureOf, propertiesIn, reporting, type Session, schemaIn } from './session.ts'
import { creationRulesOf, isShared, paceOf, startOf, subscriptionTypes, termsOf } from './subscription.ts'
import type { Topic } from './topics.ts'

interface Open {
  readonly topic: Topic
  readonly terms: Terms
  readonly borrower: Borrower
  readonly extents: Extents
  readonly compacted: CompactedView | undefined
}

const cumulative = 1

export class Consumer implements LoanSink {
  readonly #session: Session
  readonly #request: Command<'subscribe'>
  readonly #onClosed: () => void
  /** Keeps the client's acknowledgements, redeliveries and other requests in order. */
  readonly #steps: Steps
  #open: Open | undefined
  /** Clients drop messages whose epoch is older than their last request to redeliver. */
  #epoch: Long | undefined
  #isActive: boolean | undefined
  /** True while loans are being converted with a schema that must be looked up first. */
  #isConverting = false
  #hasReachedEnd = false
  #isClosed = false

  constructor(session: Session, request: Command<'subscribe'>, onClosed: () => void) {
    this.#session = session
    this.#request = request
    this.#epoch = request.epoch
    this.#onClosed = onClosed
    this.#steps = new Steps(session.client.budget, this.#onFailed)
  }

  /** Sends the response. If this rejects, the caller sends the error and closes the consumer. */
  open(): Promise<void> {
    const opening = this.#subscribe()
    // The C++ client acknowledges the messages of its previous connection without waiting for the response.
    this.#steps.run(0, () => opening.catch(awaitedElsewhere))
    return opening
  }

  hasRoom(): boolean {
    return !this.#isConverting && !this.#session.client.outbox.isFull
  }

  pace(): Pace | undefined {
    return this.#open && paceOf(this.#open.topic, this.#open.terms.mode)
  }

  /** False once the user has lost the permission to read the topic. */
  get mayRead(): boolean {
    return this.#open?.topic.log.may('read') !== false
  }

  onRoom(): void {
    this.#open?.borrower.resume()
  }

  onLent(loans: readonly Loan[], { isActive, next }: { isActive: boolean; next: number }): void {
    const [open, { consumerId }] = [this.#open, this.#request]
    if (open === undefined || this.#isClosed) return
    if (open.terms.mode === 'failover' && isActive !== this.#isActive)
      this.#session.send('activeChange', { consumerId, isActive })
    this.#isActive = isActive
    this.#isConverting = true
    this.#deliver(open, loans, this.#epoch).catch(this.#onFailed)
    if (this.#hasReachedEnd || next < (terminatedAt(open.topic) ?? Number.POSITIVE_INFINITY)) return
    this.#hasReachedEnd = true
    this.#session.send('reachedEnd', { consumerId })
  }

  readonly #onFailed = (error: unknown): void => {
    reporting(this.#session, 'serve a consumer')(error)
    this.onEnded()
  }

  /** The client then subscribes again. */
  onEnded(): void {
    if (!this.#isClosed)
      this.#session.send('closeConsumer', { consumerId: this.#request.consumerId, requestId: unrequested })
    this.close().catch(reporting(this.#session, 'close a consumer'))
  }

  onFlow(permits: number): void {
    if (permits > 0) this.#open?.borrower.grant(Math.min(permits, 2 ** 32))
  }

  onAck({ consumerId, requestId, type, ids = [], transaction }: Command<'ack'>): void {
    const { send, transactions, user, client } = this.#session
    const respond = (failure?: object) =>
      void (requestId !== undefined && send('ackResponse', { consumerId, requestId, ...failure }))
    const onError = (error: unknown) => respond(failureOf(error))
    const acknowledge = async ({ topic, terms, borrower, extents }: Open) => {
      const isCumulative = type === cumulative
      if (isCumulative && isShared(terms.mode))
        fail('NotAllowedError', 'a shared subscription has no cumulative acknowledgements')
      const taking = extents.take(ids, { isCumulative, isInTransaction: transaction !== undefined })
      const ranges = taking instanceof Promise ? await taking : taking
      const included = transaction === undefined ? undefined : await transactions.include(user, transaction, topic)
      const bytes = limits.clientEntryBytes + 32 * ranges.length
      client.budget.hold(bytes)
      void borrower
        .ack(ranges, included && { producer: included.producer, transaction: included.transaction, isCumulative })
        .then(() => respond(), onError)
        .finally(() => client.budget.hold(-bytes))
    }
    this.#steps.run(32 * ids.length, () => this.#whenOpen(acknowledge).catch(onError))
  }

  onRedeliver({ ids, epoch }: Command<'redeliver'>): void {
    // A consumer that is not open yet has no messages to return.
    if (this.#open === undefined) {
      this.#epoch = epoch ?? this.#epoch
      return
    }
    const redeliver = async ({ terms, borrower, extents }: Open) => {
      this.#epoch = epoch ?? this.#epoch
      if (!isShared(terms.mode)) return borrower.rewind()
      const ranges =
        ids === undefined ? borrower.held : await extents.take(ids.map((id) => ({ ...id, ackSet: undefined })))
      // If this fails, the borrower joins again, which also returns the records.
      borrower.giveBack({ ranges, delayMs: 0, isFailure: true }).catch(reporting(this.#session, 'return messages'))
    }
    this.#steps.run(32 * (ids?.length ?? 0), () => this.#whenOpen(redeliver))
  }

  seek({ id, time = 0 }: Command<'seek'>): Promise<void> {
    return this.#inTurn(async ({ topic, borrower }) => {
      topic.scope.logs.require(topic.log.name, 'read')
      await borrower.seek(id === undefined ? { time } : await startAt(topic, id))
      // Clients expect to be disconnected before the response.
      this.onEnded()
    })
  }

  unsubscribe(isForced: boolean): Promise<void> {
    return this.#inTurn(async ({ topic, borrower }) => {
      topic.scope.logs.require(topic.log.name, 'read')
      this.#isClosed = true
      await borrower.deleteGroup(isForced).finally(() => {
        this.#isClosed = false
      })
      this.close().catch(reporting(this.#session, 'close a consumer'))
    })
  }

  lastId(): Promise<Omit<Command<'lastIdResponse'>, 'requestId'>> {
    return this.#whenOpen(async ({ topic, compacted }) => {
      const { groups } = topic.partition
      const [[last = null], { next }] = await Promise.all([
        groups.locate(['last']),
        groups.describe(this.#request.subscription),
      ])
      // Clients compare the two entry ids to tell whether a message is available, so both must name a batch alike.
      const entryId = last === null || next <= last[0] ? next - 1 : next < last[1] ? last[0] - 1 : last[0]
      const acknowledged = { ledgerId: ledgerOf(topic), entryId }
      if (compacted === undefined || (last?.[1] ?? 0) > compacted.end)
        return { id: lastIdIn(topic, last), acknowledged }
      const [kept = null] = compacted.last === undefined ? [] : await groups.locate([compacted.last])
      return { id: lastIdIn(topic, kept && [kept[0], (compacted.last as number) + 1, kept[2]]), acknowledged }
    })
  }

  stats(): Promise<Omit<Command<'consumerStatsResponse'>, 'requestId'>> {
    return this.#whenOpen(async ({ topic, terms, borrower }) => {
      const [{ groups }, { subscription }] = [topic.partition, this.#request]
      const [group, traffic] = await Promise.all([
        groups.describe(subscription),
        LogTraffic.of(this.#session.broker.inventory, topic.log.id),
      ])
      const { unacked = 0, isBlocked = false } = group.consumers.find(({ id }) => id === borrower.id) ?? {}
      const own = traffic.sumOf(groups.flowName(borrower.id))
      return {
        ...{ name: terms.name, address: terms.about?.address, type: subscriptionTypes[terms.mode] },
        ...{ unacked, isBlocked, backlog: group.lag, permits: Math.max(0, borrower.credit) },
        since: new Date(Number(terms.about?.since)).toISOString(),
        rate: own('delivered').perSecond,
        throughput: own('deliveredBytes').perSecond,
        redeliveryRate: own('redelivered').perSecond,
        ackRate: own('acked').perSecond,
        expiryRate: traffic.sumOf(groups.groupFlowName(subscription, group))('expired').perSecond,
      }
    })
  }

  /** Resolves when the acknowledgements so far are stored, and the consumer has left its group. Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#onClosed()
    await this.#inTurn(async ({ borrower }) => {
      this.#open = undefined
      await borrower.leave()
    }).catch(reporting(this.#session, 'close a consumer'))
  }

  async #subscribe(): Promise<void> {
    const { topics, client, broker, send } = this.#session
    const {
      subscription: group,
      isDurable = true,
      mayCreateTopic = true,
      readsCompacted,
      schema,
      subscriptionProperties,
      requestId,
    } = this.#request
    const topic = await topics.open(this.#request.topic, 'read', { mayCreate: mayCreateTopic })
    const terms = termsOf(topic, this.#request, this.#session)
    await client.enter(topic.name.namespace)
    await checkConsumerSchema(topic, schemaIn(schema))
    const end = readsCompacted ? await compactedEndOf(topic) : 0
    const compacted = end > 0 ? await compactedViewOf(topic, end, `compaction-${broker.randomId()}`) : undefined
    const start = await startOf(topic, this.#request, client.clock.now())
    const isTemporary = !isDurable || !topic.name.isPersistent
    const creation = { ...creationRulesOf(topic, isTemporary), properties: propertiesIn(subscriptionProperties) }
    const borrower = topic.partition.groups.borrower({ ...creation, group, start, isTemporary, terms }, this)
    await borrower.open()
    this.#open = { topic, terms, borrower, extents: new Extents(topic), compacted }
    send('success', { requestId })
  }

  /** Finishes without waiting unless a value must be converted. */
  async #deliver(open: Open, loans: readonly Loan[], epoch: Long | undefined): Promise<void> {
    const { topic, borrower, extents, compacted } = open
    const skipped: OffsetRange[] = []
    for (const whole of loans) {
      const loan = compacted === undefined || whole.first >= compacted.end ? whole : within(compacted, whole, skipped)
      if (loan.open?.length === 0) continue
      extents.add(loan)
      const entries = entriesOf(topic, loan, Boolean(this.#request.schema?.type), this.#session.messageBytesMax)
      for (const entry of entries instanceof Promise ? await entries : entries) this.#send(topic, loan, entry, epoch)
    }
    for (const [from, to] of skipped) borrower.grant(to - from)
    // Clients do not acknowledge the messages of a non-persistent topic.
    const finished = topic.name.isPersistent ? skipped : loans.flatMap(openIn)
    if (finished.length > 0) borrower.ack(finished).catch(reporting(this.#session, 'acknowledge skipped messages'))
    this.#isConverting = false
    borrower.resume()
  }

  #send(topic: Topic, { first, open, tries = [] }: Loan, entry: Entry, epoch: Long | undefined): void {
    if (this.#isClosed) return
    const id = { ledgerId: ledgerOf(topic), entryId: first, partition: topic.index }
    const redeliveries = tries.reduce((most, [, count]) => Math.max(most, count), 0) || undefined
    const { consumerId } = this.#request
    this.#session.send('message', { consumerId, id, redeliveries, ackSet: open && ackSetOf(open, first), epoch }, entry)
  }

  async #whenOpen<R>(act: (open: Open) => Promise<R>): Promise<R> {
    return act(this.#open ?? fail('ConsumerNotFound', 'the consumer is not connected'))
  }

  /** Acts after the client's earlier requests. */
  #inTurn<R>(act: (open: Open) => Promise<R>): Promise<R> {
    return new Promise((resolve, reject) => this.#steps.run(0, () => this.#whenOpen(act).then(resolve, reject)))
  }
}

/** Narrows a loan to the compacted view, and adds the other offsets to `skipped`. */
function within({ kept }: CompactedView, loan: Loan, skipped: OffsetRange[]): Loan {
  const hidden = openIn(loan).flatMap((range) => kept.gaps(...range))
  for (const range of hidden) skipped.push(range)
  return hidden.length === 0 ? loan : { ...loan, open: openIn(loan).flatMap((range) => kept.ranges(...range)) }
}
