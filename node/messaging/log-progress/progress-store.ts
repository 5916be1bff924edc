/**
 * The stored state of a shared group in one partition: its progress, the pages with its gaps, and its consumers. Only
 * the leader changes these registers, and a replaced leader cannot commit, so the writes need no further fencing.
 */

import { limits } from '../../base/limits.ts'
import type { Replica } from '../log/contract.ts'
import { encodeMembers, type MemberList, memberPrefix } from './members.ts'
import type { OffsetRange } from './offset-set.ts'
import { decodePage, encodePage, pageNameOf, pageOf, pagesIn } from './pages.ts'
import { Progress, progressPrefix, type SharedState } from './progress.ts'
import { decodeRedriveList, Redriven, redrivenAfter, redrivenPrefix } from './redriven.ts'
import { refuse, type SharingRefusal } from './refusal.ts'

const nothing = new Uint8Array(0)
/**
 * Keeps one write within a batch. Pages are written in ascending order, so a range that has absorbed later ranges is
 * stored before those are deleted.
 */
const pagesPerWriteMax = 100
/** A queue's loan must not miss its message's batch because acknowledgements are being written. */
const attachedWritesMax = 2

type Waiter = PromiseWithResolvers<SharingRefusal | undefined>
type StoredMembers = Omit<MemberList, 'version'>

/** Further registers, which are committed together with the progress. Their owner limits their number. */
export interface Attachment {
  beforeWrite(): void
  changes(): (readonly [name: string, value: Uint8Array])[]
  /** Called when the result of `changes` is in the leader's write queue. */
  onWritten(): { hasMore: boolean }
}

/** Returns a group's progress without the changes that a new leader could still discard. */
export function committedProgress(registers: Replica['registers'], group: string): Progress | undefined {
  const register = registers.committed(progressPrefix + group)
  const progress = register && Progress.decode(register)
  for (const page of pagesIn(registers.committedNames(), group).sort((a, b) => a - b)) {
    const bytes = registers.committed(pageNameOf(group, page))?.value ?? nothing
    for (const [from, to] of decodePage(bytes, page, progress?.shared?.generation ?? 0)) progress?.finishAll(from, to)
  }
  return progress
}

export class ProgressStore {
  attachment: Attachment | undefined
  /** Whether a caller needs the next write as soon as possible. */
  isDue = false
  readonly progress: Progress
  readonly #partition: Replica
  readonly #group: string
  /** The pages that have a register. */
  readonly #pages: Set<number>
  readonly #changedPages = new Set<number>()
  #members: StoredMembers | undefined
  #isChanged = false
  /** For each write that is not committed yet, the callers that wait for it. */
  readonly #writes: Waiter[][] = []
  #isDeleted = false
  #isClosed = false
  #waiters: Waiter[] = []
  #redrivenVersion = 0

  private constructor(partition: Replica, group: string, progress: Progress) {
    this.#partition = partition
    this.#group = group
    this.progress = progress
    this.#pages = new Set(pagesIn(partition.registers.names(), group))
  }

