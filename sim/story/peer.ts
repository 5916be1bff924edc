/**
 * A simulated `Peer` for application tests. The peer object and its topic, group and queue handles remain valid across
 * restarts. Subscriptions end when the simulated process ends.
 */

import { NamespaceView } from '../../node/base/namespace.ts'
import { awaitedElsewhere } from '../../node/base/tasks.ts'
import type {
  Balance,
  ClusterInventory,
  CodecName,
  DrainOptions,
  Exchange,
  ExchangeOptions,
  ExchangeSummary,
  FriendStatus,
  GroupSummary,
  InventoryOptions,
  Log,
  LogOptions,
  LogSummary,
  Member,
  MeshPeer,
  Message,
  Peer,
  PeerEvent,
  PeerId,
  PeerStatus,
  PublishOptions,
  Queue,
  QueueOptions,
  QueueSummary,
  RebalanceOptions,
  Receipt,
  RecordSight,
  RemovePeerOptions,
  RequestOptions,
  Shortfall,
  StartPosition,
  Subjects,
  SubjectsOptions,
  Topic,
  TopicOptions,
  TopicStatus,
} from '../../node/index.ts'
import type { CrashKind, DiskCopy, SimPeer } from '../world/peer.ts'
import {
  type CallInside,
  exchangeProxy,
  groupProxy,
  iterableProxy,
  logProxy,
  producerProxy,
  queueProxy,
  subjectsProxy,
  subscriptionProxy,
  tableProxy,
} from './proxy.ts'

/** The peer's process crashed during a call, or is not running. A call is not retried in the restarted process. */
export class ProcessDied extends Error {
  constructor(name: string) {
    super(`the process of ${name} that was asked is not running: it was crashed or stopped`)
    this.name = 'ProcessDied'
  }
}

/** Application code that runs inside the peer's simulated process. */
export type Program = (peer: Peer) => Promise<unknown> | unknown

interface ProcessLife {
  readonly died: Promise<never>
  end(): void
  /** Set by `drain` and `close`. From then on, a failing program no longer fails the simulation. */
  ending: boolean
}

export interface StoryHooks {
  /** Ends the simulation because a program failed. */
  fail(error: unknown): void
}

/** A peer in a simulation. It has all methods of a `Peer`, and methods that inject faults. */
export class SimulatedPeer implements Peer {
  readonly name: string
  readonly #host: SimPeer
  readonly #hooks: StoryHooks
  readonly #programs: Program[] = []
  #life: ProcessLife | undefined
  #id: PeerId | undefined

  constructor(host: SimPeer, hooks: StoryHooks) {
    this.name = host.name
    this.#host = host
    this.#hooks = hooks
  }

