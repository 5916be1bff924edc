/** Damages the files of a stopped peer, and fills disks. */
import { execFileSync } from 'node:child_process'
// `fs.globSync` is not a named import, because on Node 20 that import would fail before `supported.ts` can report which
// Node version is required.
import fs, {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statfsSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expecting } from '../../../node/base/tasks.ts'
import type { Rng } from '../../world/random.ts'

const mountBytes = 256 * 1024 * 1024
const ballast = 'ballast'

/**
 * Returns the paths of the segment files, relative to the data directory. Every other file can be rebuilt from the
 * segments, or holds the peer's identity.
 */
export function logsIn(folder: string): string[] {
  return fs.globSync('topics/**/*.seg', { cwd: folder }).sort()
}

export function flipBit(folder: string, random: Rng): { file: string; position: number } | undefined {
  const files = logsIn(folder).filter((file) => endOf(readFileSync(join(folder, file))) > 0)
  if (files.length === 0) return undefined
  const file = random.pick(files)
  const bytes = readFileSync(join(folder, file))
  const position = random.int(0, endOf(bytes) - 1)
  bytes[position] = (bytes[position] as number) ^ (1 << random.int(0, 7))
  writeFileSync(join(folder, file), bytes)
  return { file, position }
}

export function cutEnds(folder: string, random: Rng, bytes: number, files: number): string[] {
  const cut = random.sample(logsIn(folder), files)
  for (const file of cut) {
    const path = join(folder, file)
    truncateSync(path, Math.max(0, endOf(readFileSync(path)) - random.int(1, bytes)))
  }
  return cut
}

/** Returns the length of the data in a segment file, without the preallocated zeros at its end. */
function endOf(bytes: Uint8Array): number {
  return bytes.findLastIndex((byte) => byte !== 0) + 1
}

export function wipe(folder: string): void {
  for (const name of existsSync(folder) ? readdirSync(folder) : [])
    rmSync(join(folder, name), { recursive: true, force: true })
}

/**
 * A disk that can be filled. It is a tmpfs mount if this process may mount one. Otherwise, `route.ts` simulates a full
 * disk by failing the peer's writes.
 */
export class FillableDisk {
  readonly folder: string
  readonly fullFile: string
  readonly isMounted: boolean

  constructor(folder: string) {
    this.folder = folder
    this.fullFile = `${folder}.full`
    mkdirSync(folder, { recursive: true })
    this.isMounted = mount(folder)
  }

  fill(spareBytes: number): void {
    if (!this.isMounted) {
      writeFileSync(this.fullFile, '')
      return
    }
    const { bavail, bsize, frsize = bsize } = statfsSync(this.folder)
    try {
      appendFileSync(join(this.folder, ballast), Buffer.alloc(Math.max(0, bavail * frsize - spareBytes)))
    } catch (error) {
      // The peer has written meanwhile.
      expecting('ENOSPC')(error)
    }
  }

  free(): void {
    rmSync(this.isMounted ? join(this.folder, ballast) : this.fullFile, { force: true })
  }

  close(): void {
    if (this.isMounted) execFileSync('umount', ['--lazy', this.folder])
  }
}

export function canMount(): boolean {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-'))
  const disk = new FillableDisk(folder)
  disk.close()
  rmSync(folder, { recursive: true })
  return disk.isMounted
}

function mount(folder: string): boolean {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return false
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${mountBytes}`, 'tmpfs', folder], { stdio: 'ignore' })
    return true
  } catch {
    // Mounting needs Linux and root. The caller goes on without a mount.
    return false
  }
}
