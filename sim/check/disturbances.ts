/** Finds the periods in which a peer may have been taken for failed although it ran. */

import { never } from '../disks/history.ts'
import { flagsOf } from '../fault/kinds.ts'
import type { Recorded } from './judge.ts'
import { pausesOf, relayStopsOf } from './trouble.ts'

export interface Period {
  from: number
  to: number
  why: string
}

/**
 * The time that peers need to find each other after a start or a network partition. This is a guess, based on the 10 s
 * that a peer needs to detect a silent connection.
 */
export const settleMs = 15_000

export function reasonIn(periods: readonly Period[], from: number, to: number): string | undefined {
  return periods.find((period) => period.from <= to && period.to >= from)?.why
}

export class Disturbances {
  readonly #recorded: Recorded
  readonly #links: Period[]

  constructor(recorded: Recorded) {
    this.#recorded = recorded
    const faults = recorded.history.faults.filter(({ event }) => flagsOf(event).disturbs === 'links')
    this.#links = [
      ...faults.map(({ at, endedAt = never }) => ({ from: at, to: endedAt + settleMs, why: 'links were disturbed' })),
      ...relayStopsOf(recorded).map(({ from, to }) => ({ from, to: to + settleMs, why: 'a relay stopped' })),
    ]
  }

  /** Returns a reason why other peers may not have heard one of these peers at some time from `from` to `to`. */
  silenceOf(peers: readonly string[], from: number, to: number): string | undefined {
    const pauses = peers
      .flatMap((peer) => pausesOf(this.#recorded.history, peer))
      .map(({ at, endedAt = never }) => ({ from: at, to: endedAt + settleMs, why: 'the peer was paused' }))
    return reasonIn([...this.#links, ...pauses], from, to)
  }

  /** Whether no fault was felt from `from` to `to`, apart from the end of the process of `except`. */
  isCalm(from: number, to: number, except?: string): boolean {
    const { faults, peerNotes } = this.#recorded.history
    const hasStopped = peerNotes.some(
      ({ peer, at, what }) => (what === 'killed' || what === 'power') && peer !== except && at >= from && at <= to,
    )
    const isFaulty = faults.some(({ event, at, endedAt = never }) => {
      const isExcepted = (event.kind === 'kill' || event.kind === 'power') && event.peer === except
      return !isExcepted && at <= to && endedAt + settleMs >= from
    })
    return !hasStopped && !isFaulty && reasonIn(this.#links, from, to) === undefined
  }
}
