/**
 * Sends large messages to one peer, namely forwarded appends and snapshot pieces. Each message is split into frames.
 * The messages are sent in order, and only as fast as the peer reads. Other messages bypass this queue, so that large
 * records do not delay elections.
 */

import { limits } from '../../../base/limits.ts'
import { WireError } from '../../../base/wire/error.ts'
import type { Link } from '../../../network/host/link.ts'
import { encodePiece, type Piece } from './message.ts'

export class Outbox {
  readonly #link: Link
  #waiting: Uint8Array[] = []
  #isSending = false

  constructor(link: Link) {
    this.#link = link
  }

  get isSending(): boolean {
    return this.#isSending
  }

  send(message: Uint8Array): void {
    this.#waiting.push(message)
    if (!this.#isSending) this.#sendAll().catch((error) => this.#link.close(`sending failed: ${error}`))
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    for (let message = this.#waiting.shift(); message !== undefined; message = this.#waiting.shift())
      for (let at = 0; at < message.length && this.#link.open; at += limits.chunkBytes) {
        const isLast = at + limits.chunkBytes >= message.length
        const piece = encodePiece({ type: 'piece', isLast, bytes: message.subarray(at, at + limits.chunkBytes) })
        if (!this.#link.send(piece)) await this.#link.writable()
      }
    this.#isSending = false
  }
}

/** Reassembles the messages that one sender has split into pieces. */
export class Assembly {
  #pieces: Uint8Array[] = []
  #bytes = 0

  /** Returns the message when its last piece has arrived. Throws `WireError` if the message is too large. */
  add({ bytes, isLast }: Piece): Uint8Array | undefined {
    this.#bytes += bytes.length
    if (this.#bytes > limits.logMessageBytesMax) throw new WireError('too many records in one message')
    this.#pieces.push(bytes)
    if (!isLast) return undefined
    const message = Buffer.concat(this.#pieces, this.#bytes)
    this.#pieces = []
    this.#bytes = 0
    return message
  }
}
