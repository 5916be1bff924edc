/**
 * The entry point of the `store` module, which owns the data directory: one log of signed batches for each topic, and
 * the state database. Each operation passes through these components:
 *
 *     open     checkFolder → openState (takes the lock) → checkState → Journal → SegmentLog → recover → scrub
 *     append   GroupCommit → LogTail → Disk and Journal → LogIndex
 *     read     LogIndex → BatchCache or OpenFiles
 *     repair   recover, scrub or a read finds damage → LogRepair
 *
 * The store refuses a directory that is in use, has a newer format, or is not Grapevine's. Callers verify signatures.
 * See docs/internals/store.md, "Files on disk", "Writing and syncing" and "Damage and repair".
 */

import { inParallel } from '../../base/async.ts'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Ports, StateDb } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import { isSummed, type PassingKind, passingKindOf } from '../../base/wire/topic.ts'
import { BatchCache } from './cache.ts'
import { FeedState } from './feed-state.ts'
import { OpenFiles } from './files.ts'
import { checkFolder, topicFolder, topicsOf } from './folder.ts'
import { Journal } from './journal.ts'
import { journalFolder } from './journal-file.ts'
import { journaledDisk } from './journaled-disk.ts'
import { SegmentLog } from './log.ts'
import { segmentsPerTopicMin, storageError } from './log-tail.ts'
import { DiskSpace } from './space.ts'
import { checkState, type OpenedState, type StateOptions } from './state/open.ts'
import { SyncMarks } from './sync-marks.ts'
import type { DamageEvent, DamageFound, TopicLog } from './topic-log.ts'

export interface Store {
  readonly state: StateDb
  /** What the check of the state database has found. */
  readonly checked: Omit<OpenedState, 'state'>
  readonly space: DiskSpace
  readonly found: readonly DamageFound[]
  /** Resolves when the background scrub has checked all records for damage, or when the store is closed. */
  readonly scrubbed: Promise<void>
  topics(): TopicName[]
  /**
   * Opens or creates the topic's log. Rejects with `StorageFull` or `StorageFailed`, or with `FolderInvalid` if the
   * topic's directory holds the records of another topic.
   */
  open(topic: TopicName): Promise<TopicLog>
  remove(topic: TopicName): Promise<void>
  bytes(): number
  /**
   * Returns the current segment files of all logs. Only a repair modifies the first `bytes` bytes of a file. While a
   * segment is being thinned, `path` names its temporary copy: see `originalPathOf`.
   */
  files(): { topic: TopicName; path: string; bytes: number }[]
  /** Resolves when those files have the bytes that are so far only in the journal. */
  checkpoint(): Promise<void>
  close(): Promise<void>
}

export interface StoreOptions extends StateOptions {
  /** The data directory's name, for error messages. Null for a peer in memory. */
  data: string | null
  onDamage?: (event: DamageEvent) => void
  topicBytesMax?: number
  freeBytesMin?: number | undefined
  /** The maximum size of a segment. The default depends on the kind of topic. */
  segmentBytesMax?: number
}

type StorePorts = Pick<Ports, 'clock' | 'disk' | 'openState'>

/**
 * Opens the store. Call it before anything else writes to a new data directory, because a directory that contains
 * unknown files is refused. Rejects with `FolderInUse`, `FolderTooNew`, `FolderInvalid`, `StorageFull` or
 * `StorageFailed`.
 */
export async function openStore(ports: StorePorts, options: StoreOptions): Promise<Store> {
  const name = options.data ?? 'memory'
  const asStorageError = (error: unknown) => {
    throw storageError(error, name)
  }
  const { disk, clock } = ports
  const folder = await checkFolder(disk, name).catch(asStorageError)
  const level = await ports.openState()
  let state: StateDb = level
  try {
    const opened = await checkState({ ...options, level, disk, clock, folder })
    state = opened.state
    const store = new SegmentStore(ports, opened, await SyncMarks.open(disk, clock), options)
    await store.openAll(folder.hasJournal).catch((error) => {
      store.space.close()
      throw error
    })
    return store
  } catch (error) {
    await state.close()
    return asStorageError(error)
  }
}

class SegmentStore implements Store {
  readonly state: StateDb
  readonly checked: Store['checked']
  readonly space: DiskSpace
  readonly found: DamageFound[] = []
  scrubbed = Promise.resolve()
  readonly #journal: Journal
  readonly #ports: StorePorts
  readonly #options: StoreOptions
  readonly #files: OpenFiles
  readonly #cache: BatchCache
  readonly #marks: SyncMarks
  readonly #logs = new Map<TopicName, SegmentLog>()
  /**
   * The logs that are being opened. The rejection for a misplaced directory stays cached, because the topic is
   * requested every few seconds, and its files must not be reopened while the user is moving them.
   */
  readonly #opening = new Map<TopicName, Promise<SegmentLog>>()

