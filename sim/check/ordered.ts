/** Checks G9: a log has the same order and the same offsets on every peer, and committed records are not lost. */
import type { History } from '../history.ts'
import type { LogPlan } from '../plan.ts'
import { type LogAppend, removes } from '../workload/log/history.ts'
import { type Evidence, isHonest, type Judge, some, type Violation } from './judge.ts'
import { LogRemoval } from './log-removal.ts'

/**
 * After the faults, this many consecutive appends of each writer must complete without an error other than a conflict.
 */
const answeredLast = 2

export class Ordered implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  verdict(): Violation[] {
    const { logs } = this.#evidence.history
    const wrong = this.#plans().flatMap((plan) => [
      ...logs.wrong,
      ...this.#misplaced(plan),
      ...this.#unexpected(plan),
      ...this.#missing(plan),
    ])
    return some(wrong, (text) => text).map((text) => ({ promise: 'G9', at: 0, text, ids: [] }))
  }

  pending(): string[] {
    return this.#plans().flatMap((plan) => [...this.#unanswered(plan), ...this.#unread(plan), ...this.#unhandled(plan)])
  }

  /** Returns the logs to check. */
  #plans(): LogPlan[] {
    return (this.#evidence.plan.workload.logs ?? []).filter(({ name }) => !isLogLost(this.#evidence.history, name))
  }

  #appends({ name }: LogPlan): LogAppend[] {
    return this.#evidence.history.logs.appends.filter(({ log }) => log === name)
  }

  #misplaced(plan: LogPlan): string[] {
    const found = new Map<number, string>()
    const wrong: string[] = []
    for (const [partition, ids] of (this.#evidence.history.logs.truth.get(plan.name) ?? []).entries())
      for (const [offset, id] of (ids ?? []).entries()) {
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
    for (const ids of logs.truth.get(plan.name) ?? []) {
      const last = new Map<string | undefined, number>()
      for (const [offset, id] of (ids ?? []).entries()) {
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
    const due = truth.map((ids = []) => this.#due(ids, removal))
    return plan.readers.flatMap((peer) => {
      if (!isHonest(all, peer)) return []
      const ends = logs.read.get(`${peer} ${plan.name}`) ?? []
      const lacking = due.findIndex((end, partition) => (ends[partition] ?? 0) < end)
      if (lacking < 0) return []
      return [`${peer} has read ${ends[lacking] ?? 0} records of partition ${lacking} of ${plan.name}`]
    })
  }
}

/** Returns whether the disks of at least half of a partition's voters were lost. */
export function isLogLost({ peerNotes, logs }: History, name: string): boolean {
  const losers = new Set<string>()
  for (const { peer, at, what } of peerNotes) {
    if (what !== 'lost') continue
    losers.add(peer)
    // The history has no voters until a writer has queried them. Before that, assume that this peer was a voter.
    const partitions = logs.voters.get(name)?.findLast((known) => known.at <= at)?.partitions ?? [[peer]]
    if (partitions.some((voters) => 2 * voters.filter((voter) => losers.has(voter)).length >= voters.length))
      return true
  }
  return false
}
