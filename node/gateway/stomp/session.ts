/** Executes the frames of a client that has logged in. A refused frame gets an ERROR, and the connection stays open. */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../contract.ts'
import { JmsError } from '../jms/errors.ts'
import type { JmsClient } from '../jms/types.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { Frame } from './frames.ts'
import { messageOf } from './message.ts'
import { Names } from './names.ts'
import type { RabbitDialect } from './rabbit.ts'
import type { Replies } from './replies.ts'
import { type Output, type Pending, Subscription, subscriptionNumberIn } from './subscription.ts'
import { Transaction } from './transaction.ts'

export interface SessionParts {
  readonly client: ClientConnection
  readonly jms: JmsClient
  /** Set in RabbitMQ's dialect. */
  readonly rabbit?: RabbitDialect | undefined
  readonly clock: Clock
  readonly output: Output
  readonly replies: Replies
}

export class Session {
  readonly #parts: SessionParts
  readonly #names: Names
  /** By id. A STOMP 1.0 subscription without an id is listed under its destination. */
  readonly #subscriptions = new Map<string, Subscription>()
  readonly #pending = new Map<string, Pending>()
  readonly #transactions = new Map<string, Transaction>()
  #subscribed = 0

  constructor(parts: SessionParts) {
    this.#parts = parts
    this.#names = new Names(parts.jms)
  }

  /** Returns a promise if the next frame must wait. */
  execute(frame: Frame): Promise<void> | undefined {
    const refuse = (error: unknown) => {
      this.#transactions.get(frame.command === 'SEND' ? (frame.headers.get('transaction') ?? '') : '')?.fail(error)
      this.#parts.replies.refuse(frame, error)
    }
    try {
      return this.#execute(frame)?.catch(refuse)
    } catch (error) {
      refuse(error)
      return undefined
    }
  }

  #execute(frame: Frame): Promise<void> | undefined {
    const { command } = frame
    if (command === 'SUBSCRIBE') return this.#subscribe(frame)
    if (command === 'UNSUBSCRIBE') return this.#unsubscribe(frame)
    if (command === 'COMMIT') return this.#commit(frame)
    if (command === 'SEND') {
      const creating = this.#prepareSend(frame)
      if (creating !== undefined) return creating.then(() => this.#send(frame))
      this.#send(frame)
    } else if (command === 'ACK' || command === 'NACK') this.#settle(frame, command)
    else if (command === 'BEGIN') this.#begin(frame)
    else if (command === 'ABORT') {
      this.#endTransaction(frame).abort()
      this.#parts.replies.answer(frame)
    } else throw new JmsError('illegal-state', 'the client is already connected')
    return undefined
  }

