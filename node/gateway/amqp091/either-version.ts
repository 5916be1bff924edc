/**
 * Serves AMQP 0-9-1 and AMQP 1.0 on one port. The client's protocol header decides between them. The code for 1.0 is
 * loaded when the first such client connects.
 */

import type { ChannelInfo, ConsumerInfo } from '../../broker/connections.ts'
import type { Shortage } from '../../broker/pressure.ts'
import type { Conversation, ConversationStatus } from '../kit/connection.ts'
import type { ConversationParts } from '../kit/listener.ts'
import { Steps } from '../kit/steps.ts'
import { Connection } from './connection.ts'

/** The two headers of AMQP 1.0, without and with SASL. */
const newerHeaders = ['AMQP\0\x01\0\0', 'AMQP\x03\x01\0\0']
const headerBytes = 8

export class EitherVersion implements Required<Conversation> {
  readonly sendsBatches = false
  readonly #parts: ConversationParts
  #chosen: Conversation | undefined
  /** The beginning of a header that could still belong to either version. */
  #beginning: Buffer | undefined
  /** Holds the client's input while the code for 1.0 loads. */
  #loading: Steps | undefined

  constructor(parts: ConversationParts) {
    this.#parts = parts
  }

  onData(chunk: Buffer): void {
    if (this.#loading !== undefined) this.#loading.run(chunk.length, () => this.#chosen?.onData(chunk))
    else if (this.#chosen !== undefined) this.#chosen.onData(chunk)
    else this.#choose(this.#beginning === undefined ? chunk : Buffer.concat([this.#beginning, chunk]))
  }

  onRoom(): void {
    this.#chosen?.onRoom()
  }

  onBlocked(shortage: Shortage | undefined): void {
    this.#chosen?.onBlocked?.(shortage)
  }

  onExpired(): boolean {
    return this.#chosen?.onExpired?.() ?? false
  }

  onAlone(isAlone: boolean): void {
    this.#chosen?.onAlone?.(isAlone)
  }

  channels(): Iterable<ChannelInfo> {
    return this.#chosen?.channels?.() ?? []
  }

  consumers(): Iterable<ConsumerInfo> {
    return this.#chosen?.consumers?.() ?? []
  }

  onForced(reason: string): void {
    this.#chosen?.onForced(reason)
  }

  onClosed(): void {
    if (this.#loading === undefined) this.#chosen?.onClosed()
    else this.#loading.run(0, () => this.#chosen?.onClosed())
  }

  renew(now: number): void {
    this.#chosen?.renew(now)
  }

  describe(): ConversationStatus {
    return this.#chosen?.describe() ?? { protocol: 'AMQP', namespace: '/', channels: 0, client: {} }
  }

  #choose(bytes: Buffer): void {
    const { client } = this.#parts
    const header = bytes.toString('latin1', 0, headerBytes)
    this.#beginning = undefined
    if (!newerHeaders.some((each) => each.startsWith(header))) this.#chosen = new Connection(this.#parts)
    else if (header.length < headerBytes) {
      this.#beginning = bytes
      return
    } else {
      this.#loading = new Steps(client.budget, () => client.destroy())
      this.#loading.run(0, async () => {
        this.#chosen = new (await import('../amqp10/connection.ts')).Connection(this.#parts)
      })
    }
    this.onData(bytes)
  }
}