  /** The peer's id, which is also available while the peer is down. The id changes when the disk is wiped. */
  get id(): PeerId {
    if (this.#id === undefined) throw new ProcessDied(this.name)
    return this.#id
  }

  get running(): boolean {
    return this.#life !== undefined
  }

  /** All events that the peer has emitted, including events from before a restart. */
  get history(): readonly PeerEvent[] {
    return this.#host.events
  }

  /**
   * Runs `program` inside the peer's process, now and after each restart. If the program throws while its process is
   * running normally, the simulation fails.
   */
  run(program: Program): void {
    this.#programs.push(program)
    if (this.running) this.#begin(program)
  }

  /** Ends the process as SIGKILL does. With `'power'`, simulates a power cut, which can lose unsynced writes. */
  async crash(how: CrashKind = 'killed'): Promise<void> {
    this.#host.crash(how)
    this.#life?.end()
    this.#life = undefined
  }

  /** Starts the peer with its existing disk, crashing it first if it is running. Rejects if `createPeer` would. */
  async restart(): Promise<void> {
    await this.crash()
    const peer = await this.#host.start()
    this.#id = peer.id
    const { promise: died, reject } = Promise.withResolvers<never>()
    died.catch(awaitedElsewhere)
    this.#life = { died, end: () => reject(new ProcessDied(this.name)), ending: false }
    for (const program of this.#programs) this.#begin(program)
  }

  /** Crashes the peer and erases its disk, so that the peer restarts with a new id. */
  async wipe(): Promise<void> {
    await this.crash()
    this.#host.wipe()
  }

  /** Returns a copy of the peer's disk. */
  backUp(): Promise<DiskCopy> {
    return this.#host.copy()
  }

  /** Crashes the peer and replaces its disk with a copy, which may be of another peer. */
  async restore(backup: DiskCopy): Promise<void> {
    await this.crash()
    await this.#host.restore(backup)
  }

  /** Suspends the process, as SIGSTOP does. */
  async pause(): Promise<void> {
    this.#host.pause()
  }

  async resume(): Promise<void> {
    this.#host.resume()
  }

  /** Moves the peer's clock forward by `byMs`, or backward if `byMs` is negative. */
  async setClock(byMs: number): Promise<void> {
    this.#host.skewMs += byMs
  }

  /** Leaves only `leftBytes` free on the disk. New records that do not fit are refused until `freeDisk()` is called. */
  fillDisk(leftBytes = 0): Promise<void> {
    return this.#resize(this.#host.disk.used + leftBytes)
  }

  freeDisk(): Promise<void> {
    return this.#resize(Number.POSITIVE_INFINITY)
  }

  async #resize(capacity: number): Promise<void> {
    this.#host.disk.capacity = capacity
    // A peer measures its disk for its status.
    if (this.running && !this.#host.paused) await this.status()
  }

  /** Flips one random bit in a file of stored records. Returns undefined if the peer has no such file yet. */
  async corrupt(): Promise<{ file: string; position: number } | undefined> {
    const { disk, world } = this.#host
    const files = disk.paths().filter((path) => path.endsWith('.seg') && disk.size(path) > 0)
    if (files.length === 0) return undefined
    const file = world.random.pick(files)
    const flipped = disk.flipBit(file)
    return flipped && { file, ...flipped }
  }

  async publish(topic: string, value: unknown, options?: PublishOptions): Promise<Receipt> {
    return this.topic(topic).publish(value, options)
  }

  /**
   * Reads a topic, by default from the earliest record, until no record arrives for `idleMs` of virtual time (default
   * 2,000).
   */
  async read<T = unknown>(
    topic: string,
    { from = 'earliest', idleMs = 2_000 }: { from?: StartPosition; idleMs?: number } = {},
  ): Promise<Message<T>[]> {
    const { world } = this.#host
    const subscription = this.topic<T>(topic).subscribe({ from })
    const records: Message<T>[] = []
    let last = world.time.now()
    const reading = (async () => {
      for await (const record of subscription) {
        records.push(record)
        last = world.time.now()
      }
    })()
    let failed = false
    // The error reaches the caller below, where `reading` is awaited.
    reading.catch(() => {
      failed = true
    })
    while (!failed && world.time.now() - last < idleMs) await world.sleep(50)
    if (!failed) await subscription.close()
    await reading
    return records
  }

  readonly topic: Peer['topic'] = <T>(name: string, options?: TopicOptions<CodecName>): Topic<T> => {
    const topicNow = () => this.#host.peer.topic(name, options) as Topic<T>
    const ask = <R>(act: () => Promise<R>) => this.#ask(act)
    // Open the topic now, so that an invalid name throws immediately, as on a real peer.
    const known = this.#within(topicNow)
    return {
      name: known.name,
      publish: (value, settings) => ask(() => topicNow().publish(value, settings)),
      publishMany: (values, settings) => ask(() => topicNow().publishMany(values, settings)),
      subscribe: (settings) =>
        subscriptionProxy(
          this.#asking(),
          this.#within(() => topicNow().subscribe(settings)),
        ),
      table: async () => {
        const asking = this.#asking()
        return tableProxy(asking, await asking(() => topicNow().table()))
      },
      group: (group, settings) =>
        this.#following(() =>
          groupProxy(
            this.#asking(),
            this.#within(() => topicNow().group(group, settings)),
          ),
        ),
      respond: (handler, settings) => this.#within(() => topicNow().respond(handler, settings)),
      configure: (change) => ask(() => topicNow().configure(change)),
      settings: () => ask(() => topicNow().settings()),
      delete: () => ask(() => topicNow().delete()),
      deleteSubscription: (name) => ask(() => topicNow().deleteSubscription(name)),
    }
  }

  request<T = unknown>(topic: string, value: unknown, options?: RequestOptions): Promise<T> {
    return this.#ask((peer) => peer.request<T>(topic, value, options))
  }

  readonly queue: Peer['queue'] = <T>(name: string, options?: QueueOptions<CodecName>): Queue<T> => {
    return this.#following(() =>
      queueProxy(
        this.#asking(),
        this.#within(() => this.#host.peer.queue(name, options) as Queue<T>),
      ),
    )
  }

