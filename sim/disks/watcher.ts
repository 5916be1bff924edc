/** Reads the segments and journals of the simulated disks as they change, and records every copy of a batch. */
import { basename } from 'node:path'
import { decodeEntries, frames } from '../../node/streams.ts'
import type { History } from '../history.ts'
import type { SimDisk } from '../world/disk.ts'
import type { FileContent } from '../world/file-content.ts'
import { noteBatch } from './contents.ts'
import { type Copy, never, type StoredBatch } from './history.ts'

interface Frame {
  readonly from: number
  readonly to: number
  readonly copy: Copy
  /** Whether this frame and all frames before it are synced, so that later scans can skip them. */
  isSettled?: boolean
}

/** The bytes of a segment file that a fault hits. */
export interface Extent {
  readonly path: string
  readonly from: number
  readonly to: number
}

export function topicOf(path: string): string {
  return (path.split('/')[1] ?? '').replace(/=(.)/g, (_, letter) => (letter === '0' ? '$' : letter.toUpperCase()))
}

export function isJournal(path: string): boolean {
  return /^journal\/[\da-f]{16}$/.test(path)
}

/** Watches the disk of one peer. */
export class DiskWatcher {
  readonly #peer: string
  readonly #history: History
  /** The batches on all disks, by their heads. */
  readonly #batches: Map<string, StoredBatch>
  readonly #files = new Map<string, Frame[]>()
  /** The frames that a fault damaged before their sync. The peer cannot know, and rightly confirms after that sync. */
  readonly #damaged = new Map<string, Frame[]>()
  #disk: SimDisk | undefined
  /** The peer's id is known only after its start, when the disk may have copies already. */
  #owner = { id: '' }

  constructor(peer: string, history: History, batches: Map<string, StoredBatch>) {
    this.#peer = peer
    this.#history = history
    this.#batches = batches
    history.disks.isWatched = true
  }

  get id(): string {
    return this.#owner.id
  }

  onStarted(id: string): void {
    this.#owner.id = id
  }

  watch(disk: SimDisk): void {
    this.#disk = disk
    disk.onSettled = (path) => this.#scan(path)
  }

