/**
 * Replicas of one partition on simulated machines: disks that write late and lose the end of their log, links that are
 * cut in one direction, processes that are killed, paused and started on an emptied disk. The judge stands outside and
 * keeps the one true log. The same seed gives the same run.
 */

import { limits } from '../../../node/base/limits.ts'
import type { FeedId, PeerId, TopicName } from '../../../node/base/types.ts'
import { sha256 } from '../../../node/base/wire/bytes.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { peerIdOf, signingKeyOf } from '../../../node/base/wire/key.ts'
import { chooseVoters } from '../../../node/cluster/members/voters.ts'
import { beginning } from '../../../node/messaging/log/consensus/position.ts'
import { type ReplicaId, replicaIdOf } from '../../../node/messaging/log/consensus/replica-id.ts'
import type { Append } from '../../../node/messaging/log/contract.ts'
import { Partition, type Promised } from '../../../node/messaging/log/replica/partition.ts'
import type { LogPart } from '../../../node/messaging/log/state/log-part.ts'
import { describe, type PartitionLog } from '../../../node/messaging/log/state/stored-chain.ts'
import type { AppendOutcome, LogMessage } from '../../../node/messaging/log/transport/message.ts'
import type { RetentionRule } from '../../../node/storage/store/topic-log.ts'
import { Rng } from '../../../sim/world/random.ts'
import { VirtualTime } from '../../../sim/world/time.ts'
import { handClock } from '../../helper/clock.ts'
import { Client } from './client.ts'

const topic = '$logs.test.0' as TopicName

const fullDisk = Object.assign(new Error('the disk is full'), { code: 'ENOSPC' })

interface Run {
  name: string
  paused: boolean
  dead: boolean
}

/** Batches in the order in which they came, as they survive a power cut. Whole segments are removed from the front. */
class Files {
  readonly batches: Batch[]
  /** How many were removed before. */
  removed: number
  /** By feed, the batches that were removed, or that nobody had any more when it came here. */
  readonly floors: Map<FeedId, number>

  constructor({ batches, removed, floors }: Pick<Files, 'batches' | 'removed' | 'floors'> = emptyFiles()) {
    this.batches = [...batches]
    this.removed = removed
    this.floors = new Map(floors)
  }

  floorOf(feed: FeedId): number {
    return this.floors.get(feed) ?? 0
  }

  lengthOf(feed: FeedId): number {
    return this.batches.findLast(({ head }) => head.feed === feed)?.head.fields.seq ?? this.floorOf(feed)
  }

  /** A batch behind a gap counts only if `mayBegin`. */
  add(batch: Batch, mayBegin: boolean): void {
    const { feed, fields } = batch.head
    const length = this.lengthOf(feed)
    if (fields.seq <= length || (fields.seq > length + 1 && !mayBegin)) return
    if (fields.seq > length + 1) this.floors.set(feed, fields.seq - 1)
    this.batches.push(batch)
  }

  /** Whole segments before this offset. */
  removable(offset: number): number {
    return Math.max(this.removed, offset - (offset % segmentBatches))
  }

  remove(offset: number): void {
    for (const { head } of this.batches.splice(0, offset - this.removed))
      this.floors.set(head.feed, Math.max(this.floorOf(head.feed), head.fields.seq))
    this.removed = offset
  }
}

const segmentBatches = 4
const emptyFiles = () => ({ batches: [], removed: 0, floors: new Map() })

class FakeLog implements PartitionLog {
  readonly files: Files
  readonly feeds = new Map<FeedId, never>()
  readonly #later: (act: () => void) => void
  readonly #listeners = new Set<() => void>()
  #writing: Promise<void> = Promise.resolve()
  /** Batches that are being written. */
  readonly pending: Batch[] = []

  constructor(files: Files, later: (act: () => void) => void) {
    this.files = files
    this.#later = later
    for (const feed of [...files.floors.keys(), ...files.batches.map(({ head }) => head.feed)]) this.#show(feed)
  }

