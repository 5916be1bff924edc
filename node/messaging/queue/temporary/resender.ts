/**
 * Sends the deliveries and acknowledgements of temporary queues to other peers, and repeats a send that fails, as on a
 * full disk. Nothing else would repeat such a message, and its consumer would wait for ever.
 */
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import { sendErrors } from '../../../base/tasks.ts'
import type { PeerId } from '../../../base/types.ts'
import type { PeerMessage } from './message.ts'

export interface ResenderOptions {
  clock: Clock
  send(to: PeerId, message: PeerMessage): Promise<unknown>
  /** Whether a message to this peer is still of use. */
  isWanted(to: PeerId): boolean
}

interface Numbered {
  readonly number: number
  readonly message: PeerMessage
}

export class Resender {
  readonly #options: ResenderOptions
  /** For each peer, the messages that have failed, and the later messages that must not overtake them. */
  readonly #waiting = new Map<PeerId, Numbered[]>()
  #next = 0

  constructor(options: ResenderOptions) {
    this.#options = options
  }

  send(to: PeerId, message: PeerMessage): void {
    const numbered = { number: this.#next++, message }
    if (this.#waiting.has(to)) this.#postpone(to, numbered)
    else this.#attempt(to, numbered)
  }

  #attempt(to: PeerId, numbered: Numbered): void {
    this.#options.send(to, numbered.message).catch((error) => {
      this.#options.clock.tasks.report('send to a temporary queue', error, sendErrors)
      this.#postpone(to, numbered)
    })
  }

  #postpone(to: PeerId, numbered: Numbered): void {
    const { clock, isWanted } = this.#options
    if (!isWanted(to)) return
    const waiting = this.#waiting.get(to) ?? []
    if (waiting.length === 0) clock.after(limits.groupRetryMs, () => this.#resend(to, waiting))
    if (waiting.length < limits.temporaryResentMax) waiting.push(numbered)
    this.#waiting.set(to, waiting)
  }

  #resend(to: PeerId, waiting: Numbered[]): void {
    this.#waiting.delete(to)
    if (!this.#options.isWanted(to)) return
    for (const numbered of waiting.sort((a, b) => a.number - b.number)) this.#attempt(to, numbered)
  }
}
