/**
 * Checks the limits of queues from what their workers saw. The leader counts a delivery when it lends the job, and a
 * slow network can bunch deliveries afterwards. So each delivery counts only where it must have counted for the leader.
 */
import type { QueueRules } from '../../node/index.ts'
import { never } from '../disks/history.ts'
import { type JobRun, jobQueues, ratePeriodMs, type SentJob, visibilityMs } from '../workload/job/history.ts'
import { clockSpread } from './clocks.ts'
import { type Coverage, tally } from './coverage.ts'
import { Disturbances } from './disturbances.ts'
import type { Evidence } from './judge.ts'

interface Delivery {
  readonly job: SentJob
  readonly run: JobRun
}

/** A leader measures time on its own clock, which can run fast by half a percent. */
const driftFactor = 0.995

export class JobLimits {
  readonly #evidence: Evidence
  readonly #deliveries: Delivery[]
  readonly #disturbances: Disturbances

  constructor(evidence: Evidence) {
    this.#evidence = evidence
    this.#deliveries = evidence.history.work.jobs.sent.flatMap((job) => job.runs.map((run) => ({ job, run })))
    this.#disturbances = new Disturbances(evidence)
  }

  wrongs(): string[] {
    const inFlight = (all: Delivery[], max: number): number | undefined => this.#crowdedAt(all, max)
    return [
      ...this.#excesses('maxInFlight', inFlight),
      ...this.#excesses('maxInFlightPerTenant', inFlight),
      ...this.#excesses('maxRate', hurriedAt),
      ...this.#excesses('maxRatePerTenant', hurriedAt),
    ]
  }

  coverage(excuse: string | undefined): Coverage[] {
    const whyUnheld = (each: Delivery): string | undefined =>
      this.#heldUntil(each) > each.run.at ? undefined : 'the lease may have ended'
    const whyUntimed = ({ run }: Delivery): string | undefined =>
      run.at - run.askedAt < ratePeriodMs ? undefined : 'the worker waited for more than a period'
    return [
      tally('G7', 'jobs in flight are limited', this.#under('maxInFlight'), (each) => excuse ?? whyUnheld(each)),
      tally('G7', 'the rate of jobs is limited', this.#under('maxRate'), (each) => excuse ?? whyUntimed(each)),
    ]
  }

  #under(rule: keyof QueueRules): Delivery[] {
    return this.#deliveries.filter(({ job }) => rule in jobQueues[job.queue])
  }

  #excesses(rule: keyof QueueRules, exceededAt: (all: Delivery[], max: number) => number | undefined): string[] {
    const isPerTenant = rule.endsWith('PerTenant')
    const counted = this.#under(rule).filter(({ job }) => !isPerTenant || job.tenant !== undefined)
    const scopes = Map.groupBy(counted, ({ job }) => (isPerTenant ? `${job.queue} for ${job.tenant}` : job.queue))
    return [...scopes].flatMap(([scope, all]) => {
      const rules: QueueRules = jobQueues[(all[0] as Delivery).job.queue]
      const at = exceededAt(all, Number(rules[rule]))
      return at === undefined ? [] : `queue ${scope} exceeded ${rule} at ${Math.round(at)} ms`
    })
  }

  #crowdedAt(all: Delivery[], max: number): number | undefined {
    const spans = all.map((each) => ({ from: each.run.at, to: this.#heldUntil(each) }))
    return spans.find(({ from: at }) => spans.filter(({ from, to }) => from <= at && at < to).length > max)?.from
  }

  /** A fault can keep a worker from renewing its lease. The first lease then still holds, even if the worker died. */
  #heldUntil({ job, run }: Delivery): number {
    const { askedAt, endedAt = never } = run
    const end = Math.min(endedAt, job.cancelAt ?? never)
    if (end < never && this.#disturbances.isCalm(askedAt, end)) return end
    const jumps = this.#clockJumps().filter((at) => at >= askedAt)
    const leaseEnd = Math.min(end, askedAt + visibilityMs * driftFactor, ...jumps)
    // A new leader reads the end of a lease on its own clock.
    const changedAt = Math.min(...this.#termsOf(job.queue).filter((at) => at >= askedAt))
    const peers = this.#evidence.plan.peers.map(({ name }) => name)
    const earliestEnd = askedAt + visibilityMs * driftFactor - clockSpread(this.#evidence, peers, leaseEnd)
    return Math.min(leaseEnd, Math.max(changedAt, earliestEnd))
  }

  /** A lease ends early if the leader's clock is set forward. */
  #clockJumps(): number[] {
    return this.#evidence.history.faults.flatMap(({ event, at, endedAt = never }) => {
      if (!('skewMs' in event)) return []
      return event.skewMs > 0 ? at : endedAt
    })
  }

  /** Returns the times at which the queue got a leader. */
  #termsOf(queue: string): number[] {
    const { partitions, groups } = this.#evidence.history
    const logs = groups.logsOf(queue)
    const own = [...partitions].filter(([topic]) => logs.some((log) => topic.includes(log)))
    return own.flatMap(([, { terms }]) => terms.map(({ at }) => at))
  }
}

/** Returns the start of a period in which more than `max` jobs were both asked for and received. */
function hurriedAt(all: Delivery[], max: number): number | undefined {
  const countFrom = (from: number): number =>
    all.filter(({ run }) => run.askedAt >= from && run.at < from + ratePeriodMs * driftFactor).length
  return all.map(({ run }) => run.askedAt).find((from) => countFrom(from) > max)
}
