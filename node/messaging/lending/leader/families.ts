/**
 * Holds a parent back until its children have ended. Each child's ending becomes an unfinished record of the parent's
 * log, so whether a parent may be delivered follows from the log alone. See docs/internals/queues.md, "Flows".
 */

import { limits } from '../../../base/limits.ts'
import type { AsParent } from '../../../base/message/flow.ts'
import { jobEndHeader } from '../../../base/message/headers.ts'
import type { ChildJob } from '../../../base/types/job.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { refuse } from '../../log-progress/refusal.ts'
import type { ChildrenPage, FamilyRequest } from '../calls.ts'
import { statusIn } from './endings.ts'
import type { QueueLeader } from './leader.ts'

interface Parent extends AsParent {
  readonly offset: number
  readonly notBefore: number
  isWaiting: boolean
}

interface Family {
  /** Missing after the parent has failed. The family then waits for a retry, from the time `since`. */
  parent: Parent | undefined
  since: number
  /** The offset and size of each child's ending, by the child's index. */
  readonly endings: Map<number, { readonly at: number; readonly bytes: number }>
  /** What went wrong with the children that did not complete. */
  readonly problems: Map<number, string>
}

/** The header of a child's ending is this word, the family's token and the child's index. */
const childWord = 'child'

export class Families {
  /** The size of the stored endings. */
  bytes = 0
  readonly #leader: QueueLeader
  readonly #families = new Map<string, Family>()
  /** The tokens, by the offset of the parent. */
  readonly #tokens = new Map<number, string>()
  readonly #changed = new Set<Family>()

  constructor(leader: QueueLeader) {
    this.#leader = leader
  }

  get size(): number {
    return this.#families.size
  }

  isWaiting(offset: number): boolean {
    return this.#families.get(this.#tokens.get(offset) ?? '')?.parent?.isWaiting === true
  }

  /** Call this for an unfinished parent, in the order of the log. Returns false if it is a copy of another parent. */
  onParent(parent: Parent): boolean {
    const family = this.#familyOf(parent.family)
    const earlier = family.parent?.offset
    if (earlier !== undefined && this.#leader.state.index.standingOf(earlier) !== 'dying') return false
    this.#tokens.delete(earlier ?? -1)
    this.#tokens.set(parent.offset, parent.family)
    family.parent = parent
    this.#changed.add(family)
    return true
  }

  /** Call this for each stored ending, with the text of its header. Returns false unless it is that of a child. */
  onStored(header: string, at: number, value: Uint8Array, isFinished: boolean): boolean {
    if (!header.startsWith(`${childWord} `)) return false
    const [, token = '', index] = header.split(' ')
    if (!isFinished) this.#add(this.#familyOf(token), Number(index), at, Buffer.from(value).toString())
    return true
  }

  /** Call this just before a message is finished. */
  onEnded(offset: number, hasFailed: boolean): void {
    const token = this.#tokens.size === 0 ? undefined : this.#tokens.get(offset)
    if (token === undefined) return
    const family = this.#familyOf(token)
    this.#tokens.delete(offset)
    family.parent = undefined
    family.since = this.#leader.now
    if (!hasFailed) this.#remove(token, family)
  }

  async hear({ family: token, child }: FamilyRequest): Promise<{ hasParent: boolean }> {
    const { state, endings } = this.#leader
    const hasParent = this.#leader.act(() => {
      // A leader that has been replaced must not answer.
      state.store.onChanged()
      const family = this.#families.get(token)
      // A failed parent still needs the children that its commit has yet to send, because it may be retried.
      if (family === undefined || child === undefined) return family !== undefined
      const { index, ending } = child
      // The outcome of a retried child counts, unless its parent has begun with the failure.
      const mayReplace = family.problems.has(index) && !this.#hasBegun(family)
      if (index < (family.parent?.count ?? limits.flowChildrenMax) && (mayReplace || !family.endings.has(index))) {
        const at = endings.write(ending, { [jobEndHeader]: `${childWord} ${token} ${index}` })
        if (at === undefined) refuse('moved')
        this.#add(family, index, at, ending)
      }
      return family.parent !== undefined
    })
    await state.store.saved()
    return { hasParent }
  }

  /** Releases or fails the parents whose children have reported. */
  decide(): void {
    const { state, loans, now } = this.#leader
    for (const family of this.#changed) {
      const { parent, endings, problems } = family
      this.#changed.delete(family)
      if (!parent?.isWaiting || state.index.standingOf(parent.offset) !== 'delayed') continue
      const isLost = parent.isRetried && endings.size === 0
      const open = parent.onChildFailure === 'fail' ? [...problems] : []
      // A retried parent waits for the retries of the children that had failed before.
      const failed = open.find(([index]) => (endings.get(index)?.at ?? 0) > parent.offset)
      if (!isLost && failed === undefined && endings.size - open.length < parent.count) continue
      parent.isWaiting = false
      if (isLost) loans.fail(parent.offset, "the queue does not have the results of the job's children")
      else if (failed !== undefined) loans.fail(parent.offset, `child ${failed[0]} ${failed[1]}`)
      else state.index.setDeadline(parent.offset, Math.max(now, parent.notBefore))
    }
  }

  async children(id: string, from: number): Promise<ChildrenPage> {
    const { jobs, state, endings } = this.#leader
    const token = this.#tokens.get(jobs.find(id) ?? -1) ?? id
    const family = this.#families.get(token)
    if (family === undefined) return {}
    const stored = [...family.endings].filter(([index]) => index >= from).sort(([a], [b]) => a - b)
    const children: ChildJob[] = []
    let bytes = 0
    await state.store.saved()
    for (const [index, { at }] of stored) {
      if (bytes >= limits.queueResponseBytes) return { children, next: index }
      const ending = await endings.read(at)
      if (ending === undefined) return {}
      children.push({ index, ...statusIn(ending) })
      bytes += ending.length
    }
    return { children }
  }

  /** Forgets the families whose failed parents were not retried in time. */
  tidy(): void {
    const { now } = this.#leader
    for (const [token, family] of this.#families)
      if (family.parent === undefined && now - family.since > limits.flowRetryMs) this.#remove(token, family)
  }

  #hasBegun({ parent }: Family): boolean {
    return parent?.onChildFailure === 'ignore' && !parent.isWaiting
  }

  #familyOf(token: string): Family {
    const since = this.#leader.now
    return getOrAdd(this.#families, token, () => ({
      parent: undefined,
      since,
      endings: new Map(),
      problems: new Map(),
    }))
  }

  #add(family: Family, index: number, at: number, ending: string): void {
    const earlier = family.endings.get(index)
    const problem = problemIn(ending)
    if (earlier !== undefined) this.#leader.state.finish(earlier.at)
    this.bytes += ending.length - (earlier?.bytes ?? 0)
    family.endings.set(index, { at, bytes: ending.length })
    if (problem === undefined) family.problems.delete(index)
    else family.problems.set(index, problem)
    this.#changed.add(family)
  }

  #remove(token: string, family: Family): void {
    this.#families.delete(token)
    for (const { at, bytes } of family.endings.values()) {
      this.#leader.state.finish(at)
      this.bytes -= bytes
    }
  }
}

function problemIn(ending: string): string | undefined {
  const { state, errors, reason } = statusIn(ending)
  if (state === 'completed') return undefined
  return state === 'cancelled' ? 'was cancelled' : `has failed: ${errors.at(-1) ?? reason}`
}
