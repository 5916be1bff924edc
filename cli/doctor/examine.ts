import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { gatherFacts } from '../../node/base/diagnosis/diagnosis.ts'
import { connectPeer, isError, type Peer } from '../../node/index.ts'
import { defaultFolder, lastIn } from '../connect/folder.ts'
import { type Login, loginAt } from '../connect/login.ts'
import type { Examination } from './diagnose.ts'
import type { Place } from './place.ts'

export interface Target {
  api?: string
  data?: string
}

const answerMs = 5_000

export async function examine({ api, data }: Target): Promise<Examination> {
  const folder = data ?? defaultFolder()
  const at = () => Date.now()
  const last = api === undefined ? await lastIn(folder).catch(foreignPlace) : undefined
  if (last !== undefined && 'kind' in last) return { place: last, at: at() }
  if (api === undefined && last === undefined)
    return { place: { kind: existsSync(folder) ? 'ended' : 'unused', folder }, at: at() }
  const address = api ?? last?.api ?? ''
  const reached = await reach((await loginAt(address, folder)) ?? { api: address, token: '' })
  if ('kind' in reached) {
    if (reached.kind !== 'unreachable' || last === undefined) return { place: reached, at: at() }
    const { pid, isAlive } = last
    const place: Place = isAlive ? { kind: 'silent', pid, api: address } : { kind: 'died', folder, pid }
    return { place, at: at() }
  }
  try {
    return { place: { kind: 'answers' }, ...(await gatherFacts(reached, { now: at, sleep })) }
  } finally {
    await reached.close()
  }
}

function foreignPlace(error: unknown): Place {
  if (isError(error, 'FolderInvalid')) return { kind: 'foreign', folder: error.data.folder }
  throw error
}

async function reach(login: Login): Promise<Peer | Place> {
  const api = String(login.api)
  try {
    const peer = await Promise.race([connectPeer(login), late(answerMs)])
    return peer ?? { kind: 'unreachable', api }
  } catch (error) {
    if (isError(error, 'ApiFailed') && [401, 403].includes(error.data.status)) return { kind: 'locked', api }
    if (isError(error, 'ApiFailed')) return { kind: 'unreachable', api }
    throw error
  }
}

function late(ms: number): Promise<undefined> {
  return new Promise((resolve) => {
    setTimeout(() => resolve(undefined), ms).unref()
  })
}
