/** Checks G9: a log has the same order and the same offsets on every peer, and committed records are not lost. */
import { never } from '../disks/history.ts'
import type { LogPlan } from '../plan.ts'
import { type LogAppend, removes } from '../workload/log/history.ts'
import type { Coverage } from './coverage.ts'
import { type Evidence, isHonest, type Judge, some, type Violation } from './judge.ts'
import { LogRemoval } from './log-removal.ts'
import { type Commit, commitCoverage, lostAt, minorityCommits } from './majority.ts'

/**
 * After the faults, this many consecutive appends of each writer must complete without an error other than a conflict.
 */
const answeredLast = 2

export class Ordered implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    return commitCoverage(this.#evidence, this.#commits())
  }

  verdict(): Violation[] {
    const { logs } = this.#evidence.history
    const wrong = this.#plans().flatMap((plan) => [
      ...logs.wrong
        .filter(({ log, partition, at }) => log === plan.name && at < lostAt(this.#evidence, log, partition))
        .map(({ text }) => text),
      ...this.#misplaced(plan),
      ...this.#unexpected(plan),
      ...this.#missing(plan),
    ])
    return [
      ...minorityCommits(this.#evidence, this.#commits()),
      ...some(wrong, (text) => text).map((text): Violation => ({ promise: 'G9', at: 0, text, ids: [] })),
    ]
  }

  pending(): string[] {
    return this.#plans().flatMap((plan) => [...this.#unanswered(plan), ...this.#unread(plan), ...this.#unhandled(plan)])
  }

  #plans(): LogPlan[] {
    return this.#evidence.plan.workload.logs ?? []
  }

  #commits(): Commit[] {
    return this.#evidence.history.logs.appends.flatMap(({ id, log, outcome, confirmedAt = 0 }) =>
      outcome?.type === 'committed' ? { id, log, partition: outcome.partition, confirmedAt } : [],
    )
  }

  #isLost({ name }: LogPlan, partition?: number): boolean {
    return lostAt(this.#evidence, name, partition) < never
  }

  /** Returns the ids in each partition. A lost partition ends at the first offset that was unknown at the loss. */
  #truthOf({ name }: LogPlan): number[][] {
    const { truth, seenAt } = this.#evidence.history.logs
    return Array.from(truth.get(name) ?? [], (ids = [], partition) => {
      const until = lostAt(this.#evidence, name, partition)
      const end = ids.findIndex((_, offset) => (seenAt.get(`${name} ${partition} ${offset}`) ?? never) > until)
      return end < 0 ? ids : ids.slice(0, end)
    })
  }

  #appends({ name }: LogPlan): LogAppend[] {
    return this.#evidence.history.logs.appends.filter(({ log }) => log === name)
  }

  #misplaced(plan: LogPlan): string[] {
    const found = new Map<number, string>()
    const wrong: string[] = []
    for (const [partition, ids] of this.#truthOf(plan).entries())
      for (const [offset, id] of ids.entries()) {
        const place = `${partition}:${offset}`
        if (id === undefined) {
          // An offset that was never seen is no violation if its record may have been removed before any read.
          if (!removes(plan)) wrong.push(`nobody has seen ${place} of ${plan.name}`)
        } else if (found.has(id)) wrong.push(`${id} is at ${found.get(id)} and at ${place} of ${plan.name}`)
        else found.set(id, place)
      }
    for (const { id, outcome } of this.#appends(plan))
      if (outcome?.type === 'refused' && found.has(id)) wrong.push(`${id} was refused, and is at ${found.get(id)}`)
    return wrong
  }

  /** Finds conditional appends that succeeded although the key's latest record was not the expected one. */
  #unexpected(plan: LogPlan): string[] {
    const { logs } = this.#evidence.history
    const removal = this.#removalOf(plan)
    const wrong: string[] = []
    for (const ids of this.#truthOf(plan)) {
      const last = new Map<string | undefined, number>()
      for (const [offset, id] of ids.entries()) {
        const append = logs.appends[id]
        if (append === undefined) continue
        const { key, expect } = append
        const before = last.get(key) ?? null
        // A key whose record was removed counts as unused. A record may also be removed before any reader sees it.
        const isExcused =
          typeof expect === 'number'
            ? ids[expect] === undefined && removes(plan)
            : before !== null && removal.mayBeForgotten(ids, before, offset)
        if (expect !== undefined && expect !== before && !isExcused)
          wrong.push(`${id} expected ${expect}, and came after ${before} under ${key}`)
        last.set(key, offset)
      }
    }
    return wrong
  }

  /** Finds records that a reader skipped although neither retention nor compaction could have removed them. */
  #missing(plan: LogPlan): string[] {
    const { logs } = this.#evidence.history
    const removal = this.#removalOf(plan)
    const wrong: string[] = []
    for (const { peer, log, partition, from, to, at } of logs.gaps.values()) {
      if (at >= lostAt(this.#evidence, log, partition)) continue
      const ids = logs.truth.get(log)?.[partition] ?? []
      for (let offset = from; log === plan.name && offset < to; offset++)
        if (!removal.mayGo(ids, offset, at))
          wrong.push(`${peer} did not read ${offset} of partition ${partition} of ${log}`)
    }
    return wrong
  }

  #removalOf(plan: LogPlan): LogRemoval {
    return new LogRemoval(plan, this.#evidence.history.logs.appends)
  }

  #unanswered(plan: LogPlan): string[] {
    // Every writer appends to all partitions.
    if (this.#isLost(plan)) return []
    const { plan: all } = this.#evidence
    const writers = plan.writers.filter(({ peer }) => isHonest(all, peer))
    const isAnswered = (peer: string) => {
      const since = this.#appends(plan).filter((append) => append.peer === peer && append.at >= all.safetyMs)
      const last = since.filter(({ outcome }) => outcome !== undefined).slice(-answeredLast)
      return last.length === answeredLast && last.every(({ outcome }) => outcome?.type !== 'failed')
    }
    return some(
      writers.filter(({ peer }) => !isAnswered(peer)),
      ({ peer }) => `${peer} cannot append to ${plan.name}`,
    )
  }

  /**
   * Returns the offset up to which every reader must have read a partition. Records appended after the faults are
   * excluded, because they may still be in transit.
   */
  #due(ids: readonly number[], removal: LogRemoval): number {
    const { plan, history } = this.#evidence
    const isDue = (id: number, offset: number) =>
      (history.logs.appends[id]?.at ?? 0) < plan.safetyMs && !removal.mayGo(ids, offset)
    return ids.findLastIndex(isDue) + 1
  }

  /** Finds records that were never delivered to the consumer group, except records that may have been removed first. */
  #unhandled(plan: LogPlan): string[] {
    const { plan: all, history } = this.#evidence
    const { name, members = [] } = plan
    if (members.length === 0 || !members.every((peer) => isHonest(all, peer))) return []
    const removal = this.#removalOf(plan)
    return (history.logs.truth.get(name) ?? []).flatMap((ids = [], partition) => {
      if (this.#isLost(plan, partition)) return []
      const handled = history.logs.handled.get(`${name} ${partition}`) ?? []
      const isOpen = (offset: number) => handled[offset] === undefined && !removal.mayGo(ids, offset)
      const first = [...Array(this.#due(ids, removal)).keys()].findIndex(isOpen)
      return first < 0 ? [] : [`nobody in the group has had ${first} of partition ${partition} of ${name}`]
    })
  }

  #unread(plan: LogPlan): string[] {
    const { plan: all, history } = this.#evidence
    const { logs } = history
    const truth = logs.truth.get(plan.name) ?? []
    const removal = this.#removalOf(plan)
    const due = truth.map((ids = [], partition) => (this.#isLost(plan, partition) ? 0 : this.#due(ids, removal)))
    return plan.readers.flatMap((peer) => {
      if (!isHonest(all, peer)) return []
      const ends = logs.read.get(`${peer} ${plan.name}`) ?? []
      const lacking = due.findIndex((end, partition) => (ends[partition] ?? 0) < end)
      if (lacking < 0) return []
      return [`${peer} has read ${ends[lacking] ?? 0} records of partition ${lacking} of ${plan.name}`]
    })
  }
}