  async exchange<T = unknown>(name: string, options?: ExchangeOptions): Promise<Exchange<T>> {
    const asking = this.#asking()
    return exchangeProxy(asking, await asking(() => this.#host.peer.exchange<T>(name, options)))
  }

  readonly subjects: Peer['subjects'] = <T>(options?: SubjectsOptions<CodecName>): Subjects<T> =>
    this.#following(() =>
      subjectsProxy(
        this.#asking(),
        (act) => this.#within(act),
        this.#within(() => this.#host.peer.subjects<T>(options)),
      ),
    )

  exchanges(): Promise<ExchangeSummary[]> {
    return this.#ask((peer) => peer.exchanges())
  }

  readonly log: Peer['log'] = <T>(name: string, options?: LogOptions<CodecName>): Log<T> => {
    return this.#following(() =>
      logProxy(
        this.#asking(),
        this.#within(() => this.#host.peer.log(name, options) as Log<T>),
      ),
    )
  }

  logs(): Promise<LogSummary[]> {
    return this.#ask((peer) => peer.logs())
  }

  readonly producer: Peer['producer'] = (id, options) => {
    return this.#following(() =>
      producerProxy(
        this.#asking(),
        this.#within(() => this.#host.peer.producer(id, options)),
      ),
    )
  }

  transactions(): ReturnType<Peer['transactions']> {
    return this.#ask((peer) => peer.transactions())
  }

  abortTransaction(id: string): Promise<void> {
    return this.#ask((peer) => peer.abortTransaction(id))
  }

  status(): Promise<PeerStatus> {
    return this.#ask((peer) => peer.status())
  }

  friends(): Promise<FriendStatus[]> {
    return this.#ask((peer) => peer.friends())
  }

  peers(): Promise<Member[]> {
    return this.#ask((peer) => peer.peers())
  }

  removePeer(name: string, options?: RemovePeerOptions): Promise<Member> {
    return this.#ask((peer) => peer.removePeer(name, options))
  }

  balance(): Promise<Balance> {
    return this.#ask((peer) => peer.balance())
  }

  rebalance(options?: RebalanceOptions): Promise<Balance> {
    return this.#ask((peer) => peer.rebalance(options))
  }

  readonly users: Peer['users'] = {
    list: () => this.#ask((peer) => peer.users.list()),
    add: (...given) => this.#ask((peer) => peer.users.add(...given)),
    remove: (name) => this.#ask((peer) => peer.users.remove(name)),
    setPassword: (...given) => this.#ask((peer) => peer.users.setPassword(...given)),
    setAdministrator: (...given) => this.#ask((peer) => peer.users.setAdministrator(...given)),
    setReadOnly: (...given) => this.#ask((peer) => peer.users.setReadOnly(...given)),
    setRole: (...given) => this.#ask((peer) => peer.users.setRole(...given)),
    setRights: (...given) => this.#ask((peer) => peer.users.setRights(...given)),
    clearRights: (...given) => this.#ask((peer) => peer.users.clearRights(...given)),
    quotas: () => this.#ask((peer) => peer.users.quotas()),
    setQuota: (...given) => this.#ask((peer) => peer.users.setQuota(...given)),
  }

  commit(work: Parameters<Peer['commit']>[0]): Promise<void> {
    return this.#ask((peer) => peer.commit(work))
  }

  readonly schedules: Peer['schedules'] = {
    add: (...given) => this.#ask((peer) => peer.schedules.add(...given)),
    list: () => this.#ask((peer) => peer.schedules.list()),
    cancel: (id) => this.#ask((peer) => peer.schedules.cancel(id)),
  }

  readonly namespaces: Peer['namespaces'] = {
    list: () => this.#ask((peer) => peer.namespaces.list()),
    get: (name) => this.#ask((peer) => peer.namespaces.get(name)),
    create: (...given) => this.#ask((peer) => peer.namespaces.create(...given)),
    configure: (...given) => this.#ask((peer) => peer.namespaces.configure(...given)),
    delete: (...given) => this.#ask((peer) => peer.namespaces.delete(...given)),
  }

  readonly schemas: Peer['schemas'] = (options) => ({
    register: (...given) => this.#ask((peer) => peer.schemas(options).register(...given)),
    check: (...given) => this.#ask((peer) => peer.schemas(options).check(...given)),
    get: (...given) => this.#ask((peer) => peer.schemas(options).get(...given)),
    byId: (...given) => this.#ask((peer) => peer.schemas(options).byId(...given)),
    list: (...given) => this.#ask((peer) => peer.schemas(options).list(...given)),
    delete: (...given) => this.#ask((peer) => peer.schemas(options).delete(...given)),
    setCompatibility: (...given) => this.#ask((peer) => peer.schemas(options).setCompatibility(...given)),
    setRequired: (...given) => this.#ask((peer) => peer.schemas(options).setRequired(...given)),
    decode: (...given) => this.#ask((peer) => peer.schemas(options).decode(...given)),
  })

  readonly secret: Peer['secret'] = {
    status: () => this.#ask((peer) => peer.secret.status()),
    rotate: (options) => this.#ask((peer) => peer.secret.rotate(options)),
    invite: (options) => this.#ask((peer) => peer.secret.invite(options)),
  }

  readonly links: Peer['links'] = {
    list: () => this.#ask((peer) => peer.links.list()),
    configure: (...given) => this.#ask((peer) => peer.links.configure(...given)),
    invite: (...given) => this.#ask((peer) => peer.links.invite(...given)),
    join: (invite) => this.#ask((peer) => peer.links.join(invite)),
    accept: (...given) => this.#ask((peer) => peer.links.accept(...given)),
    delete: (name) => this.#ask((peer) => peer.links.delete(name)),
  }

  readonly tenants: Peer['tenants'] = {
    list: () => this.#ask((peer) => peer.tenants.list()),
    get: (name) => this.#ask((peer) => peer.tenants.get(name)),
    create: (...given) => this.#ask((peer) => peer.tenants.create(...given)),
    configure: (...given) => this.#ask((peer) => peer.tenants.configure(...given)),
    delete: (...given) => this.#ask((peer) => peer.tenants.delete(...given)),
  }

  namespace(name: string): ReturnType<Peer['namespace']> {
    return new NamespaceView(this, name)
  }

  shortfalls(): Promise<Shortfall[]> {
    return this.#ask((peer) => peer.shortfalls())
  }

  inventory(options?: InventoryOptions): Promise<ClusterInventory> {
    return this.#ask((peer) => peer.inventory(options))
  }

  topics(): Promise<TopicStatus[]> {
    return this.#ask((peer) => peer.topics())
  }

  groups(topic?: string): Promise<GroupSummary[]> {
    return this.#ask((peer) => peer.groups(topic))
  }

  queues(): Promise<QueueSummary[]> {
    return this.#ask((peer) => peer.queues())
  }

  mesh(options?: { timeoutMs?: number }): Promise<MeshPeer[]> {
    return this.#ask((peer) => peer.mesh(options))
  }

  why(id: string, options?: { timeoutMs?: number }): Promise<RecordSight[]> {
    return this.#ask((peer) => peer.why(id, options))
  }

  metrics(): Promise<string> {
    return this.#ask((peer) => peer.metrics())
  }

  events(): AsyncIterable<PeerEvent> {
    return iterableProxy(
      this.#asking(),
      this.#within(() => this.#host.peer.events()),
    )
  }

  drain(options?: DrainOptions): Promise<void> {
    if (this.#life !== undefined) this.#life.ending = true
    return this.#ask((peer) => peer.drain(options))
  }

  /** Shuts the peer down gracefully and ends its process. */
  async close(): Promise<void> {
    if (this.#life === undefined) return
    this.#life.ending = true
    await this.#ask((peer) => peer.close())
    await this.crash()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #within<R>(act: () => R): R {
    if (!this.running) throw new ProcessDied(this.name)
    return this.#host.within(act)
  }

  /** Returns a proxy for the object that `make` creates. The proxy recreates the object after each restart. */
  #following<Held extends object>(make: () => Held): Held {
    let held = make()
    let life = this.#life
    return new Proxy(held, {
      get: (_, name) => {
        if (this.#life !== undefined && this.#life !== life) {
          held = make()
          life = this.#life
        }
        return Reflect.get(held, name)
      },
    })
  }

  /** Returns a caller that is bound to the current process, so that its calls fail after a restart. */
  #asking(): CallInside {
    const life = this.#life
    return (act) => this.#ask(act, life)
  }

  async #ask<R>(act: (peer: Peer) => Promise<R>, life = this.#life): Promise<R> {
    if (life === undefined || life !== this.#life) throw new ProcessDied(this.name)
    return Promise.race([this.#host.within(() => act(this.#host.peer)), life.died])
  }

  #begin(program: Program): void {
    const life = this.#life
    const peer = this.#host.peer
    const begun = this.#host.within(async () => program(peer))
    begun.catch((error) => {
      if (this.#life === life && !life?.ending) this.#hooks.fail(error)
    })
  }
}
