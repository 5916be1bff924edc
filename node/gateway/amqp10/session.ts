/** One session of a connection. It owns the links, and passes each frame to the link that the frame names. */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { jmsErrors } from '../jms/errors.ts'
import { type Composite, errorValueOf, type Fields, fieldsIn } from './composites.ts'
import { Deliveries } from './deliveries.ts'
import { AmqpError } from './errors.ts'
import { IncomingLink } from './incoming-link.ts'
import type { ConnectionState, Ending, Link, LinkParts } from './link.ts'
import { OutgoingLink } from './outgoing-link.ts'
import { managementAddress } from './rabbit/dialect.ts'
import { ReplyLink } from './rabbit/reply-link.ts'
import type { SessionOutput } from './session-output.ts'

/** Waits until the client's sends and settlements are stored, so that their confirmations precede a goodbye. */
export function confirmed({ client, jms }: ConnectionState): Promise<void> {
  const settled = jms.settled()
  return settled === undefined ? Promise.resolve() : waitAtMost(client.clock, limits.amqpCloseMs, settled)
}

export class Session {
  readonly #connection: ConnectionState
  readonly #output: SessionOutput
  readonly #deliveries: Deliveries
  /** By the client's handle. The peer uses the same number for its own end of the link. */
  readonly #links = new Map<number, Link>()

  constructor(connection: ConnectionState, output: SessionOutput) {
    this.#connection = connection
    this.#output = output
    this.#deliveries = new Deliveries(connection, output)
  }

  /** Returns a promise if the next frame must wait. Throws `AmqpError` if the connection must close. */
  onFrame({ name, fields }: Composite, payload: Buffer): Promise<void> | undefined {
    if (name === 'attach') return this.#attach(fields)
    if (name === 'detach') return this.#detach(fields)
    if (name === 'transfer') this.#onTransfer(fields, payload)
    else if (name === 'flow') this.#onFlow(fields)
    else if (name !== 'disposition') throw new AmqpError('amqp:illegal-state', `${name} is not expected now`)
    // The peer settles the client's own deliveries first, so the client has nothing to say about them.
    else if (fields.isReceiver) this.#deliveries.onDisposition(fields)
    return undefined
  }

  resume(): void {
    for (const link of this.#links.values())
      if (link instanceof OutgoingLink || link instanceof ReplyLink) link.resume()
  }

  /** Ends all links. Never rejects. With `detached`, the client has asked for this and gets an answer. */
  async end(ending: Exclude<Ending, 'closed'>, answer?: 'end'): Promise<void> {
    const links = [...this.#links.values()]
    this.#connection.linkCount -= links.length
    this.#links.clear()
    if (ending === 'failed') this.#output.end()
    const reporting = this.#connection.client.clock.tasks.reporting('end a link', jmsErrors)
    await Promise.all(links.map((link) => link.end(ending).catch(reporting)))
    if (answer !== undefined) this.#output.frame(answer, {})
    this.#output.end()
  }

  #attach(fields: Fields<'attach'>): Promise<void> {
    const connection = this.#connection
    const { handle, name, isReceiver } = fields
    if (handle === undefined || name === undefined || isReceiver === undefined)
      throw new AmqpError('amqp:invalid-field', 'attach needs a name, a handle and a role')
    if (this.#links.has(handle)) throw new AmqpError('amqp:session:handle-in-use', `the handle ${handle} is in use`)
    if (connection.linkCount >= limits.amqp10LinksMax)
      throw new AmqpError(
        'amqp:resource-limit-exceeded',
        `a connection can have at most ${limits.amqp10LinksMax} links`,
      )
    const parts = { connection, output: this.#output, deliveries: this.#deliveries, handle, manage: this.#manage }
    const isForReplies =
      connection.rabbit !== undefined && fieldsIn('source', fields.source)?.address === managementAddress
    const link = isReceiver ? new (isForReplies ? ReplyLink : OutgoingLink)(parts) : new IncomingLink(parts)
    this.#links.set(handle, link)
    connection.linkCount++
    return link.attach(fields)
  }

  readonly #manage: LinkParts['manage'] = (rabbit, name, request) => {
    const all = [...this.#links.values()].filter((link) => link instanceof ReplyLink).filter((link) => !link.isDetached)
    const link = all.find((each) => each.name === name) ?? all[0]
    if (link === undefined) throw new AmqpError('amqp:precondition-failed', 'the session has no link for the reply')
    link.answer(rabbit, request)
  }

  async #detach({ handle = -1, closed = false }: Fields<'detach'>): Promise<void> {
    const link = this.#linkOf(handle)
    if (link instanceof IncomingLink) await confirmed(this.#connection)
    if (this.#links.delete(handle)) this.#connection.linkCount--
    // The peer has detached first, so this frame is the client's answer.
    if (link.isDetached) return
    const error = await link.end(closed ? 'closed' : 'detached').then(() => undefined, errorValueOf)
    // RabbitMQ's clients expect other connections to see the effect of their outcomes once the link has ended.
    if (this.#connection.rabbit !== undefined) await confirmed(this.#connection)
    this.#output.frame('detach', { handle, closed, error })
  }

  #onTransfer(fields: Fields<'transfer'>, payload: Buffer): void {
    const link = this.#linkOf(fields.handle)
    if (!(link instanceof IncomingLink))
      throw new AmqpError('amqp:not-allowed', 'the client is the receiver of this link')
    this.#output.onTransferReceived()
    if (!link.isDetached) link.onTransfer(fields, payload)
  }

  #onFlow(fields: Fields<'flow'>): void {
    const output = this.#output
    const [hadRoom, wasWaiting] = [output.hasRoom, output.isWaiting]
    output.onFlow(fields)
    const link = fields.handle === undefined ? undefined : this.#linkOf(fields.handle)
    if (link === undefined && fields.echo) output.flow()
    if (link?.isDetached === false) link.onFlow(fields)
    if ((!hadRoom && output.hasRoom) || (wasWaiting && !output.isWaiting)) this.resume()
  }

  #linkOf(handle: number | undefined): Link {
    const link = this.#links.get(handle ?? -1)
    if (link === undefined) throw new AmqpError('amqp:session:unattached-handle', `no link has the handle ${handle}`)
    return link
  }
}
