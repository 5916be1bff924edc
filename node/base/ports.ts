/**
 * The interfaces through which a peer reaches the clock, randomness, the disk, the network and its state database.
 * `create.ts` provides the real implementations, and the simulator provides its own.
 */
import type { Transport } from '@libp2p/interface'
import type { WebSocketsComponents } from '@libp2p/websockets'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Libp2pOptions } from 'libp2p'
import type { Tasks } from './tasks.ts'
import type {
  ClusterInventory,
  FriendStatus,
  LinkSummary,
  PeerEvent,
  PeerId,
  PeerStatus,
  Shortfall,
  TopicStatus,
  Way,
} from './types.ts'
import type { Batch, SignedHead } from './wire/head.ts'

export interface Timer {
  /** Cancels the timer. Calling this again has no effect. */
  cancel(): void
}

export interface Timers {
  /** Returns the time in milliseconds since 1970. */
  now(): number
  /** Calls `act` once after `ms`. With 0, `act` runs after all work that is already ready to run. */
  after(ms: number, act: () => void): Timer
  /** Calls `act` every `ms` until the timer is cancelled. */
  every(ms: number, act: () => void): Timer
  /**
   * Lets a long task yield to the event loop. Call it between the steps of the task, and await the result. It returns
   * undefined until the task has used up its share of the current turn of the event loop. After that, it returns a
   * promise that lets other work and timers run first.
   */
  breathe(): Promise<void> | undefined
  /** Whether the event loop has had little idle time lately, so that saving work matters more than a short delay. */
  isSaturated?(): boolean
  /** Whether the process has almost no idle time, so that its work waits anyway. */
  isOverloaded?(): boolean
  /** Whether the event loop is saturated, and has handled input since the last call. */
  isReceiving?(): boolean
}

/** Schedules the work of a peer: its timers, and the tasks that go on in the background. */
export interface Clock extends Timers {
  readonly tasks: Tasks
}

export interface Random {
  /** Returns a number that is at least 0 and less than 1. */
  float(): number
  /** Returns random bytes. Outside the simulator, they are cryptographically strong. */
  bytes(count: number): Uint8Array
}

export interface WriteOptions {
  /**
   * If false, the write resolves as soon as the kernel has the data. The data survives a power cut only after the next
   * `sync`, `close` or synced write. A synced write with an empty list of pieces is enough for that.
   */
  isSynced?: boolean
  /** Marks an unsynced write that the journal makes durable. It needs no preallocation, and does not yield. */
  isJournaled?: boolean
  /** Marks a write that follows the turn's frames, so it need not yield to them before it blocks the thread. */
  isEndOfTurn?: boolean
}

/** An open file. Failed calls reject with Node's error codes, such as `ENOSPC` and `EIO`. */
export interface DiskFile {
  size(): Promise<number>
  /** Resolves with the number of bytes read. That is less than the length of `into` only at the end of the file. */
  read(into: Uint8Array, position: number): Promise<number>
  /**
   * Writes the pieces consecutively, and resolves when the data would survive a power cut. With `syncEveryMs`, resolves
   * as soon as the data would survive a crash of the process. The caller must not modify the pieces afterwards, because
   * an in-memory disk keeps them without copying.
   */
  write(pieces: readonly Uint8Array[], position: number, options?: WriteOptions): Promise<void>
  truncate(size: number): Promise<void>
  /** Flushes the file with fdatasync. This also makes a `truncate`, and the writes of an earlier process, durable. */
  sync(): Promise<void>
  close(): Promise<void>
}

