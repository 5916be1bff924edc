/** Checks each delivery to a member of a consumer group against G7. */

import { limits } from '../../node/index.ts'
import type { GroupPlan } from '../plan.ts'
import { type GroupDelivery, groupOf, isAcked, recordOf } from '../workload/group/history.ts'
import { type Coverage, tally } from './coverage.ts'
import { deadTooEarly } from './dead-letter.ts'
import { Exemptions } from './exemptions.ts'
import { type Evidence, isHonest, some, type Violation } from './judge.ts'
import { type Finding, findingsInQueue } from './queue-delivery.ts'
import { pausesOf } from './trouble.ts'

/** The tolerances for clock drift and for rounding to milliseconds. */
const driftShare = 0.01
const roundMs = 2

export class GroupDeliveries {
  readonly #evidence: Evidence
  readonly #group: GroupPlan
  readonly #exemptions: Exemptions
  readonly #deliveries: GroupDelivery[]

  constructor(evidence: Evidence, group: GroupPlan) {
    const { plan, history } = evidence
    this.#evidence = evidence
    this.#group = group
    this.#exemptions = new Exemptions(evidence, group)
    this.#deliveries = history.groups.deliveries.filter(
      ({ session }) => session.group === groupOf(group) && isHonest(plan, session.peer),
    )
  }

  violations(): Violation[] {
    const byUnit = [...Map.groupBy(this.#deliveries, ({ unit }) => unit).values()]
    const byRecord = [...Map.groupBy(this.#deliveries, recordOf).values()]
    const findings = [
      this.#corrupted(),
      byUnit.flatMap((deliveries) => this.#concurrent(deliveries)),
      byUnit.flatMap((deliveries) => this.#tokensBack(deliveries)),
      byUnit.flatMap((deliveries) => this.#outOfOrder(deliveries)),
      byRecord.flatMap((deliveries) => this.#miscounted(deliveries)),
      byRecord.flatMap((deliveries) => this.#afterAck(deliveries)),
      this.#settledWithoutLease(),
      this.#settledLate(),
      this.#termsBack(),
      deadTooEarly(this.#evidence, this.#group),
      this.#isQueue ? findingsInQueue(this.#evidence, this.#group, this.#deliveries, this.#exemptions) : [],
    ]
    return findings.flatMap(violationsOf)
  }

  coverage(): Coverage {
    const check = `deliveries are exclusive and in order, ${this.#group.quorum ? 'with a quorum' : 'while connected'}`
    return tally('G7', check, this.#deliveries, ({ at, settled }) => this.#exemptions.between(at, settled?.at ?? at))
  }

  get #isQueue(): boolean {
    return this.#group.visibilityMs !== undefined
  }

  #corrupted(): Finding[] {
    const wrong = this.#deliveries.filter((delivery) => delivery.wrong !== undefined)
    return wrong.map((delivery) => ({ at: delivery.at, text: `${nameOf(delivery)}: ${delivery.wrong}` }))
  }

  #concurrent(deliveries: readonly GroupDelivery[]): Finding[] {
    const wrong: Finding[] = []
    const open = new Set<GroupDelivery>()
    for (const next of deliveries) {
      for (const one of open) {
        if (this.#releasedAt(one) <= next.at) open.delete(one)
        else if (!this.#mayOverlap(one, next))
          wrong.push({ at: next.at, text: `${nameOf(next)} while ${nameOf(one)} and had it still` })
      }
      open.add(next)
    }
    return wrong
  }

  #mayOverlap(one: GroupDelivery, next: GroupDelivery): boolean {
    // `failover` and `exclusive` groups guarantee one active peer, and that peer may hold several records at once.
    const samePeer = one.session.peer === next.session.peer
    if (samePeer && one.unit === 'all' && recordOf(one) !== recordOf(next)) return true
    return this.#exemptions.between(one.at, next.at) !== undefined
  }

  /**
   * Returns when the consumer stopped holding the record: the record was settled, the delivery timed out, the member
   * lost its lease, or the process died.
   */
  #releasedAt({ at, until, settled, session, token }: GroupDelivery): number {
    const { peerNotes, groups } = this.#evidence.history
    // In a quorum group, a member loses its lease when the other members pause. An event with `to` is a voluntary
    // handover of the slot, and does not count as a loss.
    const lost = groups.reported.find(
      (reported) =>
        this.#group.quorum &&
        reported.at >= at &&
        reported.peer === session.peer &&
        reported.group === session.group &&
        reported.event.type === 'slot-lost' &&
        reported.event.to === undefined &&
        reported.event.term === token,
    )
    const died = peerNotes.find(
      (note) => note.peer === session.peer && note.at >= at && (note.what === 'killed' || note.what === 'power'),
    )
    const { leaseMs } = this.#group
    // The shortest time that the lease can have left when a pause starts. The last heartbeat may be one interval old,
    // and a member gives up its lease slightly early as a safety margin.
    const leftMs = leaseMs - (1 + limits.groupGuardBeats) * Math.min(limits.groupBeatMs, leaseMs / 5)
    const asleep = pausesOf(this.#evidence.history, session.peer).find(
      ({ at: from, endedAt = Number.POSITIVE_INFINITY }) => endedAt > at && endedAt - from > leftMs,
    )
    const late = until - driftShare * (until - at) - roundMs
    return Math.min(
      late,
      asleep === undefined ? late : asleep.at + leftMs,
      settled?.at ?? Number.POSITIVE_INFINITY,
      lost?.at ?? Number.POSITIVE_INFINITY,
      died?.at ?? Number.POSITIVE_INFINITY,
    )
  }

  /**
   * Finds fencing tokens that decrease, or that two peers share. In a queue, peers may share a token, because members
   * lend records to each other.
   */
  #tokensBack(deliveries: readonly GroupDelivery[]): Finding[] {
    let highest = deliveries[0]
    return deliveries.flatMap((next) => {
      const before = highest as GroupDelivery
      if (next.token > before.token) highest = next
      const shared = !this.#isQueue && next.token === before.token && next.session.peer !== before.session.peer
      if (next.token >= before.token && !shared) return []
      if (this.#exemptions.forgotten(before.session.peer, before.at, next.at) !== undefined) return []
      return [
        {
          at: next.at,
          text: `${nameOf(next)} with token ${next.token} after ${before.token} at ${before.session.peer}`,
        },
      ]
    })
  }

  #outOfOrder(deliveries: readonly GroupDelivery[]): Finding[] {
    const { type } = this.#group
    if (type === 'shared') return []
    const last = new Map<string, GroupDelivery>()
    const seen = new Set<number>()
    return deliveries.flatMap((next) => {
      const before = last.get(next.feed)
      const isAgain = seen.has(next.index)
      seen.add(next.index)
      if (before !== undefined && next.index <= before.index) {
        if (isAgain || this.#exemptions.between(before.at, next.at) !== undefined) return []
        return [{ at: next.at, text: `${nameOf(next)} after ${nameOf(before)}` }]
      }
      last.set(next.feed, next)
      return []
    })
  }

  #miscounted(deliveries: readonly GroupDelivery[]): Finding[] {
    const { maxReceives } = this.#group
    let before: GroupDelivery | undefined
    return deliveries.flatMap((next) => {
      const last = before
      if (last === undefined || next.attempt > last.attempt) before = next
      const wrong: Finding[] = []
      if (next.attempt > maxReceives)
        wrong.push({ at: next.at, text: `${nameOf(next)} for the ${next.attempt}th time, ${maxReceives} at most` })
      const uncounted = last !== undefined && next.attempt <= last.attempt
      if (uncounted && this.#exemptions.forgotten(last.session.peer, last.at, next.at) === undefined)
        wrong.push({ at: next.at, text: `${nameOf(next)} as attempt ${next.attempt} after ${last.attempt} before` })
      return wrong
    })
  }

  #afterAck(deliveries: readonly GroupDelivery[]): Finding[] {
    const done = deliveries.find(isAcked)
    if (done?.settled === undefined) return []
    const { at: askedAt, endedAt = 0 } = done.settled
    const { peer } = done.session
    // An acknowledgement after the visibility timeout may still be in transit when the record is redelivered.
    const heardAt = endedAt + (this.#isLateInQueue(done) ? this.#group.leaseMs : 0)
    const again = deliveries
      .filter(({ at }) => at > heardAt)
      .map((next) => ({ at: next.at, text: `${nameOf(next)} again, which ${peer} had acknowledged at ${ms(endedAt)}` }))
    const deadLetters = this.#evidence.history.groups.reported.flatMap(({ peer: by, group, event, at }) => {
      if (event.type !== 'dead-letter' || group !== groupOf(this.#group) || event.id !== recordOf(done)) return []
      return at > endedAt
        ? [{ at, text: `${by} made a dead letter of ${event.id}, which ${peer} had acknowledged` }]
        : []
    })
    return [...again, ...deadLetters].filter(({ at }) => this.#exemptions.forgotten(peer, askedAt, at) === undefined)
  }

  /**
   * Finds records that were settled successfully although another member already held the lease. The evidence is that
   * the application's store had rejected the delivery's fencing token as stale.
   */
  #settledWithoutLease(): Finding[] {
    return this.#deliveries.flatMap((delivery) => {
      const { effect, settled, at } = delivery
      if (effect?.what !== 'stale' || settled?.endedAt === undefined || settled.refused !== undefined) return []
      if (this.#isLateInQueue(delivery)) return []
      if (this.#exemptions.between(at, settled.endedAt) !== undefined) return []
      return [{ at: settled.at, text: `${nameOf(delivery)} and could still settle it, when another had a later token` }]
    })
  }

  #settledLate(): Finding[] {
    return this.#deliveries.flatMap((delivery) => {
      const { settled, until, at } = delivery
      const inTime = until + driftShare * (until - at) + roundMs
      if (settled?.endedAt === undefined || settled.refused !== undefined || settled.at <= inTime) return []
      if (this.#isLateInQueue(delivery) && !this.#isReceivedSince(delivery, settled.at)) return []
      if (this.#exemptions.between(at, settled.at) !== undefined) return []
      return [
        { at: settled.at, text: `${nameOf(delivery)} and could settle it at ${ms(settled.at)}, after ${ms(until)}` },
      ]
    })
  }

  /**
   * Returns whether a queue message was settled after its deadline. That is allowed until the message is redelivered.
   */
  #isLateInQueue({ settled, until }: GroupDelivery): boolean {
    return this.#isQueue && settled !== undefined && settled.at > until
  }

  /** Returns whether the record was redelivered so long before `at` that all members must know of the redelivery. */
  #isReceivedSince(delivery: GroupDelivery, at: number): boolean {
    return this.#deliveries.some(
      (next) =>
        recordOf(next) === recordOf(delivery) && next.attempt > delivery.attempt && next.at < at - this.#group.leaseMs,
    )
  }

  #termsBack(): Finding[] {
    const highest = new Map<number, { term: number; peer: string; at: number }>()
    return this.#evidence.history.groups.reported.flatMap(({ peer, group, at, event }) => {
      if (event.type !== 'slot-taken' || group !== groupOf(this.#group)) return []
      const { slot, term } = event
      const before = highest.get(slot)
      if (before === undefined || term > before.term) highest.set(slot, { term, peer, at })
      if (before === undefined || term > before.term) return []
      if (this.#exemptions.forgotten(before.peer, before.at, at) !== undefined) return []
      const text = `${peer} took slot ${slot} of ${group} under term ${term}, after ${before.peer} under ${before.term}`
      return [{ at, text }]
    })
  }
}

function violationsOf(wrong: readonly Finding[]): Violation[] {
  return some(wrong, ({ text }) => text).map((text, i) => ({ promise: 'G7', at: wrong[i]?.at ?? 0, text, ids: [] }))
}

function nameOf(delivery: GroupDelivery): string {
  const { session, id, at, unit } = delivery
  return `${session.peer} of ${session.group} was handed ${recordOf(delivery)} (publication ${id}, ${unit}) at ${ms(at)}`
}

function ms(at: number): string {
  return `${Math.round(at)} ms`
}
