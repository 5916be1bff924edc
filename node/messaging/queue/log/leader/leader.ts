/**
 * Runs one queue, for one period in which this peer leads the queue's log. Inputs change the state within `act`, which
 * then decides. The state runs ahead of the log, so no answer leaves before the store has committed what it rests on.
 *
 * - `queue-state.ts` holds and stores the state, and `loans.ts` moves one message through it.
 * - `sends.ts` admits messages. `dispatcher.ts` delivers them to the consumers of `consumer-registry.ts`.
 * - `dead-letters.ts`, `migration.ts` and `mirror.ts` work in the background.
 */

import { waitAtMost } from '../../../../base/async.ts'
import { limits } from '../../../../base/limits.ts'
import { ownPrefix } from '../../../../base/message/headers.ts'
import type { Timer } from '../../../../base/ports.ts'
import type { GroupEvent, GroupSettings, PeerId, TopicName } from '../../../../base/types.ts'
import { afterLinger } from '../../../group/delivery/linger.ts'
import { queueGroup } from '../../../group/settings.ts'
import type { LogContext } from '../../../log/context.ts'
import type { Replica } from '../../../log/contract.ts'
import { Progress, progressPrefix } from '../../../log-progress/progress.ts'
import { refuse, sharingErrors } from '../../../log-progress/refusal.ts'
import type { QueueHost } from '../../backend.ts'
import type { Rules } from '../../rules.ts'
import {
  type Counted,
  decodeAct,
  type Lost,
  type PurgeRequest,
  processOf,
  type Settled,
  type SettleRequest,
} from '../calls.ts'
import type { QueueLog } from '../catalog.ts'
import { ConsumerRegistry } from './consumer-registry.ts'
import { DeadLetters } from './dead-letters.ts'
import { Dispatcher } from './dispatcher.ts'
import { Loans } from './loans.ts'
import { Migration } from './migration.ts'
import { Mirror } from './mirror.ts'
import { QueueState } from './queue-state.ts'
import { Reader } from './reader.ts'
import { Selections } from './selections.ts'
import { Sends } from './sends.ts'

/** How long acknowledgements wait for the consumer's next request, and the precision of delays. Both are guesses. */
const [patienceMs, wakeMsMin] = [10, 20]
const purgesKept = 10

export type LeaderContext = LogContext & { readonly queues: { emit(name: TopicName, event: GroupEvent): void } }

export class QueueLeader {
  readonly logs: LeaderContext
  readonly host: QueueHost
  readonly partition: Replica
  readonly queue: QueueLog
  readonly state: QueueState
  readonly loans: Loans
  readonly migration: Migration
  readonly mirror: Mirror
  readonly sends = new Sends(this)
  readonly consumers = new ConsumerRegistry(this)
  readonly dispatcher: Dispatcher
  readonly selections = new Selections(this)
  readonly reader = new Reader(this)
  readonly deadLetters = new DeadLetters(this)
  /** Resolves when the index is complete. Never resolves if the leadership ends first. */
  readonly loaded: Promise<void>
  /** These five are read once for each `act`. */
  now = 0
  steadyNow = 0
  settings!: GroupSettings
  rules!: Rules
  isPaused = false
  readonly #period: object | undefined
  #phase: 'loading' | 'open' | 'closed' = 'loading'
  #wake: Timer | undefined
  #tidiedAt = 0
  /** The number of requests whose acknowledgements wait for another write. */
  #lingering = 0
  /** Identifies the retention period from which the expiries in the index were derived. */
  #retainedSince: number | undefined