/** A tree of directories and files. Paths are relative to the peer's data directory, and use `/` as the separator. */
export interface Disk {
  /** The capacity for all topics together. Above it, the oldest records are removed. Default: all free space. */
  readonly bytesMax?: number
  /** True if the data is held in memory, where it needs no checksums. */
  readonly isMemory?: boolean
  /** True if writes resolve before they are synced, as they do with `syncEveryMs`. */
  readonly syncsLate?: boolean
  /**
   * Opens a file for reading and writing, and creates the file and its directories if necessary. With `grows`, space is
   * preallocated beyond the end of the file, because a sync is slower if the file's length has changed. After a crash,
   * such a file can therefore end with up to `limits.roomBytesMax` zeros.
   */
  open(path: string, options?: { grows?: boolean }): Promise<DiskFile>
  /** Returns the sorted names in a directory, or an empty array if the directory does not exist. */
  list(folder: string): Promise<string[]>
  /** Removes a file or a whole directory, if it exists. */
  remove(path: string): Promise<void>
  /** Missing if the space is not limited by a file system. */
  readonly room?: DiskRoom | undefined
}

/** The free space of a disk, and the reserve that a peer keeps for the time when the disk is full. */
export interface DiskRoom {
  measure(): Promise<{ freeBytes: number; totalBytes: number }>
  /** Releases at least `bytes` of the reserve, but keeps `keptBytes`. Resolves with false if nothing was released. */
  spendReserve(bytes: number, keptBytes: number): Promise<boolean>
  /** Brings the reserve closer to this size, as far as the free space allows. Never rejects. */
  keepReserve(bytes: number): Promise<void>
}

export type StateChange = { type: 'put'; key: string; value: Uint8Array } | { type: 'del'; key: string }

export interface StateRange {
  gt?: string
  gte?: string
  lt?: string
  limit?: number
  reverse?: boolean
}

/** Reads from a snapshot of the database, in the order of the keys. */
export interface StateRows<T> {
  /** Resolves with at most `size` rows, and with none at the end. */
  nextv(size: number): Promise<T[]>
  all(): Promise<T[]>
  close(): Promise<void>
  [Symbol.asyncIterator](): AsyncIterator<T>
}

/**
 * The database for a peer's metadata, such as votes, settings and subscription cursors. Writes apply in order, and
 * survive a kill. With `sync`, they also survive a power cut.
 */
export interface StateDb {
  readonly status: 'opening' | 'open' | 'closing' | 'closed'
  get(key: string): Promise<Uint8Array | undefined>
  getSync(key: string): Uint8Array | undefined
  iterator(range?: StateRange): StateRows<[key: string, value: Uint8Array]>
  keys(range?: StateRange): StateRows<string>
  put(key: string, value: Uint8Array, options?: { sync?: boolean }): Promise<void>
  del(key: string, options?: { sync?: boolean }): Promise<void>
  batch(changes: StateChange[], options?: { sync?: boolean }): Promise<void>
  clear(range: StateRange): Promise<void>
  close(): Promise<void>
}

/** LevelDB, or a stand-in. It does not check its rows, so the store adds the checks. */
export interface StateLevel extends StateDb {
  open(): Promise<void>
  getMany(keys: string[]): Promise<(Uint8Array | undefined)[]>
  /** Missing if the database is in memory. */
  readonly files?: StateFiles
}

export interface StateFiles {
  /** True if LevelDB could open the files only after its own repair, which can lose rows. */
  readonly wasRepaired: boolean
  /** Replaces the database with the one that `fill` writes, and moves the old files to the directory `keptIn`. */
  replace(keptIn: string, fill: (fresh: StateLevel) => Promise<void>): Promise<void>
  /** Gives up the files that were kept as the start found them. */
  release(): Promise<void>
}

export type NetworkParts = Pick<Libp2pOptions, 'transports' | 'connectionEncrypters' | 'logger'>

/** What a peer needs to reach peers behind routers and proxies. */
export interface WideArea {
  relayLibrary(): Promise<typeof import('@libp2p/circuit-relay-v2')>
  webSockets?(): Promise<(components: WebSocketsComponents, connectionsMax?: number) => Transport>
  /** Resolves if the address accepts a connection. Closes the connection without sending anything. */
  probe(address: Multiaddr, signal: AbortSignal): Promise<void>
}

export interface WebRequest {
  url: URL
  /** The addresses of the URL's host. The request goes to one of them, without another lookup. */
  addresses: readonly string[]
  headers: Readonly<Record<string, string>>
  body: Uint8Array
  signal: AbortSignal
}

