import { existsSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectPeer, isError, type LogStatus, type Peer, type Shortfall } from '../../node/index.ts'
import { defaultFolder, lastIn, tokenIn } from '../folder.ts'
import type { Facts, Place } from './facts.ts'

export interface Target {
  api?: string
  data?: string
}

const answerMs = 5_000
const meshMs = 2_000
const settleMs = 3_000

export async function examine({ api, data }: Target): Promise<Facts> {
  const folder = data ?? defaultFolder()
  const at = () => Date.now()
  const last = api === undefined ? await lastIn(folder).catch(foreignPlace) : undefined
  if (last !== undefined && 'kind' in last) return { place: last, at: at() }
  if (api === undefined && last === undefined)
    return { place: { kind: existsSync(folder) ? 'ended' : 'unused', folder }, at: at() }
  const address = api ?? last?.api ?? ''
  const token = process.env.GRAPEVINE_TOKEN || (await tokenIn(folder)) || ''
  const reached = await reach(address, token)
  if ('kind' in reached) {
    if (reached.kind !== 'unreachable' || last === undefined) return { place: reached, at: at() }
    const { pid, isAlive } = last
    const place: Place = isAlive ? { kind: 'silent', pid, api: address } : { kind: 'died', folder, pid }
    return { place, at: at() }
  }
  try {
    return await ask(reached)
  } finally {
    await reached.close()
  }
}

function foreignPlace(error: unknown): Place {
  if (isError(error, 'FolderInvalid')) return { kind: 'foreign', folder: error.data.folder }
  throw error
}

async function reach(api: string, token: string): Promise<Peer | Place> {
  try {
    const peer = await Promise.race([connectPeer({ api, token }), late(answerMs)])
    return peer ?? { kind: 'unreachable', api }
  } catch (error) {
    if (isError(error, 'ApiFailed') && [401, 403].includes(error.data.status)) return { kind: 'locked', api }
    if (isError(error, 'ApiFailed')) return { kind: 'unreachable', api }
    throw error
  }
}

async function ask(peer: Peer): Promise<Facts> {
  // The time of the mesh's answer, since counting the backlog of groups and queues may take longer.
  let at = 0
  const [status, mesh, topics, groups, queues, logs, members, shortfalls] = await Promise.all([
    peer.status(),
    peer.mesh({ timeoutMs: meshMs }).finally(() => {
      at = Date.now()
    }),
    peer.topics(),
    peer.groups(),
    peer.queues(),
    logsOf(peer),
    // Peers of earlier versions do not list members.
    peer.peers().catch(() => []),
    lastingShortfalls(peer).catch(() => []),
  ])
  const disk = status.data === null ? undefined : await statfs(status.data).catch(() => undefined)
  return {
    place: { kind: 'answers' },
    status,
    mesh,
    topics,
    groups,
    queues,
    logs,
    members,
    shortfalls,
    ...(disk && { freeBytes: disk.bavail * (disk.frsize ?? disk.bsize) }),
    at,
  }
}

/** Looks twice, because new topics and logs take a moment to get their copies. */
async function lastingShortfalls(peer: Peer): Promise<Shortfall[]> {
  const idOf = ({ kind, name, partition }: Shortfall) => `${kind} ${name} ${partition}`
  const first = new Set((await peer.shortfalls()).map(idOf))
  if (first.size === 0) return []
  await sleep(settleMs)
  return (await peer.shortfalls()).filter((shortfall) => first.has(idOf(shortfall)))
}

/** Peers of earlier versions have none. */
async function logsOf(peer: Peer): Promise<LogStatus[]> {
  const logs = await peer.logs().catch(() => [])
  const states = await Promise.allSettled(logs.map(({ name }) => peer.log(name).status()))
  return states.flatMap((state) => (state.status === 'fulfilled' ? [state.value] : []))
}

function late(ms: number): Promise<undefined> {
  return new Promise((resolve) => {
    setTimeout(() => resolve(undefined), ms).unref()
  })
}
