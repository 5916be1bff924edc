/**
 * A simulated `Peer` for application tests. The peer object and its handles, such as topics, queues and jobs, remain
 * valid across restarts. Subscriptions, consumers and workers end when the simulated process ends.
 */

import type { Readable } from 'node:stream'
import { NamespaceView } from '../../node/base/namespace.ts'
import { invalidOption } from '../../node/base/validate.ts'
import type {
  Applied,
  ApplyOptions,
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
import { applyDefinitions, definitionsOf } from '../../node/index.ts'
import type { CrashKind, DiskCopy, SimPeer } from '../world/peer.ts'
import { ProcessDied, type Program, type StoryProcess } from './process.ts'
import {
  exchangeProxy,
  groupProxy,
  iterableProxy,
  jobProxy,
  logGroupProxy,
  logProxy,
  producerProxy,
  queueProxy,
  responderProxy,
  subjectsProxy,
  subscriptionProxy,
  tableProxy,
} from './proxy.ts'

/** A peer in a simulation. It has all methods of a `Peer`, and methods that inject faults. */
export class SimulatedPeer implements Peer {
  readonly name: string
  readonly #host: SimPeer
  readonly #process: StoryProcess

  /** @internal */
  constructor(process: StoryProcess) {
    this.name = process.host.name
    this.#host = process.host
    this.#process = process
  }

  /** The peer's id, which is also available while the peer is down. The id changes when the disk is wiped. */
  get id(): PeerId {
    const { id } = this.#process
    if (id === undefined) throw new ProcessDied(this.name)
    return id
  }

  get running(): boolean {
    return this.#process.running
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
    this.#process.run(program)
  }

  /** Ends the process as SIGKILL does. With `'power'`, simulates a power cut, which can lose unsynced writes. */
  async crash(how: CrashKind = 'killed'): Promise<void> {
    this.#process.crash(how)
  }

  /** Starts the peer with its existing disk, crashing it first if it is running. Rejects if `createPeer` would. */
  restart(): Promise<void> {
    return this.#process.restart()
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
    const known = this.#process.within(topicNow)
    return {
      name: known.name,
      publish: (value, settings) => ask(() => topicNow().publish(value, settings)),
      publishMany: (values, settings) => ask(() => topicNow().publishMany(values, settings)),
      subscribe: (settings) =>
        subscriptionProxy(
          this.#process.asking(),
          this.#process.within(() => topicNow().subscribe(settings)),
        ),
      table: async () => {
        const asking = this.#process.asking()
        return tableProxy(asking, await asking(() => topicNow().table()))
      },
      group: (group, settings) => this.#process.following(() => topicNow().group(group, settings), groupProxy),
      respond: (handler, settings) =>
        responderProxy(
          this.#process.asking(),
          this.#process.within(() => topicNow().respond(handler, settings)),
        ),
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
    const open = (peer: Peer) => peer.queue(name, options) as Queue<T>
    const job: Queue<T>['job'] = (id) => this.#process.following((peer) => open(peer).job(id), jobProxy)
    return this.#process.following(open, (ask, inside) => ({ ...queueProxy(ask, inside), job }))
  }

  async exchange<T = unknown>(name: string, options?: ExchangeOptions): Promise<Exchange<T>> {
    let opened = await this.#ask(async (peer) => ({ peer, exchange: await peer.exchange<T>(name, options) }))
    // The settings are not declared again after a restart, because they may have been changed since.
    const again = options?.codec === undefined ? {} : { codec: options.codec }
    return exchangeProxy(opened.exchange.name, (act) =>
      this.#ask(async (peer) => {
        if (peer !== opened.peer) opened = { peer, exchange: await peer.exchange<T>(name, again) }
        return act(opened.exchange)
      }),
    )
  }

  readonly subjects: Peer['subjects'] = <T>(options?: SubjectsOptions<CodecName>): Subjects<T> =>
    this.#process.following(
      (peer) => peer.subjects<T>(options),
      (ask, inside) => subjectsProxy(ask, (act) => this.#process.within(act), inside),
    )

  exchanges(): Promise<ExchangeSummary[]> {
    return this.#ask((peer) => peer.exchanges())
  }

  readonly log: Peer['log'] = <T>(name: string, options?: LogOptions<CodecName>): Log<T> => {
    const open = (peer: Peer) => peer.log(name, options) as Log<T>
    const group: Log<T>['group'] = (...given) =>
      this.#process.following((peer) => open(peer).group(...given), logGroupProxy)
    return this.#process.following(open, (ask, inside) => ({ ...logProxy(ask, inside), group }))
  }

  logs(): Promise<LogSummary[]> {
    return this.#ask((peer) => peer.logs())
  }

  readonly producer: Peer['producer'] = (id, options) =>
    this.#process.following((peer) => peer.producer(id, options), producerProxy)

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
      this.#process.asking(),
      this.#process.within((peer) => peer.events()),
    )
  }

  /**
   * `applyDefinitions()` calls this method, as on a client of a peer in another process.
   * @internal
   */
  applyDefinitions(options: Omit<ApplyOptions, 'peer'>): Promise<Applied> {
    return this.#ask((peer) => applyDefinitions({ ...options, peer }))
  }

  /** @internal */
  definitions(): Promise<object> {
    return this.#ask(definitionsOf)
  }

  /**
   * `createBackup()` calls this method.
   * @internal
   */
  archive(isWhole?: boolean): Promise<Readable> {
    return this.#ask((peer) => (peer as Peer & Pick<SimulatedPeer, 'archive'>).archive(isWhole))
  }

  /**
   * The servers of the protocols ask for this member.
   * @internal
   */
  get broker(): never {
    throw invalidOption('peer', 'is simulated, and has no real sockets: use `startCluster` of grapevine/testing')
  }

  drain(options?: DrainOptions): Promise<void> {
    this.#process.expectEnd()
    return this.#ask((peer) => peer.drain(options))
  }

  /** Shuts the peer down gracefully and ends its process. */
  async close(): Promise<void> {
    if (!this.running) return
    this.#process.expectEnd()
    await this.#ask((peer) => peer.close())
    await this.crash()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #ask<R>(act: (peer: Peer) => Promise<R>): Promise<R> {
    return this.#process.ask(act)
  }
}
