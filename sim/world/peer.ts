/** A simulated machine. It has a disk and an identity, and runs a peer with the production code. */

import * as relayLibrary from '@libp2p/circuit-relay-v2'
import type { ComponentLogger, Logger } from '@libp2p/interface'
import { plaintext } from '@libp2p/plaintext'
import type { Lock, Ports, StateChange, StateLevel, Timers, Tracer, WideArea } from '../../node/base/ports.ts'
import type { Entry } from '../../node/cluster/registry/entry.ts'
import { createPeerOn } from '../../node/create.ts'
import type { Peer, PeerEvent, PeerOptions } from '../../node/index.ts'
import { markPath, unsealed } from '../../node/streams.ts'
import { background } from '../background.ts'
import { SimDisk } from './disk.ts'
import { Rng } from './random.ts'
import { sharingLevel } from './shared-rows.ts'
import { damaged, type StateDamage, type StateRow, type Undo, undosMax } from './state.ts'
import { type Actor, epoch } from './time.ts'
import { simulatedWeb } from './web.ts'
import type { World } from './world.ts'

export interface SimPeerOptions extends Omit<PeerOptions, 'data' | 'listen' | 'join'> {
  name?: string
  /** If true, other peers learn the name. */
  isNamed?: boolean
  /** If true, the peer accepts the links of other meshes. */
  isHub?: boolean
  ephemeral?: boolean
  /** Peers with the same machine see at once when one of them is down. By default, each peer has its own. */
  machine?: string
  /** The peers whose addresses this peer is given at startup. */
  join?: readonly { address: string }[]
  /** The offset of the peer's clock in ms, and its drift in ms per second. */
  skewMs?: number
  driftPerMille?: number
  /**
   * If true, the peer gets the same random bytes after every start. Its clock is also reset at every start, and
   * advances in steps of `amnesicTickMs`.
   */
  amnesic?: boolean
}

const amnesicTickMs = 10_000

/** Replaces libp2p's default logger, which checks for a terminal on every new connection and stream. */
const silent: ComponentLogger = {
  forComponent: () => quiet,
}
const quiet: Logger = Object.assign(() => {}, {
  error: () => {},
  trace: () => {},
  enabled: false,
  newScope: () => quiet,
})

/** The keys with this prefix in the state database hold the peer's registry. */
const registryPrefix = 'registry/'
const folderKey = 'log/folder'

function refuse(): Promise<never> {
  return Promise.reject(Object.assign(new Error('IO error: No space left on device'), { code: 'LEVEL_IO_ERROR' }))
}

interface Run extends Actor {
  random: Rng
  startedAt: number
  /** The random stream that decides when a long computation pauses, and for how long. */
  pauses: Rng
}

export interface DiskCopy {
  files: ReadonlyMap<string, Uint8Array>
  state: readonly StateRow[]
}

/** `killed` ends only the process. `power` is a power cut, in which the machine may also lose unsynced writes. */
export type CrashKind = 'killed' | 'power'

/** A change in the state of a peer's process. */
export type Life = 'started' | 'stopped' | 'paused' | 'resumed' | CrashKind

export class SimPeer {
  readonly name: string
  readonly world: World
  readonly options: SimPeerOptions
  readonly disk: SimDisk
  /** All events that the peer has emitted, including events from before a restart. */
  readonly events: PeerEvent[] = []
  onEvent: ((event: PeerEvent) => void) | undefined
  /** Called when this peer has stored a batch from another peer. */
  onBatch: ((batch: Parameters<Tracer['arrived']>[0]) => void) | undefined
  /** Called at each start with the disk that the process uses. An ephemeral peer gets a new disk in memory. */
  onDisk: ((disk: SimDisk) => void) | undefined
  /** Called with each new entry of the peer's registry. */
  onEntry: ((entry: Entry) => void) | undefined
  /**
   * The registry as the running process sees it, including entries that could not be saved because the disk was full.
   */
  readonly registry = new Map<string, Entry>()
  /** The offset of the peer's wall clock from virtual time, in ms. It may be changed at any time. */
  skewMs: number
  /** What the state database holds, also while it is closed. */
  #rows = new Map<string, Uint8Array>()
  #undos: Undo[] = []
  #run: Run | undefined
  #peer: Peer | undefined
  #runs = 0
  #lock: Lock | undefined

