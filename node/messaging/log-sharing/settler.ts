/** Sends one consumer's acknowledgements and returns to the leader. */

import { limits } from '../../base/limits.ts'
import { type OffsetRange, OffsetSet } from '../log-progress/offset-set.ts'
import { Round, Rounds } from '../log-progress/rounds.ts'
import type { AcksInTransaction, Return, Settlements } from './calls.ts'

class GroupRound extends Round {
  readonly acks = new OffsetSet()
  readonly transaction: AcksInTransaction | undefined
  returns: Return[] = []
  returnedRanges = 0
  isConfirmed = false

  constructor(transaction: AcksInTransaction | undefined) {
    super()
    this.transaction = transaction
  }

  get isFull(): boolean {
    return this.acks.rangeCount + this.returnedRanges >= limits.logUnackedMax
  }
}

export class Settler extends Rounds<GroupRound> {
  /** Calls the leader, possibly several times, and reads the settlements anew each time. */
  readonly #send: (settlements: () => Settlements) => Promise<void>

  constructor(send: (settlements: () => Settlements) => Promise<void>) {
    super()
    this.#send = send
  }

  /** The offsets whose settlement the leader has not confirmed. A new leader must not lend them to anybody else. */
  get unconfirmed(): OffsetRange[] {
    return this.rounds.filter(({ isConfirmed }) => !isConfirmed).flatMap(offsetsOf)
  }

  /**
   * Call this at once when the leader has confirmed the current round. The round ends only a moment later, and a
   * session that began in between would report records that nobody settles again.
   */
  onConfirmed(): void {
    const [round] = this.rounds
    if (round !== undefined) round.isConfirmed = true
  }

  ack(ranges: readonly OffsetRange[], transaction?: AcksInTransaction): Promise<void> {
    const round = this.#roundFor(transaction)
    for (const [from, to] of ranges) round.acks.add(from, to)
    return round.outcome.promise
  }

  giveBack(returned: Return): Promise<void> {
    const round = this.#roundFor(undefined)
    round.returns.push(returned)
    round.returnedRanges += returned.ranges.length
    return round.outcome.promise
  }

  dropReturns(): void {
    for (const round of this.rounds) round.returns = []
  }

  #roundFor(transaction: AcksInTransaction | undefined): GroupRound {
    const last = this.rounds.at(-1)
    const isSame =
      last?.transaction?.producer === transaction?.producer &&
      last?.transaction?.transaction === transaction?.transaction &&
      last?.transaction?.isCumulative === transaction?.isCumulative
    return last?.isOpen && isSame && !last.isFull ? last : this.begin(new GroupRound(transaction))
  }

  protected send(round: GroupRound): Promise<void> {
    return this.#send(() => ({
      acks: round.acks.ranges(),
      returns: this.#returnsOf(round),
      transaction: round.transaction,
    }))
  }

  /** Omits the records that were lent again and await a later round. A new leader would take them back twice. */
  #returnsOf({ returns }: GroupRound): Return[] {
    if (returns.length === 0 || this.rounds.length === 1) return returns
    const later = new OffsetSet(this.rounds.slice(1).flatMap(offsetsOf))
    return returns.map((each) => ({ ...each, ranges: each.ranges.flatMap((range) => later.gaps(...range)) }))
  }
}

function offsetsOf({ acks, returns }: GroupRound): OffsetRange[] {
  return [...acks.ranges(), ...returns.flatMap(({ ranges }) => ranges)]
}
