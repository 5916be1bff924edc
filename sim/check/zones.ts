/** Checks that the loss of one of three zones loses no confirmed record and stops no log. */
import type { LogPlan } from '../plan.ts'
import { soleOutage } from '../zones.ts'
import type { ConfirmedLoss } from './confirmed.ts'
import { isDeleted } from './deletions.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'
import { lostAt } from './majority.ts'

/** The time that a new cluster gets to spread its replicas and voters. An earlier outage is not judged. */
const spreadMs = 20_000
/** The time that a partition gets to elect a new leader: the longest lease, and as much again. */
const electMs = 10_000
/** The timeout of the workload's appends. */
const appendMs = 10_000

export class ZoneLoss implements Judge {
  readonly #evidence: Evidence
  readonly #loss: ConfirmedLoss
  readonly #outage: ReturnType<typeof soleOutage>

  constructor(evidence: Evidence, loss: ConfirmedLoss) {
    const outage = soleOutage(evidence.plan)
    this.#evidence = evidence
    this.#loss = loss
    this.#outage = outage !== undefined && outage.at >= spreadMs ? outage : undefined
  }

  verdict(): Violation[] {
    const texts = (this.#evidence.plan.workload.logs ?? []).flatMap((log) => this.#stopped(log))
    return some(texts, (text) => text).map((text) => ({ promise: 'G9', at: this.#outage?.at ?? 0, text, ids: [] }))
  }

  /** Unlike `ConfirmedLoss`, this check does not excuse a record whose confirmed copies were all in the lost zone. */
  pending(): string[] {
    const { plan, history } = this.#evidence
    const outage = this.#outage
    // An in-memory peer in another zone may have confirmed the record, and loses it in the final power cut.
    const hasOtherLoss = history.peerNotes.some(({ what, peer }) => what === 'lost' && !outage?.peers.includes(peer))
    if (outage === undefined || hasOtherLoss) return []
    const awaitsCopy = (peer: string, topic: string) =>
      plan.workload.publishers.every((each) => each.peer !== peer || each.topic !== topic || each.confirm !== 0)
    const lost = this.#loss
      .lost()
      .filter(
        ({ outcome, peer, topic, at }) => outcome?.type === 'confirmed' && at < outage.at && awaitsCopy(peer, topic),
      )
      .filter((publication) => !isDeleted(history, publication))
    return some(lost, ({ id, topic, peer }) => `record ${id} of ${topic}, confirmed at ${peer}, was lost with one zone`)
  }

  #stopped({ name, replicas, writers }: LogPlan): string[] {
    const { history } = this.#evidence
    const outage = this.#outage
    if (outage === undefined || replicas === 1) return []
    if (lostAt(this.#evidence, name) <= history.now) return [`one zone had half of the voters of ${name}`]
    const [from, to] = [outage.at + electMs, outage.at + outage.forMs - appendMs]
    const during = history.logs.appends.filter(({ log, at }) => log === name && at >= from && at <= to)
    const isStopped = (peer: string) => {
      const own = during.filter((append) => append.peer === peer)
      return own.some(({ outcome }) => outcome?.type === 'failed') || (own.length === 0 && to - from > appendMs)
    }
    return writers
      .filter(({ peer }) => !outage.peers.includes(peer) && isStopped(peer))
      .map(({ peer }) => `${peer} could not append to ${name} while another zone was lost`)
  }
}
