/**
 * Tracks the terms that this member knows, but that other members may never learn. Another member would keep such a
 * slot under a lower term, and this member would ignore that holder for ever. The member therefore lists the slot as
 * handed over, until a heartbeat is written. There are two causes:
 *
 * - This member started the term, but could not write its heartbeats.
 * - The heartbeats with the term never reach the other members, for example because they follow disk damage.
 */
import type { SlotTerm } from './leases.ts'

export class UnannouncedTerms {
  readonly #leaseMs: number
  /** For each slot, the highest term that our heartbeats have listed or must list. */
  readonly #listed: number[] = []
  /** For each slot whose term is not published, the number of the first heartbeat with that term. */
  readonly #since = new Map<number, number>()
  /** For each slot, since when another member has held the slot although we know the higher `term`. */
  readonly #missed = new Map<number, { term: number; at: number }>()

  constructor(leaseMs: number) {
    this.#leaseMs = leaseMs
  }

  /** Notes the slots that heartbeat number `beat` lists. Returns the further slots that it must list. */
  onBeat(beat: number, listed: readonly (readonly [slot: number, term: number, ...unknown[]])[]): SlotTerm[] {
    for (const [slot, term] of listed) if (term > (this.#listed[slot] ?? 0)) this.#announce(slot, term, beat)
    const missing = [...this.#since.keys()].filter((slot) => !listed.some(([other]) => other === slot))
    return missing.map((slot) => [slot, this.#listed[slot] as number])
  }

  /**
   * Notes that another member holds the slot under a term below `term`. That member usually reads the higher term soon,
   * so the term is announced only after one lease.
   */
  onMissed([slot, term]: SlotTerm, now: number, nextBeat: number): void {
    const missed = this.#missed.get(slot)
    if (missed?.term !== term) this.#missed.set(slot, { term, at: now })
    else if (now - missed.at >= this.#leaseMs) {
      this.#missed.delete(slot)
      this.#announce(slot, term, nextBeat)
    }
  }

  onBeatWritten(beat: number): void {
    for (const [slot, since] of this.#since) if (since <= beat) this.#since.delete(slot)
  }

  #announce(slot: number, term: number, beat: number): void {
    this.#listed[slot] = term
    this.#since.set(slot, beat)
  }
}
