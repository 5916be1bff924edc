/** Checks G7: every record of a consumer group or queue is acknowledged or becomes a dead letter. */

import type { GroupPlan } from '../plan.ts'
import { type GroupDelivery, type GroupSession, groupOf, recordOf } from '../workload/group/history.ts'
import { type Coverage, tally } from './coverage.ts'
import { Exemptions } from './exemptions.ts'
import { GroupDeliveries } from './group-delivery.ts'
import { recordsOf } from './group-start.ts'
import { type Evidence, isHonest, type Judge, present, some, type Violation } from './judge.ts'
import { dedupOf } from './queue-delivery.ts'

export class GroupWork implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    return this.#groups().flatMap((group) => {
      const { loss } = new Exemptions(this.#evidence, group)
      const { due, whySkipped } = recordsOf(this.#evidence, group)
      return [
        ...new GroupDeliveries(this.#evidence, group).coverage(),
        tally('G7', 'records of groups are finished', due, (id) => loss ?? whySkipped(id)),
      ]
    })
  }

  verdict(): Violation[] {
    return this.#groups().flatMap((group) => [
      ...new GroupDeliveries(this.#evidence, group).violations(),
      ...this.#failed(group),
    ])
  }

  pending(): string[] {
    return this.#groups()
      .filter((group) => new Exemptions(this.#evidence, group).loss === undefined)
      .flatMap((group) => [...this.#unmanned(group), ...this.#undone(group), ...this.#lagging(group)])
  }

  #groups(): GroupPlan[] {
    return this.#evidence.plan.workload.groups ?? []
  }

  #sessions(group: GroupPlan): GroupSession[] {
    const { plan, history } = this.#evidence
    return history.groups.sessions.filter(({ group: of, peer }) => of === groupOf(group) && isHonest(plan, peer))
  }

  /** Finds consumers that failed for a reason that the manual does not give. */
  #failed(group: GroupPlan): Violation[] {
    const failed = this.#sessions(group).filter((session) => !this.#mayFail(group, session))
    return some(failed, ({ peer, failure }) => `${peer} could not take part in ${groupOf(group)}: ${failure}`).map(
      (text) => ({ promise: 'G7', at: 0, text, ids: [] }),
    )
  }

  /** A poll ends when it has no majority. A peer with a full disk cannot create anything. */
  #mayFail({ type, consumers }: GroupPlan, { peer, failure }: GroupSession): boolean {
    const { faults } = this.#evidence.history
    if (failure === 'GroupInUse') return type === 'exclusive'
    if (failure === 'NoMajority') return consumers.some((each) => each.peer === peer && each.receive !== undefined)
    if (failure === 'StorageFull') return faults.some(({ event }) => event.kind === 'fulldisk' && event.peer === peer)
    return failure === undefined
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
    for (const delivery of groups.deliveries) ids.set(recordOf(delivery), delivery.id)
    const done = new Set<number | undefined>()
    for (const delivery of groups.deliveries)
      if (delivery.session.group === name && maybeAcked(delivery)) done.add(delivery.id)
    for (const letter of groups.dead) if (letter.group === name) done.add(letter.id)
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
}

const lost = new Set(['settled', 'expired', 'taken'])

/**
 * Returns whether an acknowledgement may have taken effect. This includes calls that never completed and calls that
 * found no majority, because the peer sends these acknowledgements when the leader is back.
 */
function maybeAcked({ settled }: GroupDelivery): boolean {
  return settled?.how === 'ack' && !lost.has(settled.refused ?? '')
}
