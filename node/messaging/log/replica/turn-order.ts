/**
 * Orders the connections of each producer or member on one leader, so that a request which its client has abandoned
 * never overtakes a later request. This file does no IO. See docs/internals/logs.md, "Abandoned requests".
 */
import { limits } from '../../../base/limits.ts'
import { keptShare } from '../../../base/wire/maps.ts'

/** A connection's place in the order. A ticket is valid only in the term in which the leader issued it. */
export interface Ticket {
  readonly term: number
  readonly count: number
}

interface Holder {
  /** Undefined after the ticket was revoked. */
  readonly ticket: Ticket | undefined
  /** The number of tickets that had been issued when the holder's last request was answered. */
  readonly issued: number
}

export class TurnOrder {
  /** The connection that was answered last, by subject: a producer, a member, or the like. */
  readonly #holders = new Map<string, Holder>()
  #issued = 0
  /** A forgotten holder may have been answered after the tickets up to this count were issued. */
  #forgotten = 0

  issue(term: number): Ticket {
    return { term, count: ++this.#issued }
  }

  /**
   * Returns whether the leader may answer the request. A connection takes over a subject only with a ticket that
   * is newer than the last answer to another connection. A refused ticket therefore never becomes valid again.
   */
  enter(term: number, ticket: Ticket, subjects: readonly string[]): boolean {
    if (ticket.term !== term) return false
    for (const subject of subjects) {
      const { ticket: held, issued = this.#forgotten } = this.#holders.get(subject) ?? {}
      if (ticket.count !== held?.count && ticket.count <= issued) return false
    }
    for (const subject of subjects) this.#holders.set(subject, { ticket, issued: this.#issued })
    if (this.#holders.size > limits.logTurnsMax) this.#forgetOldest()
    return true
  }

  /** Call this when a request has failed without a turn, so that the requests behind it cannot pass. */
  revoke(subject: string): void {
    this.#holders.set(subject, { ticket: undefined, issued: this.#issued })
    if (this.#holders.size > limits.logTurnsMax) this.#forgetOldest()
  }

  #forgetOldest(): void {
    for (const [subject, { issued }] of this.#holders) {
      if (this.#holders.size <= keptShare * limits.logTurnsMax) return
      this.#holders.delete(subject)
      this.#forgotten = Math.max(this.#forgotten, issued)
    }
  }
}
