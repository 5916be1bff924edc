/** Executes the commands of a client that has logged in. */
import { limits } from '../../base/limits.ts'
import { isTemporary, textOf } from '../jms/destination.ts'
import { JmsError, jmsErrorOf, jmsErrors } from '../jms/errors.ts'
import { Advisories, isAdvisory, operations } from './advisories.ts'
import { Consumer, type Dispatched, lastSeenUnknown } from './consumer.ts'
import { GoneError, required } from './errors.ts'
import { destinationIn, messageIn } from './message.ts'
import type { MessageKind, Structure } from './structures.ts'
import { Transactions } from './transactions.ts'
import type { Wire } from './wire.ts'

/** How a command ends. Undefined means that it has finished. */
export type Outcome =
  | undefined
  | {
      readonly done: Promise<unknown>
      /** Whether the following commands must wait for this one. */
      readonly isBlocking?: boolean
      /** Called after a successful response has been written. */
      afterwards?(): void
    }

const ackTypes = { seen: 0, poison: 1, consumed: 2, redelivered: 3, individual: 4, unmatched: 5, expired: 6 } as const
/** What the client adds to the size of a message, when it counts the message towards its producer window. */
const messageOverheadBytes = 1_024

export class Requests {
  readonly #wire: Wire
  readonly #connectionId: string
  /** True if the client has failover. It then repeats its unanswered commands on its next connection. */
  readonly #isFaultTolerant: boolean
  readonly #transactions: Transactions
  readonly #consumers = new Map<string, Consumer>()
  readonly #sessions = new Set<number>()
  /** The session of each producer that has a window, and therefore needs a `ProducerAck` for each message. */
  readonly #windows = new Map<string, number>()
  #advisories: Advisories | undefined

  constructor(wire: Wire, { connectionId, faultTolerant }: Structure<'ConnectionInfo'>) {
    this.#wire = wire
    this.#connectionId = connectionId?.value ?? ''
    this.#isFaultTolerant = faultTolerant
    this.#transactions = new Transactions(wire)
  }

  get sessionCount(): number {
    return this.#sessions.size
  }

