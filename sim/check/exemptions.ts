/**
 * Some guarantees of consumer groups hold only while the cluster is connected. This file finds the periods in which a
 * group is exempt from them. The exemptions are numbered as in docs/internals/simulator.md, "Exemptions for groups".
 * For a quorum group, only exemptions 1 to 4 and 7 apply.
 */

import { never } from '../disks/history.ts'
import { flagsOf } from '../fault/kinds.ts'
import { hits } from '../history.ts'
import type { GroupPlan } from '../plan.ts'
import { controlTopicOf, groupOf } from '../workload/group/history.ts'
import { deletionsOf } from './deletions.ts'
import { type Evidence, isHonest } from './judge.ts'
import { isPause, relayStopsOf } from './trouble.ts'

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
/** The time that a member needs to read a control message that its peer has stored. */
const readMs = 100
const unmet = 'the members had not met'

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
      .map(({ event, at, endedAt }) => ({ from: at, to: end(endedAt) + settleMs, why: `fault: ${event.kind}` }))
    // After a power cut, heartbeats that pass through the dead peer are lost until its friends notice the failure.
    for (const { what, peer, at } of peerNotes)
      if (what === 'power') this.#disturbed.push({ from: at, to: at + settleMs, why: 'fault: power', peer })
    for (const { from, to } of relayStopsOf(evidence))
      this.#disturbed.push({ from, to: to + settleMs, why: 'a relay stopped' })
    this.#always = [...this.#beforeMeeting(), ...this.#clockJumps(), ...this.#losses()]
    const part = { topic: group.topic, group: group.name }
    for (const { from, to } of deletionsOf(evidence.history, part))
      this.#always.push({ from, to: to + settleMs + group.leaseMs, why: 'the group was deleted' })
    const { peers } = evidence.plan
    if (peers.some(({ name }) => !isHonest(evidence.plan, name) && this.#holdsState(name)))
      this.#always.push({ from: 0, to: never, why: 'a dishonest peer held the state' })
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

  #isMember(peer: string): boolean {
    const { plan, history } = this.#evidence
    const hasWritten = plan.peers.some(({ name }) => history.groups.heardAt(this.#group, name, peer) < never)
    return hasWritten || this.#group.consumers.some((consumer) => consumer.peer === peer)
  }

  /** Without a quorum, the second copy of a control message can be on any peer that stores the control topic. */
  #holdsState(peer: string): boolean {
    const { plan, history } = this.#evidence
    if (this.#isMember(peer) || !history.disks.isWatched) return true
    return !this.#group.quorum && plan.peers.some(({ name }) => history.groups.heardAt(this.#group, peer, name) < never)
  }

  /** Exemption 2. A clock that is merely wrong does no harm, but a jump distorts the leases that are running. */
  #clockJumps(): Window[] {
    return this.#evidence.history.faults.flatMap(({ event, at, endedAt = never }) => {
      if (!('skewMs' in event) || !this.#isMember(event.peer)) return []
      return [at, endedAt].map((from) => ({ from, to: from + this.#group.leaseMs, why: "a member's clock jumped" }))
    })
  }

  /** Exemption 3. */
  #losses(): Window[] {
    const group = this.#group
    return this.#evidence.history.peerNotes
      .filter((note) => (hits(note, controlTopicOf(group)) || hits(note, group.topic)) && this.#holdsState(note.peer))
      .map(({ at }) => ({ from: at, to: at, why: 'a holder of the state lost data' }))
  }

  /** Exemption 1. Members may start apart only in a new cluster or near a fault, and only until they have met. */
  #beforeMeeting(): Window[] {
    const { history, plan } = this.#evidence
    const { leaseMs } = this.#group
    const possible = [{ from: 0, to: settleMs + leaseMs, why: unmet }, ...this.#begunApart()]
    if (!history.disks.isWatched) return possible
    const members = plan.peers.filter(({ role, ephemeral }) => role !== 'guest' && !ephemeral)
    const formedAt = Math.max(
      ...members.map(({ name }) => history.logNames.met.get(name)?.[members.length - 1] ?? never),
    )
    // Responders report no slots, so their start is bounded by the time when all peers knew of each other.
    const hasEvents = history.groups.sessions.some(({ group }) => group === groupOf(this.#group))
    return (hasEvents ? this.#separateStarts() : [{ from: 0, to: formedAt }])
      .flatMap(({ from, to }) =>
        possible.map((limit) => ({
          from: Math.max(from, limit.from),
          to: Math.min(to + leaseMs, limit.to),
          why: unmet,
        })),
      )
      .filter(({ from, to }) => from <= to)
  }

  /** Finds the members that took a slot before they had heard of an earlier holder, and when the two members met. */
  #separateStarts(): { from: number; to: number }[] {
    const { groups, peerNotes } = this.#evidence.history
    const group = this.#group
    const holders = new Set<string>()
    return groups.reported.flatMap(({ peer, at, event, group: of }) => {
      if (of !== groupOf(group) || event.type !== 'slot-taken') return []
      const lost = peerNotes.findLast(
        (note) => note.peer === peer && note.at <= at && hits(note, controlTopicOf(group)),
      )
      const heardAt = (other: string) => groups.heardAt(group, peer, other, lost?.at)
      return [...holders.add(peer)]
        .filter((other) => other !== peer && heardAt(other) > at - readMs)
        .map((other) => ({ from: at, to: Math.max(heardAt(other), groups.heardAt(group, other, peer, at)) }))
    })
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
        .map(({ to }) => ({ from: openedAt, to, why: unmet }))
    })
  }
}
