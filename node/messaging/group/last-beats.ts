/** Keeps the latest heartbeat of each member of a group, reduced to the fields that a group summary needs. */
import type { PeerId } from '../../base/types.ts'
import type { GroupMessage } from './journal/message.ts'

export type Beat = Extract<GroupMessage, { type: 'beat' }>

/** A heartbeat without its lists of slots. Those lists would take most of the memory of an idle group. */
export interface LastBeat {
  /** When the member created the heartbeat, by the member's clock. */
  readonly time: number
  readonly isLeaving: boolean
  /**
   * Set if the group is idle and the member may stop writing heartbeats after this one. The member then counts as live
   * for as long as its peer keeps running. The value is a random number that changes when that peer restarts.
   */
  readonly rests: number | undefined
  readonly serves: boolean
  /** The number of slots that the member held. */
  readonly slots: number
  readonly inFlight: number
  readonly delayed: number
}

export class LastBeats {
  readonly #known = new Map<PeerId, LastBeat>();

  [Symbol.iterator](): Iterator<[PeerId, LastBeat]> {
    return this.#known.entries()
  }

  /** Stores the heartbeat unless a newer one is known, because heartbeats may be read out of order. */
  onBeat(
    by: PeerId,
    { leaving, rests, serves = false, held, counts: [inFlight, delayed] = [0, 0] }: Beat,
    time: number,
  ): void {
    if (time < (this.#known.get(by)?.time ?? 0)) return
    this.#known.set(by, { time, isLeaving: leaving, rests, serves, slots: held.length, inFlight, delayed })
  }

  isServing(peer: PeerId): boolean {
    return this.#known.get(peer)?.serves === true
  }

  forget(isGone: (peer: PeerId) => boolean): void {
    for (const peer of this.#known.keys()) if (isGone(peer)) this.#known.delete(peer)
  }
}