export interface WebAnswer {
  status: number
  retryAfter?: string | undefined
}

/** Outgoing HTTP. Failed calls reject with Node's error codes, or with the reason of the signal. */
export interface Web {
  resolve(host: string): Promise<string[]>
  /** Follows no redirect. Once the status has arrived, resolves even if the body is cut off or never ends. */
  post(request: WebRequest): Promise<WebAnswer>
  /** Ends all requests and connections. */
  close(): void
}

/** Held by a running peer, and freed by the system when the peer's process ends. */
export interface Lock {
  /** 32 random hex digits, which are new for each run. */
  readonly name: string
  /** Identifies the file system of the data directory on this machine. */
  readonly device: number | undefined
  /** Calls `onHeld` if the lock is held on this machine, and after that `onFree` when it is freed. */
  watch(name: string, events: { onHeld(): void; onFree(): void }): Timer
  release(): void
}

/** Collects metrics. Its methods are called once per batch, and never once per record. */
export interface Meter {
  /**
   * Called when one of our own batches is on disk and starts to wait for other peers to store it. Call the returned
   * function when the batch is confirmed.
   */
  confirming(): () => void
  /** Called when a batch from another peer is on our disk. `ms` is the time since its publisher signed the batch. */
  arrived(ms: number): void
  happened(type: PeerEvent['type']): void
  /** Returns all metrics in the Prometheus text format. */
  expose(snapshot: Snapshot): Promise<string>
}

export interface Tracer {
  /** Called when another peer's batch is on our disk. `from` is the connected peer that sent the batch. */
  arrived(batch: Batch, from: PeerId, now: number, way: Way): void
  /** Called for each body of a topic's batch that comes over the network, even if this peer has the batch already. */
  received?(head: SignedHead, from: PeerId): void
  /** Called when this peer begins to send one of its own batches of a topic. */
  published?(batch: Batch): void
}

/** The state of a peer at one moment, for metrics. It contains only what the peer knows without asking other peers. */
export interface Snapshot {
  status: PeerStatus
  friends: FriendStatus[]
  topics: TopicStatus[]
  /** The under-replicated objects. Omits log partitions of which this peer has no replica. */
  shortfalls: Shortfall[]
  inventory: Omit<ClusterInventory, 'schemas' | 'connections'>
  links: LinkSummary[]
}

/** A peer starts with `Ports<Timers>`, and adds its own tasks to the clock. */
export interface Ports<C extends Timers = Clock> {
  clock: C
  random: Random
  disk: Disk
  /** Opens the state database. Rejects with `FolderInUse` if another process has the database open. */
  openState(): Promise<StateLevel>
  /**
   * Returns the transports, the encryption and the logger for libp2p. `prologue` is derived from the cluster secret,
   * and a handshake succeeds only if both sides use the same value.
   */
  network(prologue: Uint8Array, connectionsMax?: number): NetworkParts
  /** Without this port, only an orderly stop shows other peers that this peer is down. */
  lock?: (() => Promise<Lock | undefined>) | undefined
  /** Without this port, the peer neither uses nor offers relays. */
  wideArea?: WideArea
  /** Without this port, the peer pushes no queue. */
  web?: Web
  log: Record<'info' | 'warn', (fields: object, message: string) => void>
  /** Warns an application that may read neither the events nor the log. */
  warn?: ((message: string) => void) | undefined
  /** Whether the CPU has been busy recently, so that incoming messages may have been delayed. Default: always false. */
  isBusy?(): boolean
  /** Counts the open files and sockets of the process. Resolves with undefined if the system does not tell. */
  openFiles?(): Promise<{ used: number; max: number } | undefined>
  /** Returns the share of the time since the last call in which the event loop was busy. */
  load?: (() => number) | undefined
  /** Returns the memory that the process uses, and the memory that it may use. */
  memory?(): { memoryBytes: number; memoryBytesMax: number }
  heap?: (() => { bytes: number; bytesMax: number }) | undefined
  collectGarbage?: (() => void) | undefined
  meter?: Meter
  tracer?: Tracer
}
