/** The part of a connection that exists once the client has logged in and sent `open`: its sessions and client id. */

import { waitAtMost } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { JmsClient } from '../jms/types.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { Fields } from './composites.ts'
import { AmqpError } from './errors.ts'
import type { Frame, FrameWriter } from './frames.ts'
import type { ConnectionState } from './link.ts'
import type { RabbitDialect } from './rabbit/dialect.ts'
import { confirmed, Session } from './session.ts'
import { SessionOutput } from './session-output.ts'
import { Transactions } from './transactions.ts'

export interface ContainerParts {
  readonly client: ClientConnection
  readonly jms: JmsClient
  readonly rabbit: RabbitDialect | undefined
  readonly writer: FrameWriter
  readonly containerId: string
  fail(error: unknown): void
}

export class Container implements ConnectionState {
  readonly #parts: ContainerParts
  readonly client: ClientConnection
  readonly jms: JmsClient
  readonly rabbit: RabbitDialect | undefined
  readonly transactions: Transactions
  /** By the client's channel. The peer uses the same number for its own end of the session. */
  readonly sessions = new Map<number, Session>()
  isOpen = true
  linkCount = 0
  #isClaimed = false

  constructor(parts: ContainerParts) {
    this.#parts = parts
    this.client = parts.client
    this.jms = parts.jms
    this.rabbit = parts.rabbit
    this.transactions = new Transactions(parts.jms, parts.fail)
  }

  async claim(): Promise<void> {
    if (!this.#isClaimed) await this.jms.claim(this.#parts.containerId)
    this.#isClaimed = true
  }

  fail(error: unknown): void {
    this.#parts.fail(error)
  }

  /** Returns a promise if the next frame must wait. Throws `AmqpError` if the connection must close. */
  onFrame({ channel, performative, payload }: Frame): Promise<void> | undefined {
    const session = this.sessions.get(channel)
    if (session === undefined && performative.name === 'begin') this.#begin(channel, performative.fields)
    else if (session === undefined) throw new AmqpError('amqp:illegal-state', `the channel ${channel} has no session`)
    else return performative.name === 'end' ? this.#end(channel, session) : session.onFrame(performative, payload)
    return undefined
  }

  resume(): void {
    this.jms.resume()
    for (const session of this.sessions.values()) session.resume()
  }

  /** Never rejects. */
  async close(ending: 'abandoned' | 'failed'): Promise<void> {
    this.isOpen = false
    if (ending === 'abandoned') await confirmed(this)
    const ended = Array.from(this.sessions.values(), (session) => session.end(ending))
    this.sessions.clear()
    await waitAtMost(this.client.clock, limits.amqpCloseMs, Promise.all([...ended, this.jms.close()]))
  }

  #begin(channel: number, fields: Fields<'begin'>): void {
    if (channel >= limits.amqp10SessionsMax)
      throw new AmqpError('amqp:connection:framing-error', `the highest channel is ${limits.amqp10SessionsMax - 1}`)
    const output = new SessionOutput(this.#parts.writer, this.client.budget, channel, fields)
    this.sessions.set(channel, new Session(this, output))
  }

  async #end(channel: number, session: Session): Promise<void> {
    await confirmed(this)
    this.sessions.delete(channel)
    await session.end('detached', 'end')
  }
}
