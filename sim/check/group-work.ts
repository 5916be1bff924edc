/** Checks G7: every record of a consumer group or queue is acknowledged or becomes a dead letter. */

import { hits, noDisk, wiped } from '../history.ts'
import type { GroupPlan } from '../plan.ts'
import {
  controlTopicOf,
  type GroupDelivery,
  type GroupSession,
  groupOf,
  isAcked,
  recordOf,
} from '../workload/group/history.ts'
import { type Coverage, tally } from './coverage.ts'
import { wasDeleted } from './deletions.ts'
import { GroupDeliveries } from './group-delivery.ts'
import { recordsOf } from './group-start.ts'
import { hasStoppedItself, isStopped } from './group-voters.ts'
import { type Evidence, isHonest, type Judge, present, some, type Violation } from './judge.ts'
import { dedupOf } from './queue-delivery.ts'
import { takeovers } from './takeover.ts'

export class GroupWork implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    return this.#groups().flatMap((group) => {
      const stopped = this.#isStopped(group) ? 'half of the voters lost their disks' : undefined
      const { due, whySkipped } = recordsOf(this.#evidence, group)
      return [
        new GroupDeliveries(this.#evidence, group).coverage(),
        tally('G7', 'records of groups are finished', due, (id) => stopped ?? whySkipped(id)),
      ]
    })
  }

  verdict(): Violation[] {
    return this.#groups().flatMap((group) => [
      ...new GroupDeliveries(this.#evidence, group).violations(),
      ...takeovers(this.#evidence, group),
      ...this.#failed(group),
      ...this.#selfStopped(group),
    ])
  }

  pending(): string[] {
    return this.#groups().flatMap((group) => [
      ...this.#unmanned(group),
      ...this.#untold(group),
      ...(this.#isStopped(group) ? [] : [...this.#undone(group), ...this.#lagging(group)]),
    ])
  }

  #groups(): GroupPlan[] {
    return this.#evidence.plan.workload.groups ?? []
  }

  #sessions(group: GroupPlan): GroupSession[] {
    const { plan, history } = this.#evidence
    return history.groups.sessions.filter(({ group: of, peer }) => of === groupOf(group) && isHonest(plan, peer))
  }

  /**
   * Finds consumers that failed. Only two failures are allowed: an exclusive group rejects a second member, and a peer
   * with a full disk cannot join a group that is new to it.
   */
  #failed(group: GroupPlan): Violation[] {
    const sessions = this.#sessions(group)
    const failed = sessions.filter((session) => {
      if (session.failure === 'GroupInUse') return group.type !== 'exclusive'
      return session.failure !== undefined && !(session.failure === 'StorageFull' && this.#isNew(group, session))
    })
    return some(failed, ({ peer, failure }) => `${peer} could not take part in ${groupOf(group)}: ${failure}`).map(
      (text) => ({ promise: 'G7', at: 0, text, ids: [] }),
    )
  }

  /** Returns whether the group is new to this peer: the peer was never a member, or the group was deleted since. */
  #isNew(group: GroupPlan, { peer, number, openedAt }: GroupSession): boolean {
    const before = this.#sessions(group).findLast(
      (session) => session.peer === peer && session.number < number && this.#tookPart(session),
    )
    const part = { topic: group.topic, group: group.name }
    return before === undefined || wasDeleted(this.#evidence.history, part, before.openedAt, openedAt)
  }

  /** Returns whether the session ever held a slot. A session may be drained before it has finished joining. */
  #tookPart({ peer, group, openedAt, endedAt = Number.POSITIVE_INFINITY, failure }: GroupSession): boolean {
    const { reported } = this.#evidence.history.groups
    const isOfSession = (note: (typeof reported)[number]) =>
      note.peer === peer && note.group === group && note.at >= openedAt && note.at <= endedAt
    return failure === undefined && reported.some((note) => isOfSession(note) && note.event.type === 'slot-taken')
  }

  #isStopped(group: GroupPlan): boolean {
    return isStopped(this.#evidence, group, this.#losses()) || this.#selfStopped(group).length > 0
  }

  #selfStopped(group: GroupPlan): Violation[] {
    if (!hasStoppedItself(this.#evidence, group, this.#losses())) return []
    const text = `${groupOf(group)} changed its voters just after a disk was lost, and has no majority left`
    return [{ promise: 'quorum', at: 0, text, ids: [] }]
  }

  #losses(): { peer: string; at: number }[] {
    return this.#evidence.history.peerNotes.filter(({ what, text }) => isAnother(what, text))
  }

  #undone(group: GroupPlan): string[] {
    const { due, whySkipped } = recordsOf(this.#evidence, group)
    const done = this.#done(group)
    const isOver = this.#over(group, done)
    const left = due.filter((id) => !done.has(id) && !isOver(id) && whySkipped(id) === undefined)
    return some(
      left,
      (id) => `record ${id} of ${groupOf(group)} is neither done nor a dead letter: ${this.#last(group, id)}`,
    )
  }

  #done(group: GroupPlan): Set<number | undefined> {
    const { groups } = this.#evidence.history
    const name = groupOf(group)
    const ids = new Map<string, number | undefined>()
    for (const { deliveries, topic } of present(this.#evidence))
      if (topic === group.topic) for (const delivery of deliveries) ids.set(recordOf(delivery), delivery.id)
    const done = new Set<number | undefined>()
    for (const delivery of groups.deliveries)
      if (delivery.session.group === name && maybeAcked(delivery)) done.add(delivery.id)
    for (const letter of groups.dead) if (letter.group === name) done.add(ids.get(recordOf(letter)))
    // Count the `dead-letter` events too, because the dead letter itself may have been lost with a disk.
    for (const { group: of, event } of groups.reported)
      if (of === name && event.type === 'dead-letter') done.add(ids.get(event.id))
    return done
  }

  /**
   * Returns a test for queue messages that need not be delivered. Such a message may have expired, or is a duplicate of
   * a message that was acknowledged or may have expired.
   */
  #over(group: GroupPlan, done: ReadonlySet<number | undefined>): (id: number) => boolean {
    const { publications } = this.#evidence.history
    const sent = publications.filter(({ topic }) => topic === group.topic)
    const gone = sent.filter(({ id, attributes }) => done.has(id) || attributes?.expiresMs !== undefined)
    const ids = new Set(gone.map((publication) => dedupOf(group, publication)))
    return (id) => {
      const publication = publications[id]
      if (publication?.attributes === undefined) return false
      const dedupId = dedupOf(group, publication)
      return publication.attributes.expiresMs !== undefined || (dedupId !== undefined && ids.has(dedupId))
    }
  }

  #last(group: GroupPlan, id: number): string {
    const last = this.#evidence.history.groups.deliveries.findLast(
      (delivery) => delivery.id === id && delivery.session.group === groupOf(group),
    )
    if (last === undefined) return 'it was never handed out'
    const { session, at, attempt, settled } = last
    const since = settled === undefined ? 'and not settled' : `${settled.how} ${settled.refused ?? 'under way'}`
    return `last handed out to ${session.peer} at ${Math.round(at)} ms as attempt ${attempt}, ${since}`
  }

  #unmanned(group: GroupPlan): string[] {
    const sessions = this.#sessions(group)
    const stuck = sessions.filter(
      ({ drainAt, drainedAt, endedAt, number, peer }) =>
        drainAt !== undefined &&
        drainedAt === undefined &&
        this.#isLast(sessions, number, peer) &&
        !this.#diedSince(peer, drainAt) &&
        (endedAt === undefined || endedAt >= drainAt),
    )
    const open = new Set(sessions.filter(({ endedAt }) => endedAt === undefined).map(({ peer }) => peer))
    const wanted = group.consumers.map(({ peer }) => peer).filter((peer) => isHonest(this.#evidence.plan, peer))
    const out = wanted.filter((peer) => !open.has(peer))
    const missing = group.type === 'exclusive' ? (open.size > 0 ? [] : wanted) : out
    return [
      ...some(stuck, ({ peer, drainAt }) => `${peer} drains ${groupOf(group)} since ${Math.round(drainAt ?? 0)} ms`),
      ...some(missing, (peer) => `${peer} does not take part in ${groupOf(group)}`),
    ]
  }

  #isLast(sessions: readonly GroupSession[], number: number, peer: string): boolean {
    return !sessions.some((session) => session.peer === peer && session.number > number)
  }

  #diedSince(peer: string, at: number): boolean {
    const { peerNotes } = this.#evidence.history
    return peerNotes.some((note) => note.peer === peer && note.at >= at && note.what !== 'lost')
  }

  #lagging(group: GroupPlan): string[] {
    const open = this.#sessions(group).filter(({ endedAt }) => endedAt === undefined)
    const left = ({ status }: GroupSession) =>
      (status?.lag ?? 1) + Object.values(status?.counts ?? {}).reduce((sum, count) => sum + count, 0)
    return some(
      open.filter((session) => left(session) !== 0),
      ({ peer, status }) => {
        if (status === undefined) return `${peer} has not told how ${groupOf(group)} stands`
        const counts = status.counts === undefined ? '' : `: ${JSON.stringify(status.counts)}`
        return `${peer} says that ${status.lag} records of ${groupOf(group)} are not done${counts}`
      },
    )
  }

  #untold(group: GroupPlan): string[] {
    const { groups, peerNotes } = this.#evidence.history
    const name = groupOf(group)
    const part = { topic: group.topic, group: group.name }
    const reported = new Set<string>()
    for (const { status } of this.#sessions(group)) for (const id of status?.deliveredTwice ?? []) reported.add(id)
    for (const { event, group: of } of groups.reported)
      if (of === name && event.type === 'delivered-twice') reported.add(event.id)
    const acks = new Map<string, GroupDelivery>()
    const twice: GroupDelivery[] = []
    // A duplicate can be reported only while the control messages of both members exist.
    const mayHaveForgotten = ({ session, at }: GroupDelivery) =>
      peerNotes.some((note) => note.peer === session.peer && note.at >= at && hits(note, controlTopicOf(group)))
    for (const delivery of groups.deliveries) {
      if (
        delivery.session.group !== name ||
        !isAcked(delivery) ||
        !isHonest(this.#evidence.plan, delivery.session.peer)
      )
        continue
      const other = acks.get(recordOf(delivery))
      if (other !== undefined && wasDeleted(this.#evidence.history, part, other.at, delivery.at)) continue
      if (other === undefined || isRedeliveryOf(other, delivery)) acks.set(recordOf(delivery), delivery)
      else if (
        other.session.peer !== delivery.session.peer &&
        !reported.has(recordOf(delivery)) &&
        ![other, delivery].some(mayHaveForgotten)
      )
        twice.push(delivery)
    }
    return some(
      twice,
      (delivery) =>
        `nobody tells that ${recordOf(delivery)} of ${name} was done twice, by ${delivery.session.peer} at last`,
    )
  }
}

/** Returns whether the peer has a new id after this event, because it lost its whole disk or has no disk. */
function isAnother(what: string, text: string): boolean {
  return what === 'lost' && (text === noDisk || text === wiped)
}

/** A receipt outlasts its visibility timeout, so a late acknowledgement can cross the ordinary redelivery. */
function isRedeliveryOf({ settled, until, attempt }: GroupDelivery, next: GroupDelivery): boolean {
  if (settled === undefined || settled.at <= until) return false
  return next.attempt > attempt && next.at >= until && next.at <= (settled.endedAt ?? next.at)
}

const lost = new Set(['settled', 'expired', 'taken'])

/**
 * Returns whether an acknowledgement may have taken effect. This includes calls that never completed and calls that
 * failed on a full disk, because the member may still report these acknowledgements later.
 */
function maybeAcked({ settled }: GroupDelivery): boolean {
  return settled?.how === 'ack' && !lost.has(settled.refused ?? '')
}
