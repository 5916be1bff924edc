/**
 * Finds peers that run on this machine, under the same user and in the same cluster. Each peer writes a file with its
 * addresses to a private directory. The directory is checked first, because another user could have created it
 * in a shared temporary directory.
 *
 * With a `Separation`, the file also lists the members of the peer's cluster, and a peer dials only peers with a member
 * in common. A peer without data chooses one cluster, because it would merge two by connecting to both.
 */
import { constants as fsConstants, type Stats } from 'node:fs'
import { lstat, mkdir, open, readdir, readFile, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { isAlive } from '../../storage/store/state.ts'
import { type Discovery, type OnFound, type Separation, tagOf } from './discovery.ts'

const entryShape = z.object({
  id: z.string().regex(/^12D3Koo[1-9A-HJ-NP-Za-km-z]{45}$/),
  pid: z.number().int().positive(),
  addresses: z.array(z.string().max(256)).max(limits.addressesPerCardMax),
  members: z.array(z.string()).default([]),
})
type Entry = z.infer<typeof entryShape>

export class Rendezvous implements Discovery {
  readonly #tag: string
  readonly #clock: Clock
  readonly #root: string | undefined
  readonly #separation: Separation | undefined
  readonly #seen = new Map<string, { mtimeMs: number; entry: Entry; isFound: boolean; endReport?: () => void }>()
  #members: string[] = []
  #onFound: OnFound = () => false
  #folder: string | undefined
  #self: { id: PeerId; addresses: string[] } = { id: '' as PeerId, addresses: [] }
  #timer: Timer | undefined
  #looking: Promise<void> = Promise.resolve()
  #isLooking = false
  /**
   * The directory's modification time at the last scan, and the last such time that two consecutive scans both saw. One
   * scan is not enough, because two changes within a few milliseconds can leave the same modification time.
   */
  #changedAt = Number.NaN
  #unchangedAt = Number.NaN

  /**
   * `root` defaults to `$XDG_RUNTIME_DIR/grapevine` if that runtime directory is private to this user, and otherwise to
   * `grapevine-<user id>` in the temporary directory.
   */
  constructor(mesh: string, clock: Clock, { root, separation }: { root?: string; separation?: Separation } = {}) {
    this.#separation = separation
    this.#tag = tagOf(mesh)
    this.#clock = clock
    this.#root = root
  }

  async start({ id, addresses }: { id: PeerId; addresses: string[] }, onFound: OnFound): Promise<void> {
    this.#onFound = onFound
    this.#self = { id, addresses: addresses.slice(0, limits.addressesPerCardMax) }
    this.#folder = await privateFolder(resolve(this.#root ?? (await defaultRoot())), this.#tag)
    if (this.#folder === undefined) return
    this.#members = this.#ownMembers()
    // If an earlier run of this peer was killed, this overwrites its file, which lists an outdated port.
    await this.#writeOwn().catch(expecting(isSystemError))
    this.#timer = this.#clock.every(limits.rendezvousMs, () => this.#tick())
    this.#tick()
    await this.#looking
  }

  async stop(): Promise<void> {
    this.#timer?.cancel()
    this.#timer = undefined
    await this.#looking
    if (this.#folder === undefined) return
    // Remove the file only if this process wrote it. A newer process with our identity may have replaced the file.
    const path = this.#pathOf(this.#self.id)
    if ((await readEntry(path))?.pid === process.pid) await rm(path, { force: true }).catch(expecting(isSystemError))
  }

  #tick(): void {
    if (this.#isLooking) return
    this.#isLooking = true
    this.#looking = this.#look()
      .catch(this.#clock.tasks.reporting('find local peers', [isSystemError]))
      .finally(() => {
        this.#isLooking = false
      })
  }

  async #look(): Promise<void> {
    const folder = this.#folder as string
    const { mtimeMs } = await lstat(folder)
    const own = `${this.#self.id}.json`
    const names = await readdir(folder)
    if (!names.includes(own)) await this.#writeOwn()
    for (const name of this.#seen.keys()) if (!names.includes(name)) this.#forget(name)
    const others = names.filter((name) => name.endsWith('.json') && name !== own)
    // Peers write their files by renaming, which updates the directory's modification time. If that time is unchanged,
    // the known files need not be read again.
    const isSame = mtimeMs === this.#unchangedAt
    for (const name of others.slice(0, limits.rendezvousPeersMax))
      if (!isSame || !this.#seen.has(name)) await this.#readFile(name)
    if (mtimeMs === this.#changedAt) this.#unchangedAt = mtimeMs
    this.#changedAt = mtimeMs
    await this.#chooseCluster()
    this.#report()
  }

  #ownMembers(): string[] {
    return this.#separation?.members().toSorted().slice(0, limits.rendezvousMembersMax) ?? []
  }

  async #chooseCluster(): Promise<void> {
    let members = this.#ownMembers()
    if (members.length === 0) members = this.#members
    if (members.length === 0 && this.#separation?.hasJoin === false) {
      // All peers without data make the same choice, because they may be connected to each other.
      const clusters = [...this.#seen.values()].map(({ entry }) => entry.members).filter((its) => its.length > 0)
      members = clusters.toSorted()[0] ?? []
    }
    if (members.join() === this.#members.join()) return
    this.#members = members
    await this.#writeOwn()
  }

  #report(): void {
    for (const seen of this.#seen.values()) {
      const { id, addresses, members } = seen.entry
      const isBlank = members.length === 0 && this.#members.length === 0
      if (!this.#separation || isBlank || members.some((member) => this.#members.includes(member))) {
        seen.endReport?.()
        seen.endReport = undefined
        if (!seen.isFound) this.#onFound(id as PeerId, addresses)
        seen.isFound = true
      } else if (members.includes(id) && this.#members.length > 0 && !seen.isFound)
        seen.endReport ??= this.#separation.onApart(id as PeerId, addresses)
    }
  }

  #forget(name: string): void {
    this.#seen.get(name)?.endReport?.()
    this.#seen.delete(name)
  }

  async #readFile(name: string): Promise<void> {
    const path = join(this.#folder as string, name)
    const stat = await lstat(path).catch(expecting(isSystemError))
    if (stat === undefined || !stat.isFile() || stat.size > limits.rendezvousFileBytesMax) return
    const before = this.#seen.get(name)
    if (before?.mtimeMs === stat.mtimeMs) return
    const entry = await readEntry(path)
    if (entry === undefined || `${entry.id}.json` !== name) return
    if (!isAlive(entry.pid)) {
      await rm(path, { force: true })
      return
    }
    const isSame = before?.entry.pid === entry.pid && before.entry.addresses.join() === entry.addresses.join()
    if (!isSame) this.#forget(name)
    this.#seen.set(name, { ...(isSame ? before : { isFound: false }), mtimeMs: stat.mtimeMs, entry })
  }

  async #writeOwn(): Promise<void> {
    const path = this.#pathOf(this.#self.id)
    const aside = `${path}.${process.pid}.new`
    const flags = fsConstants.O_CREAT | fsConstants.O_WRONLY | fsConstants.O_TRUNC
    const file = await open(aside, flags, 0o600)
    try {
      await file.writeFile(JSON.stringify({ ...this.#self, pid: process.pid, members: this.#members }))
    } finally {
      await file.close()
    }
    await rename(aside, path)
  }

  #pathOf(peer: PeerId): string {
    return join(this.#folder as string, `${peer}.json`)
  }
}

async function readEntry(path: string): Promise<Entry | undefined> {
  return jsonOf(await readFile(path).catch(expecting(isSystemError)), entryShape)
}

async function defaultRoot(): Promise<string> {
  const runtime = process.env.XDG_RUNTIME_DIR
  if (runtime && isPrivate(await lstat(runtime).catch(expecting(isSystemError)))) return join(runtime, 'grapevine')
  return join(tmpdir(), `grapevine-${process.getuid?.() ?? 'user'}`)
}

async function privateFolder(root: string, tag: string): Promise<string | undefined> {
  try {
    await mkdir(root, { recursive: true, mode: 0o700 })
    // The root may also contain a data directory, so other users may have read access to it, but not write access.
    if (!isPrivate(await lstat(root), 0o022)) return undefined
    const folder = join(root, tag)
    await mkdir(folder, { recursive: true, mode: 0o700 })
    return isPrivate(await lstat(folder)) ? folder : undefined
  } catch (error) {
    return expecting(isSystemError)(error)
  }
}

function isPrivate(stat: Stats | undefined, forbidden = 0o077): boolean {
  if (stat === undefined || !stat.isDirectory()) return false
  // Windows has no user ids, but gives each user a separate temporary directory.
  if (process.getuid === undefined) return true
  return stat.uid === process.getuid() && (stat.mode & forbidden) === 0
}
