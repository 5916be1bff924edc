/** Checks G1: a confirmed record survives the loss of disks, and `publish` resolves or rejects in time. */

import { limits } from '../../node/index.ts'
import { isQueued, type Publication } from '../history.ts'
import { type Coverage, tally } from './coverage.ts'
import { isDeleted } from './deletions.ts'
import { type Confirmation, confirmationOf, copiesCoverage, earlyConfirmations } from './durability.ts'
import {
  type Evidence,
  isExempt,
  isHonest,
  isStored,
  type Judge,
  pausedMs,
  some,
  type Violation,
  whyLost,
} from './judge.ts'

/** The time allowed for writing a record, possibly to a slow disk, before the confirmation timeout starts (a guess). */
const writeMs = 10_000

export class ConfirmedLoss implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const evidence = this.#evidence
    const kept = this.#stored().filter((publication) => !isDeleted(evidence.history, publication))
    return [
      copiesCoverage(evidence, 'records', this.#confirmations()),
      tally('G1', 'confirmed records survive', kept, (publication) => whyLost(evidence, publication)),
    ]
  }

  verdict(): Violation[] {
    const unended = some(
      this.#unended(),
      ({ id, topic, peer, at }) =>
        `publishing record ${id} of ${topic} at ${peer} has not ended since ${Math.round(at)} ms`,
    ).map((text): Violation => ({ promise: 'G1', at: 0, text, ids: [] }))
    return [...earlyConfirmations(this.#evidence, this.#confirmations()), ...unended]
  }

  pending(): string[] {
    return some(
      this.lost().filter((publication) => !isExempt(this.#evidence, publication)),
      ({ id, topic, peer, outcome }) =>
        `record ${id} of ${topic}, ${outcome?.type} with ${outcome?.type === 'failed' ? 0 : outcome?.copies} copies at ${peer}, is read by no fresh reader`,
    )
  }

  #unended(): Publication[] {
    const { plan, history } = this.#evidence
    const { now, peerNotes } = history
    return history.publications.filter(
      ({ outcome, peer, at }) =>
        outcome === undefined &&
        isHonest(plan, peer) &&
        now - at > limits.confirmTimeoutMs + writeMs + pausedMs(this.#evidence, peer, at, now) &&
        !peerNotes.some(
          (note) => note.peer === peer && note.at >= at && (note.what === 'killed' || note.what === 'power'),
        ),
    )
  }

  lost(): Publication[] {
    const { history } = this.#evidence
    const found = new Set<number>()
    for (const reading of history.readings)
      if (reading.fresh && reading.endedAt === undefined) for (const id of reading.got.keys()) found.add(id)
    return this.#stored().filter((publication) => !isQueued(publication) && !found.has(publication.id))
  }

  #stored(): Publication[] {
    const { plan, history } = this.#evidence
    return history.publications.filter((publication) => isStored(publication) && isHonest(plan, publication.peer))
  }

  #confirmations(): Confirmation[] {
    const { disks } = this.#evidence.history
    return this.#stored().flatMap((publication) => {
      const confirmation = confirmationOf(publication)
      if (confirmation === undefined) return []
      // A queue confirms a duplicate without storing it.
      const isDuplicate =
        publication.attributes?.dedupId !== undefined && disks.batchesOf(confirmation.mark).length === 0
      return isDuplicate ? [] : confirmation
    })
  }
}
