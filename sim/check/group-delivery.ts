/** Checks each delivery to a consumer of a group or queue against G7. */

import { never } from '../disks/history.ts'
import type { GroupPlan } from '../plan.ts'
import { type GroupDelivery, groupOf, isAcked, isQueue, queueNameOf, recordOf } from '../workload/group/history.ts'
import { clockSpread } from './clocks.ts'
import { type Coverage, tally } from './coverage.ts'
import { deadTooEarly } from './dead-letter.ts'
import { deletionsOf } from './deletions.ts'
import { Disturbances } from './disturbances.ts'
import { Exemptions } from './exemptions.ts'
import { type Evidence, isHonest, some, type Violation } from './judge.ts'
import { type Finding, findingsInQueue } from './queue-delivery.ts'
import { lateTakeovers } from './takeover.ts'

/** The tolerances for clock drift and for rounding to milliseconds. */
const driftShare = 0.01
const roundMs = 2

export class GroupDeliveries {
  readonly #evidence: Evidence
  readonly #group: GroupPlan
  readonly #exemptions: Exemptions
  readonly #disturbances: Disturbances
  readonly #deliveries: GroupDelivery[]
  readonly #deletions: number

  constructor(evidence: Evidence, group: GroupPlan) {
    const { plan, history } = evidence
    this.#evidence = evidence
    this.#group = group
    this.#exemptions = new Exemptions(evidence, group)
    this.#disturbances = new Disturbances(evidence)
    this.#deliveries = history.groups.deliveries.filter(
      ({ session }) => session.group === groupOf(group) && isHonest(plan, session.peer),
    )
    this.#deletions = deletionsOf(history, { topic: group.topic, group: group.name }).length
  }

  violations(): Violation[] {
    // A group that is created after a deletion owes nothing to the deleted group.
    const lives = [...Map.groupBy(this.#deliveries, ({ log }) => (this.#deletions > 0 ? log : undefined)).values()]
    const byUnit = lives.flatMap((life) => [...Map.groupBy(life, ({ unit }) => unit).values()])
    const byRecord = lives.flatMap((life) => [...Map.groupBy(life, recordOf).values()])
    const findings = [
      this.#corrupted(),
      this.#twins(),
      byUnit.flatMap((deliveries) => this.#concurrent(deliveries)),
      byUnit.flatMap((deliveries) => this.#tokensBack(deliveries)),
      byUnit.flatMap((deliveries) => this.#outOfOrder(deliveries)),
      byRecord.flatMap((deliveries) => this.#miscounted(deliveries)),
      byRecord.flatMap((deliveries) => this.#afterAck(deliveries)),
      byRecord.flatMap((deliveries) => this.#settledTooLate(deliveries)),
      deadTooEarly(this.#evidence, this.#group),
      lateTakeovers(this.#evidence, this.#group, this.#deliveries),
      isQueue(this.#group) ? findingsInQueue(this.#evidence, this.#group, this.#deliveries, this.#exemptions) : [],
    ]
    return findings.flatMap(violationsOf)
  }

  coverage(): Coverage[] {
    const all = this.#deliveries
    const endOf = ({ at, settled }: GroupDelivery) => settled?.at ?? at
    return [
      tally('G7', 'deliveries are counted, fenced and in order', all, (each) =>
        this.#exemptions.between(each.at, endOf(each)),
      ),
      tally('G7', 'consumers keep their records for the lease', all, (each) => this.#whyTaken(each, endOf(each))),
      tally(
        'G7',
        'only the latest delivery can be settled',
        all.filter(({ settled }) => settled !== undefined),
        (each) => this.#whyUntold(each),
      ),
    ]
  }

  #corrupted(): Finding[] {
    const wrong = this.#deliveries.filter((delivery) => delivery.wrong !== undefined)
    return wrong.map((delivery) => ({ at: delivery.at, text: `${nameOf(delivery)}: ${delivery.wrong}` }))
  }

  /** Finds a second log that no deletion explains, such as one that the other side of a partition has created. */
  #twins(): Finding[] {
    const firsts = [...Map.groupBy(this.#deliveries, ({ log }) => log).values()].map(
      ([first]) => first as GroupDelivery,
    )
    return firsts
      .slice(this.#deletions + 1)
      .filter(({ at }) => this.#exemptions.between(0, at) === undefined)
      .map((first) => ({ at: first.at, text: `${nameOf(first)} from a second log` }))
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
    return this.#whyTaken(one, next.at) !== undefined
  }

  /**
   * Returns a reason why the leader may have taken a record back from a living consumer by the time `to`. That consumer
   * is fenced then, which the other checks judge without this excuse.
   */
  #whyTaken({ session, at, until }: GroupDelivery, to: number): string | undefined {
    const { plan, history } = this.#evidence
    const reason = this.#exemptions.between(at, to) ?? this.#disturbances.silenceOf([session.peer], at, to)
    if (reason !== undefined) return reason
    const peers = plan.peers.map(({ name }) => name)
    if (to < until - clockSpread(this.#evidence, peers, to)) return undefined
    const isWithin = (time = never) => time >= at - roundMs && time <= to
    const hasJumped = history.faults.some((note) => 'skewMs' in note.event && [note.at, note.endedAt].some(isWithin))
    if (hasJumped) return "a member's clock jumped"
    return this.#mayHaveNewLeader(at, to) ? 'a new leader had another clock' : undefined
  }

  /** Returns when the record was settled, the delivery timed out, or the process died. */
  #releasedAt({ at, until, settled, session }: GroupDelivery): number {
    const died = this.#evidence.history.peerNotes.find(
      (note) => note.peer === session.peer && note.at >= at && (note.what === 'killed' || note.what === 'power'),
    )
    return Math.min(until - driftShare * (until - at) - roundMs, settled?.at ?? never, died?.at ?? never)
  }

  /** Finds fencing tokens that decrease, or that two peers share. */
  #tokensBack(deliveries: readonly GroupDelivery[]): Finding[] {
    let highest = deliveries[0]
    return deliveries.flatMap((next) => {
      const before = highest as GroupDelivery
      if (next.token > before.token) highest = next
      const isShared = next.token === before.token && next.session.peer !== before.session.peer
      if (next.token >= before.token && !isShared) return []
      if (this.#exemptions.between(before.at, next.at) !== undefined) return []
      const text = `${nameOf(next)} with token ${next.token} after ${before.token} at ${before.session.peer}`
      return [{ at: next.at, text }]
    })
  }

  #outOfOrder(deliveries: readonly GroupDelivery[]): Finding[] {
    const { type } = this.#group
    if (type === 'shared') return []
    const last = new Map<string, GroupDelivery>()
    const seen = new Set<string>()
    return deliveries.flatMap((next) => {
      const before = last.get(next.feed)
      // Only the active peer of a group can hold several records of a unit, which then return together.
      const isAgain = seen.has(recordOf(next)) && (next.unit === 'all' || next.index === before?.index)
      seen.add(recordOf(next))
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
      if (uncounted && this.#exemptions.between(last.at, next.at) === undefined)
        wrong.push({ at: next.at, text: `${nameOf(next)} as attempt ${next.attempt} after ${last.attempt} before` })
      return wrong
    })
  }

  #afterAck(deliveries: readonly GroupDelivery[]): Finding[] {
    const done = deliveries.find(isAcked)
    if (done?.settled === undefined) return []
    const { at: askedAt, endedAt = 0 } = done.settled
    const { peer } = done.session
    const again = deliveries
      .filter(({ at }) => at > endedAt)
      .map((next) => ({ at: next.at, text: `${nameOf(next)} again, which ${peer} had acknowledged at ${ms(endedAt)}` }))
    const deadLetters = this.#evidence.history.groups.reported.flatMap(({ peer: by, group, event, at }) => {
      if (event.type !== 'dead-letter' || group !== groupOf(this.#group) || event.id !== recordOf(done)) return []
      return at > endedAt
        ? [{ at, text: `${by} made a dead letter of ${event.id}, which ${peer} had acknowledged` }]
        : []
    })
    return [...again, ...deadLetters].filter(({ at }) => this.#exemptions.between(askedAt, at) === undefined)
  }

  /** Finds a delivery that was settled successfully although the record had been delivered again. */
  #settledTooLate(deliveries: readonly GroupDelivery[]): Finding[] {
    return deliveries.flatMap((delivery) => {
      const { settled, token } = delivery
      if (settled?.endedAt === undefined || settled.refused !== undefined) return []
      // A returned record is rightly delivered again while the answer to its return is on the way.
      const heir = deliveries.find((next) => next.token > token && (settled.how === 'ack' || next.at < settled.at))
      if (heir === undefined || heir.at > settled.endedAt || this.#whyUntold(delivery) !== undefined) return []
      const text = `${nameOf(delivery)} and could settle it at ${ms(settled.at)}, after ${nameOf(heir)}`
      return [{ at: settled.at, text }]
    })
  }

  /** The first copy of a repeated call may have had its effect, so a leader that cannot tell lets the call succeed. */
  #whyUntold({ at, settled }: GroupDelivery): string | undefined {
    const { at: askedAt = at, endedAt = askedAt, how } = settled ?? {}
    const reason = this.#exemptions.between(at, endedAt)
    if (reason !== undefined || this.#disturbances.isCalm(askedAt, endedAt)) return reason
    if (how === 'nack') return 'a fault may have repeated the nack'
    return this.#mayHaveNewLeader(at, endedAt) ? 'a fault may have repeated the ack at a new leader' : undefined
  }

  #mayHaveNewLeader(from: number, to: number): boolean {
    const { disks, groups, partitions } = this.#evidence.history
    const terms = groups
      .logsOf(queueNameOf(this.#group))
      .flatMap((log) => partitions.get(`$logs.${log}.0`)?.terms ?? [])
    return !disks.isWatched || terms.some(({ at }) => at >= from && at <= to)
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