  /** A new leader's registers include all changes that it will commit, so the state can be opened at once. */
  constructor(logs: LeaderContext, host: QueueHost, partition: Replica, queue: QueueLog) {
    this.logs = logs
    this.host = host
    this.partition = partition
    this.queue = queue
    this.#period = partition.leadership
    this.state = new QueueState(partition)
    this.dispatcher = new Dispatcher(this, logs.steady)
    this.loans = new Loans(this)
    this.migration = new Migration(this)
    this.mirror = new Mirror(this)
    this.loaded = new Promise((resolve) => this.run('load a queue', this.#load().then(resolve)))
  }

  get isCurrent(): boolean {
    return this.#phase !== 'closed' && this.partition.leadership === this.#period
  }

  get isFifo(): boolean {
    return this.queue.isFifo
  }

  get isMigrating(): boolean {
    return this.queue.wasClassic && !this.state.facts.isMigrated
  }

  get isServing(): boolean {
    return this.#phase === 'open' && !this.isMigrating
  }

  get committedEnd(): number {
    return this.partition.committedEnd
  }

  /** Throws `SharingRefused` if the leadership has ended, like the progress store. */
  assertCurrent(): void {
    if (!this.isCurrent) refuse('moved')
  }

  /** Awaits work that a later tick or the next leader repeats if it fails. */
  attempt(name: string, work: Promise<void>): Promise<void> {
    return work.catch(this.logs.clock.tasks.reporting(name, sharingErrors))
  }

  run(name: string, work: Promise<void>): void {
    work.catch(this.logs.clock.tasks.reporting(name, sharingErrors))
  }

  act<T = void>(change?: () => T): T {
    if (this.#phase !== 'open') return change?.() as T
    this.#look()
    this.#advance()
    const result = change?.() as T
    this.#advance()
    this.consumers.chooseActive()
    const served = this.dispatcher.lend()
    if (this.isServing) this.sends.dropExcess()
    this.dispatcher.answer(served)
    this.deadLetters.forward()
    this.mirror.copy()
    this.#wakeInTime()
    return result
  }

  onCommitted(): void {
    if (this.state.index.selections.size > 1 || this.state.facts.isRead) queueMicrotask(() => this.act())
  }

  /** Call this every `limits.logTickMs`. */
  tick(): void {
    if (this.#phase !== 'open') return
    const isTidyDue = this.logs.steady.now() - this.#tidiedAt >= limits.logRetainMs
    if (isTidyDue || this.state.index.size > 0) this.act(() => this.consumers.dropAbsent())
    if (isTidyDue) this.#tidy()
    if (this.#lingering === 0 || this.state.store.isDue) this.state.store.save()
  }

  async settle({ acts, hurried, left, isPatient, lingers, isRepeat, commit }: SettleRequest): Promise<Settled> {
    const lost: [number, number, Lost][] = []
    const isCommitLost = this.act(() => {
      // A leader that has been replaced must not answer from its outdated state, so every answer needs a commit.
      if (acts.length + left.length > 0 || commit !== undefined) this.state.store.onChanged()
      if (commit !== undefined && !this.loans.commit(commit, isRepeat)) return true
      for (const [at, act] of acts.map(decodeAct).entries()) {
        const { verb, offset: first, count } = act
        for (let offset = first; offset < first + count; offset++) {
          const reason = this.loans.settle(act, offset)
          // The first copy of the request may have settled the message.
          const isOwnWork = isRepeat && verb !== 'extend' && (reason === 'settled' || verb === 'nack')
          if (reason !== undefined && !isOwnWork) lost.push([at, offset, reason])
        }
      }
      for (const request of hurried) this.dispatcher.hurry(...request)
      for (const holder of left) this.consumers.leave(holder)
      return false
    })
    await (isPatient ? this.#savedPatiently(lingers) : this.state.store.saved())
    return { lost, ...(isCommitLost && { isCommitLost }) }
  }

  async #savedPatiently(lingers = false): Promise<void> {
    const { store } = this.state
    this.#lingering++
    const saving = store.saved(true)
    const [{ steady }, save] = [this.logs, () => store.save()]
    const timer = lingers ? afterLinger(steady, save) : steady.after(patienceMs, save)
    try {
      await saving
    } finally {
      timer.cancel()
      this.#lingering--
    }
  }

  async count(): Promise<Counted> {
    const { index, held } = this.state
    this.act()
    const { running } = this.deadLetters
    if (running !== undefined) await waitAtMost(this.logs.steady, limits.queueImmediateMs, running)
    const peers = new Map<PeerId, number>()
    for (const holder of new Set([...this.consumers.all.keys(), ...held.keys()])) {
      const { peer } = processOf(holder)
      peers.set(peer, (peers.get(peer) ?? 0) + (held.get(holder)?.size ?? 0))
    }
    const { lent: inFlight, ...others } = index.counts
    const { isMigrating } = this
    return { ...others, inFlight, peers: [...peers], isMigrating, end: isMigrating ? undefined : this.partition.end }
  }

  async purge({ id, keepInFlight, end = this.partition.end }: PurgeRequest): Promise<number> {
    const { state } = this
    const { purges = [] } = state.facts
    const purge = () => {
      const before = state.index.size
      for (const offset of state.index.offsets().filter((at) => at < end))
        if (keepInFlight ? state.index.standingOf(offset) !== 'lent' : !this.loans.isReserved(offset))
          state.finish(offset)
      const done = { id, end: Math.max(end, state.purgedEnd), removed: before - state.index.size }
      this.sends.ids.forgetBefore(end)
      state.learn({ purges: [...purges, done].slice(-purgesKept) })
      return done
    }
    const { removed } = purges.find((each) => each.id === id) ?? this.act(purge)
    await state.store.saved()
    return removed
  }

  close(): void {
    this.#phase = 'closed'
    this.#wake?.cancel()
    this.dispatcher.close()
    this.state.store.close()
  }

  async #load(): Promise<void> {
    const { partition, state, logs } = this
    if (!partition.isOpeningCommitted) await new Promise<void>((resolve) => partition.confirm(resolve))
    let next = partition.start
    const scan = async () => {
      this.#look()
      await this.reader.scan(next, this.committedEnd, (offset, { records, head }, at) => {
        if (offset > next) state.store.finish([[next, offset]])
        next = offset + 1
        const record = { value: records.value(at), key: records.key(at), headers: records.headers(at, ownPrefix) }
        const kind = state.store.progress.isDone(offset) ? 'finished' : 'unfinished'
        this.sends.index(offset, record, head.fields.time + records.timeDelta(at), kind)
      })
      state.store.finish([[next, this.committedEnd]])
      return true
    }
    // A damaged batch is repaired in the background, unless another voter takes over first.
    while (!(await scan().catch(logs.clock.tasks.reporting('load a queue', sharingErrors))) && this.isCurrent)
      await logs.clock.tasks.sleep(limits.logVoteMs)
    this.assertCurrent()
    state.dropUnusedPages()
    this.loans.onLoaded()
    this.#phase = 'open'
    this.tick()
    this.sends.release()
  }

  #look(): void {
    const { logs, host, queue } = this
    this.now = Math.floor(logs.clock.now())
    this.steadyNow = logs.steady.now()
    this.settings = host.settingsOf(queue.name, queue.isFifo)
    this.rules = host.rulesOf(queue.name)
    this.isPaused = host.isPaused(queue.name)
    this.state.index.reoffersFirst = queue.isFifo && this.settings.keepInFlight === true
    if (this.#retainedSince === this.rules.retention?.since) return
    this.#retainedSince = this.rules.retention?.since
    if (this.state.index.size === 0) return
    this.state.index.clearExpiries()
    this.run('apply a retention period', this.#readExpiries())
  }

  /** Reads the expiry of each indexed message again. A message cannot expire until it has been read. */
  async #readExpiries(): Promise<void> {
    const { state, logs, partition } = this
    const [since, end] = [this.#retainedSince, partition.end]
    let next = 0
    const read = async () => {
      const { committedEnd } = this
      await this.reader.each(state.index.offsets(next), committedEnd, (offset, { records, head }, at) => {
        if (since !== this.#retainedSince) return 'stop'
        const expires = this.sends.expiryOf(records.headers(at, ownPrefix), head.fields.time + records.timeDelta(at))
        if (expires !== undefined) state.index.setExpiry(offset, expires)
        return undefined
      })
      next = committedEnd
    }
    for (;;) {
      await this.attempt('apply a retention period', read())
      if (next >= end || since !== this.#retainedSince || !this.isCurrent) return
      await logs.clock.tasks.sleep(limits.logTickMs)
    }
  }

  #advance(): void {
    this.state.index.advance(this.now, (offset, why) =>
      why === 'expired' ? this.loans.giveUp(offset, why) : this.loans.takeBack(offset, 'lapsed'),
    )
  }

  #wakeInTime(): void {
    const waitMs = this.state.index.wakeAt - this.now
    if (waitMs >= limits.logTickMs) return
    this.#wake ??= this.logs.steady.after(Math.max(wakeMsMin, waitMs), () => {
      this.#wake = undefined
      this.act()
    })
  }

  #tidy(): void {
    this.#tidiedAt = this.steadyNow
    this.sends.ids.forgetOld(this.now)
    this.state.index.tidy()
    this.selections.tidy()
    this.mirror.tick()
    this.migration.tick()
    this.#freeDisk()
  }

  /** Removes the finished start of the log. If a few old messages keep much more on disk, compacts the log. */
  #freeDisk(): void {
    const { partition, state } = this
    const end = Math.min(this.committedEnd, this.sends.ids.firstOffset ?? this.committedEnd, this.mirror.needed)
    const progress = partition.registers.committed(progressPrefix + queueGroup)
    if (progress === undefined || end <= partition.start) return
    partition.removeBefore(Math.min(end, Progress.decode(progress).next))
    const keptBytes = Object.values(state.index.bytes).reduce((sum, bytes) => sum + bytes, 100 * state.index.size)
    partition.compactBefore(end, limits.queueCompactBytesMin + 2 * keptBytes)
  }
}