  constructor(ports: StorePorts, { state, ...checked }: OpenedState, marks: SyncMarks, options: StoreOptions) {
    const { disk, clock } = ports
    const spareBytes = () => (this.space.freeBytes ?? Number.POSITIVE_INFINITY) - this.space.freeBytesMin
    this.#journal = new Journal({ disk, clock, spareBytes })
    const closeFiles = () => clock.tasks.run('close files', this.#files.close('topics/'))
    this.#ports = { ...ports, disk: journaledDisk(disk, this.#journal, closeFiles) }
    this.state = state
    this.checked = checked
    this.#marks = marks
    this.#options = options
    const { freeBytesMin } = options
    this.space = new DiskSpace({
      room: ports.disk.room,
      clock: ports.clock,
      freeBytesMin,
      storedBytes: () => this.bytes(),
    })
    this.space.onChange(() => this.#journal.onLowDisk())
    this.#cache = new BatchCache(limits.cacheBytesMax, ports.clock)
    this.#files = new OpenFiles(this.#ports.disk, limits.openFilesMax, ports.clock)
  }

  async openAll(hasJournal: boolean): Promise<void> {
    const isUnsure = hasJournal && (await this.#journal.recover())
    await inParallel(await topicsOf(this.#ports.disk), limits.topicsOpenedAtOnce, async (topic) => {
      // A damaged entry no longer says whose records it held.
      if (isUnsure) this.found.push({ topic, file: journalFolder, position: 0, bytes: 0, kind: 'torn-end', isUnsure })
      await this.open(topic).catch((error) => {
        if (!isError(error, 'FolderInvalid')) throw error
        this.found.push({ topic, file: error.data.folder, position: 0, bytes: 0, kind: 'misplaced' })
      })
    })
    await this.space.measure()
    this.scrubbed = this.#scrub([...this.#logs.values()])
  }

  topics(): TopicName[] {
    return [...this.#logs.keys()]
  }

  open(topic: TopicName): Promise<TopicLog> {
    const log = this.#logs.get(topic)
    if (log !== undefined) return Promise.resolve(log)
    const known = this.#opening.get(topic)
    if (known !== undefined) return known
    const opening = this.#open(topic)
    this.#opening.set(topic, opening)
    const forget = () => this.#opening.delete(topic)
    opening.then(forget, (error) => isError(error, 'FolderInvalid') || forget())
    return opening
  }

  async remove(topic: TopicName): Promise<void> {
    await this.#opening.get(topic)
    const log = this.#logs.get(topic)
    if (log === undefined) return
    this.#logs.delete(topic)
    await log.close()
    await this.#marks.remove(topic)
    await this.#ports.disk.remove(await topicFolder(this.#ports.disk, topic))
    await new FeedState(this.state, topic).clearStarts()
  }

  bytes(): number {
    let bytes = 0
    for (const log of this.#logs.values()) bytes += log.bytes
    return bytes
  }

  files(): ReturnType<Store['files']> {
    return [...this.#logs.values()].flatMap(({ topic, segments }) =>
      segments.map(({ path, bytes }) => ({ topic, path, bytes })),
    )
  }

  checkpoint(): Promise<void> {
    return this.#journal.checkpoint()
  }

  async close(): Promise<void> {
    this.#cache.close()
    this.space.close()
    await Promise.allSettled(this.#opening.values())
    await Promise.all([...this.#logs.values()].map((log) => log.close()))
    await this.#files.close()
    await this.#journal.close()
    await this.#marks.close()
    await this.state.close()
  }

  async #scrub(logs: readonly SegmentLog[]): Promise<void> {
    for (const log of logs) await log.scrub()
  }

  async #open(topic: TopicName): Promise<SegmentLog> {
    const { disk, clock } = this.#ports
    const { onDamage = () => {}, topicBytesMax } = this.#options
    const { segmentBytesMax = segmentBytesOf(passingKindOf(topic), topicBytesMax) } = this.#options
    const { log, found } = await SegmentLog.open({
      topic,
      folder: await topicFolder(disk, topic).catch((error) => {
        throw storageError(error, topic)
      }),
      disk,
      space: this.space,
      files: this.#files,
      cache: this.#cache,
      marks: this.#marks,
      clock,
      state: this.state,
      onDamage,
      segmentBytesMax,
    })
    this.found.push(...found)
    this.#logs.set(topic, log)
    return log
  }
}

function segmentBytesOf(kind: PassingKind | undefined, topicBytesMax = Number.POSITIVE_INFINITY): number {
  if (kind === undefined)
    return Math.min(limits.segmentBytesMax, Math.max(limits.segmentBytesMin, topicBytesMax / segmentsPerTopicMin))
  return isSummed(kind) ? limits.groupNoticeSegmentBytes : limits.passingSegmentBytes
}
