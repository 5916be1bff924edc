/**
 * The files in a data directory that let commands find the running peer. The token and the API address are kept after a
 * stop, so that the next start can reuse them.
 */
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { z } from 'zod'
import { isNoSpace } from '../../node/base/tasks.ts'
import { accountFolder } from '../../node/cluster/secret/account.ts'
import { GrapevineError } from '../../node/index.ts'
import { shellWord, tell, tellIfUnexpected } from '../output.ts'

const currentFile = 'peer.json'
/** A clean shutdown renames `peer.json` to this. */
const endedFile = '.last-peer.json'

const shape = z.object({ pid: z.int().positive(), api: z.string().min(1) })

/**
 * Returns `$XDG_DATA_HOME/grapevine/default`. Throws `InvalidOption` if the variable is unset and the user has no home
 * directory.
 */
export function defaultFolder(): string {
  const folder = accountFolder()
  if (folder !== undefined) return join(folder, 'default')
  const sentence = 'this user has no home directory: give a data directory with --data, or set XDG_DATA_HOME'
  throw new GrapevineError('InvalidOption', sentence, { option: 'data' })
}

export function upIn(folder: string | undefined): string {
  return folder === undefined ? '`grapevine up`' : `\`grapevine up --data ${shellWord(folder)}\``
}

/** Returns undefined if no peer runs in the directory. After a crash, `peer.json` remains but its process has ended. */
export async function runningIn(folder: string): Promise<{ api: string; token: string } | undefined> {
  const last = await lastIn(folder)
  const token = await tokenIn(folder)
  return last?.isAlive && token ? { api: last.api, token } : undefined
}

/**
 * Returns the running or crashed peer of a directory. Returns undefined after a clean shutdown, or if no peer ever ran
 * there.
 */
export async function lastIn(folder: string): Promise<{ pid: number; api: string; isAlive: boolean } | undefined> {
  const { data } = shape.safeParse(await readJson(join(folder, currentFile)))
  return data && { ...data, isAlive: isAlive(data.pid) }
}

export async function lastApiIn(folder: string): Promise<string | undefined> {
  for (const name of [currentFile, endedFile]) {
    const { data } = shape.safeParse(await readJson(join(folder, name)))
    if (data !== undefined) return data.api
  }
  return undefined
}

export async function tokenIn(folder: string): Promise<string | undefined> {
  return (await readText(join(folder, 'token')))?.trim()
}

export function secretIn(folder: string): Promise<string | undefined> {
  return readText(join(folder, 'mesh'))
}

export interface Announcement {
  api: string
  token: string
  id: string
  addresses: string[]
  mesh: string | undefined
}

/** Writes the files. If the disk is full, it retries in the background. Returns a function that withdraws the files. */
export async function announce(
  folder: string,
  announcement: Announcement,
  stop: AbortSignal,
): Promise<() => Promise<void>> {
  if (!(await hasRoomFor(folder, announcement))) {
    tell(`The disk of ${folder} is full: the peer runs, but commands cannot find it until there is free space.`)
    void announceLater(folder, announcement, stop).catch((error: unknown) => tell(String(error)))
  }
  return async () => {
    // On a read-only disk the files stay. Commands then notice that the process has ended.
    await rename(join(folder, currentFile), join(folder, endedFile)).catch(() => undefined)
    // A file that stays is replaced at the next start.
    await rm(join(folder, 'mesh'), { force: true }).catch(() => undefined)
  }
}

async function announceLater(folder: string, announcement: Announcement, stop: AbortSignal): Promise<void> {
  do await sleep(200, undefined, { signal: stop }).catch(tellIfUnexpected)
  while (!stop.aborted && !(await hasRoomFor(folder, announcement)))
}

async function hasRoomFor(folder: string, announcement: Announcement): Promise<boolean> {
  try {
    await writeAll(folder, announcement)
    return true
  } catch (error) {
    if (isNoSpace(error)) return false
    throw error
  }
}

async function writeAll(folder: string, { api, token, id, addresses, mesh }: Announcement): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 })
  await writeWhole(join(folder, 'token'), token)
  if (mesh) await writeWhole(join(folder, 'mesh'), mesh)
  else await rm(join(folder, 'mesh'), { force: true })
  await writeWhole(join(folder, currentFile), `${JSON.stringify({ pid: process.pid, api, id, addresses })}\n`)
}

/** Replaces the file atomically, so that neither a reader nor a power cut sees half of it. */
async function writeWhole(path: string, text: string): Promise<void> {
  const draft = `${path}.${process.pid}`
  await writeFile(draft, text, { mode: 0o600, flush: true })
  await rename(draft, path)
}

async function readText(path: string): Promise<string | undefined> {
  return readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EACCES') return undefined
    const folder = dirname(path)
    const sentence = `${folder} belongs to another user: run the command as that user, or give the peer's API address with --api and its token with GRAPEVINE_TOKEN`
    throw new GrapevineError('FolderInvalid', sentence, { folder }, error)
  })
}

async function readJson(path: string): Promise<unknown> {
  const text = await readText(path)
  try {
    return JSON.parse(text ?? '')
  } catch {
    // A missing or partly written file means that no peer has announced itself.
    return undefined
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
