/** A link on which the client receives the messages of a subscription, as far as its credit allows. */
import { limits } from '../../base/limits.ts'
import { isTopic, partsOf, textOf } from '../jms/destination.ts'
import type { JmsDelivery, JmsSink, JmsSubscription, NamedSubscription } from '../jms/types.ts'
import { composite, compositeIn, type Fields, fieldsIn } from './composites.ts'
import { type Outcome, outcomeOf } from './deliveries.ts'
import { AmqpError } from './errors.ts'
import { type Ending, Link } from './link.ts'
import { checkOptions, deliveryOptions, linkOptions } from './options.ts'
import { messageParts } from './outgoing-message.ts'
import { rabbitMessageParts } from './rabbit/message.ts'
import { Retained } from './retained.ts'
import { sourceOf, subscriptionNameOf, type Wanted, wantedBy } from './source.ts'
import { entriesIn, numberIn } from './values.ts'

const settledMode = 1

export class OutgoingLink extends Link implements JmsSink {
  /** Applies when the client settles a message without naming an outcome. */
  defaultOutcome: Outcome | undefined
  #subscription: JmsSubscription | undefined
  #durable: NamedSubscription | undefined
  #retained: Retained | undefined
  #isPresettled = false
  /** True until a link with a stream offset has waited for `limits.amqp10StreamStartMs`. */
  #startsLate = false
  #messageBytesMax = Number.POSITIVE_INFINITY
  #deliveryCount = 0
  #credit = 0
  /** The client's request to use up its credit. A later flow replaces the object, which voids the request. */
  #drain: { isWaitingForRoom: boolean } | undefined

  onFlow({ deliveryCount = 0, linkCredit, drain, echo, properties }: Fields<'flow'>): void {
    if (properties !== undefined)
      checkOptions(deliveryOptions, { txnId: entriesIn(properties).get('txn-id') }, this.parts.connection.jms)
    if (linkCredit !== undefined) {
      // Deliveries that are on their way to the client have already used some of this credit.
      this.#credit = Math.max(0, linkCredit - ((this.#deliveryCount - deliveryCount) | 0))
      this.#drain = drain ? { isWaitingForRoom: true } : undefined
      this.updateCredit()
      this.resume()
    }
    if (echo && !drain) this.#sendFlow(false)
  }