  #show(feed: FeedId): void {
    const { files } = this
    this.feeds.set(feed, { base: files.floorOf(feed) + 1, last: files.lengthOf(feed) } as never)
  }

  holes() {
    return []
  }

  release(): void {}

  recent(): undefined {
    return undefined
  }

  async read(feed: FeedId, seq: number): Promise<Batch | undefined> {
    if (seq <= this.files.floorOf(feed)) return undefined
    return this.files.batches.findLast(({ head }) => head.fields.seq === seq && head.feed === feed)
  }

  get startOffset(): number {
    return this.files.removed
  }

  get endOffset(): number {
    return this.files.removed + this.files.batches.length
  }

  offsetOf(feed: FeedId, seq: number): number | undefined {
    const at = this.files.batches.findIndex(({ head }) => head.feed === feed && head.fields.seq === seq)
    return at < 0 ? undefined : this.files.removed + at
  }

  /** As if each batch took one. */
  get bytes(): number {
    return this.files.batches.length
  }

  offsetAt(): number {
    return 0
  }

  firstFrom(feed: FeedId, seq: number): number {
    return Math.max(seq, this.files.floorOf(feed) + 1)
  }

  removable({ beforeOffset = 0, maxBytes }: RetentionRule): number {
    return this.files.removable(maxBytes === undefined ? beforeOffset : this.endOffset - maxBytes)
  }

  async retain(rule: RetentionRule): Promise<number> {
    const [before, offset] = [this.startOffset, this.removable(rule)]
    if (offset > before) {
      this.files.remove(offset)
      for (const feed of this.feeds.keys()) this.#show(feed)
    }
    return offset - before
  }

  lengthOf(feed: FeedId): number {
    return this.pending.findLast(({ head }) => head.feed === feed)?.head.fields.seq ?? this.files.lengthOf(feed)
  }

  append(batches: readonly Batch[], mayBegin = false): Promise<void> {
    this.pending.push(...batches)
    const before = this.#writing
    this.#writing = new Promise((resolve) => {
      void before.then(() =>
        this.#later(() => {
          for (const batch of batches) this.#store(batch, mayBegin)
          for (const act of this.#listeners) act()
          resolve()
        }),
      )
    })
    return this.#writing
  }

  #store(batch: Batch, mayBegin: boolean): void {
    this.pending.splice(this.pending.indexOf(batch), 1)
    this.files.add(batch, mayBegin)
    this.#show(batch.head.feed)
  }

  onChange(act: () => void): () => void {
    this.#listeners.add(act)
    return () => this.#listeners.delete(act)
  }
}

export class Machine {
  readonly cluster: Cluster
  readonly name: string
  readonly key
  readonly peer: PeerId
  folder: string
  files = new Files()
  /** The base and its pieces, which survive a power cut. */
  baseFiles = new Map<string, Uint8Array>()
  promised: Promised = { term: 0, candidate: undefined, held: beginning, isAlone: false, isUnsure: false }
  run: Run | undefined
  log: FakeLog | undefined
  partition: Partition | undefined
  readonly heardAt = new Map<ReplicaId, number>()
  beatAt = 0
  /** When its process was started, or went on after a pause. */
  upSince = 0
  /** What `logs.ts` does for programs on this machine. */
  client: Client | undefined
  /** Whether it keeps a copy at all. */
  hasCopy = false
  /** The end of its log was damaged, which looks like a write that was never finished. */
  #isCut = false
  readUpTo = 0
  refusesPromises = false
  promiseDelayMs = 0

  constructor(cluster: Cluster, name: string) {
    this.cluster = cluster
    this.name = name
    this.key = signingKeyOf(new Uint8Array(sha256(Buffer.from(`${cluster.seed}/${name}`))))
    this.peer = peerIdOf(this.key.publicKey)
    this.folder = Buffer.from(cluster.random.bytes(8)).toString('hex')
  }

  get id(): ReplicaId {
    return replicaIdOf(this.peer, this.folder)
  }

