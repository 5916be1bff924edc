/**
 * Runs one queue or group, for one period in which this peer leads its log. Inputs change the state within `act`, which
 * then decides. The state runs ahead of the log, so no answer leaves before the store has committed what it rests on.
 *
 * - `queue-state.ts` holds and stores the state, and `loans.ts` moves one message through it.
 * - `sends.ts` admits the messages of a queue, and `../feeder/` those of a group.
 * - `dispatcher.ts` delivers them to the consumers of `consumer-registry.ts`.
 * - `throttle.ts` limits the deliveries, and `jobs.ts` knows the messages that have a job id.
 * - `families.ts` holds parents back, and `endings.ts` stores how jobs have ended.
 * - `dead-letters.ts`, `reports.ts`, `migration.ts` and `mirror.ts` work in the background.
 */

import { waitAtMost } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import { ownPrefix } from '../../../base/message/headers.ts'
import type { Timer } from '../../../base/ports.ts'
import { awaitedElsewhere, operatingErrors } from '../../../base/tasks.ts'
import type { GroupSettings, PeerId, TopicName } from '../../../base/types.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import type { LogContext } from '../../log/context.ts'
import type { Replica } from '../../log/contract.ts'
import { Progress, progressPrefix } from '../../log-progress/progress.ts'
import { refuse, sharingErrors } from '../../log-progress/refusal.ts'
import type { GroupCounts } from '../calls.ts'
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
import { Feeder } from '../feeder/feeder.ts'
import { GroupReader } from '../feeder/reader.ts'
import type { QueueHost } from '../host.ts'
import type { Rules } from '../rules.ts'
import { isOrdered, queueGroup } from '../settings.ts'
import { ConsumerRegistry } from './consumer-registry.ts'
import { DeadLetters } from './dead-letters.ts'
import { DeadSummaries } from './dead-summaries.ts'
import { Dispatcher } from './dispatcher.ts'
import { Endings } from './endings.ts'
import { LeaderEvents } from './events.ts'
import { Families } from './families.ts'
import { Jobs } from './jobs.ts'
import { afterLinger } from './linger.ts'
import { Loans } from './loans.ts'
import { Migration } from './migration.ts'
import { Mirror } from './mirror.ts'
import { QueueState } from './queue-state.ts'
import type { MessageReader } from './reader.ts'
import { Reader } from './reader.ts'
import { Reports } from './reports.ts'
import { Selections } from './selections.ts'
import { Sends } from './sends.ts'
import { Throttle } from './throttle.ts'

/** How long acknowledgements wait for the consumer's next request, and the precision of delays. Both are guesses. */
const patienceMs = 10
const wakeMsMin = 20
const purgesKept = 10
const leaderErrors = [...sharingErrors, ...operatingErrors]

export type LeaderContext = LogContext & { readonly queues: { onBusy(leader: QueueLeader): void } }

