/** Checks G7 for jobs, flows, limits and named schedules. See docs/internals/simulator.md, "Workloads". */
import { markOf } from '../disks/history.ts'
import {
  changingSchedule,
  isInFlow,
  isSettled,
  jobQueueNames,
  type SentJob,
  tickQueue,
  visibilityMs,
} from '../workload/job/history.ts'
import { finalFrom } from '../workload/job/jobs.ts'
import { type Coverage, tally } from './coverage.ts'
import { lossOf } from './durability.ts'
import { Exemptions } from './exemptions.ts'
import { endingOf, wrongEndingsOf, wrongParentRunsOf, wrongReadingsOf } from './job-endings.ts'
import { JobLimits } from './job-limits.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'

const journal = '$commits'

export class Jobs implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const { sent, ticks } = this.#evidence.history.work.jobs
    const excuse = this.#excuse()
    const confirmed = sent.filter(({ confirmedAt }) => confirmedAt !== undefined)
    const parents = sent.filter(({ children, runs }) => children.length > 0 && runs.length > 0)
    return [
      tally('G7', 'confirmed jobs and their results survive', confirmed, (job) => excuse ?? this.#whyTorn(job)),
      tally('G7', 'parents follow their children', parents, () => excuse),
      tally('G7', 'schedules send each occurrence once', ticks, () => excuse),
      ...new JobLimits(this.#evidence).coverage(excuse),
    ]
  }

  verdict(): Violation[] {
    if (this.#excuse() !== undefined) return []
    const { sent } = this.#evidence.history.work.jobs
    const kinds = [
      sent.flatMap(wrongReadingsOf),
      sent.flatMap(wrongEndingsOf),
      sent.flatMap(wrongParentRunsOf),
      new JobLimits(this.#evidence).wrongs(),
      this.#doubledTicks(),
    ]
    return kinds.flatMap((texts) => some(texts, String)).map((text) => ({ promise: 'G7', at: 0, text, ids: [] }))
  }

  pending(): string[] {
    const { plan, history } = this.#evidence
    if (!plan.workload.kinds.includes('jobs') || this.#excuse() !== undefined) return []
    const since = finalFrom(plan, history)
    const open = history.work.jobs.sent.filter((job) => !isSettled(job, since) && !this.#whyTorn(job))
    const describe = ({ id, queue, readings }: SentJob): string =>
      `job ${id} of ${queue} has no final ending, and was last ${readings.at(-1)?.status?.state ?? 'unknown'}`
    return [...some(open, describe), ...this.#missingTicks(since)]
  }

  #doubledTicks(): string[] {
    const { ticks } = this.#evidence.history.work.jobs
    // Only a new definition starts a new series.
    const occurrences = Map.groupBy(ticks, ({ name, schedule, occurrence }) =>
      name === changingSchedule ? `${occurrence} of ${name} (${schedule})` : `${occurrence} of ${name}`,
    )
    return [...occurrences]
      .filter(([, all]) => new Set(all.map(({ record }) => record)).size > 1)
      .map(([occurrence]) => `occurrence ${occurrence} was sent twice`)
  }

  #missingTicks(since: number): string[] {
    const { ticks, schedules } = this.#evidence.history.work.jobs
    const stopped = [...schedules].filter((name) => !ticks.some((tick) => tick.name === name && tick.at > since))
    const gaps = [...Map.groupBy(ticks, ({ name, schedule }) => `${name} (${schedule})`)].flatMap(([series, all]) => {
      const numbers = new Set(all.map(({ occurrence }) => occurrence))
      const missing = [...Array(Math.max(...numbers)).keys()].find((number) => !numbers.has(number))
      return missing === undefined ? [] : `occurrence ${missing} of ${series} is missing`
    })
    return [...stopped.map((name) => `the schedule ${name} has stopped`), ...gaps]
  }

  /** Flows span the queues, so a queue that may have lost data excuses all of them. */
  #excuse(): string | undefined {
    const { plan, history } = this.#evidence
    if (!plan.workload.kinds.includes('jobs')) return undefined
    return [...jobQueueNames, tickQueue, '$schedules']
      .map((topic) => new Exemptions(this.#evidence, { topic, name: '', leaseMs: visibilityMs, visibilityMs }))
      .map((exemptions) => exemptions.between(0, history.now))
      .find(Boolean)
  }

  /** Children are stored after their parent, and only while the queue still has the parent. */
  #whyTorn(job: SentJob): string | undefined {
    const { id, root, runs, readings } = job
    if (!isInFlow(job)) return undefined
    const wasSeen = runs.length > 0 || readings.some(({ status }) => status !== undefined)
    if (!wasSeen && this.#hasCancelledAncestor(id)) return 'the parent was cancelled before the child was stored'
    return lossOf(this.#evidence, markOf(journal, root))
  }

  #hasCancelledAncestor(id: number): boolean {
    const parent = this.#evidence.history.work.jobs.sent.find(({ children }) => children.some((each) => each.id === id))
    return parent !== undefined && (endingOf(parent)?.state === 'cancelled' || this.#hasCancelledAncestor(parent.id))
  }
}