  start(): void {
    if (this.run !== undefined) return
    const { cluster } = this
    const { time, random } = cluster
    const run: Run = { name: this.name, paused: false, dead: false }
    this.run = run
    this.upSince = time.now()
    this.heardAt.clear()
    this.readUpTo = 0
    const after = (ms: number, act: () => void, every?: number) => {
      const timer = time.set(act, ms, every, run)
      return { cancel: () => time.clear(timer) }
    }
    after(random.int(0, limits.logTickMs), () => cluster.beat(this), limits.logTickMs)
    if (!this.hasCopy) return
    const log = new FakeLog(this.files, (act) => void after(random.int(1, cluster.diskMsMax), act))
    this.log = log
    const partition = new Partition({
      topic,
      me: this.id,
      creator: cluster.creator,
      hasKeyIndex: true,
      roundTripMs: () => 0,
      foundingVoters: () => [this.id],
      mayTransfer: () => true,
      isPreferred: () => false,
      key: this.key,
      log,
      clock: {
        tasks: handClock().tasks,
        now: () => Math.floor(time.now()),
        after,
        every: (ms, act) => after(ms, act, ms),
        breathe: () => undefined,
      },
      random: { float: () => random.float(), bytes: (count) => random.bytes(count) },
      promised: this.promised,
      isCut: this.#isCut,
      save: (promised) =>
        new Promise((resolve, reject) => {
          after(random.int(1, cluster.diskMsMax) + this.promiseDelayMs, () => {
            if (this.refusesPromises) return reject(fullDisk)
            this.promised = promised
            resolve()
          })
        }),
      baseFiles: {
        get: async (name) => this.baseFiles.get(name),
        put: (name, bytes) =>
          new Promise((resolve) => {
            const files = this.baseFiles
            after(random.int(1, cluster.diskMsMax), () => {
              files.set(name, bytes)
              resolve()
            })
          }),
        clear: async (prefix) => {
          for (const name of this.baseFiles.keys()) if (name.startsWith(prefix)) this.baseFiles.delete(name)
        },
      },
      retention: () => ({
        rule: { maxRecords: cluster.maxRecords, compact: cluster.compacts && 'bytes' },
        now: Math.floor(time.now()),
      }),
      others: () => cluster.machines.filter(({ id }) => id !== this.id && cluster.hears(this, id)).map(({ id }) => id),
      stamp: () => ({ time: Math.floor(time.now()), tick: cluster.ticks++ }),
      send: (to, message) => cluster.send(this, to, message),
      isAlive: (replica) => cluster.hears(this, replica),
      isLeaving: () => false,
      isLowOnDisk: () => false,
      ranked: (replicas) => [...replicas].sort(),
      desiredVoters: (voters) => cluster.desiredVoters(this, voters),
      witnesses: () => undefined,
      sendBatch: (batch) => {
        if (batch.head.fields.seq === 1) cluster.onOpening(batch)
        for (const other of cluster.machines) if (other !== this) cluster.deliver(this, other, batch)
        return new Set()
      },
      announce: () => undefined,
      copiesFetched: async () => undefined,
      fetch: () => cluster.fetch(this),
      onChange: () => this.client?.onChange(),
      onFailed: (error) => {
        if (error !== fullDisk) throw error
      },
    })
    for (const other of cluster.machines) if (other !== this) cluster.connect(this, other)
    void partition.open().then(async () => {
      const isStarted = cluster.time.elapsed() > 0
      if (isStarted && cluster.openMsMax > 0)
        await new Promise<void>((resolve) => void after(random.int(0, cluster.openMsMax), resolve))
      if (run.dead) return
      this.#isCut = false
      this.partition = partition
      this.client = new Client(cluster, this)
      const tick = () => {
        partition.tick()
        this.client?.tick()
      }
      after(limits.logTickMs, tick, limits.logTickMs)
    })
    after(random.int(1, 300), () => cluster.fetch(this), 300)
  }

  crash(kind: 'killed' | 'power'): void {
    if (this.run === undefined) return
    this.run.dead = true
    // The kernel may have had the last write.
    if (kind === 'killed' && this.log !== undefined && this.cluster.random.chance(0.5))
      for (const batch of this.log.pending) this.files.add(batch, false)
    this.run = undefined
    this.log = undefined
    this.partition = undefined
    this.client?.close()
    this.client = undefined
    this.cluster.onCrash(this, kind)
  }

  wipe(): void {
    this.files = new Files()
    this.baseFiles = new Map()
    this.promised = { term: 0, candidate: undefined, held: beginning, isAlone: false, isUnsure: false }
    this.folder = Buffer.from(this.cluster.random.bytes(8)).toString('hex')
  }