  /** Returns undefined if the group does not exist. Throws `SharingRefused` if the group is not a shared group. */
  static load(partition: Replica, group: string): ProgressStore | undefined {
    const { registers } = partition
    const register = registers.get(progressPrefix + group)
    if (register === undefined) return undefined
    const store = new ProgressStore(partition, group, Progress.decode(register))
    const { progress } = store
    const { generation } = progress.shared ?? refuse('other-mode')
    for (const page of [...store.#pages].sort((a, b) => a - b)) {
      const ranges = decodePage(registers.get(pageNameOf(group, page))?.value ?? nothing, page, generation)
      for (const [from, to] of ranges) progress.finishAll(from, to)
      if ((ranges[0]?.[0] ?? 0) <= progress.next) store.#changedPages.add(page)
    }
    return store
  }

  /** Starts a new generation of the group at `offset`. The group need not exist. */
  static start(partition: Replica, group: string, offset: number, isTemporary: boolean): ProgressStore {
    const { registers } = partition
    const { last } = decodeRedriveList(registers.get(redrivenPrefix + group))
    const progress = new Progress({ offset }, undefined, new Redriven({ taken: last, open: [] }))
    const isNew = registers.get(progressPrefix + group) === undefined
    if (isNew && registers.size + 2 > limits.logRegistersMax) refuse('full')
    progress.shared = { generation: registers.version + 1, isTemporary, finished: 0, pending: [] }
    const store = new ProgressStore(partition, group, progress)
    for (const page of store.#pages) store.#changedPages.add(page)
    store.setMembers({ members: [], mode: 'shared' })
    return store
  }

  get shared(): SharedState {
    return this.progress.shared as SharedState
  }

  get isSaved(): boolean {
    return !this.#isChanged && this.#writes.length === 0
  }

  finish(ranges: readonly OffsetRange[]): void {
    const { progress } = this
    for (const [from, to] of ranges) {
      if (progress.openIn([from, to]).length === 0) continue
      this.#touch(from, to, () => progress.finishAll(from, to))
    }
  }

  /** Counts the unfinished records before `start`, which are no longer in the log, as missed. */
  skipRemoved(start: number): void {
    const { progress } = this
    if (progress.next < start) this.#touch(progress.next, start, () => progress.miss(progress.next, start))
  }

  /** Makes the dead letters that have been redriven unfinished again, and returns their offsets. */
  takeRedriven(): OffsetRange[] {
    const { progress } = this
    const register = this.#partition.registers.committed(redrivenPrefix + this.#group)
    if (register === undefined || register.version === this.#redrivenVersion) return []
    this.#redrivenVersion = register.version
    return redrivenAfter(decodeRedriveList(register), progress.redriven.taken).flatMap(([number, offset]) => {
      progress.redriven.take(number, offset)
      progress.redriven.finish(number)
      this.#isChanged = true
      if (offset < this.#partition.start || !progress.isDone(offset)) return []
      this.#touch(offset, offset + 1, () => progress.reopen(offset))
      this.#changedPages.add(pageOf(offset + 1))
      return [[offset, offset + 1] as const]
    })
  }

  setMembers(members: StoredMembers): void {
    this.#members = members
    this.#isChanged = true
  }

  /** Call this after changing `progress` directly. */
  onChanged(): void {
    this.#isChanged = true
  }

  /** Deletes the registers of the group with the next write. */
  delete(): void {
    this.#isDeleted = this.#isChanged = true
    for (const page of this.#pages) this.#changedPages.add(page)
  }

  /** Discards the unwritten changes, because another generation replaces this one. */
  close(): void {
    this.#isClosed = true
    for (const { resolve } of this.#waiters.splice(0)) resolve('moved')
  }

  /**
   * Resolves when all changes so far are committed. Rejects with `SharingRefused` if the partition has no room for
   * another register. Never resolves if the leadership ends first. With `lingers`, this starts no write.
   */
  async saved(lingers = false): Promise<void> {
    if (this.#isClosed) refuse('moved')
    if (this.isSaved) return
    const waiter = Promise.withResolvers<SharingRefusal | undefined>()
    const waiters = this.#isChanged ? this.#waiters : this.#writes.at(-1)
    waiters?.push(waiter)
    if (!lingers) this.save()
    const refusal = await waiter.promise
    if (refusal !== undefined) refuse(refusal)
  }

  /** Starts to write the changes, unless too many writes are in progress. The tick retries if the leader is full. */
  save(): void {
    const partition = this.#partition
    if (!this.#isChanged || this.#isClosed) return
    this.isDue = this.#waiters.length > 0
    if (this.#writes.length >= (this.attachment === undefined ? 1 : attachedWritesMax)) return
    const { registers } = partition
    this.attachment?.beforeWrite()
    const pages = [...this.#changedPages].sort((a, b) => a - b).slice(0, pagesPerWriteMax)
    const isStored = (name: string) => registers.get(name) !== undefined
    const all = [...this.#changes(pages), ...(this.attachment?.changes() ?? [])]
    const changes = all.filter(([name, value]) => value.length > 0 || isStored(name))
    const added = changes.filter(([name]) => !isStored(name)).length
    if (added > 0 && this.attachment === undefined && registers.size + added > limits.logRegistersMax)
      for (const { resolve } of this.#waiters.splice(0)) resolve('full')
    else if (partition.setRegisters(new Map(changes))) this.#awaitCommit(pages)
  }

  #awaitCommit(pages: readonly number[]): void {
    const { registers } = this.#partition
    for (const page of pages) {
      this.#changedPages.delete(page)
      if (registers.get(pageNameOf(this.#group, page)) === undefined) this.#pages.delete(page)
      else this.#pages.add(page)
    }
    this.#members = undefined
    this.#isChanged = this.attachment?.onWritten().hasMore === true || this.#changedPages.size > 0
    this.isDue &&= this.#isChanged
    const waiters = this.#isChanged ? [] : this.#waiters.splice(0)
    this.#writes.push(waiters)
    this.#partition.confirm(() => {
      this.#writes.splice(this.#writes.indexOf(waiters), 1)
      for (const { resolve } of waiters) resolve(undefined)
      if (this.isDue) this.save()
    })
  }

  #changes(pages: readonly number[]): (readonly [name: string, value: Uint8Array])[] {
    const [group, { progress, shared }, members] = [this.#group, this, this.#members]
    const { version } = this.#partition.registers
    if (this.#isDeleted) {
      const names = [progressPrefix, memberPrefix, redrivenPrefix].map((prefix) => prefix + group)
      return [...names, ...pages.map((page) => pageNameOf(group, page))].map((name) => [name, nothing])
    }
    shared.finished = progress.done.size
    return [
      [progressPrefix + group, progress.encode(version, undefined)],
      ...(members ? [[memberPrefix + group, encodeMembers(members.members, version, members.mode)] as const] : []),
      ...pages.map((page) => [pageNameOf(group, page), encodePage(progress.done, page, shared.generation)] as const),
    ]
  }

  /** Notes the pages of all ranges that a change of these offsets can merge, split or absorb. */
  #touch(from: number, to: number, change: () => void): void {
    const { done } = this.progress
    const first = pageOf(done.rangeAround(from - 1)?.[0] ?? from)
    change()
    this.#isChanged = true
    this.#changedPages.add(first).add(pageOf(from)).add(pageOf(to))
    if (pageOf(to) > pageOf(from) + 1)
      for (const page of this.#pages) if (page > pageOf(from) && page < pageOf(to)) this.#changedPages.add(page)
  }
}