  /** Reads all changes, including the unsynced writes. Returns the copies that are gone. */
  survey(): Copy[] {
    return [...new Set([...this.#files.keys(), ...(this.#disk?.paths() ?? [])])].flatMap((path) => this.#scan(path))
  }

  /** Returns the copies in the extent or, by default, on the whole disk. */
  copiesIn(extent?: Extent): Copy[] {
    const found = extent
      ? this.#files.get(extent.path)?.filter(({ from, to }) => from < extent.to && to > extent.from)
      : [...this.#files.values()].flat()
    return found?.map(({ copy }) => copy) ?? []
  }

  /** Whether the next start overwrites this byte of a segment with the journal's copy. */
  isJournaled(path: string, at: number): boolean {
    return (this.#disk?.paths() ?? [])
      .filter(isJournal)
      .flatMap((file) => decodeEntries(basename(file), Buffer.from(this.#disk?.contentOf(file)?.slice() ?? [])).entries)
      .some((entry) => entry.path === path && at >= entry.position && at < entry.position + entry.data.length)
  }

  /** Records the damage since the last survey, to one file or to the whole disk. Returns the damaged topics. */
  onDamage(path?: string): string[] {
    const { disks, partitions, now } = this.#history
    const topics = new Set(
      (path === undefined ? [...this.#files.keys()].filter((each) => !isJournal(each)) : [path]).map(topicOf),
    )
    const unsynced = this.#files.get(path ?? '')?.filter(({ copy }) => copy.syncedAt === never) ?? []
    const gone = this.survey()
    const damaged = unsynced.filter(
      ({ copy, to }) => gone.includes(copy) && to <= (this.#disk?.contentOf(path ?? '')?.size ?? 0),
    )
    if (path !== undefined) this.#damaged.set(path, damaged)
    for (const copy of gone) disks.destroy(copy, now)
    for (const [topic, partition] of partitions)
      if (path === undefined || topics.has(topic))
        partition.onHarm({ at: now, disk: this.id, destroyed: gone.filter(({ batch }) => batch.topic === topic) })
    return [...topics]
  }

  /** Records that the peer's replicas have lost their votes, but no batches. */
  onStateDamage(folderId: string | undefined): void {
    const { disks, partitions, now } = this.#history
    for (const partition of partitions.values()) partition.onHarm({ at: now, disk: this.id, destroyed: [] })
    if (folderId !== undefined) disks.endedReplicas.add(`${this.id}/${folderId}`)
  }

  /** Like `onDamage`, for a disk that is gone with the peer's identity. */
  onReplaced(): string[] {
    this.#disk = undefined
    const topics = this.onDamage()
    this.#owner = { id: '' }
    return topics
  }

  #scan(path: string): Copy[] {
    if (!path.endsWith('.seg') && !isJournal(path)) return []
    const { now } = this.#history
    const content = this.#disk?.contentOf(path)
    const known = this.#files.get(path) ?? []
    const changedFrom = content?.takeChange() ?? 0
    const damaged = this.#damaged.get(path)?.filter(({ to, copy }) => to <= changedFrom && copy.syncedAt === never)
    if (damaged !== undefined) this.#damaged.set(path, damaged)
    for (const { from, to, copy } of damaged ?? []) if (content?.isSynced(from, to)) copy.syncedAt = now
    const changed = known.splice(known.findLastIndex(({ to }) => to <= changedFrom) + 1)
    const gone = new Set(changed.map(({ copy }) => copy))
    if (content === undefined) this.#files.delete(path)
    else {
      this.#files.set(path, known)
      for (const { batch, from, to } of this.#framesIn(content, known.at(-1)?.to ?? 0))
        known.push({ from, to, copy: batch.copies.find((copy) => gone.delete(copy)) ?? this.#newCopy(batch) })
      let isSettled = true
      for (const frame of known.slice(known.findLastIndex((each) => each.isSettled) + 1)) {
        const { from, to, copy } = frame
        if (copy.syncedAt === never && content.isSynced(from, to)) copy.syncedAt = now
        isSettled &&= copy.syncedAt !== never
        frame.isSettled = isSettled
      }
    }
    for (const copy of gone) copy.endedAt = now
    return [...gone]
  }

  #newCopy(batch: StoredBatch): Copy {
    const owner = this.#owner
    const copy = {
      batch,
      peer: this.#peer,
      get disk() {
        return owner.id
      },
      syncedAt: never,
      endedAt: never,
      isDestroyed: false,
    }
    batch.copies.push(copy)
    return copy
  }

  *#framesIn(content: FileContent, start: number): Iterable<{ batch: StoredBatch; from: number; to: number }> {
    const view = content.view(start)
    const bytes = Buffer.from(view.buffer, view.byteOffset, view.length)
    const hasChecksums = !('isMemory' in (this.#disk ?? {}))
    for (let at = bytes.indexOf(frames.batchMagicBytes); at >= 0; at = bytes.indexOf(frames.batchMagicBytes, at + 1)) {
      const header = frames.readFrameHeader(bytes.subarray(at))
      const frame = bytes.subarray(at, at + (header?.length ?? 0))
      if (header === undefined || (hasChecksums && !frames.isIntact(frame, header))) continue
      const batch = this.#batchOf(frame.subarray(frames.frameHeaderBytes), header.headBytes)
      if (batch !== undefined) yield { batch, from: start + at, to: start + at + header.length }
      at += header.length - 1
    }
  }

  #batchOf(bytes: Buffer, headBytes: number): StoredBatch | undefined {
    const key = bytes.toString('latin1', 0, headBytes)
    const known = this.#batches.get(key)
    if (known !== undefined) return known
    const own = Buffer.from(bytes)
    const head = frames.parseHead(own.subarray(0, headBytes))
    if (head !== undefined) this.#batches.set(key, noteBatch(this.#history, { head, body: own.subarray(headBytes) }))
    return this.#batches.get(key)
  }
}
