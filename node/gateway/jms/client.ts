/**
 * ActiveMQ's behaviour for one connection of any protocol. See docs/internals/gateways.md.
 *
 * - `destinations.ts` finds and creates the queues behind destinations, and `names.ts` has their names.
 * - `sender.ts` and `transaction.ts` send, and `message.ts` converts messages to records and back.
 * - `subscriptions.ts` opens subscriptions, and `holdings.ts` keeps the messages that the client has not settled.
 */

import { limits } from '../../base/limits.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import { namespaceRefusal } from '../../broker/errors.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Broker } from '../contract.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { Dialect } from '../kit/dialect.ts'
import type { Login, Logins } from '../kit/login.ts'
import { Pending } from '../kit/pending.ts'
import { type Destination, partsOf, textOf } from './destination.ts'
import { Destinations } from './destinations.ts'
import { JmsError, jmsErrorOf, jmsErrors } from './errors.ts'
import { Holdings } from './holdings.ts'
import { NamedSubscriptions } from './named.ts'
import { withOwnRights } from './names.ts'
import { Redeliveries } from './redeliveries.ts'
import { Sender } from './sender.ts'
import { Subscriptions } from './subscriptions.ts'
import { Transaction } from './transaction.ts'
import type {
  JmsClient,
  JmsMessage,
  JmsSink,
  JmsSubscription,
  JmsTransaction,
  NamedSubscription,
  SendOptions,
  SubscribeOptions,
} from './types.ts'

export interface JmsClientOptions {
  broker: Broker
  connection: ClientConnection
  logins: Pick<Logins, 'mayEnter'>
  login: Login
  namespace: string
  dialect?: Dialect | undefined
}

type Name = Pick<NamedSubscription, 'name' | 'isGlobal'>

/** Matches the ids that ActiveMQ's client makes up. They are unique, so they need no claim. */
const generatedClientId = /^ID:.+-\d+-\d{13}-\d+:\d+$/

/**
 * Enters the namespace, and reports the client's unsettled messages to the peer's status. Throws `JmsError` if the user
 * has no permissions in the namespace. The gateway still calls `connection.open` and `checkConnectionQuota`.
 */
export function openJmsClient(options: JmsClientOptions): JmsClient {
  const { logins, login, namespace, connection } = options
  try {
    if (!logins.mayEnter(login.user, namespace, connection.ends.remoteHost)) throw namespaceRefusal(namespace)
    return new Client(options)
  } catch (error) {
    throw jmsErrorOf(error)
  }
}

class Client implements JmsClient {
  readonly #connection: ClientConnection
  readonly #scope: Scope
  readonly #destinations: Destinations
  readonly #named: NamedSubscriptions
  readonly #sender: Sender
  readonly #holdings: Holdings
  readonly #subscriptions: Subscriptions
  readonly #transactions = new Set<Transaction>()
  /** The requests in progress. They must finish before the scope is disposed of. */
  readonly #requests = new Pending(awaitedElsewhere)
  /** The sends and settlements in progress. */
  readonly #pending: Pending
  #closing: Promise<void> | undefined

  constructor({ broker, connection, login, namespace, dialect }: JmsClientOptions) {
    const isRabbit = dialect === 'rabbitmq'
    const user = isRabbit ? login.user : withOwnRights(login.user)
    const scope = broker.enter(user, namespace)
    const destinations = new Destinations(scope, user)
    const named = new NamedSubscriptions(scope, destinations)
    const { budget, clock } = connection
    this.#pending = new Pending(clock.tasks.reporting('settle a message', jmsErrors))
    const holdings = new Holdings({
      clock,
      budget,
      pending: this.#pending,
      redeliveries: Redeliveries.of(broker),
      provideDeadLetters: () => (isRabbit ? undefined : destinations.provideDeadLetters()),
    })
    const id = broker.randomId()
    let ids = 0
    const newId = () => `ID:${id}:${++ids}`
    const origin = () => named.clientId ?? id
    this.#connection = connection
    this.#scope = scope
    this.#destinations = destinations
    this.#named = named
    this.#holdings = holdings
    this.#sender = new Sender({ scope, destinations, origin, connection })
    this.#subscriptions = new Subscriptions({ scope, connection, destinations, named, holdings, origin, newId })
    connection.served.holds(() => holdings.unsettled.size)
  }