  /** Takes the last batch that was synced from the disk, or so many feeds. */
  damage(feeds = 0): boolean {
    const { batches } = this.files
    const newest = [...new Set(batches.map(({ head }) => head.feed))].slice(-feeds || batches.length)
    const kept = feeds === 0 ? batches.slice(0, -1) : batches.filter(({ head }) => !newest.includes(head.feed))
    this.#isCut = kept.length < batches.length
    this.files = new Files({ ...this.files, batches: kept })
    return this.#isCut
  }

  /** Takes a piece of the base from the disk. */
  damageBase(): void {
    const piece = [...this.baseFiles.keys()].find((name) => name.endsWith('/0'))
    if (piece !== undefined) this.baseFiles.delete(piece)
  }
}

interface Operation {
  readonly id: number
  readonly publisher: string
  readonly number: number
  readonly key?: string | undefined
  readonly expect?: number | null | undefined
  answer: AppendOutcome | undefined
  /** Nobody waits for an answer any more. */
  isGivenUp?: boolean
}

export interface ClusterOptions {
  seed: number | string
  machines?: number
  replicas?: number
  /** Older ones are removed; if it `compacts`, only those without a key. */
  maxRecords?: number | undefined
  compacts?: boolean
  /** Until a process that was started again has opened its log. */
  openMsMax?: number
  latencyMsMax?: number
}

export class Cluster {
  readonly seed: number | string
  readonly random: Rng
  readonly time = new VirtualTime()
  readonly machines: Machine[]
  readonly diskMsMax: number
  readonly replicas: number
  readonly maxRecords: number | undefined
  readonly compacts: boolean
  readonly openMsMax: number
  readonly latencyMsMax: number
  readonly wrong: string[] = []
  readonly operations: Operation[] = []
  readonly counts = { refused: 0 }
  /** The one true log. */
  readonly truth: number[] = []
  ticks = 0
  /** Records before this offset are removed. */
  start = 0
  /** Some records before this offset are. */
  compacted = 0
  /** Voters that somebody asked for. */
  desired: readonly Machine[] | undefined
  /** The last machine that claimed a term. */
  claimant: Machine | undefined
  readonly #cuts = new Set<string>()
  readonly #feeds = new Map<number, FeedId>()
  readonly #arrivals = new Map<string, number>()
  #publishers: string[]

  constructor({ seed, machines = 3, replicas = 3, compacts = false, ...options }: ClusterOptions) {
    this.seed = seed
    this.random = new Rng(`${seed}/cluster`)
    this.diskMsMax = this.random.pick([3, 10, 60])
    this.replicas = replicas
    this.maxRecords = options.maxRecords
    this.compacts = compacts
    this.openMsMax = options.openMsMax ?? 0
    this.latencyMsMax = options.latencyMsMax ?? 20
    this.machines = Array.from({ length: machines }, (_, i) => new Machine(this, `m${i}`))
    this.#publishers = Array.from({ length: 4 }, () => Buffer.from(this.random.bytes(8)).toString('hex'))
  }

