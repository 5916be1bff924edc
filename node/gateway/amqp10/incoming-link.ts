/** A link on which the client sends: messages to a destination, or requests to the transaction coordinator. */
import { limits } from '../../base/limits.ts'
import { type Destination, textOf } from '../jms/destination.ts'
import { Unroutable } from '../jms/errors.ts'
import { PartialBytes } from '../kit/partial.ts'
import { composite, compositeIn, errorValueOf, type Fields, fieldsIn } from './composites.ts'
import { AmqpError } from './errors.ts'
import { overBudget } from './frames.ts'
import { messageIn } from './incoming-message.ts'
import { Link } from './link.ts'
import { managementAddress, type Terminus } from './rabbit/dialect.ts'
import { paired } from './rabbit/reply-link.ts'
import { accepted } from './session-output.ts'
import type { Value } from './values.ts'

const transactionCapabilities = ['amqp:local-transactions', 'amqp:multi-txns-per-ssn', 'amqp:multi-ssns-per-txn']

interface Arrival {
  readonly id: number
  readonly format: number
  isSettled: boolean
  /** The id of the transaction that the message belongs to. */
  txnId: Uint8Array | undefined
}

export class IncomingLink extends Link {
  /** Undefined if each message names its own destination. */
  #target: Destination | 'coordinator' | undefined
  /** In RabbitMQ's dialect, this replaces a destination in `#target`. */
  #terminus: Terminus | 'management' | undefined
  #name: string | undefined
  #deliveryCount = 0
  #credit = 0
  /** The delivery whose last frame has not arrived yet. */
  #arrival: Arrival | undefined
  #partial: PartialBytes | undefined

  onFlow({ echo }: Fields<'flow'>): void {
    if (echo) this.#grant()
  }

  /** Throws `AmqpError` if the connection must close. */
  onTransfer(transfer: Fields<'transfer'>, payload: Buffer): void {
    const { deliveryId, messageFormat = 0, settled, state, more, aborted } = transfer
    if (this.#arrival === undefined) {
      if (deliveryId === undefined) throw new AmqpError('amqp:invalid-field', 'a transfer has no delivery id')
      this.#arrival = { id: deliveryId, format: messageFormat, isSettled: false, txnId: undefined }
    }
    const arrival = this.#arrival
    arrival.isSettled ||= settled === true
    arrival.txnId ??= copyOf(fieldsIn('transactional-state', state)?.txnId)
    if ((this.#partial?.size ?? 0) + payload.length > limits.amqp10MessageBytesMax) {
      const sentence = `a message can have at most ${limits.amqp10MessageBytesMax} bytes`
      this.fail(new AmqpError('amqp:link:message-size-exceeded', sentence))
      return
    }
    if (more) this.#partial ??= new PartialBytes(this.parts.connection.client.budget, overBudget)
    const bytes = this.#partial?.add(payload) ?? payload
    if (more && !aborted) return
    this.#forget()
    this.#deliveryCount = (this.#deliveryCount + 1) >>> 0
    // The credit only keeps the client going. The connection's budget is what slows a client down.
    if (--this.#credit <= limits.amqp10Credit / 2) this.#grant()
    if (!aborted) this.#answer(arrival, bytes).catch((error) => this.parts.connection.fail(error))
  }

  protected async open({ name, target, initialDeliveryCount = 0 }: Fields<'attach'>): Promise<Fields<'attach'>> {
    const { rabbit, jms } = this.parts.connection
    this.#name = name
    this.#deliveryCount = initialDeliveryCount
    const asked = compositeIn(target)
    const common = { receiverSettleMode: 0, maxMessageSize: limits.amqp10MessageBytesMax }
    if (asked?.name === 'coordinator') {
      if (rabbit !== undefined) throw new AmqpError('amqp:not-implemented', 'RabbitMQ has no transactions in AMQP 1.0')
      this.#target = 'coordinator'
      return { ...common, target: composite('coordinator', { capabilities: transactionCapabilities }) }
    }
    const fields = asked?.name === 'target' ? asked.fields : {}
    if (rabbit !== undefined && fields.address === managementAddress) {
      this.#terminus = 'management'
      return { ...common, properties: paired }
    }
    if (rabbit !== undefined) {
      this.#terminus = await this.terminusOf(rabbit, fields)
      return { ...common, target: composite('target', { ...fields, address: this.#terminus.text }) }
    }
    const destination = await this.destinationOf(fields)
    if (destination !== undefined) await jms.prepare(destination)
    this.#target = destination
    const address = fields.dynamic && destination ? textOf(destination) : fields.address
    return { ...common, target: composite('target', { ...fields, address }) }
  }

  protected start(): void {
    this.#grant()
  }

  protected release(): void {
    this.#forget()
    if (this.#target === 'coordinator') this.parts.connection.transactions.rollBackAllOf(this)
  }

  #forget(): void {
    this.#partial?.clear()
    this.#arrival = this.#partial = undefined
  }

  #grant(): void {
    const { output, handle } = this.parts
    this.#credit = limits.amqp10Credit
    output.flow({ handle, deliveryCount: this.#deliveryCount, linkCredit: this.#credit })
  }

  async #answer(arrival: Arrival, bytes: Buffer): Promise<void> {
    const { output, connection } = this.parts
    const { id, txnId } = arrival
    let outcome: Value
    try {
      outcome = this.#target === 'coordinator' ? await connection.transactions.execute(bytes, this) : accepted
      if (this.#target !== 'coordinator') await this.#send(arrival, bytes, this.#target)
    } catch (error) {
      outcome = error instanceof Unroutable ? composite('released', {}) : this.#refuse(arrival, error)
    }
    if (arrival.isSettled || this.isDetached) return
    output.settle(id, txnId === undefined ? outcome : composite('transactional-state', { txnId, outcome }))
  }

  #refuse({ txnId, isSettled }: Arrival, error: unknown): Value {
    this.parts.connection.transactions.find(txnId)?.fail(error)
    // The client expects no answer to a settled message, so only closing the link can tell it of the failure.
    if (isSettled) this.fail(error)
    return composite('rejected', { error: errorValueOf(error) })
  }

  #send({ format, txnId, isSettled }: Arrival, bytes: Buffer, target: Destination | undefined): Promise<void> | void {
    const { client, jms, transactions, rabbit } = this.parts.connection
    if (format !== 0) throw new AmqpError('amqp:not-implemented', `the message format ${format} is not supported`)
    const sender = () => (txnId === undefined ? jms : transactions.get(txnId))
    if (rabbit !== undefined && this.#terminus === 'management')
      return this.parts.manage(rabbit, this.#name, Buffer.from(bytes))
    if (rabbit !== undefined)
      return sender().send(...rabbit.sendOf(bytes, this.#terminus as Terminus), { isAwaited: !isSettled })
    const { message, to } = messageIn(bytes, client.clock.now())
    if (target === undefined) this.checkAddress(to?.name)
    const destination = target ?? to
    if (destination === undefined)
      throw new AmqpError('amqp:precondition-failed', 'a message on a link without an address needs the field to')
    return sender().send(destination, message, { isAwaited: !isSettled })
  }
}

function copyOf(bytes: Uint8Array | undefined): Uint8Array | undefined {
  return bytes && Uint8Array.from(bytes.subarray(0, 32))
}