  get unmet(): Scope['unmet'] {
    return this.#scope.unmet
  }

  get scope(): Scope {
    return this.#scope
  }

  claim(clientId: string): Promise<void> {
    return this.#request(async () => {
      if (!generatedClientId.test(clientId)) {
        const onLost = () => this.#connection.force(`another connection has taken the client id ${clientId}`)
        const isWanted = () => !this.#connection.hasGivenUp
        const claim = await this.#scope.clientIds.claim(clientId, { onLost, isWanted })
        // The id is left to the client's next connection. The messages that it sent without waiting still count.
        if (claim === undefined && !isWanted()) return
        if (claim === undefined) throw new JmsError('client-id-in-use', `client ${clientId} is already connected`)
      }
      this.#named.clientId = clientId
    })
  }

  send(destination: Destination, message: JmsMessage, options?: SendOptions): Promise<void> {
    const sending = this.#sender.send(destination, message, options)
    this.#pending.add(sending)
    return sending
  }

  prepare(destination: Destination): Promise<void> {
    return this.#request(async () => {
      await this.#sender.prepare(partsOf(destination).map((part) => ({ destination: part })))
    })
  }

  subscribe(options: SubscribeOptions, sink: JmsSink): Promise<JmsSubscription> {
    return this.#request(() => this.#subscriptions.subscribe(options, sink))
  }

  findDurable(named: Name): ReturnType<JmsClient['findDurable']> {
    return this.#request(() => this.#named.find(named))
  }

  unsubscribe(named: Name): Promise<void> {
    return this.#request(async () => {
      await this.#subscriptions.left()
      if (await this.#isAwaited()) await this.#named.unsubscribe(named)
    })
  }

  async #isAwaited(): Promise<boolean> {
    return this.#connection.awaitsChange() ?? !this.#connection.hasGivenUp
  }

  begin(): JmsTransaction {
    if (this.#transactions.size >= limits.jmsTransactionsMax)
      throw new JmsError('limit', `a connection can have at most ${limits.jmsTransactionsMax} open transactions`)
    const transaction: Transaction = new Transaction({
      scope: this.#scope,
      sender: this.#sender,
      budget: this.#connection.budget,
      onEnded: () => this.#transactions.delete(transaction),
    })
    this.#transactions.add(transaction)
    return transaction
  }

  createTemporary(kind: 'temp-queue' | 'temp-topic', name?: string): Promise<Destination> {
    return this.#request(() => this.#destinations.createTemporary(kind, name))
  }

  watchTemporary(listener: (destination: Destination, exists: boolean) => void): () => void {
    return this.#destinations.watchTemporary(listener)
  }

  delete(destination: Destination): Promise<void> {
    return this.#request(async () => {
      await this.#subscriptions.left()
      for (const part of partsOf(destination)) {
        if (this.#subscriptions.isInUse(textOf(part))) throw new JmsError('in-use', `${textOf(part)} has a consumer`)
        if (await this.#isAwaited()) await this.#destinations.delete(part)
      }
    })
  }

  settled(): Promise<void> | undefined {
    return this.#pending.done()
  }

  resume(): void {
    this.#subscriptions.resume()
  }

  renew(now: number): void {
    this.#holdings.renew(now)
  }

  close(): Promise<void> {
    this.#closing ??= this.#close().catch(this.#scope.clock.tasks.reporting('close a connection', jmsErrors))
    return this.#closing
  }

  async #close(): Promise<void> {
    const left = this.#subscriptions.close().catch(this.#scope.clock.tasks.reporting('close subscriptions', jmsErrors))
    const ending = Array.from(this.#transactions, (transaction) => transaction.close())
    // A commit that fails leaves its messages with the client, so they can be released only afterwards.
    if (this.#transactions.size > 0) await Promise.all(ending)
    this.#holdings.releaseAll()
    await Promise.all([left, this.#pending.done(), this.#requests.done()])
    await this.#scope[Symbol.asyncDispose]()
  }

  async #request<T>(act: () => Promise<T>): Promise<T> {
    if (this.#closing !== undefined) throw new JmsError('illegal-state', 'the connection is closed')
    const acting = act()
    this.#requests.add(acting)
    try {
      return await acting
    } catch (error) {
      throw jmsErrorOf(error)
    }
  }
}