  constructor(world: World, name: string, options: SimPeerOptions) {
    this.world = world
    this.name = name
    this.options = options
    this.skewMs = options.skewMs ?? 0
    this.disk = new SimDisk(world.time, new Rng(`${world.seed}/${name}/disk`))
  }

  get address(): string {
    return `/memory/${this.name}`
  }

  get running(): boolean {
    return this.#peer !== undefined
  }

  get alive(): boolean {
    return this.#run !== undefined
  }

  clock(): number {
    if (this.#run === undefined) throw new Error(`${this.name} is not running`)
    return this.#clock(this.#run).now()
  }

  get peer(): Peer {
    if (this.#peer === undefined) throw new Error(`${this.name} is not running`)
    return this.#peer
  }

  timersIn(pending: ReadonlyMap<Actor, number>): number {
    return (this.#run && pending.get(this.#run)) ?? 0
  }

  /** Runs `act` as part of this peer's process, so that the timers set by `act` pause and end with the process. */
  within<T>(act: () => T): T {
    if (this.#run === undefined) throw new Error(`${this.name} is not running`)
    return this.world.time.as(this.#run, act)
  }

  async start(): Promise<Peer> {
    if (this.#run !== undefined) throw new Error(`${this.name} is running already`)
    const run: Run = {
      name: this.name,
      paused: false,
      dead: false,
      random: new Rng(`${this.world.seed}/${this.name}/${this.#runs++}`),
      startedAt: this.world.time.now(),
      pauses: new Rng(`${this.world.seed}/${this.name}/${this.#runs}/pauses`),
    }
    this.#run = run
    const {
      name: _,
      isNamed,
      isHub,
      machine: _machine,
      ephemeral = false,
      join = [],
      skewMs: __,
      driftPerMille: ___,
      amnesic: ____,
      ...rest
    } = this.options
    const peer = await this.world.time.as(run, () =>
      createPeerOn(this.#ports(run), {
        allowPush: Object.keys(this.world.endpoints),
        ...rest,
        ...(isNamed && { name: this.name }),
        data: ephemeral ? null : this.name,
        listen: [this.address],
        ...(isHub && { linkListen: [`${this.address}:links`] }),
        join: join.map((other) => other.address),
        discover: false,
      }),
    )
    if (run.dead) return peer
    this.#peer = peer
    this.#onLife('started')
    this.world.time.as(run, () => background(this.#record(peer)))
    return peer
  }

  crash(how: CrashKind, what: Life = how): void {
    if (this.#run === undefined) return
    this.#onLife(what)
    this.world.network.crash(this.#run, how)
    this.disk.crash(how)
    this.#lock?.release()
    this.#run = undefined
    this.#peer = undefined
  }

  async stop(): Promise<void> {
    const [run, peer] = [this.#run, this.#peer]
    if (run === undefined || peer === undefined) return
    await this.world.time.as(run, async () => {
      await peer.drain()
      await peer.close()
    })
    if (this.#run === run) this.crash('killed', 'stopped')
  }

  pause(): void {
    if (this.#run === undefined) return
    this.#run.paused = true
    this.#onLife('paused')
  }

  resume(): void {
    if (!this.#run?.paused) return
    this.#onLife('resumed')
    this.world.time.resume(this.#run)
  }

  get paused(): boolean {
    return this.#run?.paused ?? false
  }

  /** Erases the disk. Call this only while the peer is down. */
  wipe(): void {
    this.disk.wipe()
    this.#setRows([])
  }

  /** The id under which this peer's replicas vote, without the peer's id. */
  get folderId(): string | undefined {
    const value = this.#rows.get(folderKey)
    const id = value && unsealed(folderKey, value)
    return id && Buffer.from(id).toString('hex')
  }

  /** Returns whether the peer must notice the damage. Call this only while the peer is down. */
  damageState(how: StateDamage, random: Rng): boolean {
    const sorted = [...this.#rows].sort(([a], [b]) => (a < b ? -1 : 1))
    const { rows, isEvident } = damaged(sorted, this.#undos, how, random)
    if (how === 'delete') this.disk.removeNow('state')
    this.#setRows(rows)
    // A peer's first start has nothing to lose until it has written its mark.
    return isEvident && this.disk.size(markPath) > 0
  }

  async copy(): Promise<DiskCopy> {
    return { files: this.disk.snapshot(), state: [...this.#rows] }
  }

  /** Replaces the disk's contents with an earlier copy. Call this only while the peer is down. */
  async restore({ files, state }: DiskCopy): Promise<void> {
    this.disk.restore(files)
    this.#setRows(state)
  }

  #onLife(what: Life): void {
    this.world.time.onActivity()
    this.world.onLife?.(this, what)
  }

  #setRows(rows: readonly StateRow[]): void {
    this.#rows = new Map(rows)
    this.#undos = []
    this.registry.clear()
  }

  #ports(run: Run): Ports<Timers> {
    const disk = this.options.ephemeral
      ? Object.assign(new SimDisk(this.world.time, run.random), { isMemory: true, room: undefined })
      : this.disk
    this.onDisk?.(disk)
    return {
      clock: this.#clock(run),
      random: { float: () => run.random.float(), bytes: (count) => this.#bytes(run, count) },
      disk,
      openState: () => this.#openState(run),
      lock: async () => this.#takeLock(run),
      network: () => ({
        transports: [this.world.network.transport(run) as never],
        connectionEncrypters: [plaintext()],
        ...(process.env.DEBUG === undefined ? { logger: silent } : {}),
      }),
      ...(this.world.network.behindRouters.size > 0 && { wideArea: this.#wideArea(run) }),
      web: simulatedWeb(this.world.time, this.world.endpoints, this.name),
      log: { info: () => undefined, warn: (details: unknown) => this.#onWarning(run, details) },
      isBusy: () => this.world.strain.pauses !== undefined,
      tracer: this.#tracer(),
    }
  }

  #tracer(): Tracer {
    const observer = this.world.tracerOf?.(this)
    return {
      ...observer,
      arrived: (batch, ...rest) => {
        this.onBatch?.(batch)
        observer?.arrived(batch, ...rest)
      },
    }
  }

  #takeLock(run: Run): Lock | undefined {
    const { machine } = this.options
    if (machine === undefined || run !== this.#run) return undefined
    this.#lock = this.world.locks.take(machine, run)
    return this.#lock
  }

  /** Fails the simulation if a background task has failed, or was still running when its peer closed. */
  #onWarning(run: Run, details: unknown): void {
    const { type, task, err, tasks } = Object(details)
    if (run.dead) return
    // An amnesic peer can reuse a feed id. Its own store then refuses the batch, and the publish is rejected.
    if (this.options.amnesic && /batch 1 of feed .* does not follow/.test(err)) return
    if (type === 'task-failed')
      this.world.fail(
        new Error(`${this.name} could not ${task}: ${err?.code ?? ''} ${err?.stack ?? err}`, { cause: err }),
      )
    else if (tasks !== undefined)
      this.world.fail(new Error(`${this.name} closed with stuck tasks: ${tasks.join(', ')}`))
  }

  /** The relay library is imported in advance, because loading a module takes real time, which differs between runs. */
  #wideArea(run: Run): WideArea {
    return {
      relayLibrary: async () => relayLibrary,
      probe: (address, signal) => this.world.network.probe(run, address, signal),
    }
  }

  #bytes(run: Run, count: number): Uint8Array {
    return (this.options.amnesic ? new Rng(`${this.world.seed}/${this.name}/amnesic`) : run.random).bytes(count)
  }

  #clock(run: Run): Timers {
    const { time } = this.world
    const { driftPerMille = 0, amnesic = false } = this.options
    const rate = 1 + driftPerMille / 1000
    return {
      now: () => {
        if (amnesic) return epoch + Math.floor((time.now() - run.startedAt) / amnesicTickMs) * amnesicTickMs
        return Math.floor(time.now() + this.skewMs + time.elapsed() * (rate - 1))
      },
      after: (ms, act) => {
        const timer = time.set(act, ms / rate, undefined, run)
        return { cancel: () => time.clear(timer) }
      },
      every: (ms, act) => {
        const timer = time.poll(act, ms / rate, run)
        return { cancel: () => time.clear(timer) }
      },
      breathe: () => this.#breathe(run),
      isSaturated: () => this.world.strain.isSaturated === true,
    }
  }

  /**
   * Pauses a long computation at random if the plan sets `strain.pauses`. Otherwise, computing takes no virtual time.
   */
  #breathe(run: Run): Promise<void> | undefined {
    const { strain, time } = this.world
    if (strain.pauses === undefined || !run.pauses.chance(strain.pauses.share)) return undefined
    const ms = run.pauses.int(1, strain.pauses.maxMs)
    return new Promise((resolve) => {
      time.set(resolve, ms, undefined, run)
    })
  }

  /** Opens an in-memory stand-in for LevelDB. Its data survives a kill and, unlike in LevelDB, also a power cut. */
  async #openState(run: Run): Promise<StateLevel> {
    const fresh = sharingLevel()
    await fresh.open()
    if (this.options.ephemeral) this.#setRows([])
    this.registry.clear()
    for (const [key, value] of this.#rows) if (key.startsWith(registryPrefix)) this.#know(key, value)
    await fresh.batch(Array.from(this.#rows, ([key, value]) => ({ type: 'put', key, value })))
    // As on a real disk, the reserve exists from the start. The peer adjusts its size later.
    await this.disk.room.keepReserve(8 * 2 ** 20)
    return this.#watched(fresh as unknown as StateLevel, run)
  }

  /** Wraps the state database so that, as in LevelDB, all writes fail on a full disk without a reserve. */
  #watched(state: StateLevel, run: Run): StateLevel {
    const isFull = () => !this.options.ephemeral && !this.disk.makeRoom()
    const batch = (given: StateChange[]) => {
      const changes = given.map((each) => this.world.rows.copyOf(each))
      if (run !== this.#run) return state.batch(changes)
      for (const change of changes) if (change.type === 'put') this.#onPut(change.key, change.value)
      if (isFull()) return refuse()
      if (state.status === 'open' && !this.options.ephemeral) this.#store(changes)
      return state.batch(changes)
    }
    // A peer with a disk deletes the rows of a range before it calls `clear`.
    const writes: Partial<StateLevel> = {
      batch,
      put: (key, value) => batch([{ type: 'put', key, value }]),
      del: (key) => batch([{ type: 'del', key }]),
    }
    return new Proxy(state, {
      get: (target, name) => {
        const value: unknown = Object.hasOwn(writes, name)
          ? Reflect.get(writes, name)
          : Reflect.get(target, name, target)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
  }

  #store(changes: readonly StateChange[]): void {
    const undo: Undo = []
    for (const change of changes) {
      const before = this.#rows.get(change.key)
      if (change.type === 'put') this.#rows.set(change.key, change.value)
      else this.#rows.delete(change.key)
      if (this.#rows.get(change.key) !== before) undo.push([change.key, before])
    }
    if (this.#undos.push(undo) > undosMax) this.#undos.shift()
  }

  #onPut(key: string, value: Uint8Array): void {
    const entry = key.startsWith(registryPrefix) ? this.#know(key, value) : undefined
    if (entry !== undefined) this.onEntry?.(entry)
  }

  /** Returns the entry if it is new. A peer writes each row again when it syncs. */
  #know(key: string, value: Uint8Array): Entry | undefined {
    const bytes = this.options.ephemeral ? value : unsealed(key, value)
    if (bytes === undefined) return undefined
    const name = key.slice(registryPrefix.length)
    const known = this.registry.get(name)
    if (known !== undefined && Buffer.compare(known.bytes, bytes) === 0) return undefined
    const entry = this.world.rows.entryOf(name, bytes)
    this.registry.set(entry.name, entry)
    return entry
  }

  async #record(peer: Peer): Promise<void> {
    for await (const event of peer.events()) {
      this.world.time.onActivity()
      this.events.push(event)
      this.onEvent?.(event)
      this.world.trace.text(`${this.name} ${event.type}`)
    }
  }
}