  #prepareSend(frame: Frame): Promise<void> | undefined {
    const { rabbit } = this.#parts
    if (rabbit === undefined)
      return this.#names.prepare(frame.headers.get('destination'), frame.headers.get('reply-to'))
    const replyTo = rabbit.newReplyTo(frame)
    return replyTo === undefined ? undefined : this.#readReplies(rabbit, frame, replyTo)
  }

  /** In RabbitMQ, naming a temporary queue in `reply-to` subscribes to it, with the name as the id. */
  async #readReplies(rabbit: RabbitDialect, send: Frame, id: string): Promise<void> {
    const subscription = this.#subscriptionFor({ ...send, headers: new Map([['id', id]]) })
    await subscription.read(this.#parts.jms, await rabbit.openReplies(id))
    subscription.start()
  }

  #subscriptionFor(frame: Frame): Subscription {
    const { clock, output, rabbit } = this.#parts
    const parts = { clock, output, rabbit, names: this.#names, number: ++this.#subscribed, pending: this.#pending }
    return new Subscription(parts, frame)
  }

  #send(frame: Frame): void {
    const { client, jms, replies, rabbit } = this.#parts
    const text = required(frame, 'destination')
    const [destination, message] = rabbit?.sendOf(frame, text) ?? [
      this.#names.destinationOf(text),
      messageOf(frame, this.#names, client.clock.now()),
    ]
    const options = { isAwaited: frame.headers.has('receipt') }
    replies.answer(frame, (this.#transactionOf(frame) ?? jms).send(destination, message, options))
  }

  async #subscribe(frame: Frame): Promise<void> {
    const { jms, output, replies, rabbit } = this.#parts
    const text = required(frame, 'destination')
    const key = idIn(frame, output.version === '1.0' && !frame.headers.has('id') ? 'destination' : 'id')
    if (this.#subscriptions.has(key)) throw new JmsError('illegal-state', `the subscription ${key} already exists`)
    const subscription = this.#subscriptionFor(frame)
    if (rabbit === undefined) {
      await this.#names.prepare(text)
      await subscription.open(jms, this.#names.destinationOf(text), frame)
    } else await subscription.read(jms, await rabbit.subscriptionOf(frame, text))
    this.#subscriptions.set(key, subscription)
    replies.answer(frame, undefined, () => subscription.start())
  }

  /** With the header `activemq.subscriptionName`, this also deletes a durable subscription. */
  async #unsubscribe(frame: Frame): Promise<void> {
    const { jms, replies, rabbit } = this.#parts
    const { headers } = frame
    const name = rabbit === undefined ? headers.get('activemq.subscriptionName') : undefined
    const id = headers.get('id')
    const [key = '', subscription] =
      id === undefined
        ? ([...this.#subscriptions].find(([, each]) => each.destinationText === headers.get('destination')) ?? [])
        : [id, this.#subscriptions.get(id)]
    if (subscription === undefined && name === undefined) throw new JmsError('not-found', 'no subscription matched')
    if (subscription !== undefined) {
      this.#subscriptions.delete(key)
      await subscription.close()
      await rabbit?.unsubscribe(frame, subscription.destinationText)
    }
    if (name !== undefined) await jms.unsubscribe({ name })
    replies.answer(frame, this.#settledFor(frame))
  }

  #settle(frame: Frame, command: 'ACK' | 'NACK'): void {
    const { output, replies } = this.#parts
    const { headers } = frame
    const transaction = this.#transactionOf(frame)
    const key = output.version === '1.2' ? required(frame, 'id') : required(frame, 'message-id')
    const entry = this.#pending.get(key)
    if (entry === undefined) {
      this.#settleUnknown(frame, key, transaction)
      return
    }
    const entries = entry.subscription.take(entry, command)
    const refusal = this.#parts.rabbit !== undefined && headers.get('requeue') !== 'false' ? 'release' : 'reject'
    if (transaction !== undefined) transaction.settle(entries, command === 'ACK' ? 'ack' : refusal)
    else if (command === 'NACK') for (const { held } of entries) held[refusal]()
    else for (const { held } of entries) held.ack(headers.has('receipt') ? 'now' : 'patiently')
    replies.answer(frame, this.#settledFor(frame))
  }

  /**
   * An application often acknowledges a message just after it has unsubscribed, which ActiveMQ accepts in STOMP 1.2.
   * The message is back in its queue by then, so a transaction must not commit the results of processing it.
   */
  #settleUnknown(frame: Frame, key: string, transaction: Transaction | undefined): void {
    const number = this.#parts.output.version === '1.2' ? subscriptionNumberIn(key) : undefined
    const isOpen = [...this.#subscriptions.values()].some((each) => each.number === number)
    if (number === undefined || number > this.#subscribed || isOpen)
      throw new JmsError('illegal-state', `unexpected ${frame.command} for the message ${key}`)
    if (transaction !== undefined) {
      const error = new JmsError('illegal-state', `the subscription of the message ${key} has ended`)
      transaction.fail(error)
      throw error
    }
    this.#parts.replies.answer(frame)
  }

  #begin(frame: Frame): void {
    const id = idIn(frame, 'transaction')
    if (this.#transactions.has(id)) throw new JmsError('illegal-state', `the transaction ${id} has already begun`)
    this.#transactions.set(id, new Transaction(this.#parts.jms.begin()))
    this.#parts.replies.answer(frame)
  }

  async #commit(frame: Frame): Promise<void> {
    await this.#endTransaction(frame).commit()
    this.#parts.replies.answer(frame, this.#settledFor(frame))
  }

  #endTransaction(frame: Frame): Transaction {
    const id = required(frame, 'transaction')
    const transaction = this.#transactionOf(frame) as Transaction
    this.#transactions.delete(id)
    return transaction
  }

  #transactionOf({ headers }: Frame): Transaction | undefined {
    const id = headers.get('transaction')
    const transaction = id === undefined ? undefined : this.#transactions.get(id)
    if (id !== undefined && transaction === undefined) throw new JmsError('not-found', `there is no transaction ${id}`)
    return transaction
  }

  #settledFor({ headers }: Frame): Promise<void> | undefined {
    return headers.has('receipt') ? this.#parts.jms.settled() : undefined
  }
}

function required({ command, headers }: Frame, name: string): string {
  const value = headers.get(name)
  if (value === undefined || value === '') throw new JmsError('illegal-state', `${command} needs the header ${name}`)
  return value
}

function idIn(frame: Frame, name: string): string {
  const id = required(frame, name)
  if (id.length > limits.stompIdCharsMax)
    throw new JmsError('limit', `the header ${name} is longer than ${limits.stompIdCharsMax} characters`)
  return id
}
