/**
 * Tracks the terms that this member has started, but has not published because its heartbeats could not be written.
 * If the member simply released such a slot, the earlier holder would keep its lower term, and this member would ignore
 * that holder for ever. The member therefore lists the slot as handed over, until a heartbeat is written.
 */
import type { SlotTerm } from './leases.ts'

export class UnannouncedTerms {
  /** For each slot, the highest term that one of our heartbeats has listed. */
  readonly #listed: number[] = []
  /** For each slot whose term is not published, the number of the first heartbeat with that term. */
  readonly #since = new Map<number, number>()

  /** Notes the slots that heartbeat number `beat` lists. Returns the further slots that it must list. */
  onBeat(beat: number, listed: readonly (readonly [slot: number, term: number, ...unknown[]])[]): SlotTerm[] {
    for (const [slot, term] of listed) {
      if (term <= (this.#listed[slot] ?? 0)) continue
      this.#listed[slot] = term
      this.#since.set(slot, beat)
    }
    const missing = [...this.#since.keys()].filter((slot) => !listed.some(([other]) => other === slot))
    return missing.map((slot) => [slot, this.#listed[slot] as number])
  }

  onBeatWritten(beat: number): void {
    for (const [slot, since] of this.#since) if (since <= beat) this.#since.delete(slot)
  }
}
