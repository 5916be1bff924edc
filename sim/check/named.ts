/**
 * Checks G9: a name refers to one log at a time, only one of several conditional appends to a key succeeds, and reads
 * include all confirmed appends.
 */

import { noDisk, wiped } from '../history.ts'
import type { NamedLog } from '../workload/name/history.ts'
import { type Coverage, tally } from './coverage.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'
import { type Commit, commitCoverage, lostAt, minorityCommits } from './majority.ts'

export class Named implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const { plan, history } = this.#evidence
    const logs = plan.workload.names === undefined ? [] : [...history.logNames.logs.values()]
    return [
      ...commitCoverage(this.#evidence, this.#commits(), ({ log }) =>
        this.#isRecovered(log) ? 'a recovery was forced' : undefined,
      ),
      tally('G9', 'names have one log, while connected', logs, (log) =>
        this.#wasApart(log) ? 'the peers may have started apart' : undefined,
      ),
    ]
  }

  verdict(): Violation[] {
    if (this.#evidence.plan.workload.names === undefined) return []
    const stale = this.#evidence.history.logNames.staleReads.filter(
      ({ append, at }) => !this.#mayBeLost(append.log, at),
    )
    const wrong = [...this.#rivals(), ...this.#winners(), ...this.#lost(), ...stale.map(({ text }) => text)]
    return [
      ...minorityCommits(this.#evidence, this.#commits()),
      ...some(wrong, (text) => text).map((text): Violation => ({ promise: 'G9', at: 0, text, ids: [] })),
    ]
  }

  /** Each service must complete a round after the faults, and again after any later restart of its peer. */
  pending(): string[] {
    const { plan, history } = this.#evidence
    const { audits, failures } = history.logNames
    return plan.peers.flatMap(({ name: peer }) => {
      const startedAt = history.peerNotes.findLast((note) => note.peer === peer && note.what === 'started')?.at ?? 0
      const since = Math.max(plan.safetyMs, startedAt)
      return (plan.workload.names?.logs ?? [])
        .filter((name) => !audits.some((audit) => audit.peer === peer && audit.name === name && audit.at >= since))
        .map((name) => `${peer} cannot use log ${name}: ${failures.get(`${peer} ${name}`)}`)
    })
  }

  #rivals(): string[] {
    const logs = [...this.#evidence.history.logNames.logs.values()]
    return logs.flatMap((later, at) =>
      logs
        .slice(0, at)
        .filter(({ name, deletedAt }) => name === later.name && deletedAt > later.publishedAt && !this.#wasApart(later))
        .map(({ id }) => `${later.name} stood for ${id} when ${later.id} got the name at ${later.publishedAt} ms`),
    )
  }

  /**
   * Returns whether the peers may have formed separate clusters when the log was created. Without `expectPeers`, that
   * happens if peers cannot find each other at their first start. A restart on an empty disk counts as a first start.
   */
  #wasApart({ publishedAt }: NamedLog): boolean {
    const { plan, history } = this.#evidence
    if (plan.workload.names?.expectsPeers) return false
    const members = plan.peers.filter(({ role, ephemeral }) => role !== 'guest' && !ephemeral).length
    const never = Number.POSITIVE_INFINITY
    const metAt = Math.max(...plan.peers.map(({ name }) => history.logNames.met.get(name)?.[members - 1] ?? never))
    const isEmptied = history.peerNotes.some(({ at, text }) => at < publishedAt && (text === wiped || text === noDisk))
    return isEmptied || history.faults.some(({ at, event }) => at <= metAt && event.kind !== 'skew')
  }

  #winners(): string[] {
    const claims = this.#evidence.history.logNames.appends.filter(
      (append) => append.isClaim && !this.#mayBeLost(append.log, append.confirmedAt),
    )
    return [...Map.groupBy(claims, ({ log }) => log)]
      .filter(([, winners]) => winners.length > 1)
      .map(([log, winners]) => `${winners.map(({ peer }) => peer).join(' and ')} won the same key in ${log}`)
  }

  #lost(): string[] {
    const { appends, audits } = this.#evidence.history.logNames
    return audits.flatMap(({ peer, log, at, endedAt, values }) =>
      appends
        .filter((append) => append.log === log && append.confirmedAt < at && values[append.offset] !== append.value)
        .filter(() => !this.#mayBeLost(log, endedAt))
        .map(({ value, offset }) => `${peer} did not read ${value} at offset ${offset} of ${log}`),
    )
  }

  #commits(): Commit[] {
    return this.#evidence.history.logNames.appends.map(({ log, value, confirmedAt }) => ({
      log,
      partition: 0,
      id: value,
      confirmedAt,
    }))
  }

  /** Whether G9 had ended for the log by the time `at`. */
  #mayBeLost(log: string, at: number): boolean {
    return lostAt(this.#evidence, log) <= at || this.#isRecovered(log)
  }

  #isRecovered(log: string): boolean {
    const { plan, history } = this.#evidence
    return plan.damage !== 'survivable' && history.logNames.logs.get(log)?.isRecovered === true
  }
}