  /** Call this after messages were settled, so that the queue reserves no more messages than the client asks for. */
  updateCredit(): void {
    const subscription = this.#subscription
    if (!this.isDetached) subscription?.grant(subscription.unsettled + this.#credit)
  }

  resume(): void {
    const [subscription, drain] = [this.#subscription, this.#drain]
    if (this.isDetached || subscription === undefined || this.#startsLate) return
    this.#sendReturned()
    subscription.resume()
    if (!drain?.isWaitingForRoom) return
    drain.isWaitingForRoom = false
    const finish = () => {
      if (this.#drain !== drain || this.isDetached) return
      // If the output is blocked, the queue may have more messages, and the flow could overtake a transfer.
      const { output, connection } = this.parts
      drain.isWaitingForRoom =
        output.isWaiting || (this.#credit > 0 && (!output.hasRoom || connection.client.outbox.isFull))
      if (!drain.isWaitingForRoom) this.#endDrain()
    }
    if (this.#credit === 0) finish()
    else subscription.drained().then(finish, (error) => this.fail(error))
  }

  get countsOnlyFailures(): boolean {
    return true
  }

  hasRoom(): boolean {
    return this.#canSend && this.#retained?.hasRoom !== false
  }

  onDelivery(delivery: JmsDelivery): void {
    try {
      this.#send(
        this.#retained !== undefined && isTopic(delivery.destination) ? this.#retained.add(delivery) : delivery,
      )
    } catch (error) {
      delivery.held.release()
      this.fail(error)
    }
  }

  get #canSend(): boolean {
    return this.#credit > 0 && !this.isDetached && this.parts.connection.isOpen && this.parts.output.hasRoom
  }

  #sendReturned(): void {
    while (this.#retained !== undefined && this.#canSend && !this.parts.connection.client.outbox.isFull) {
      const delivery = this.#retained.nextReturned()
      if (delivery === undefined) return
      this.#send(delivery)
    }
  }

  #send(delivery: JmsDelivery): void {
    const { connection, output, deliveries, handle } = this.parts
    const { rabbit, client } = connection
    const parts = rabbit ? rabbitMessageParts(rabbit.scope, delivery) : messageParts(delivery, client.clock.now())
    if (parts.reduce((sum, part) => sum + part.length, 0) > this.#messageBytesMax) {
      delivery.held.returnUnused()
      this.fail(new AmqpError('amqp:link:message-size-exceeded', 'a message is larger than the link accepts'))
      return
    }
    this.#credit--
    this.#deliveryCount = (this.#deliveryCount + 1) >>> 0
    const id = output.transfer(handle, this.#isPresettled, parts)
    if (this.#isPresettled) delivery.held.ack('patiently')
    else deliveries.add(id, this, delivery.held)
    if (this.#credit === 0) this.updateCredit()
  }

  onEnded(reason: 'browsed' | 'gone'): void {
    if (reason === 'gone')
      this.fail(new AmqpError('amqp:resource-deleted', 'the destination was deleted or has failed'))
  }

  protected async open(asked: Fields<'attach'>): Promise<Fields<'attach'>> {
    const { connection } = this.parts
    const given = fieldsIn('source', asked.source)
    const [wanted, source] = await this.#sourceOf(given, asked)
    if (isTopic(wanted.destination)) checkOptions(linkOptions, { ...asked, ...given }, connection.jms)
    if (wanted.named !== undefined && !wanted.named.isGlobal) await connection.claim()
    this.#isPresettled = asked.senderSettleMode === settledMode
    this.#messageBytesMax = asked.maxMessageSize || Number.POSITIVE_INFINITY
    this.defaultOutcome = outcomeOf(compositeIn(source.defaultOutcome))
    this.#subscription = await connection.jms.subscribe({ ...wanted, credit: 0 }, this)
    if (!this.#isPresettled && wanted.named === undefined && partsOf(wanted.destination).some(isTopic))
      this.#retained = new Retained(connection.client.budget, () => this.resume())
    this.#durable = wanted.named?.isDurable ? wanted.named : undefined
    return {
      source: composite('source', source),
      senderSettleMode: this.#isPresettled ? settledMode : 0,
      receiverSettleMode: asked.receiverSettleMode,
      offered: asked.desired?.includes('SHARED-SUBS') ? ['SHARED-SUBS'] : undefined,
    }
  }

  protected start(): void {
    if (!this.#startsLate) return void this.#subscription?.start()
    this.parts.connection.client.clock.after(limits.amqp10StreamStartMs, () => {
      this.#startsLate = false
      this.#subscription?.start()
      this.resume()
    })
  }

  protected async release(ending: Ending): Promise<void> {
    const { connection, output, deliveries, handle } = this.parts
    if (this.#subscription === undefined) return
    output.dropTransfersOf(handle)
    const closed = this.#subscription.close()
    // A client that detaches a link has settled the messages that its application has seen. JMS clients, which name a
    // default outcome, also do so before they close a connection.
    const maybeSeen = ending === 'failed' || (ending === 'abandoned' && this.defaultOutcome === undefined)
    deliveries.returnAllOf(this, maybeSeen ? 'release' : 'returnUnused')
    this.#retained?.close()
    await closed
    if (ending === 'closed' && this.#durable !== undefined) await connection.jms.unsubscribe(this.#durable)
  }

  async #sourceOf(given: Fields<'source'> | undefined, asked: Fields<'attach'>): Promise<[Wanted, Fields<'source'>]> {
    const { rabbit } = this.parts.connection
    if (rabbit === undefined)
      return given === undefined ? this.#findDurable(asked) : this.#read(given, asked.name ?? '')
    const terminus = await this.terminusOf(rabbit, given ?? {})
    const { filter, ...wanted } = rabbit.sourceOf(terminus, given?.filter)
    this.#startsLate = filter !== null
    const more = { priority: numberIn(entriesIn(asked.properties).get('rabbitmq:priority')) }
    return [
      { ...wanted, more },
      { ...given, filter, address: terminus.text, distributionMode: undefined },
    ]
  }

  async #read(given: Fields<'source'>, linkName: string): Promise<[Wanted, Fields<'source'>]> {
    const destination = await this.destinationOf(given)
    if (destination === undefined) throw new AmqpError('amqp:invalid-field', 'the source has no address')
    const { filter, ...wanted } = wantedBy(given, destination, linkName)
    return [wanted, { ...given, filter, address: given.dynamic ? textOf(destination) : given.address }]
  }

  /** A client attaches without a source to resume or delete the durable subscription that the link's name refers to. */
  async #findDurable({ name: linkName = '', desired = [] }: Fields<'attach'>): Promise<[Wanted, Fields<'source'>]> {
    const { connection } = this.parts
    const [name, isGlobal] = [subscriptionNameOf(linkName), desired.includes('global')]
    if (!isGlobal) await connection.claim()
    const found = await connection.jms.findDurable({ name, isGlobal })
    if (found === undefined) throw new AmqpError('amqp:not-found', `there is no durable subscription ${name}`)
    return [found, sourceOf(found)]
  }

  #endDrain(): void {
    this.#deliveryCount = (this.#deliveryCount + this.#credit) >>> 0
    this.#credit = 0
    this.#drain = undefined
    this.updateCredit()
    this.#sendFlow(true)
  }

  #sendFlow(drain: boolean): void {
    const { output, handle } = this.parts
    output.flow({ handle, deliveryCount: this.#deliveryCount, linkCredit: this.#credit, drain })
  }
}
