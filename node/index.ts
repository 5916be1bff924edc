/** The public API. */
import { resolve } from 'node:path'
import type { ConnectOptions } from './client/client.ts'
import type { Monitor } from './gateway/http/monitor.ts'
import type { Gateway, GatewayOptions } from './gateway/http/server.ts'
import type { PeerOptions } from './options.ts'
import type { BackupInfo, BackupOptions, Peer, RestoreOptions } from './types.ts'

export type { ConnectOptions } from './client/client.ts'
export { type ErrorCode, type ErrorData, GrapevineError, isError } from './errors.ts'
export type { Monitor } from './gateway/http/monitor.ts'
export type { Gateway, GatewayOptions } from './gateway/http/server.ts'
export { decodeInvite, encodeInvite } from './invite.ts'
export { limits } from './limits.ts'
export type { PeerOptions } from './options.ts'
export type * from './types.ts'
export { version } from './version.ts'
export { parseRecordId } from './wire/record-id.ts'

/**
 * Starts a peer in this process. Resolves when it listens and its data is open; it finds friends afterwards.
 *
 * Throws `InvalidOption`, `InvalidTopic`, `MeshOpen`, `FolderInUse`, `FolderTooNew`, `FolderInvalid`,
 * `MeshChanged`, `ListenFailed`, `StorageFull`, `StorageFailed`.
 */
export async function createPeer(options: PeerOptions = {}): Promise<Peer> {
  // Without it, libp2p would fail with an obscure error.
  if (!('withResolvers' in Promise))
    throw new Error(
      `grapevine needs Node 22.18 or newer, and this is ${process.version}: get one from https://nodejs.org`,
    )
  // Resolved now, since the program may change its directory.
  const isRelative = typeof options?.data === 'string' && options.data !== ''
  const asked = isRelative ? { ...options, data: resolve(options.data as string) } : options
  // Loaded on demand, which halves the start of commands that use a running peer.
  const peers = await import('./create.ts')
  return peers.createPeer(asked)
}

/** Connects to a running peer. Throws `InvalidOption`, and `ApiFailed` if refused or not answered within 5 s. */
export async function connectPeer(options: ConnectOptions): Promise<Peer> {
  const client = await import('./client/client.ts')
  return client.connectPeer(options)
}

/** Returns a link that lets one browser into the page, once. Throws `ApiFailed` as `connectPeer` does. */
export async function pageLink(options: ConnectOptions): Promise<string> {
  const client = await import('./client/client.ts')
  return client.pageLink(options)
}

/** Opens the local API. Throws `InvalidOption` for an address beyond loopback, `ListenFailed` for one in use. */
export async function startGateway(options: GatewayOptions): Promise<Gateway> {
  const server = await import('./gateway/http/server.ts')
  return server.startGateway(options)
}

/**
 * Serves metrics and health without a token, on any `HOST:PORT` (0: a free port). Throws `InvalidOption` for a
 * malformed address, `ListenFailed` for one in use.
 */
export async function startMonitor(options: { peer: Peer; listen: string }): Promise<Monitor> {
  const monitor = await import('./gateway/http/monitor.ts')
  return monitor.startMonitor(options)
}

/**
 * Writes everything that the peer has to a file, as of one moment, while the peer goes on. The file has the peer's
 * private key. Throws `InvalidOption` (also for a peer in memory), `StorageFull`, `StorageFailed`, `PeerClosed`,
 * `ApiFailed`.
 */
export async function createBackup(options: BackupOptions): Promise<BackupInfo> {
  const backups = await import('./backup/backup.ts')
  return backups.createBackup(options)
}

/** Reads a whole backup and checks it. Throws `BackupInvalid`, `InvalidOption`. */
export async function verifyBackup(options: Omit<BackupOptions, 'peer'>): Promise<BackupInfo> {
  const backups = await import('./backup/backup.ts')
  return backups.verifyBackup(options)
}

/**
 * Makes a data folder of a backup, for `createPeer`. Changes nothing if it throws: `BackupInvalid`, `FolderInvalid` for
 * a folder that is not empty, `FolderTooNew`, `InvalidOption`, `StorageFull`, `StorageFailed`.
 */
export async function restoreBackup(options: RestoreOptions): Promise<BackupInfo> {
  const restores = await import('./backup/restore.ts')
  return restores.restoreBackup(options)
}
