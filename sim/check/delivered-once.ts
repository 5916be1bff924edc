/** Checks G2: each subscription receives every confirmed record, and only unacknowledged records are redelivered. */

import type { FaultNote, Reading } from '../history.ts'
import { type Coverage, tally } from './coverage.ts'
import { wasDeleted } from './deletions.ts'
import {
  type Evidence,
  expected,
  givenUp,
  isHonest,
  isStored,
  type Judge,
  nameOf,
  present,
  some,
  type Violation,
} from './judge.ts'

interface Saved {
  peer: string
  /** A deletion can void an acknowledgement between its call and its end. */
  askedAt: number
  at: number
}

/** The time that peers need to find each other after a start or a network partition (a guess). */
const settleMs = 15_000

/** A reader may skip damaged records after `repairWaitMs`. The readers that verify the topic at the end may not. */
function maySkip({ fresh, peer, openedAt }: Reading, givenUpAt: Map<string, number[]>): boolean {
  return !fresh && (givenUpAt.get(peer) ?? []).some((at) => at > openedAt)
}

export class DeliveredOnce implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const { plan, history } = this.#evidence
    const gone = givenUp(this.#evidence)
    const open = history.readings.filter(({ endedAt, peer }) => endedAt === undefined && isHonest(plan, peer))
    const resumed = history.acks.flatMap(({ reading, savedAt: at }) => {
      const by = history.readings[reading] as Reading
      if (at === undefined) return []
      return history.readings
        .filter((next) => this.#sameName(by, next) && next.openedAt > at)
        .map((next) => this.#isKnown({ peer: by.peer, askedAt: at, at }, next))
    })
    return [
      tally('G2', 'subscriptions get every record', open, (reading) =>
        maySkip(reading, gone) ? 'a repair was given up' : undefined,
      ),
      tally('G2', 'acknowledgements reach the next reader, while connected', resumed, (isKnown) =>
        isKnown ? undefined : 'near a deletion, or a fault of a second peer or of the network',
      ),
    ]
  }

  verdict(): Violation[] {
    const { history } = this.#evidence
    return [
      ...history.readings.flatMap((reading) => [...this.#twice(reading), ...this.#early(reading)]),
      ...this.#afterAck(),
      ...this.#failed(),
    ]
  }

  pending(): string[] {
    const { history } = this.#evidence
    const everything = expected(this.#evidence)
    const gone = givenUp(this.#evidence)
    return history.readings
      .filter((reading) => reading.endedAt === undefined && isHonest(this.#evidence.plan, reading.peer))
      .flatMap((reading) => {
        if (maySkip(reading, gone)) return []
        const missing = [...this.#wanted(reading, everything.get(reading.topic) ?? new Set())].filter(
          (id) => !reading.got.has(id),
        )
        if (missing.length === 0) return []
        const few = missing.slice(0, 5).join(', ')
        return [`${nameOf(reading)} lacks ${missing.length} records: ${few}${missing.length > 5 ? ' …' : ''}`]
      })
  }

  #wanted(reading: Reading, everything: ReadonlySet<number>): Set<number> {
    const { history } = this.#evidence
    if (reading.name !== undefined) {
      // Do not expect records that a reader with the same subscription name acknowledged on any peer.
      const acked = new Set<number | undefined>()
      for (const ack of history.acks) if (this.#sameName(history.readings[ack.reading], reading)) acked.add(ack.id)
      return new Set([...everything].filter((id) => !acked.has(id)))
    }
    const { from } = reading
    if (typeof from === 'number') return this.#after(reading, from)
    if (from === 'earliest') return new Set(everything)
    const { readyAt } = reading
    if (readyAt === undefined) return new Set()
    return new Set(
      [...everything].filter((id) => {
        const publication = history.publications[id]
        return publication !== undefined && publication.at > readyAt && isStored(publication)
      }),
    )
  }

  #after({ peer, topic }: Reading, offset: number): Set<number> {
    const other = present(this.#evidence).find((fresh) => fresh.peer === peer && fresh.topic === topic)
    const ids = (other?.deliveries ?? []).flatMap((delivery) => (delivery.offset >= offset ? [delivery.id ?? -1] : []))
    return new Set(ids)
  }

  #sameName(a: Reading | undefined, b: Reading): boolean {
    return a !== undefined && a.name === b.name && a.topic === b.topic
  }

  #twice(reading: Reading): Violation[] {
    const seen = new Set<string>()
    const violations: Violation[] = []
    for (const { feed, index, id, at } of reading.deliveries) {
      const record = `${feed}/${index}`
      if (seen.has(record))
        violations.push({
          promise: 'G2',
          at,
          text: `${nameOf(reading)} got ${record} (publication ${id}) twice`,
          ids: [id ?? -1, reading.number],
        })
      seen.add(record)
    }
    for (const [id, times] of reading.got)
      if (times > 1 && violations.length === 0)
        violations.push({
          promise: 'G2',
          at: reading.openedAt,
          text: `${nameOf(reading)} got publication ${id} as ${times} records`,
          ids: [id, reading.number],
        })
    return violations.slice(0, 5)
  }

  #early(reading: Reading): Violation[] {
    const { from, deliveries } = reading
    if (typeof from !== 'number') return []
    const early = deliveries.find(({ offset }) => offset < from)
    if (early === undefined) return []
    const text = `${nameOf(reading)} got the record at ${early.offset}, having asked for ${from} on`
    return [{ promise: 'G2', at: early.at, text, ids: [early.id ?? -1, reading.number] }]
  }

  /** Finds records that a reader received although its named subscription had acknowledged them before it opened. */
  #afterAck(): Violation[] {
    const { history } = this.#evidence
    const saved = new Map<string, Saved[]>()
    const keyOf = ({ topic, name }: Reading, feed: string, index: number) => `${topic} ${name} ${feed}/${index}`
    for (const { reading, feed, index, at: askedAt, savedAt } of history.acks) {
      const by = history.readings[reading]
      if (by === undefined || savedAt === undefined) continue
      const key = keyOf(by, feed, index)
      saved.set(key, [...(saved.get(key) ?? []), { peer: by.peer, askedAt, at: savedAt }])
    }
    const violations: Violation[] = []
    for (const reading of history.readings) {
      if (reading.name === undefined) continue
      for (const { feed, index, id, at } of reading.deliveries) {
        const ack = saved.get(keyOf(reading, feed, index))?.find((each) => this.#isKnown(each, reading))
        if (ack === undefined) continue
        const where = ack.peer === reading.peer ? 'on this disk' : `at ${ack.peer}`
        violations.push({
          promise: 'G2',
          at,
          text: `${nameOf(reading)} got ${feed}/${index} again, acknowledged ${where} at ${Math.round(ack.at)} ms`,
          ids: [id ?? -1, reading.number],
        })
      }
    }
    return violations.slice(0, 5)
  }

  #isKnown({ peer, askedAt, at }: Saved, { peer: reader, openedAt, topic, name }: Reading): boolean {
    if (wasDeleted(this.#evidence.history, { topic, subscription: name }, askedAt, openedAt)) return false
    if (peer === reader) return at < openedAt && !this.#lostBetween(peer, at, openedAt)
    return at < openedAt && this.#isCalm(at, openedAt, peer)
  }

  /** Among three members with disks, the peer that has acknowledged may crash or lose its disk at any later time. */
  #isCalm(from: number, to: number, acknowledger: string): boolean {
    const { plan, history } = this.#evidence
    const since = from - settleMs
    const disks = plan.peers.filter(({ role, ephemeral }) => role !== 'guest' && !ephemeral).length
    const isSurvived = (peer: string, at: number) => disks >= 3 && peer === acknowledger && at >= from
    const isCrash = ({ event, at }: FaultNote) => event.kind === 'kill' && isSurvived(event.peer, at)
    return (
      plan.peers.every(({ name }) => isHonest(plan, name)) &&
      history.peerNotes.every(({ peer, at }) => at < since || at > to || isSurvived(peer, at)) &&
      history.faults.every((fault) => (fault.endedAt ?? to) < since || fault.at > to || isCrash(fault))
    )
  }

  #lostBetween(peer: string, from: number, to: number): boolean {
    return this.#evidence.history.peerNotes.some(
      (note) => note.peer === peer && note.what === 'lost' && note.at >= from && note.at <= to,
    )
  }

  #failed(): Violation[] {
    return some(
      this.#evidence.history.readings.filter(({ failure }) => failure !== undefined),
      (reading) => `${nameOf(reading)} ended with: ${reading.failure}`,
    ).map((text) => ({ promise: 'G2', at: 0, text, ids: [] }))
  }
}