  /** Throws or rejects with the error for the client. */
  execute(command: Structure): Outcome {
    switch (command.kind) {
      case 'Message':
      case 'BytesMessage':
      case 'MapMessage':
      case 'ObjectMessage':
      case 'StreamMessage':
      case 'TextMessage':
      case 'BlobMessage':
        return this.#onMessage(command)
      case 'MessageAck':
        return this.#onAck(command)
      case 'MessagePull':
        return void this.#consumerOf(command)?.pull(command.timeout)
      case 'ConsumerControl':
        return void this.#consumerOf(command)?.setPrefetch(command.prefetch)
      case 'TransactionInfo':
        return outcomeOf(this.#transactions.onInfo(command))
      case 'SessionInfo':
        return void addTo(this.#sessions, 'sessions').add(required(command.sessionId, 'session id').value)
      case 'ProducerInfo':
        return this.#onProducer(command)
      case 'ConsumerInfo':
        return this.#onConsumer(command)
      case 'DestinationInfo':
        return blocking(this.#onDestination(command))
      case 'RemoveSubscriptionInfo':
        return blocking(this.#wire.client.unsubscribe({ name: required(command.subscriptionName, 'name') }))
      case 'RemoveInfo':
        return this.#onRemove(command)
      case 'FlushCommand':
      case 'ConnectionControl':
        return undefined
      default:
        throw new JmsError('illegal-state', `${command.kind} is not supported: a broker cannot connect to a peer`)
    }
  }

  onRoom(): void {
    this.#advisories?.flush()
    this.#wire.client.resume()
  }

  /** Never rejects. */
  close(lastSeen: number = lastSeenUnknown): Promise<void> {
    this.#advisories?.close()
    for (const consumer of this.#consumers.values())
      consumer.close(lastSeen)?.catch(this.#wire.clock.tasks.reporting('close a consumer', jmsErrors))
    this.#consumers.clear()
    return this.#wire.client.close()
  }

  #onMessage(given: Structure<MessageKind>): Outcome {
    const { producerId, transactionId, responseRequired, content, properties } = given
    const transaction = transactionId && this.#transactions.get(transactionId)
    let done = (async () => {
      const [destination, message] = [destinationIn(given.destination), messageIn(given)]
      const options = { isDeduplicated: this.#isFaultTolerant, isAwaited: responseRequired }
      await (transaction?.work ?? this.#wire.client).send(destination, message, options).catch((error: JmsError) => {
        if (error.reason !== 'not-found' || !isTemporary(destination)) throw error
        // A reply to a requester that has left is no reason to alarm a connection that did not wait for the result.
        if (responseRequired) throw new GoneError(textOf(destination))
      })
    })()
    if (!responseRequired) transaction?.dependOn(done)
    if (!responseRequired && producerId !== undefined && this.#windows.has(keyOf(producerId))) {
      const size = messageOverheadBytes + (content?.length ?? 0) + (properties?.length ?? 0)
      done = done.finally(() => this.#wire.send({ kind: 'ProducerAck', producerId, size }))
    }
    // A few compressed frames can hold gigabytes, so a very compressible body is stored before the next is unpacked.
    return { done, isBlocking: given.compressed && (content?.length ?? 0) > limits.openWirePackedBytes }
  }

  #onAck(ack: Structure<'MessageAck'>): Outcome {
    const { ackType, transactionId, responseRequired, firstMessageId, lastMessageId } = ack
    const consumer = this.#consumerOf(ack)
    if (ackType === ackTypes.redelivered) return undefined
    if (ackType === ackTypes.seen)
      return void consumer?.onSeen(consumer.range(firstMessageId, lastMessageId) ?? endsOf(consumer, ack))
    const isSingle = ackType === ackTypes.individual || ackType === ackTypes.unmatched
    const range = consumer?.range(isSingle ? lastMessageId : firstMessageId, lastMessageId)
    // A range with more messages than the client has counted includes some that its application has not consumed.
    const isExact = range !== undefined && range.length <= Math.max(1, ack.messageCount)
    const isDead = ackType === ackTypes.poison || ackType === ackTypes.expired
    if (transactionId !== undefined && !isDead) {
      const transaction = this.#transactions.get(transactionId)
      if (isExact && (isSingle || range.length === ack.messageCount)) transaction.ack(range)
      else transaction.doom('it acknowledges messages that this connection does not hold')
      return void consumer?.onSeen(range ?? [])
    }
    for (const each of isExact ? range : consumer ? endsOf(consumer, ack) : []) {
      if (each.isInTransaction) continue
      each.consumer.forget(each)
      if (isDead) each.held.reject()
      else each.held.ack(responseRequired ? 'now' : 'patiently')
    }
    return responseRequired ? outcomeOf(this.#wire.client.settled()) : undefined
  }

  #onProducer({ producerId, destination, windowSize }: Structure<'ProducerInfo'>): Outcome {
    const id = required(producerId, 'producer id')
    if (windowSize > 0) addTo(this.#windows, 'producers with a window').set(keyOf(id), id.sessionId)
    const to = destination && destinationIn(destination)
    if (to === undefined) return undefined
    const prepared = this.#wire.client.prepare(to).catch((error: JmsError) => {
      throw error.reason === 'not-found' && isTemporary(to) ? new GoneError(textOf(to)) : error
    })
    return blocking(prepared)
  }

  #onConsumer(info: Structure<'ConsumerInfo'>): Outcome {
    const wire = this.#wire
    const id = required(info.consumerId, 'consumer id')
    if (this.#consumers.has(keyOf(id))) return undefined
    if (isAdvisory(destinationIn(info.destination))) {
      this.#advisories?.close()
      this.#advisories = new Advisories(wire, id)
      return undefined
    }
    const consumer = new Consumer({ wire, id, info, onReplyTo: (to) => this.#advisories?.onReplyTo(to) })
    const done = consumer.open().then(
      () => this.#consumers.set(keyOf(id), consumer),
      (error) => {
        // A client that restores its consumers after a failover ignores the responses, and would wait for ever.
        if (this.#isFaultTolerant && jmsErrorOf(error).reason === 'failed') wire.end()
        else if (this.#isFaultTolerant) wire.send({ kind: 'ConsumerControl', consumerId: id, close: true })
        throw error
      },
    )
    return { done, isBlocking: true, afterwards: () => consumer.start() }
  }

  async #onDestination({ destination: given, operationType }: Structure<'DestinationInfo'>): Promise<unknown> {
    const { client } = this.#wire
    const destination = destinationIn(given)
    const { kind, name } = destination
    if (operationType === operations.remove) return client.delete(destination)
    if (kind === 'queue' || kind === 'topic') return client.prepare(destination)
    if (name.startsWith(`${this.#connectionId}:`)) return client.createTemporary(kind, name)
    throw new JmsError('invalid-destination', `the name ${name} does not begin with the id of the connection`)
  }

  #onRemove({ objectId, lastDeliveredSequenceId }: Structure<'RemoveInfo'>): Outcome {
    const id = required(objectId, 'id')
    if (id.kind === 'ProducerId') return void this.#windows.delete(keyOf(id))
    if (id.kind === 'ConsumerId') {
      if (this.#advisories !== undefined && keyOf(this.#advisories.consumerId) === keyOf(id)) {
        this.#advisories.close()
        this.#advisories = undefined
      }
      const consumer = this.#consumers.get(keyOf(id))
      return this.#closeAll(consumer === undefined ? [] : [consumer], lastDeliveredSequenceId)
    }
    if (id.kind === 'ConnectionId') return undefined
    this.#sessions.delete(id.value)
    for (const [key, session] of this.#windows) if (session === id.value) this.#windows.delete(key)
    const consumers = [...this.#consumers.values()].filter((each) => each.id.sessionId === id.value)
    return this.#closeAll(consumers, lastDeliveredSequenceId)
  }

  /** The following commands wait, so that the client's next consumer finds the returned messages in their order. */
  #closeAll(consumers: readonly Consumer[], lastSeen: number): Outcome {
    if (consumers.length === 0) return undefined
    for (const { id } of consumers) this.#consumers.delete(keyOf(id))
    const closed = consumers.map((consumer) => consumer.close(lastSeen))
    return blocking(Promise.all([...closed, this.#wire.client.settled()]))
  }

  #consumerOf({ consumerId }: { consumerId: Structure<'ConsumerId'> | undefined }): Consumer | undefined {
    return consumerId && this.#consumers.get(keyOf(consumerId))
  }
}

function keyOf({ sessionId, value }: Structure<'ConsumerId' | 'ProducerId'>): string {
  return `${sessionId}:${value}`
}

/** Returns the first and the last message of a range, as far as the consumer holds them. */
function endsOf(consumer: Consumer, { firstMessageId, lastMessageId }: Structure<'MessageAck'>): Dispatched[] {
  return [firstMessageId, lastMessageId].flatMap((id) => (id && consumer.find(id)) ?? [])
}

function outcomeOf(done: Promise<unknown> | undefined): Outcome {
  return done && { done }
}

function blocking(done: Promise<unknown>): Outcome {
  return { done, isBlocking: true }
}

/** Returns the collection, unless it is full. */
function addTo<C extends { size: number }>(collection: C, what: string): C {
  if (collection.size < limits.openWireSessionsMax) return collection
  throw new JmsError('limit', `a connection can have at most ${limits.openWireSessionsMax} ${what}`)
}
