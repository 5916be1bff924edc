/**
 * The backup format: a gzipped tar file, so gzip's checksum and length cover the whole archive. See
 * docs/operate/backup.md.
 *
 *     backup.json                     the peer, the time of the backup, the omissions, and the archive's format version
 *     format, key, state/mesh-hash    as in the data directory
 *     state/rows-N                    the state database, in pieces: see `state.ts`
 *     topics/TOPIC/OFFSET.seg         as in the data directory; index files are rebuilt at the first start
 *     end.json                        the number of entries between backup.json and this file
 */
import { createReadStream } from 'node:fs'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGunzip, createGzip } from 'node:zlib'
import tar from 'tar-stream'
import { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { BackupInfo, PeerId } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'

export interface ArchiveEntry {
  name: string
  size: number
  content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
}

export type Origin = Pick<BackupInfo, 'peer' | 'name' | 'version' | 'time' | 'missing'>

const format = 1
const [firstEntry, lastEntry] = ['backup.json', 'end.json']
const printable = z.string().regex(/^\P{C}*$/u)
const omissions = z.array(
  z.object({
    kind: z.enum(['topic', 'queue', 'log', 'acknowledgements']),
    name: printable,
    partitions: z.array(z.int().min(0)).optional(),
  }),
)
const first = z.object({
  peer: printable,
  name: printable.optional(),
  version: printable,
  time: z.int().min(0).max(limits.timeMsMax),
  missing: omissions.optional(),
})
/** The entry names that may be unpacked. This prevents an archive from writing outside the target directory. */
const names = /^(format|key|state\/(mesh-hash|rows-\d+)|topics\/[\w=-][\w=.-]*\/(name|\d{16}\.seg))$/

export function entryOf(name: string, bytes: Uint8Array): ArchiveEntry {
  return { name, size: bytes.length, content: [bytes] }
}

/**
 * Streams an archive, reading `entries` only as fast as the stream is consumed. If `entries` fails, the stream fails
 * without writing the final entry.
 */
export function writeArchive(origin: Origin, entries: AsyncIterable<ArchiveEntry>): Readable {
  const pack = tar.pack()
  const add = ({ name, size, content }: ArchiveEntry) =>
    pipeline(content, pack.entry({ name, size, mode: 0o600, mtime: new Date(origin.time) }))
  const addAll = async () => {
    let count = 0
    await add(entryOf(firstEntry, Buffer.from(JSON.stringify({ format, ...origin }))))
    for await (const entry of entries) {
      await add(entry)
      count++
    }
    await add(entryOf(lastEntry, Buffer.from(JSON.stringify({ entries: count }))))
    pack.finalize()
  }
  // Level 0, because batches are already compressed, and compressing them again would cost the peer a CPU.
  const archive = createGzip({ level: 0, chunkSize: limits.backupPieceBytes })
  const fail = (error: Error) => void archive.destroy(error)
  // Avoid an unhandled error event. A caller that starts reading after the failure still receives the error.
  archive.on('error', () => undefined)
  pipeline(pack, archive).catch(fail)
  addAll().catch(fail)
  return archive
}

/** Reads and verifies a whole archive. Rejects with `BackupInvalid`, or with the error that `onEntry` throws. */
export async function readArchive(
  file: string,
  onEntry: (entry: ArchiveEntry) => Promise<void>,
  signal?: AbortSignal,
): Promise<BackupInfo> {
  const source = createReadStream(file, { highWaterMark: limits.backupPieceBytes })
  const seen = { entries: 0, hasKey: false, hasFormat: false, isEnded: false }
  let origin: Origin | undefined
  const invalid = (why: string, cause?: unknown) => invalidBackup(file, why, cause)
  const asInvalid = (error: unknown) => explain(file, error, origin !== undefined)
  for await (const entry of guarded(entriesIn(source, signal), asInvalid)) {
    const content = guarded(entry.content, asInvalid)
    if (origin === undefined) origin = originIn(file, entry.name === firstEntry ? await jsonIn(content) : undefined)
    else if (seen.isEnded) throw invalid('is damaged: it has entries behind its end')
    else if (entry.name === lastEntry) seen.isEnded = (await jsonIn(content))?.entries === seen.entries
    else if (!names.test(entry.name)) throw invalid(`is damaged: it has the entry ${JSON.stringify(entry.name)}`)
    else {
      seen.entries++
      seen.hasKey ||= entry.name === 'key'
      seen.hasFormat ||= entry.name === 'format'
      await onEntry({ ...entry, content })
      for await (const _ of content);
    }
  }
  if (origin === undefined) throw invalid(notABackup)
  if (!seen.isEnded || !seen.hasKey || !seen.hasFormat) throw invalid('is incomplete: some of its entries are missing')
  return { ...origin, bytes: source.bytesRead }
}

export function invalidBackup(file: string, why: string, cause?: unknown): GrapevineError<'BackupInvalid'> {
  return new GrapevineError('BackupInvalid', `${file} ${why}. Use another backup.`, { file }, cause)
}

const notABackup = 'is not a backup of Grapevine, or its beginning is damaged'

async function* entriesIn(source: Readable, signal: AbortSignal | undefined): AsyncGenerator<ArchiveEntry> {
  const extract = tar.extract()
  const reading = pipeline(source, createGunzip({ chunkSize: limits.backupPieceBytes }), extract, { signal })
  // Avoid an unhandled rejection. The loop below reports the same failure, unless the caller has stopped iterating.
  reading.catch(() => undefined)
  for await (const entry of extract)
    yield { name: entry.header.name, size: entry.header.size ?? 0, content: entry as AsyncIterable<Buffer> }
  await reading
}

/** Translates errors thrown by `source`. Errors thrown by the consumer pass through unchanged. */
async function* guarded<T>(source: AsyncIterable<T> | Iterable<T>, translate: (error: unknown) => unknown) {
  try {
    yield* source
  } catch (error) {
    throw translate(error)
  }
}

function explain(file: string, error: unknown, hasBegun: boolean): unknown {
  const { name, code = '', syscall, message } = error as NodeJS.ErrnoException
  if (name === 'AbortError') return error
  if (syscall !== undefined)
    return new GrapevineError('BackupInvalid', `${file} cannot be read: ${message}`, { file }, error)
  if (code === 'Z_BUF_ERROR') return invalidBackup(file, 'is truncated: its end is missing', error)
  return invalidBackup(file, hasBegun ? `is damaged (${message})` : notABackup, error)
}

function originIn(file: string, json: Record<string, unknown> | undefined): Origin {
  if (typeof json?.format === 'number' && json.format > format) {
    const sentence = `${file} has format ${json.format}, and this version reads up to ${format}: use a newer Grapevine.`
    throw new GrapevineError('BackupInvalid', sentence, { file })
  }
  const origin = first.safeParse(json).data
  if (origin === undefined) throw invalidBackup(file, notABackup)
  return { ...origin, peer: origin.peer as PeerId }
}

/** Parses a small JSON entry. Returns undefined if the entry is too large or is not JSON. */
async function jsonIn(content: AsyncIterable<Uint8Array>): Promise<Record<string, unknown> | undefined> {
  let text = Buffer.alloc(0)
  for await (const piece of content) if (text.length < limits.backupJsonBytesMax) text = Buffer.concat([text, piece])
  const value = jsonOf(text)
  return value === undefined ? undefined : Object(value)
}