/** `oldest` is the offset of the first message that is due. `delayed` includes the dying messages. */
export interface QueueDepth {
  readonly ready: number
  readonly inFlight: number
  readonly delayed: number
  readonly oldest: number | undefined
}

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
  readonly jobs = new Jobs(this)
  readonly endings = new Endings(this)
  readonly families = new Families(this)
  readonly reports = new Reports(this)
  readonly throttle: Throttle
  readonly consumers = new ConsumerRegistry(this)
  readonly dispatcher: Dispatcher
  readonly selections = new Selections(this)
  readonly logReader = new Reader(this)
  /** These two are set for a group. */
  readonly feeder: Feeder | undefined
  readonly groupReader: GroupReader | undefined
  readonly events = new LeaderEvents(this)
  /** Tells this period from all others. */
  readonly id: string
  readonly startedAt: number
  readonly deadLetters = new DeadLetters(this)
  readonly deadSummaries = new DeadSummaries(this)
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
  #wake: { timer: Timer; at: number } | undefined
  #carrying: Promise<TopicLog> | undefined
  /** The version of the registers when a group's log last got a record. */
  #trimmedVersion = 0
  #tidiedAt = Number.NEGATIVE_INFINITY
  #changedAt = 0
  #usedAt: number
  /** The number of requests whose acknowledgements wait for another write. */
  #lingering = 0
  /** The retention period, or the stream's age limit, from which the expiries in the index were derived. */
  #expiryBasis: number | undefined

  /** A new leader's registers include all changes that it will commit, so the state can be opened at once. */
  constructor(logs: LeaderContext, host: QueueHost, partition: Replica, queue: QueueLog) {
    this.logs = logs
    this.host = host
    this.partition = partition
    this.queue = queue
    this.#period = partition.leadership
    this.state = new QueueState(partition, logs)
    this.dispatcher = new Dispatcher(this, logs.steady)
    this.loans = new Loans(this)
    this.throttle = new Throttle(this)
    this.migration = new Migration(this)
    this.mirror = new Mirror(this)
    this.feeder = queue.group && new Feeder(this, queue.group)
    this.groupReader = this.feeder && new GroupReader(this, this.feeder)
    this.startedAt = logs.steady.now()
    this.#usedAt = this.startedAt
    this.id = `${logs.me} ${logs.run} ${this.startedAt}`
    this.loaded = new Promise((resolve) => this.run('load a queue', this.#load().then(resolve)))
  }

  get isCurrent(): boolean {
    return this.#phase !== 'closed' && this.partition.leadership === this.#period
  }

  get isFifo(): boolean {
    return this.settings.type === 'key-shared'
  }

  get isOrdered(): boolean {
    return isOrdered(this.settings)
  }

  get isSingleActive(): boolean {
    return this.rules.singleActive === true || this.settings.type === 'failover'
  }

  get isMigrating(): boolean {
    const { wasClassic, hadTopic = false, group } = this.queue
    return (wasClassic || hadTopic) && group === undefined && !this.state.facts.isMigrated
  }

  get reader(): MessageReader {
    return this.groupReader ?? this.logReader
  }

  get isServing(): boolean {
    return this.#phase === 'open' && !this.isMigrating
  }

  /** The end of the messages that can be read. A group's references are committed with their first loans. */
  get committedEnd(): number {
    return this.feeder?.references.facts.end ?? this.partition.committedEnd
  }

  /** Whether a new leader would soon have the same state, and nothing is due before. Ask only after an idle tick. */
  get mayUnload(): boolean {
    const { partition, state, feeder } = this
    const isUnused = this.logs.steady.now() - Math.max(this.#usedAt, this.#changedAt) >= limits.queueIdleMs
    const isShort = Math.max(partition.end - partition.start, state.index.size) < limits.queueUnloadedMax
    const isDue = state.index.wakeAt - this.now < 2 * limits.queueIdleMs || !this.reports.isIdle
    const remembers = this.#firstRemembered < Number.POSITIVE_INFINITY || this.families.size > 0
    return this.isCurrent && this.isServing && feeder === undefined && isUnused && isShort && !isDue && !remembers
  }

  onUsed(): void {
    this.#usedAt = this.logs.steady.now()
  }

  depth(): QueueDepth {
    const { index } = this.state
    const { ready, lent: inFlight, delayed, dying } = index.counts
    const isDue = (offset: number) => index.standingOf(offset) !== 'delayed'
    const oldest = ready + inFlight === 0 ? undefined : index.offsets().take(limits.inventoryDelayedMax).find(isDue)
    return { ready, inFlight, delayed: delayed + dying, oldest }
  }

  /** Makes this peer a replica of the topic that the queue or group reads, for as long as it leads. */
  carry(topic: TopicName): Promise<TopicLog> {
    this.assertCurrent()
    this.#carrying ??= this.host.placement.carry(topic, 'carried').catch((error) => {
      this.#carrying = undefined
      throw error
    })
    return this.#carrying
  }

  /** Throws `SharingRefused` if the leadership has ended, like the progress store. */
  assertCurrent(): void {
    if (!this.isCurrent) refuse('moved')
  }

  /** Awaits work that a later tick or the next leader repeats if it fails. */
  attempt(name: string, work: Promise<void>): Promise<void> {
    return work.catch(this.logs.clock.tasks.reporting(name, leaderErrors))
  }

  run(name: string, work: Promise<void>): void {
    work.catch(this.logs.clock.tasks.reporting(name, leaderErrors))
  }

  act<T = void>(change?: () => T): T {
    if (this.#phase !== 'open') return change?.() as T
    this.#look()
    this.#advance()
    const result = change?.() as T
    this.families.decide()
    this.#advance()
    this.consumers.chooseActive()
    const served = this.dispatcher.lend()
    if (this.isServing) this.sends.dropExcess()
    this.dispatcher.answer(served)
    this.deadLetters.forward()
    this.mirror.copy()
    this.feeder?.feed()
    this.#wakeInTime()
    this.logs.queues.onBusy(this)
    return result
  }

  onCommitted(): void {
    this.#changedAt = this.logs.steady.now()
    if (this.state.index.selections.size > 1 || this.state.facts.isRead) queueMicrotask(() => this.act())
  }

  /** Call this every `limits.logTickMs` until it returns false, and from time to time afterwards. */
  tick(): boolean {
    if (this.#phase !== 'open') return false
    const { state, consumers, dispatcher, mirror, migration } = this
    const isTidyDue = this.logs.steady.now() - this.#tidiedAt >= limits.logRetainMs
    if (isTidyDue || state.index.size > 0) this.act(() => consumers.dropAbsent())
    if (isTidyDue) this.#tidy()
    if (this.#lingering === 0 || state.store.isDue) state.store.save()
    const isUsed = consumers.all.size + state.held.size > 0 || dispatcher.isHungry || state.facts.sole !== undefined
    const hasWork = state.index.counts.dying > 0 || mirror.needed < this.committedEnd || migration.isRunning
    if (!state.store.isSaved) this.#changedAt = this.steadyNow
    const isUntidy = this.#tidiedAt < this.#changedAt + 2 * limits.logRetainMs
    return isUsed || hasWork || isUntidy || this.isMigrating || state.facts.isRead === true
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
          const mayHaveReturned = (verb === 'nack' || verb === 'pause') && !this.state.isRevoked(offset, act.token)
          const isOwnWork = isRepeat && verb !== 'extend' && (reason === 'settled' || mayHaveReturned)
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
    const { steady } = this.logs
    const save = () => store.save()
    const timer = lingers ? afterLinger(steady, save) : steady.after(patienceMs, save)
    try {
      await saving
    } finally {
      timer.cancel()
      this.#lingering--
    }
  }

  async count(): Promise<Counted> {
    this.act()
    const { running } = this.deadLetters
    if (running !== undefined) await waitAtMost(this.logs.steady, limits.queueImmediateMs, running)
    return this.counted()
  }

  counted(): Counted {
    const { index, held } = this.state
    const peers = new Map<PeerId, number>()
    for (const holder of new Set([...this.consumers.all.keys(), ...held.keys()])) {
      const { peer } = processOf(holder)
      peers.set(peer, (peers.get(peer) ?? 0) + (held.get(holder)?.size ?? 0))
    }
    const members = Array.from(peers, ([peer, inFlight]) => ({
      peer,
      inFlight,
      silentMs: this.logs.silentMs(peer) ?? 0,
    }))
    const { lent: inFlight, ...others } = index.counts
    const { isRead = false, pausedUntil } = this.state.facts
    const about = { consumers: this.consumers.all.size, isRead, pausedUntil }
    return { ...others, ...about, inFlight, members, end: this.isMigrating ? undefined : this.#end }
  }

  async countGroup(feeder: Feeder): Promise<GroupCounts> {
    await this.count()
    const { records, isEstimate, oldestAt } = await feeder.backlog()
    const { index } = this.state
    const lag = records + index.size
    const redelivered = index.notes().reduce((sum, { attempt }) => sum + Number(attempt > 1), 0)
    const { members, inFlight, delayed } = await this.count()
    const { skipped } = feeder.references.facts
    return {
      members,
      inFlight,
      delayed,
      redelivered,
      skipped,
      lag,
      isEstimate,
      oldestAt: lag > 0 ? oldestAt : undefined,
    }
  }

  /** Resolves when the queue has what its topic had before it, or after a short time. */
  async imported(): Promise<void> {
    const { steady } = this.logs
    if (this.isMigrating)
      await waitAtMost(steady, this.startedAt + limits.queueTakeMs - steady.now(), this.migration.ended)
  }

  async purge({ id, keepInFlight, start, end = this.#end }: PurgeRequest): Promise<number> {
    const { state } = this
    const { purges = [] } = state.facts
    const purge = () => {
      const before = state.index.size
      for (const offset of state.index.offsets().filter((at) => at < end))
        if (keepInFlight ? state.index.standingOf(offset) !== 'lent' : !this.loans.isReserved(offset)) {
          this.jobs.onPurged(offset)
          state.finish(offset)
        }
      const done = { id, end: Math.max(end, state.purgedEnd), removed: before - state.index.size }
      this.sends.ids.forgetBefore(end)
      if (start !== undefined) this.feeder?.restart(start)
      state.learn({ purges: [...purges, done].slice(-purgesKept) })
      return done
    }
    const { removed } = purges.find((each) => each.id === id) ?? this.act(purge)
    await state.store.saved()
    return removed
  }

  close(): void {
    this.#phase = 'closed'
    this.#wake?.timer.cancel()
    this.#carrying?.then(({ topic }) => this.host.placement.drop(topic, 'carried')).catch(awaitedElsewhere)
    this.feeder?.close()
    this.events.close()
    this.jobs.close()
    this.dispatcher.close()
    this.state.store.close()
  }

  /** The offset of the next message. */
  get #end(): number {
    return this.feeder?.references.facts.end ?? this.partition.end
  }

  /** The first record that holds an id or a result which the queue must know. */
  get #firstRemembered(): number {
    const { ids, clientIds } = this.sends
    return Math.min(...[ids, clientIds, this.jobs].map(({ firstOffset }) => firstOffset ?? Number.POSITIVE_INFINITY))
  }

  async #load(): Promise<void> {
    const { partition, state, logs } = this
    if (!partition.isOpeningCommitted) await new Promise<void>((resolve) => partition.confirm(resolve))
    let next = partition.start
    const scan = async () => {
      this.#look()
      if (this.feeder !== undefined) return this.feeder.load().then(() => true)
      await this.logReader.scan(next, this.committedEnd, (offset, { records, head }, at) => {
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
    while (!(await scan().catch(logs.clock.tasks.reporting('load a queue', leaderErrors))) && this.isCurrent)
      await logs.clock.tasks.sleep(limits.logVoteMs)
    this.assertCurrent()
    state.dropUnusedPages()
    this.loans.onLoaded()
    this.#phase = 'open'
    this.tick()
    this.sends.release()
    logs.queues.onBusy(this)
  }

  #look(): void {
    const { logs, host, queue } = this
    const offsetMs = this.now - this.steadyNow
    const before = this.#phase === 'open' ? this.settings : undefined
    this.now = Math.floor(logs.clock.now())
    this.steadyNow = logs.steady.now()
    this.settings = host.settingsOf(queue)
    this.rules = host.rulesOf(queue.name)
    this.isPaused = this.rules.paused === true || this.rules.isStream === true
    this.throttle.look()
    this.state.index.reoffersFirst = this.isFifo && this.settings.keepInFlight === true
    if (before !== undefined) this.loans.followClock(this.now - this.steadyNow - offsetMs)
    if (before !== undefined && before.maxReceives !== this.settings.maxReceives) this.loans.giveUpExhausted()
    const basis = this.rules.isStream ? this.rules.expiresMs : this.rules.retention?.since
    if (this.#expiryBasis === basis) return
    this.#expiryBasis = basis
    if (this.state.index.size === 0) return
    this.state.index.clearExpiries()
    this.run('apply a retention period', this.#readExpiries())
  }

  /** Reads the expiry of each indexed message again. A message cannot expire until it has been read. */
  async #readExpiries(): Promise<void> {
    const { state, logs, partition } = this
    const basis = this.#expiryBasis
    const end = partition.end
    let next = 0
    const read = async () => {
      const { committedEnd } = this
      await this.reader.each(state.index.offsets(next), committedEnd, (offset, { records, head }, at) => {
        if (basis !== this.#expiryBasis) return 'stop'
        const expires = this.sends.expiryOf(records.headers(at, ownPrefix), head.fields.time + records.timeDelta(at))
        if (expires !== undefined) state.index.setExpiry(offset, expires)
        return undefined
      })
      next = committedEnd
    }
    for (;;) {
      await this.attempt('apply a retention period', read())
      if (next >= end || basis !== this.#expiryBasis || !this.isCurrent) return
      await logs.clock.tasks.sleep(limits.logTickMs)
    }
  }

  #advance(): void {
    this.state.index.advance(this.now, (offset, why) =>
      why === 'expired' ? this.loans.giveUp(offset, why) : this.loans.takeBack(offset, 'lapsed'),
    )
  }

  #wakeInTime(): void {
    const waitMs = Math.max(wakeMsMin, Math.min(this.state.index.wakeAt - this.now, this.throttle.waitMs))
    const at = this.steadyNow + waitMs
    // A later deadline is found when the leader is next tidied.
    if (waitMs > limits.queueIdleMs || (this.#wake !== undefined && this.#wake.at <= at + wakeMsMin)) return
    this.#wake?.timer.cancel()
    const timer = this.logs.steady.after(waitMs, () => {
      this.#wake = undefined
      this.act()
    })
    this.#wake = { timer, at }
  }

  #tidy(): void {
    this.#tidiedAt = this.steadyNow
    this.state.index.tidy()
    this.selections.tidy()
    if (this.feeder !== undefined) {
      this.act(() => this.feeder?.tidy())
      this.#trimRegisters()
      return
    }
    this.sends.ids.forgetOld(this.now)
    this.sends.clientIds.forgetOld(this.now)
    this.jobs.tidy()
    this.families.tidy()
    this.mirror.tick()
    this.migration.tick()
    this.#freeDisk()
  }

  /** A log drops its old batches only together with records, so the log of a group gets an empty one now and then. */
  #trimRegisters(): void {
    const { partition, logs } = this
    if (partition.start < partition.committedEnd) partition.removeBefore(partition.committedEnd)
    if (partition.registers.version - this.#trimmedVersion < limits.groupTrimChanges) return
    this.#trimmedVersion = partition.registers.version
    const publisher = Buffer.from(logs.random.bytes(8)).toString('hex')
    partition.append(
      { publisher, floor: 1, items: [{ number: 1, record: { value: new Uint8Array(0) } }] },
      () => undefined,
    )
  }

  /** Removes the finished start of the log. If a few old messages keep much more on disk, compacts the log. */
  #freeDisk(): void {
    const { partition, state } = this
    const end = Math.min(this.committedEnd, this.#firstRemembered, this.mirror.needed)
    const progress = partition.registers.committed(progressPrefix + queueGroup)
    if (progress === undefined || end <= partition.start) return
    partition.removeBefore(Math.min(end, Progress.decode(progress).next))
    const keptBytes = Object.values(state.index.bytes).reduce((sum, bytes) => sum + bytes, 100 * state.index.size)
    partition.compactBefore(end, limits.queueCompactBytesMin + 2 * (keptBytes + this.families.bytes))
  }
}
