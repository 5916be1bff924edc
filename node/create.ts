/**
 * Starts a peer with the real clock, disk and network. This file is loaded on demand, because an application that only
 * connects to a peer in another process does not need it.
 */
import { lookup } from 'node:dns/promises'
import { readdir, readFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { kindOf, LogLimit } from './base/diagnosis/log-limit.ts'
import { limits } from './base/limits.ts'
import type { Ports, StateLevel, Timers } from './base/ports.ts'
import { expecting, isSystemError } from './base/tasks.ts'
import type { Peer } from './base/types.ts'
import { accountSecret, newSecret } from './cluster/secret/account.ts'
import { isLoopback } from './network/host/address.ts'
import { DnsDiscovery } from './network/host/dns-discovery.ts'
import { allowedMemoryBytes, collectGarbage, heapMemory, usedMemoryBytes } from './network/host/memory.ts'
import { Rendezvous } from './network/host/rendezvous.ts'
import {
  stopwatch,
  systemClock,
  systemIsBusy,
  systemLoad,
  systemRandom,
  turnBetweenWrites,
} from './network/host/system.ts'
import { systemLock } from './network/host/system-lock.ts'
import { systemNetwork } from './network/host/system-network.ts'
import { systemWeb } from './network/host/system-web.ts'
import { systemWideArea } from './network/host/wide/system.ts'
import { Metrics } from './peer/metrics/metrics.ts'
import { type CheckedOptions, checkPeerOptions, type PeerOptions } from './peer/options.ts'
import { startPeer } from './peer/peer.ts'
import { systemDisk } from './storage/store/disk.ts'
import { closeFolder, explainStartError, realFolder } from './storage/store/folder-access.ts'
import { memoryDisk } from './storage/store/memory.ts'
import { adoptedSecretIn, claimFolder } from './storage/store/mesh.ts'
import { openState } from './storage/store/state.ts'

export async function createPeer(options: PeerOptions = {}): Promise<Peer> {
  const asked = checkPeerOptions(options, process.env.GRAPEVINE_MESH)
  const data = asked.data === null ? null : await realFolder(asked.data)
  const checked = { ...asked, ...(await secretsOf(asked, data)), data, name: asked.name ?? machineName() }
  const metrics = new Metrics(stopwatch)
  const tracing = checked.tracing ? await import('./peer/tracing/tracing.ts') : undefined
  const lan = checked.discover && !checked.listen.every(isLoopback) && (await import('./network/host/mdns.ts'))
  const log = await logOf(checked)
  const turn = turnBetweenWrites()
  const ports: Ports = {
    clock: systemClock,
    random: systemRandom,
    disk:
      data === null
        ? memoryDisk(turn, allowedMemoryBytes() * limits.memoryShareMax)
        : metrics.measured(systemDisk(data, { everyMs: checked.syncEveryMs, clock: systemClock, turn })),
    openState: () => openClaimed(checked),
    network: systemNetwork,
    lock: () => systemLock(data, systemRandom),
    wideArea: systemWideArea,
    web: systemWeb(),
    isBusy: systemIsBusy,
    load: systemLoad(),
    memory: () => ({ memoryBytes: usedMemoryBytes(), memoryBytesMax: allowedMemoryBytes() }),
    heap: heapMemory,
    collectGarbage,
    openFiles,
    log,
    warn: options.logLevel === undefined ? (message) => process.emitWarning(message, 'GrapevineWarning') : undefined,
    meter: metrics,
    tracer: tracing?.hops,
  }
  const peer = await startPeer({
    options: checked,
    ports,
    onInvited: (mesh) => claim(checked, mesh),
    discovery: (host, mesh, separation) => [
      ...(checked.discover ? [new Rendezvous(mesh, systemClock, { separation })] : []),
      ...(lan ? [new lan.MdnsDiscovery(mesh, host)] : []),
      ...checked.names.map((name) => new DnsDiscovery(name, host, systemClock, addressesOf)),
    ],
  }).catch((error) => {
    throw data === null ? error : explainStartError(data, error)
  })
  return tracing ? tracing.traced(peer) : peer
}

/** A peer that is given no secret uses that of its data directory, else that of its account, else one of its own. */
async function secretsOf(
  { mesh, invitation, open, changeMesh }: CheckedOptions,
  data: string | null,
): Promise<Pick<CheckedOptions, 'mesh' | 'defaultSecret'>> {
  const adopted = data === null || changeMesh ? undefined : await adoptedSecretIn(data)
  // An invite can bring the account's secret.
  if (mesh !== '' || invitation !== undefined || open)
    return { mesh, defaultSecret: adopted ?? (await accountSecret(systemRandom).catch(expecting('FolderInvalid'))) }
  // In a new container, the directory's secret becomes the account's, so that applications there find this peer.
  if (adopted !== undefined) await accountSecret(systemRandom, adopted).catch(expecting('FolderInvalid'))
  const fresh = newSecret(systemRandom)
  const secret = adopted ?? (await accountSecret(systemRandom, fresh)) ?? fresh
  return { mesh: secret, defaultSecret: secret }
}

/**
 * Opens the state database, and checks that the data directory may be used in this cluster. The check runs before the
 * peer reads any records or connects to any other peer.
 */
async function openClaimed(options: CheckedOptions): Promise<StateLevel> {
  if (options.data !== null) await closeFolder(options.data)
  const state = await openState(options.data, systemClock)
  try {
    // A peer that has only an invite with a ticket learns its cluster later, and runs the check then.
    if (options.mesh !== '' || options.invitation === undefined) await claim(options, options.mesh)
    return state
  } catch (error) {
    await state.close()
    throw error
  }
}

async function claim({ data, changeMesh: mayChange, defaultSecret }: CheckedOptions, mesh: string): Promise<void> {
  if (data === null) return
  const isDefault = mesh === defaultSecret
  await claimFolder({ folder: data, disk: systemDisk(data), random: systemRandom, mesh, isDefault, mayChange })
}

/** Creates a peer that uses the given clock, disk and network, for the simulator. Automatic discovery is off. */
export async function createPeerOn(ports: Ports<Timers>, options: PeerOptions = {}): Promise<Peer> {
  return startPeer({ options: checkPeerOptions(options), ports, discovery: () => [] })
}

/** Loads pino only if the peer logs, which shortens the start. */
async function logOf({ logLevel: level, logEvents = true }: CheckedOptions): Promise<Ports['log']> {
  if (level === 'silent') return { info() {}, warn() {} }
  const { pino } = await import('pino')
  const [log, limit] = [pino<never>({ name: 'grapevine', level }, pino.destination(2)), new LogLimit()]
  const isWanted = (fields: object) => logEvents || !('type' in fields) || 'err' in fields
  return {
    info: (fields: object, message: string) => void (isWanted(fields) && log.info(fields, message)),
    warn(fields: object, message: string) {
      const skipped = isWanted(fields) ? limit.admit(kindOf(fields, message), systemClock.now()) : undefined
      if (skipped !== undefined) log.warn(skipped === 0 ? fields : { ...fields, skipped }, message)
    },
  }
}

function machineName(): string | undefined {
  const name = hostname()
  return Buffer.byteLength(name) <= limits.peerNameBytesMax ? name : undefined
}

async function addressesOf(name: string): Promise<string[]> {
  return (await lookup(name, { all: true })).map(({ address }) => address)
}

/** Only Linux has these files. */
async function openFiles(): Promise<{ used: number; max: number } | undefined> {
  const reading = Promise.all([readdir('/proc/self/fd'), readFile('/proc/self/limits', 'utf8')])
  const [files, text] = (await reading.catch(expecting(isSystemError))) ?? []
  const max = /^Max open files +(\d+)/m.exec(text ?? '')?.[1]
  return files && max ? { used: files.length, max: Number(max) } : undefined
}
