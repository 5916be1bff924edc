/** Runs all judges (the checkers of the guarantees), and reads every record again after the faults. */

import { isQueued } from '../history.ts'
import { Authentic } from './authentic.ts'
import { Bounded } from './bounded.ts'
import { ConfirmedLoss } from './confirmed.ts'
import { Convergence } from './convergence.ts'
import { type Coverage, sumCoverage } from './coverage.ts'
import { Deleted } from './deleted.ts'
import { DeliveredOnce } from './delivered-once.ts'
import { FeedOrder } from './feed-order.ts'
import { GatewayOrder } from './gateway-order.ts'
import { Gateways } from './gateways.ts'
import { GroupWork } from './group-work.ts'
import { Jobs } from './jobs.ts'
import {
  type Evidence,
  isHonest,
  type Judge,
  type PeerView,
  type PromiseName,
  present,
  type Violation,
} from './judge.ts'
import { Kafka } from './kafka.ts'
import { Latency } from './latency.ts'
import { Metadata } from './metadata.ts'
import { Mqtt } from './mqtt.ts'
import { Named } from './named.ts'
import { Ordered } from './ordered.ts'
import { Pulsar } from './pulsar.ts'
import { Repaired } from './repaired.ts'
import { Answered } from './request.ts'
import { Sharing } from './sharing.ts'
import { Work } from './work.ts'
import { ZoneLoss } from './zones.ts'

export interface HealedMesh {
  elapsed(): number
  sleep(ms: number): Promise<void>
  look(): Promise<void>
  readAll(peer: string, topic: string): void
  readFrom(peer: string, topic: string, offset: number): void
  readDead(peer: string, topic: string): void
}

const lookMs = 500
/** The liveness phase ends after this many consecutive checks in which no judge has a pending condition. */
const quietLooks = 3

export class Judges {
  readonly violations: Violation[] = []
  readonly #evidence: Evidence
  readonly #confirmedLoss: ConfirmedLoss
  readonly #deleted: Deleted
  readonly #judges: [PromiseName, Judge][]

  constructor(evidence: Evidence) {
    this.#evidence = evidence
    this.#confirmedLoss = new ConfirmedLoss(evidence)
    this.#deleted = new Deleted(evidence)
    this.#judges = [
      ['G1', this.#confirmedLoss],
      ['G1', new ZoneLoss(evidence, this.#confirmedLoss)],
      ['G2', new DeliveredOnce(evidence)],
      ['G2', new Latency(evidence)],
      ['G2', new Mqtt(evidence)],
      ['G3', new FeedOrder(evidence)],
      ['G4', new Convergence(evidence)],
      ['G5', new Bounded(evidence)],
      ['G6', new Authentic(evidence)],
      ['G7', new GroupWork(evidence)],
      ['G7', new Answered(evidence)],
      ['G7', new Gateways(evidence)],
      ['G7', new GatewayOrder(evidence)],
      ['G7', new Work(evidence)],
      ['G7', new Sharing(evidence)],
      ['G7', new Jobs(evidence)],
      ['G8', new Repaired(evidence)],
      ['G9', new Ordered(evidence)],
      ['G9', new Named(evidence)],
      ['G9', new Kafka(evidence)],
      ['G9', new Pulsar(evidence)],
      ['G10', new Metadata(evidence)],
      ['deletion', this.#deleted],
    ]
  }

  get lost(): number {
    return this.#confirmedLoss.lost().length
  }

  /** Waits until no judge has a pending condition. Conditions still pending after `livenessMs` become violations. */
  async awaitLiveness(mesh: HealedMesh, livenessMs: number, isLast = true): Promise<void> {
    const end = mesh.elapsed() + livenessMs
    const reading = new Set<string>()
    let midway = false
    let quiet = 0
    for (;;) {
      await mesh.sleep(lookMs)
      await mesh.look()
      // Start the verifying readers when all replicas agree, or at the latest when half of the phase has passed.
      const agreed = this.#judges.every(
        ([promise, judge]) => (promise !== 'G4' && promise !== 'deletion') || judge.pending().length === 0,
      )
      if (agreed || mesh.elapsed() > end - livenessMs / 2) this.#readEverything(mesh, reading, isLast)
      if (!midway && reading.size > 0 && this.#pending().length === 0) {
        midway = true
        this.#readMidway(mesh)
      }
      const unread = reading.size === 0 && this.#evidence.history.publications.length > 0
      const pending = unread ? [['G4', 'nothing was read, since the carriers differ'] as const] : this.#pending()
      quiet = pending.length === 0 ? quiet + 1 : 0
      if (quiet >= quietLooks) return
      if (mesh.elapsed() < end) continue
      const at = mesh.elapsed()
      for (const [promise, text] of pending)
        this.violations.push({ promise, at, text: `after ${livenessMs} ms without faults: ${text}`, ids: [] })
      return
    }
  }

  conclude(): void {
    for (const [, judge] of this.#judges) this.violations.push(...judge.verdict())
  }

  coverage(): Coverage[] {
    return sumCoverage(this.#judges.flatMap(([, judge]) => judge.coverage?.() ?? []))
  }

  #pending(): (readonly [PromiseName, string])[] {
    return this.#judges.flatMap(([promise, judge]) => judge.pending().map((text) => [promise, text] as const))
  }

  /**
   * Opens readers that read each topic from the beginning. Reading recreates a deleted topic, so deleted topics are
   * read only in the last phase. Otherwise, the reader would hide a bug in which the final power cut brings the topic
   * back.
   */
  #readEverything(mesh: HealedMesh, reading: Set<string>, isLast: boolean): void {
    const { plan, history } = this.#evidence
    const most = plan.freshReaders ?? Number.POSITIVE_INFINITY
    const views = [...this.#evidence.views.values()].filter(({ peer }) => isHonest(plan, peer))
    const unused = new Set(isLast ? [] : this.#deleted.unused())
    for (const [topic, publications] of Map.groupBy(history.publications, (publication) => publication.topic)) {
      if (reading.has(topic) || unused.has(topic)) continue
      reading.add(topic)
      const carries = (view: PeerView) => view.topics.some(({ name, held }) => name === topic && held === 'carry')
      const stranger = views.find((view) => !carries(view))
      const readers = [...views.filter(carries).slice(0, most), ...(stranger === undefined ? [] : [stranger])]
      if (!publications.some(isQueued)) for (const { peer } of readers) mesh.readAll(peer, topic)
      const [first] = views
      if (first !== undefined && plan.workload.groups?.some((group) => group.topic === topic))
        mesh.readDead(first.peer, topic)
    }
  }

  #readMidway(mesh: HealedMesh): void {
    const topics = new Set<string>()
    for (const { peer, topic, deliveries } of present(this.#evidence)) {
      const half = deliveries[Math.floor(deliveries.length / 2)]
      if (half === undefined || topics.has(topic)) continue
      topics.add(topic)
      mesh.readFrom(peer, topic, half.offset)
    }
  }
}
