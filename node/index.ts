/** The public API of the `grapevine` package. */
import { resolve } from 'node:path'
import type { Applied, ApplyOptions, BackupInfo, BackupOptions, Peer, RestoreOptions } from './base/types.ts'
import type { ConnectOptions, LoginOptions } from './client/client.ts'
import type { Monitor } from './gateway/http/monitor.ts'
import type { Gateway, GatewayOptions } from './gateway/http/server.ts'
import type { PeerOptions } from './peer/options.ts'

export { type ErrorCode, type ErrorData, GrapevineError, isError } from './base/errors.ts'
export { FinalError, RetryAfter } from './base/job-errors.ts'
export { limits } from './base/limits.ts'
export type * from './base/types.ts'
export { version } from './base/version.ts'
export { parseRecordId } from './base/wire/record-id.ts'
export type { ConnectOptions, LoginOptions } from './client/client.ts'
export { decodeInvite, encodeInvite } from './cluster/invite.ts'
export type { Monitor } from './gateway/http/monitor.ts'
export type { Gateway, GatewayOptions } from './gateway/http/server.ts'
export { defineQueue } from './messaging/job/declared.ts'
export type { PeerOptions } from './peer/options.ts'

/**
 * Starts a peer in this process. Resolves when the peer has opened its data and is listening. The peer connects to
 * other peers in the background.
 *
 * Rejects with `InvalidOption`, `InvalidTopic`, `MeshOpen`, `FolderInUse`, `FolderTooNew`, `FolderInvalid`,
 * `MeshChanged`, `PeerRemoved`, `InviteRefused`, `ListenFailed`, `StorageFull` or `StorageFailed`.
 */
export async function createPeer(options: PeerOptions = {}): Promise<Peer> {
  // libp2p needs `Promise.withResolvers`, and would fail with an obscure error on a Node version that lacks it.
  if (!('withResolvers' in Promise))
    throw new Error(
      `grapevine needs Node 22.18 or newer, and this is ${process.version}: get one from https://nodejs.org`,
    )
  // Resolve a relative path before the first await, because the application may change its working directory.
  const isRelative = typeof options?.data === 'string' && options.data !== ''
  const asked = isRelative ? { ...options, data: resolve(options.data as string) } : options
  // Load the peer's code on demand. This halves the start-up time of commands that only connect to a running peer.
  const peers = await import('./create.ts')
  return peers.createPeer(asked)
}

/**
 * Connects to a peer that runs in another process, on any machine. Like the command, it reads GRAPEVINE_API,
 * GRAPEVINE_DATA, GRAPEVINE_TOKEN, GRAPEVINE_PASSWORD and GRAPEVINE_CA for the options that are missing.
 * Rejects with `ApiFailed` if the peer refuses the connection or does
 * not respond within 5 seconds. Also rejects with `InvalidOption`.
 */
export async function connectPeer(options: Partial<ConnectOptions> | LoginOptions = {}): Promise<Peer> {
  const client = await import('./client/client.ts')
  return client.connectPeer(options)
}

/**
 * Creates or changes the objects that the definitions declare. If the definitions are at fault, rejects with
 * `InvalidOption` and changes nothing. After `NoMajority` or `RegistryFull`, apply them again.
 */
export async function applyDefinitions(options: ApplyOptions): Promise<Applied> {
  return (await import('./gateway/definitions.ts')).applyDefinitions(options)
}

/** Returns the definitions of all objects of the cluster, with the users' password hashes and secret keys. */
export async function definitionsOf(peer: Peer): Promise<object> {
  return (await import('./gateway/definitions.ts')).definitionsOf(peer)
}

/** Returns a single-use login link for the web console. Rejects with `ApiFailed` in the same cases as `connectPeer`. */
export async function pageLink(options: ConnectOptions | LoginOptions): Promise<string> {
  const client = await import('./client/client.ts')
  return client.pageLink(options)
}

/**
 * Serves the local HTTP API and the web console for an embedded peer. Rejects with `InvalidOption` if the address is
 * beyond loopback and `plain` is not set, and with `ListenFailed` if the address is in use.
 */
export async function startGateway(options: GatewayOptions): Promise<Gateway> {
  const server = await import('./gateway/http/server.ts')
  return server.startGateway(options)
}

/**
 * Serves the metrics and health endpoints, which need no token. `listen` is any `HOST:PORT`, and port 0 selects a free
 * port. Rejects with `InvalidOption` if the address is malformed, and with `ListenFailed` if it is in use.
 */
export async function startMonitor(options: { peer: Peer; listen: string }): Promise<Monitor> {
  const monitor = await import('./gateway/http/monitor.ts')
  return monitor.startMonitor(options)
}

/**
 * Writes a point-in-time backup of all of the peer's data to a file, while the peer keeps running. The file contains
 * the peer's private key.
 *
 * Rejects with `InvalidOption` (also if the peer has no data directory), `StorageFull`, `StorageFailed`, `PeerClosed`
 * or `ApiFailed`.
 */
export async function createBackup(options: BackupOptions): Promise<BackupInfo> {
  const backups = await import('./cluster/backup/backup.ts')
  return backups.createBackup(options)
}

/** Reads a whole backup file and checks it for damage. Rejects with `BackupInvalid` or `InvalidOption`. */
export async function verifyBackup(options: Omit<BackupOptions, 'peer' | 'cluster'>): Promise<BackupInfo> {
  const backups = await import('./cluster/backup/backup.ts')
  return backups.verifyBackup(options)
}

/**
 * Creates a data directory from a backup, which you can then pass to `createPeer`. A failed call changes nothing.
 *
 * Rejects with `FolderInvalid` if the directory is not empty. Also rejects with `BackupInvalid`, `FolderTooNew`,
 * `InvalidOption`, `StorageFull` or `StorageFailed`.
 */
export async function restoreBackup(options: RestoreOptions): Promise<BackupInfo> {
  const restores = await import('./cluster/backup/restore.ts')
  return restores.restoreBackup(options)
}
