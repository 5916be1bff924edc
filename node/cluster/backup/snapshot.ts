/** Streams a point-in-time snapshot of a running peer's data directory, without blocking the peer. */
import type { Readable } from 'node:stream'
import { GrapevineError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Disk } from '../../base/ports.ts'
import { diskErrors, expecting } from '../../base/tasks.ts'
import { originalPathOf } from '../../storage/store/folder.ts'
import { storageError } from '../../storage/store/log-tail.ts'
import type { Store } from '../../storage/store/store.ts'
import { type ArchiveEntry, entryOf, type Origin, writeArchive } from './archive.ts'
import type { PinningDisk, Pins } from './pins.ts'
import { piecesOf } from './state.ts'

type SegmentFile = ReturnType<Store['files']>[number]

export interface SnapshotParts {
  store: Store
  disk: PinningDisk
  origin: Origin
}

/**
 * Returns the archive as a stream. Destroy the stream to cancel. Rejects with `InvalidOption` for an in-memory peer.
 */
export async function snapshotOf({ store, disk, origin }: SnapshotParts): Promise<Readable> {
  if (disk.isMemory)
    throw optionError('peer', 'this peer keeps its data in memory: back up a peer that has a data directory')
  const segments = store.files()
  const pins = disk.pin(segments.map(({ path }) => path))
  try {
    // This no-op write is a barrier. Writes are applied in order, so once it completes, the database has the entries
    // for any segments that were just removed.
    await store.state.del('backup').catch(expecting(...diskErrors))
    const rows = store.state.iterator()
    await store.checkpoint().catch(async (error) => {
      await rows.close()
      throw error
    })
    async function* entries(): AsyncGenerator<ArchiveEntry> {
      yield* smallFiles(disk)
      let number = 0
      for await (const piece of piecesOf(rows)) yield entryOf(`state/rows-${number++}`, piece)
      yield* segmentEntries(segments, pins)
    }
    // The archive has ended, and both were only read, so a failure to close them loses nothing.
    const close = () => void Promise.all([rows.close(), pins.close()]).catch(() => undefined)
    return writeArchive(origin, entries()).once('close', close)
  } catch (error) {
    await pins.close()
    throw storageError(error, 'state')
  }
}

/** Yields the small files of the data directory. The cluster secret and the local API's token are left out. */
async function* smallFiles(disk: Disk): AsyncGenerator<ArchiveEntry> {
  const hasMeshHash = (await disk.list('state')).includes('mesh-hash')
  for (const path of ['format', 'key', ...(hasMeshHash ? ['state/mesh-hash'] : [])]) {
    const file = await disk.open(path)
    try {
      const bytes = Buffer.alloc(await file.size())
      yield entryOf(path, bytes.subarray(0, await file.read(bytes, 0)))
    } finally {
      await file.close()
    }
  }
}

function* segmentEntries(segments: readonly SegmentFile[], pins: Pins): Generator<ArchiveEntry> {
  for (const [at, segment] of segments.entries()) {
    const { topic, path, bytes } = segment
    // A topic with a long name has a hashed directory name, and its real name is stored in the file `name`.
    if (path.startsWith('topics/=2') && segments[at - 1]?.topic !== topic)
      yield entryOf(path.replace(/[^/]+$/, 'name'), Buffer.from(topic))
    yield { name: originalPathOf(path), size: bytes, content: contentOf(segment, pins) }
  }
}

async function* contentOf({ path, bytes }: SegmentFile, pins: Pins): AsyncGenerator<Uint8Array> {
  try {
    const file = await pins.open(path)
    for (let at = 0; at < bytes; at += limits.backupPieceBytes) {
      const piece = Buffer.allocUnsafeSlow(Math.min(limits.backupPieceBytes, bytes - at))
      if ((await file.read(piece, at)) < piece.length)
        throw new GrapevineError('StorageFailed', `${path} is truncated: it has fewer bytes than the peer wrote`, {
          path,
        })
      yield piece
    }
  } catch (error) {
    throw storageError(error, path)
  } finally {
    await pins.release(path)
  }
}