  get #first(): Machine {
    return this.machines[0] as Machine
  }

  #creator: ReplicaId | undefined
  get creator(): ReplicaId {
    this.#creator ??= this.#first.id
    return this.#creator
  }

  async play(ms: number): Promise<void> {
    const end = this.time.now() + ms
    let isOver = false
    this.time.set(() => {
      isOver = true
    }, ms)
    while (!isOver && this.time.now() <= end) {
      if (!this.time.step()) return
      await new Promise((resolve) => setImmediate(resolve))
    }
  }

  begin(): void {
    this.#first.hasCopy = true
    void this.creator
    for (const machine of this.machines) machine.start()
  }

  /** Call it every `limits.logTickMs`. */
  beat(machine: Machine): void {
    const now = this.time.now()
    if (now - machine.beatAt < 5 * limits.logTickMs) return
    machine.beatAt = now
    for (const other of this.machines) if (other !== machine) this.#carry(machine, other, () => undefined)
  }

  hears(machine: Machine, replica: ReplicaId): boolean {
    if (replica === machine.id) return true
    const at = machine.heardAt.get(replica) ?? Number.NEGATIVE_INFINITY
    return this.time.now() - at < limits.logLeaseMs
  }

  desiredVoters(machine: Machine, voters: readonly ReplicaId[]): readonly ReplicaId[] {
    if (this.desired?.length === this.replicas) return this.desired.map(({ id }) => id)
    const candidates = this.machines.map(({ id }) => id).filter((id) => this.hears(machine, id))
    const isGone = (voter: ReplicaId) => !this.hears(machine, voter)
    return chooseVoters({
      zoneOf: () => undefined,
      voters,
      replicas: this.replicas,
      candidates,
      isGone,
      isThere: (voter) => candidates.includes(voter),
      isStopgap: () => false,
      departureOf: () => undefined,
    })
  }

  send(from: Machine, to: ReplicaId, message: LogMessage): void {
    const target = this.machines.find(({ id }) => id === to)
    if (target === undefined) return
    if (message.type === 'claim' && !message.isPreVote) this.claimant = from
    const { id } = from
    this.#carry(from, target, () => {
      if (message.type === 'copy' && !target.hasCopy) {
        target.hasCopy = true
        const run = target.run
        if (run !== undefined) {
          run.dead = true
          target.run = undefined
          target.start()
        }
        return
      }
      if (target.id !== to) return
      if (message.type === 'append' || message.type === 'appended') target.client?.onMessage(from, message)
      else if (target.partition !== undefined) target.partition.onMessage(id, message)
      else if (message.type === 'held') this.send(target, id, { type: 'over', term: message.held.term })
    })
  }

  /** In order, as over one connection. */
  #carry(from: Machine, to: Machine, act: () => void): void {
    const way = `${from.name} ${to.name}`
    const at = Math.max(this.time.now() + this.random.int(1, this.latencyMsMax), (this.#arrivals.get(way) ?? 0) + 0.01)
    this.#arrivals.set(way, at)
    const { run } = to
    if (this.#cuts.has(way) || run === undefined) return
    const arrive = () => {
      if (this.#cuts.has(way)) return
      // Every message is a sign of life.
      to.heardAt.set(from.id, this.time.now())
      act()
    }
    this.time.set(arrive, at - this.time.now(), undefined, run)
  }

  /** `mayBegin`: the sender has removed the batches before it. */
  deliver(from: Machine, to: Machine, batch: Batch, mayBegin = false): void {
    this.#carry(from, to, () => {
      if (to.log === undefined) return
      const length = to.log.lengthOf(batch.head.feed)
      const { seq } = batch.head.fields
      if (seq === length + 1 || (mayBegin && seq > length)) void to.log.append([batch], mayBegin)
      else if (seq > length) this.fetch(to)
    })
  }

  /** Asks all others for what they have more. */
  fetch(machine: Machine): void {
    for (const other of this.machines) {
      if (other === machine) continue
      this.#carry(machine, other, () => {
        const lengths = new Map<FeedId, number>()
        for (const batch of other.files.batches) {
          const { feed, fields } = batch.head
          const length = lengths.get(feed) ?? machine.log?.lengthOf(feed) ?? 0
          lengths.set(feed, length)
          if (fields.seq > length) this.deliver(other, machine, batch, fields.seq === other.files.floorOf(feed) + 1)
        }
      })
    }
  }

  onCrash(machine: Machine, kind: 'killed' | 'power'): void {
    if (kind === 'killed')
      for (const other of this.machines) {
        const heard = other.heardAt.get(machine.id)
        // The connection was closed.
        if (heard !== undefined && this.hears(other, machine.id))
          other.heardAt.set(machine.id, this.time.now() - limits.logLeaseMs + limits.logReturnMs)
      }
  }

  cut(from: Machine, to: Machine): void {
    this.#cuts.add(`${from.name} ${to.name}`)
  }

  /** Both notice that there is a new connection, with the first beat on it. */
  connect(one: Machine, other: Machine): void {
    for (const [from, to] of [
      [one, other],
      [other, one],
    ] as const)
      this.#carry(from, to, () => {
        to.partition?.onReachable(from.id)
        to.client?.onReachable(from.id)
      })
  }

  /** Connections that lost something are made anew. */
  heal(): void {
    const ways = [...this.#cuts]
    this.#cuts.clear()
    for (const way of ways) {
      const [from, to] = way.split(' ').map((name) => this.machines.find((each) => each.name === name))
      if (from !== undefined && to !== undefined) this.connect(from, to)
    }
    for (const machine of this.machines) this.resume(machine)
  }

  resume(machine: Machine): void {
    if (!machine.run?.paused) return
    machine.upSince = this.time.now()
    this.time.resume(machine.run)
  }

  /** Appends one record after the other for each publisher, until it has an answer. */
  async publish(count: number): Promise<void> {
    const keys = ['a', 'b', 'c', 'd', 'e']
    const one = async (publisher: string) => {
      for (let number = 1; number <= count; number++) {
        const key = this.random.chance(0.9) ? this.random.pick(keys) : undefined
        const isRival = this.random.chance(0.6)
        const expect = isRival ? this.#lastSeen(key) : undefined
        await this.#ask(this.newOperation({ publisher, number, key, expect }))
        await this.sleep(this.random.int(0, this.random.pick([2, 100])))
      }
    }
    await Promise.all(this.#publishers.map(one))
  }

  newOperation(asked: Omit<Operation, 'id' | 'answer'>): Operation {
    const operation: Operation = { ...asked, id: this.operations.length, answer: undefined }
    this.operations.push(operation)
    return operation
  }

  #lastSeen(key: string | undefined): number | null {
    const last = this.truth.findLastIndex((id) => key === undefined || this.operations[id]?.key === key)
    return last < 0 ? null : last
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.time.set(resolve, ms))
  }

  async #ask(operation: Operation): Promise<void> {
    const { id, publisher, number, key, expect } = operation
    const record = { value: Buffer.from(`${id}`), ...(key !== undefined && { key }) }
    const item = { number, record, ...(expect !== undefined && { expect }) }
    const append: Append = { publisher, floor: number, items: [item] }
    while (operation.answer === undefined) {
      const machine = this.random.pick(this.machines)
      const { partition, run } = machine
      await this.sleep(this.random.int(0, 10))
      if (partition !== undefined && run !== undefined && !run.dead && !run.paused) {
        partition.append(append, ([outcome]) => {
          if (outcome === undefined || machine.run !== run) return
          // The answer may be lost on its way.
          if (this.random.chance(0.1)) return
          operation.answer ??= outcome
          if ('offset' in outcome) this.see(outcome.offset, id, 'confirmed')
          else this.counts.refused++
        })
      }
      await this.sleep(this.random.pick([5, 30, 200]))
    }
  }

  /** Two feeds of one term could both become part of the log. */
  onOpening(batch: Batch): void {
    const { opening } = describe(batch)?.notes ?? {}
    const { feed } = batch.head
    if (opening === undefined) {
      this.wrong.push('a leader continues a feed of its own term, which nobody accepts')
      return
    }
    const known = this.#feeds.get(opening.term) ?? feed
    if (known !== feed) this.wrong.push(`term ${opening.term} has two leaders`)
    this.#feeds.set(opening.term, known)
  }

  see(offset: number, id: number, how: string): void {
    const known = this.truth[offset]
    if (known === undefined) this.truth[offset] = id
    else if (known !== id) this.wrong.push(`offset ${offset} has ${known}, and ${id} was ${how} there`)
  }

  /** Reads what each replica takes for committed. */
  async readAll(): Promise<void> {
    for (const machine of this.machines) {
      const { partition } = machine
      if (partition === undefined) continue
      for (;;) {
        const { removal } = partition.stored.contents
        machine.readUpTo = Math.max(machine.readUpTo, partition.start)
        this.start = Math.max(this.start, partition.start)
        this.compacted = Math.max(this.compacted, removal.compacted, removal.keylessStart)
        if (machine.readUpTo >= partition.stored.chain.committedEnd) break
        const part = await partition.read(machine.readUpTo)
        // It was removed meanwhile.
        if (partition.start > machine.readUpTo) continue
        // What came behind a gap hides it, until the base of another replica is here.
        if (part === undefined && partition.stored.lacksRemoved) break
        if (part === undefined) {
          this.wrong.push(`${machine.name} cannot read offset ${machine.readUpTo}`)
          return
        }
        this.#seePart(part, machine)
        machine.readUpTo = part.next
      }
    }
  }

  #seePart(part: LogPart, { readUpTo, name }: Machine): Map<string | undefined, number> {
    const last = new Map<string | undefined, number>()
    for (let at = part.indexFrom(readUpTo); at < part.count; at++) {
      const offset = part.offsetOf(at)
      this.see(offset, Number(Buffer.from(part.records.value(at)).toString()), `read on ${name}`)
      last.set(part.records.key(at), offset)
    }
    return last
  }

  /** Reads each log from its beginning: the newest record of each key must be there. */
  async readAgain(): Promise<void> {
    await this.readAll()
    for (const machine of this.machines) {
      const { partition } = machine
      if (partition === undefined) continue
      const found = new Map<string | undefined, number>()
      for (machine.readUpTo = partition.start; machine.readUpTo < this.truth.length; ) {
        const part = await partition.read(machine.readUpTo)
        if (part === undefined) break
        for (const [key, offset] of this.#seePart(part, machine)) found.set(key, offset)
        machine.readUpTo = part.next
      }
      for (const key of new Set(this.operations.map(({ key }) => key))) {
        const offset = this.truth.findLastIndex((id) => this.operations[id]?.key === key)
        if (key !== undefined && offset >= partition.start && found.get(key) !== offset)
          this.wrong.push(`${machine.name} has ${found.get(key)} as the newest record of ${key}, which is ${offset}`)
      }
    }
  }

  #judgeRefusal({ id, key }: Operation, conflict: number | null, isThere: boolean): void {
    if (isThere) this.wrong.push(`${id} was refused, and is there`)
    const reason = conflict === null ? undefined : this.operations[this.truth[conflict] ?? -1]
    const isReason =
      conflict === null ||
      conflict < Math.max(this.start, this.compacted) ||
      (reason !== undefined && (key === undefined || reason.key === key))
    if (!isReason) this.wrong.push(`${id} was refused on account of ${conflict}, which has another key or is not there`)
  }

  /** Whether all copies have the same committed records. */
  get isCaughtUp(): boolean {
    return this.machines
      .filter(({ hasCopy }) => hasCopy)
      .every(({ partition }) => partition?.stored.chain.committedEnd === this.truth.length)
  }

  /** What the whole history says in the end. */
  conclude(): void {
    const { truth, operations } = this
    const at = new Map<number, number>()
    const last = new Map<string | undefined, number>()
    for (const [offset, id] of truth.entries()) {
      const operation = operations[id]
      if (operation === undefined) {
        // It may have been removed before anybody read it.
        if (offset >= Math.max(this.start, this.compacted)) this.wrong.push(`offset ${offset} has nothing`)
        continue
      }
      if (at.has(id)) this.wrong.push(`${id} was appended twice: ${at.get(id)}, ${offset}`)
      at.set(id, offset)
      const { key, expect } = operation
      const before = key === undefined ? (offset === 0 ? null : offset - 1) : (last.get(key) ?? null)
      // Removed records count as never there.
      const isKnown = Math.max(before ?? 0, expect ?? 0) >= this.start && truth[expect ?? 0] !== undefined
      if (expect !== undefined && expect !== before && isKnown)
        this.wrong.push(`${id} expected ${expect} and came after ${before}`)
      if (key !== undefined) last.set(key, offset)
    }
    for (const { id, answer, isGivenUp } of operations) {
      if (isGivenUp) continue
      if (answer === undefined) this.wrong.push(`${id} has no answer`)
      else if ('offset' in answer && at.get(id) !== answer.offset) this.wrong.push(`${id} is missing`)
      else if (!('offset' in answer)) this.#judgeRefusal(operations[id] as Operation, answer.conflict, at.has(id))
    }
    for (const { name, partition } of this.machines)
      if (partition !== undefined && partition.stored.chain.committedEnd !== truth.length)
        this.wrong.push(`${name} has ${partition.stored.chain.committedEnd} of ${truth.length} records`)
  }
}
