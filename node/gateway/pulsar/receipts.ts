/** Responds to a producer's entries in the order of their arrival, as clients expect. */

import { Wakeup } from '../../base/async.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { Command } from './frames.ts'

export type Outcome = { readonly offset: number } | { readonly error: unknown }
type Respond = (command: Command<'send'>, outcome: Outcome) => void

/** An entry without a response. The entries form a linked list. */
export interface Sent {
  readonly command: Command<'send'>
  readonly bytes: number
  outcome: Outcome | undefined
  next: Sent | undefined
}

export class Receipts {
  readonly #client: Pick<ClientConnection, 'hold'>
  readonly #respond: Respond
  #first: Sent | undefined
  #last: Sent | undefined
  readonly #idle = new Wakeup()

  constructor(client: Pick<ClientConnection, 'hold'>, respond: Respond) {
    this.#client = client
    this.#respond = respond
  }

  /** `bytes` count towards the connection's budget until the response is sent. */
  add(command: Command<'send'>, bytes: number): Sent {
    const sent: Sent = { command, bytes, outcome: undefined, next: undefined }
    if (this.#last === undefined) this.#first = sent
    else this.#last.next = sent
    this.#last = sent
    this.#client.hold(bytes)
    return sent
  }

  settle(sent: Sent, outcome: Outcome): void {
    sent.outcome = outcome
    for (let first = this.#first; first?.outcome !== undefined; first = this.#first) {
      this.#first = first.next
      // A dead entry in the old generation would otherwise keep all later entries alive until a full collection.
      first.next = undefined
      if (this.#first === undefined) this.#last = undefined
      this.#respond(first.command, first.outcome)
      this.#client.hold(-first.bytes)
    }
    if (this.#first !== undefined) return
    this.#idle.wake()
  }

  /** Resolves when every entry has its response. */
  async idle(): Promise<void> {
    if (this.#first === undefined) return
    await this.#idle.next()
  }
}
