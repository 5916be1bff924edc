import type { Published } from '../client.ts'

/**
 * The purpose of a client. In `catch-up`, a client reads records that were sent before it subscribed. In `round-trip`,
 * `publish` waits for a reply.
 */
export type Use = 'fan-out' | 'catch-up' | 'share' | 'publish' | 'round-trip' | 'idle'

export interface Consuming {
  consumers: number
  prefetch: number
  /** Called when a record's acknowledgement is confirmed, or when it is sent if the library reports no confirmation. */
  onRecord(consumer: number, value: Uint8Array): void
  onError(error: unknown): void
}

export interface Listening {
  /** Whether the client also wants the earlier records that the system has kept. */
  isFromStart: boolean
  onRecord(value: Uint8Array): void
  onError(error: unknown): void
}

/** One client of a benchmarked system. A client omits the methods that its system does not support. */
export interface Client {
  /** Resolves when the topic or queue exists and the system has registered this client. */
  open(): Promise<void>
  /** Sends the values by the library's fastest method. Resolves when the system has confirmed all of them. */
  send?(values: readonly Uint8Array[]): Promise<void>
  /** Sends one value. Resolves when the system has confirmed it, at the system's configured level of durability. */
  publish?(value: Uint8Array): Promise<unknown>
  /**
   * Publishes `records` records with `window` in flight. Clients in other languages use it to run the loop themselves.
   */
  publishMany?(bytes: number, records: number, window: number): Promise<Published>
  /** Reads the given number of records from the beginning. */
  read?(records: number): Promise<void>
  /** Subscribes. The client receives every record that is sent after this call resolves. */
  listen?(listening: Listening): Promise<void>
  consume?(consuming: Consuming): Promise<void>
  subscribeIdle?(topics: number): Promise<void>
  sentBytes?(): Promise<number>
  /** Closes the client, and resolves with the bytes left on disk. If `bare` is true, also deletes the index files. */
  leave?(bare: boolean): Promise<number>
  close(): Promise<void>
}

export interface Server {
  /** The address that clients connect to. It is a string so that it can be passed to other processes. */
  place: string
  /** The process group of the server, or of the cluster's first server. */
  group?: number | undefined
  stop(): Promise<void>
}

export interface ClientInfo {
  number: number
  of: number
  use: Use
}

export interface About {
  client: string
  durability: string
  /** Returns the system's version, or undefined if no suitable version is installed. */
  version(): string | undefined
  /** The program that must be installed to benchmark this system. Undefined if this package is enough. */
  needs?: string
}

export interface System extends About {
  start(folder: string): Promise<Server>
  connect(place: string, info: ClientInfo): Promise<Client>
}
