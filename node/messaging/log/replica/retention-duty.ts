/** Applies retention. The leader decides which records to remove, and each replica deletes them from its own disk. */

import { limits } from '../../../base/limits.ts'
import { type Release, removalBy } from '../retention/removal.ts'
import type { Backlog } from '../retention/unacknowledged.ts'
import { nothingRemoved, removesMore } from '../state/batch-notes.ts'
import type { Lead } from './lead.ts'
import type { Loader } from './loader.ts'
import type { PartitionOptions } from './options.ts'

interface RetainedReplica {
  readonly loader: Loader
  readonly backlog: Backlog
  lead(): Lead | undefined
  onFailed(error: unknown): void
}

export class RetentionDuty {
  readonly #options: PartitionOptions
  readonly #replica: RetainedReplica
  #retainedAt = 0

  constructor(options: PartitionOptions, replica: RetainedReplica) {
    this.#options = options
    this.#replica = replica
  }

  /** Returns false if retention was not due. */
  tick(): boolean {
    const now = this.#options.clock.now()
    if (now - this.#retainedAt < limits.logRetainMs) return false
    this.#retainedAt = now
    this.#retain()
    return true
  }

  #retain(): void {
    const { log, retention } = this.#options
    const { loader, backlog, onFailed } = this.#replica
    const { rule: asked, now } = retention()
    const rule =
      asked.compact || this.#options.finishedIn
        ? { ...asked, segmentBytesMax: Math.max(limits.segmentBytesMin, log.bytes / 32) }
        : asked
    const lead = this.#replica.lead()
    const remove = (release?: Release) => {
      if (lead !== this.#replica.lead() || !lead?.isOpeningCommitted || lead.isPaused) return
      const removal = removalBy(loader.stored, log, rule, now, loader.bases.kept, release)
      if (removesMore(removal, loader.stored.contents.newestRemoval)) lead.remove(removal)
    }
    const rules = lead && backlog.rules
    if (backlog.expire(rules)) this.#options.onChange()
    if (rules === undefined) remove()
    else
      backlog
        .review(rules)
        .then((release) => release && remove(release))
        .catch(onFailed)
    const isAsked = Object.values(asked).some((limit) => limit !== undefined)
    if (isAsked || loader.stored.contents.removal !== nothingRemoved) loader.bases.removeFrom(loader.stored, rule, now)
  }
}
