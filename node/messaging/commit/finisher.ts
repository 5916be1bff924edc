/**
 * Finishes the commits that their authors have left unfinished. Every peer that stores the journal does this. See
 * docs/internals/queues.md, "Finishing a commit".
 */
import { Invariants } from '../../base/invariant.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { diskErrors, sendErrors, settleErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { commitsTopic } from '../../base/wire/topic.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import type { ReplicaPlacement } from '../topic/placement.ts'
import type { Topics } from '../topic/topics.ts'
import type { Effects } from './effects.ts'
import { type CommitId, finishedRecordOf, withDedupIds } from './format.ts'
import { Journal, type OpenCommit } from './journal.ts'

export interface FinisherOptions {
  me: PeerId
  /** A monotonic clock. */
  clock: Clock
  wallTime(): number
  topics: Topics
  placement: ReplicaPlacement
  effects: Effects
  isHere(peer: PeerId): boolean
  /** Whether this peer is the commit's author, and is still applying the commit. */
  isApplying(id: CommitId): boolean
  /** Records in the journal that the commit is finished. */
  onFinished(id: CommitId): void
}

export class Finisher {
  readonly journal: Journal
  /** Resolves when the acknowledgements of the commits that were on disk at the start have been applied. */
  readonly recovered: Promise<void>
  readonly #options: FinisherOptions
  readonly #off: () => void
  readonly #running = new Set<'acks' | 'writes' | 'trim'>()
  #timer: Timer | undefined
  #trimmedAt = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(log: TopicLog, options: FinisherOptions) {
    this.#options = options
    const invariants = new Invariants(options.clock.tasks, 'the commit journal', () => this.close())
    this.journal = new Journal(log, options.clock, invariants)
    this.#off = log.onChange(() => this.#checkSoon())
    this.recovered = this.journal
      .read()
      .then(() => this.#acknowledge(this.#abandoned()))
      .catch(this.#options.clock.tasks.reporting('recover commits', settleErrors))
    this.#checkSoon()
  }

  close(): void {
    this.#isClosed = true
    this.#off()
    this.#timer?.cancel()
  }

  #checkSoon(): void {
    if (this.#isClosed) return
    const { clock } = this.#options
    const check = async () => {
      await this.journal.read().catch(clock.tasks.reporting('read the commit journal', diskErrors))
      this.#timer = undefined
      if (!this.#isClosed) this.#check()
    }
    this.#timer ??= clock.after(limits.commitCheckMs, () => clock.tasks.run('check the commits', check()))
  }

  #check(): void {
    const { clock, wallTime, effects } = this.#options
    const { journal } = this
    const now = clock.now()
    const abandoned = this.#abandoned()
    const late = abandoned.filter(({ seenAt }) => now - seenAt >= limits.commitAckMs)
    const due = late.filter((commit) => now - commit.seenAt >= this.#patienceMs(commit))
    if (late.some(({ isAcked }) => !isAcked)) this.#start('acks', () => this.#acknowledge(late))
    if (due.length > 0) this.#start('writes', () => this.#finish(due.slice(0, limits.commitFinishedAtOnce)))
    // The author keeps its own copy of a commit whose parts have not all arrived here.
    for (const [text, { seenAt, parts, offsets }] of journal.open)
      if (offsets.size < parts && now - seenAt > limits.commitPartsMs) journal.open.delete(text)
    const isLarge = journal.log.bytes >= limits.commitJournalBytes
    if (isLarge && now - this.#trimmedAt >= limits.commitTrimMs) {
      this.#trimmedAt = now
      const summarise = () => effects.topic(commitsTopic).publishMany([finishedRecordOf(journal.finished)])
      this.#start('trim', () => journal.trim(summarise, wallTime()))
    }
    if (journal.open.size > 0 || isLarge) this.#checkSoon()
  }

  /** Runs one job of each kind at a time. A failed job is repeated by a later check. */
  #start(kind: 'acks' | 'writes' | 'trim', job: () => Promise<void>): void {
    if (this.#running.has(kind)) return
    this.#running.add(kind)
    const work = job().finally(() => this.#running.delete(kind))
    work.catch(this.#options.clock.tasks.reporting('finish commits', sendErrors))
  }

  #abandoned(): OpenCommit[] {
    const isAbandoned = ({ id, parts, offsets }: OpenCommit) => offsets.size === parts && !this.#options.isApplying(id)
    return [...this.journal.open.values()].filter(isAbandoned)
  }

  /** The author goes first, and then the journal's keepers take turns, so that usually only one peer does the work. */
  #patienceMs({ author }: OpenCommit): number {
    const { me, isHere, placement } = this.#options
    if (author === me) return 0
    const keepers = placement.keepersOf(commitsTopic).filter((peer) => peer !== author)
    const rank = keepers.includes(me) ? keepers.indexOf(me) : keepers.length
    return (isHere(author) ? limits.commitAuthorMs : 0) + rank * limits.commitTurnMs
  }

  async #acknowledge(commits: readonly OpenCommit[]): Promise<void> {
    const acknowledge = async (commit: OpenCommit) => {
      const { effects, onFinished } = this.#options
      const { acks = [], reserved = [] } = (await this.journal.load(commit)) ?? {}
      if (!(await effects.reserve(commit.id, reserved))) return onFinished(commit.id)
      await effects.acknowledge(acks)
      commit.isAcked = true
    }
    const onFailed = this.#options.clock.tasks.reporting('acknowledge for a commit', settleErrors)
    await Promise.all(commits.filter(({ isAcked }) => !isAcked).map((commit) => acknowledge(commit).catch(onFailed)))
  }

  async #finish(commits: readonly OpenCommit[]): Promise<void> {
    const { placement, topics, effects, onFinished } = this.#options
    // Fetch the whole journal first, because another peer may have finished these commits while this peer was down.
    await placement.carry(commitsTopic, 'subscribed')
    try {
      await topics.meet(commitsTopic, 'level')
      await this.journal.read()
    } finally {
      placement.drop(commitsTopic, 'subscribed')
    }
    const open = new Set(this.journal.open.values())
    const left = commits.filter((commit) => open.has(commit))
    const finish = async (commit: OpenCommit) => {
      const { writes = [], acks = [], reserved = [] } = (await this.journal.load(commit)) ?? {}
      if (!(await effects.reserve(commit.id, reserved))) return onFinished(commit.id)
      await effects.write(await effects.missing(withDedupIds(commit.id, writes), commit.time))
      if (!commit.isAcked) await effects.acknowledge(acks)
      await effects.acknowledge(reserved)
      onFinished(commit.id)
    }
    // One commit that cannot be finished must not hold up the others.
    for (const commit of left)
      if (!this.#isClosed)
        await finish(commit).catch(this.#options.clock.tasks.reporting('finish a commit', sendErrors))
  }
}
