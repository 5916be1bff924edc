/** What the links of a connection share, and what every link does: attaching, failing and detaching. */

import { expecting } from '../../base/tasks.ts'
import { type Destination, type DestinationKind, destinationOf } from '../jms/destination.ts'
import { jmsErrors } from '../jms/errors.ts'
import type { JmsClient } from '../jms/types.ts'
import type { ClientConnection } from '../kit/connection.ts'
import { needsDialect } from '../kit/dialect.ts'
import { errorValueOf, type Fields } from './composites.ts'
import type { Deliveries } from './deliveries.ts'
import { AmqpError } from './errors.ts'
import type { RabbitDialect, Terminus } from './rabbit/dialect.ts'
import type { SessionOutput } from './session-output.ts'
import type { Transactions } from './transactions.ts'

export interface ConnectionState {
  readonly client: ClientConnection
  readonly jms: JmsClient
  /** Set in RabbitMQ's dialect. */
  readonly rabbit: RabbitDialect | undefined
  readonly transactions: Transactions
  /** False once the connection is ending. */
  readonly isOpen: boolean
  linkCount: number
  /** Reserves the container id as the JMS client id, unless the connection has done so already. */
  claim(): Promise<void>
  /** Closes the connection with an error. */
  fail(error: unknown): void
}

export interface LinkParts {
  readonly connection: ConnectionState
  readonly output: SessionOutput
  readonly deliveries: Deliveries
  readonly handle: number
  /** Passes a management request to the session's link for replies. Throws `AmqpError` if there is none. */
  manage(rabbit: RabbitDialect, linkName: string | undefined, request: Buffer): void
}

/**
 * Why a link ends. With `closed`, the client has also asked to delete the link's durable subscription. With
 * `abandoned`, the client has closed the connection without detaching the link.
 */
export type Ending = 'closed' | 'detached' | 'abandoned' | 'failed'

const capabilityKinds: Readonly<Record<string, DestinationKind>> = {
  queue: 'queue',
  topic: 'topic',
  'temporary-queue': 'temp-queue',
  'temporary-topic': 'temp-topic',
}

export abstract class Link {
  protected readonly parts: LinkParts
  /** True once the peer has sent its `detach`, or the session has ended. Frames for the link are then ignored. */
  isDetached = false
  /** The temporary destination that this link has created, and that ends with the link. */
  #dynamic: Destination | undefined
  #terminus: Terminus | undefined

  constructor(parts: LinkParts) {
    this.parts = parts
  }

  /** Answers the client's `attach`. A refusal is an `attach` without a terminus, followed by a `detach`. */
  async attach(asked: Fields<'attach'>): Promise<void> {
    const { output, handle } = this.parts
    const { name, isReceiver, senderSettleMode, source, target } = asked
    const common = { name, handle, isReceiver: !isReceiver, senderSettleMode, source, target }
    const count = isReceiver ? { initialDeliveryCount: 0 } : {}
    try {
      output.frame('attach', { ...common, ...count, ...(await this.open(asked)) })
      this.start()
    } catch (error) {
      output.frame('attach', { ...common, ...count, [isReceiver ? 'source' : 'target']: undefined })
      this.fail(error)
    }
  }

  /** Closes the link with an error. */
  fail(error: unknown): void {
    if (this.isDetached) return
    const { output, handle } = this.parts
    this.end('failed').catch(this.parts.connection.client.clock.tasks.reporting('end a link', jmsErrors))
    output.frame('detach', { handle, closed: true, error: errorValueOf(error) })
  }

  /** Rejects if a durable subscription cannot be deleted. */
  async end(ending: Ending): Promise<void> {
    if (this.isDetached) return
    this.isDetached = true
    await this.release(ending)
    await this.#terminus?.dynamic?.delete().catch(expecting(...jmsErrors))
    // If the destination still has a consumer, it lasts until the connection closes.
    if (this.#dynamic !== undefined)
      await this.parts.connection.jms.delete(this.#dynamic).catch(expecting(...jmsErrors))
  }

  abstract onFlow(flow: Fields<'flow'>): void

  /** Returns the fields of the answer that differ from the client's `attach`. */
  protected abstract open(asked: Fields<'attach'>): Promise<Fields<'attach'>>
  protected abstract start(): void
  protected abstract release(ending: Ending): Promise<void> | void

  protected async terminusOf(rabbit: RabbitDialect, fields: Fields<'target'>): Promise<Terminus> {
    this.#terminus = await rabbit.open(fields)
    return this.#terminus
  }

  /** Reports an address of RabbitMQ on a listener without that dialect. Throws `AmqpError` with `--strict`. */
  protected checkAddress(address = ''): void {
    const form = /^\/(?:management$|(?:queues?|exchanges?|topic|amq\/queue)\/)/.exec(address)?.[0]
    if (form !== undefined && !this.parts.connection.jms.unmet.tolerate('AMQP 1.0', `address ${form}`, needsDialect))
      throw new AmqpError('amqp:not-found', `${form} is one of RabbitMQ's addresses. ${needsDialect}`)
  }

  /** Returns the destination of a source or target, and creates it if the terminus is dynamic. */
  protected async destinationOf(terminus: Fields<'target'>): Promise<Destination | undefined> {
    const { address, dynamic, capabilities = [] } = terminus
    const name = capabilities.find((each) => Object.hasOwn(capabilityKinds, each))
    const kind = name === undefined ? undefined : capabilityKinds[name]
    this.checkAddress(address)
    if (!dynamic) return address ? destinationOf(address, kind) : undefined
    this.#dynamic = await this.parts.connection.jms.createTemporary(
      kind?.endsWith('topic') ? 'temp-topic' : 'temp-queue',
    )
    return this.#dynamic
  }
}
