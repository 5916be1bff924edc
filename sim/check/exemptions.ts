/**
 * Some guarantees of consumer groups hold only while the cluster is connected. This file finds the periods in which a
 * group is exempt from them. The exemptions are numbered as in docs/architecture/simulator.md, "How the simulator
 * judges groups". For a quorum group, only exemptions 1 to 4 and 7 apply.
 */

import { flagsOf } from '../fault/kinds.ts'
import type { GroupPlan } from '../plan.ts'
import { deletionsOf } from './deletions.ts'
import { type Evidence, isHonest, isPause, relayStopsOf } from './judge.ts'

interface Window {
  from: number
  to: number
  why: string
  peer?: string
}

/**
 * The time that peers need to find each other after a start or a network partition. This is a guess, based on the 10 s
 * that a peer needs to detect a silent connection.
 */
const settleMs = 15_000
/** How long an acknowledgement waits to be replicated to a first connected peer. */
const tellMs = 1_000

export class Exemptions {
  readonly #evidence: Evidence
  readonly #group: GroupPlan
  /** The periods with link or disk faults (exemption 5). They do not apply to quorum groups. */
  readonly #disturbed: Window[]
  /** The periods that apply to all groups (exemptions 1 to 4, and 7). */
  readonly #always: Window[]
  readonly #stops: { peer: string; at: number }[]

  constructor(evidence: Evidence, group: GroupPlan) {
    this.#evidence = evidence
    this.#group = group
    const { faults, peerNotes } = evidence.history
    const end = (endedAt: number | undefined) => endedAt ?? Number.POSITIVE_INFINITY
    this.#disturbed = faults
      .filter(({ event }) => ['links', 'disk'].includes(flagsOf(event).disturbs))
      .map(({ event, at, endedAt }) => ({ from: at, to: end(endedAt) + settleMs, why: event.kind }))
    for (const { what, peer, at } of peerNotes)
      if (what === 'power') this.#disturbed.push({ from: at, to: at + settleMs, why: `${peer} lost power`, peer })
    for (const { from, to, peer } of relayStopsOf(evidence))
      this.#disturbed.push({ from, to: to + settleMs, why: `the relay ${peer} stopped` })
    const skews = faults.flatMap(({ event, at, endedAt }): Window[] => {
      if (!('skewMs' in event)) return []
      return [
        { from: at, to: end(endedAt) + Math.abs(event.skewMs) + group.leaseMs, why: `the clock of ${event.peer}` },
      ]
    })
    const losses = peerNotes
      .filter(({ what }) => what === 'lost')
      .map(({ at, peer, text }): Window => ({ from: at, to: at, why: `${peer} lost data: ${text}` }))
    this.#always = [{ from: 0, to: settleMs + group.leaseMs, why: 'peers find each other' }, ...skews, ...losses]
    this.#always.push(...this.#begunApart())
    const part = { topic: group.topic, group: group.name }
    for (const { from, to } of deletionsOf(evidence.history, part))
      this.#always.push({ from, to: to + settleMs + group.leaseMs, why: 'the group was deleted' })
    const { peers } = evidence.plan
    if (peers.some(({ name }) => !isHonest(evidence.plan, name)))
      this.#always.push({ from: 0, to: Number.POSITIVE_INFINITY, why: 'somebody is not honest' })
    this.#stops = [
      ...peerNotes.filter(({ what }) => what === 'killed' || what === 'power').map(({ peer, at }) => ({ peer, at })),
      ...faults.flatMap(({ event, at }) => (isPause(event) ? [{ peer: event.peer, at }] : [])),
    ]
  }

  /**
   * Returns a reason why a slot may have had two holders, or been forgotten, between `from` and `to`. Returns undefined
   * if there is no such reason. A power cut of the peer `except` does not count.
   */
  between(from: number, to: number, except?: string): string | undefined {
    const windows = this.#group.quorum ? this.#always : [...this.#always, ...this.#disturbed]
    const exemption = windows.find(
      (window) => window.from <= to && window.to >= from && (except === undefined || window.peer !== except),
    )
    return exemption?.why
  }

  /** Returns a reason why the group may have forgotten, by time `to`, what `peer` did at time `from` (exemption 6). */
  forgotten(peer: string, from: number, to: number): string | undefined {
    const known = this.between(from, to)
    if (known !== undefined || this.#group.quorum) return known
    const stopped = this.#stops.some((stop) => stop.peer === peer && stop.at >= from && stop.at <= to)
    const other = this.#stops.find((stop) => stop.peer !== peer && stop.at >= from - tellMs - settleMs && stop.at <= to)
    return stopped && other !== undefined ? `${peer} and ${other.peer} stopped` : undefined
  }

  isCalm(from: number, to: number, except?: string): boolean {
    const stopped = this.#stops.some(({ peer, at }) => peer !== except && at >= from && at <= to)
    const { faults } = this.#evidence.history
    const faulty = faults.some(
      ({ event, at, endedAt = Number.POSITIVE_INFINITY }) =>
        at <= to && endedAt + settleMs >= from && !('peer' in event && event.peer === except && !('skewMs' in event)),
    )
    return !stopped && !faulty && this.between(from, to, except) === undefined
  }

  /** Returns the periods in which a late joiner may have formed a separate group because of a fault (exemption 1). */
  #begunApart(): Window[] {
    const { peerNotes, groups } = this.#evidence.history
    return groups.sessions.flatMap(({ peer, openedAt, group, number }) => {
      if (group !== `${this.#group.topic}/${this.#group.name}`) return []
      const before = groups.sessions.findLast(
        (other) => other.peer === peer && other.group === group && other.number < number,
      )
      const lost = peerNotes.findLast((note) => note.peer === peer && note.what === 'lost' && note.at <= openedAt)
      if (before !== undefined && before.openedAt > (lost?.at ?? -1)) return []
      return this.#disturbed
        .filter(({ from, to }) => from <= openedAt + settleMs && to >= openedAt)
        .map(({ to }) => ({ from: openedAt, to, why: `${peer} began the group apart` }))
    })
  }
}
