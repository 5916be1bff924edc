/**
 * The format of a backup: a tar file in gzip, whose checksum and length cover all of it. See docs/backup.md.
 *
 *     backup.json                     which peer, when, and the format of the archive
 *     format, key, state/mesh-hash    as in the data folder
 *     state/rows-N                    the state database, in pieces: see `state.ts`
 *     topics/TOPIC/OFFSET.seg         as in the data folder; indexes are made again at the first start
 *     end.json                        how many entries came before
 */
import { createReadStream } from 'node:fs'
import type { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGunzip, createGzip } from 'node:zlib'
import tar from 'tar-stream'
import { z } from 'zod'
import { GrapevineError } from '../errors.ts'
import { limits } from '../limits.ts'
import type { BackupInfo, PeerId } from '../types.ts'

export interface ArchiveEntry {
  name: string
  size: number
  content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
}

export type Origin = Pick<BackupInfo, 'peer' | 'name' | 'version' | 'time'>

const format = 1
const [firstEntry, lastEntry] = ['backup.json', 'end.json']
const printable = z.string().regex(/^\P{C}*$/u)
const first = z.object({
  peer: printable,
  name: printable.optional(),
  version: printable,
  time: z.int().min(0).max(limits.timeMsMax),
})
/** No other name is unpacked, so no archive can write outside of its folder. */
const names = /^(format|key|state\/(mesh-hash|rows-\d+)|topics\/[\w=-][\w=.-]*\/(name|\d{16}\.seg))$/

export function entryOf(name: string, bytes: Uint8Array): ArchiveEntry {
  return { name, size: bytes.length, content: [bytes] }
}

/** Reads `entries` only as fast as the result is read. If they fail, the result fails and has no end. */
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
  // Batches are compressed already, and compressing them again would take a processor from the peer.
  const archive = createGzip({ level: 0, chunkSize: limits.backupPieceBytes })
  const fail = (error: Error) => void archive.destroy(error)
  // The caller may begin to read after a failure, and is told of it then.
  archive.on('error', () => undefined)
  pipeline(pack, archive).catch(fail)
  addAll().catch(fail)
  return archive
}

/** Reads and checks a whole archive. Rejects with `BackupInvalid`, or with the error of `onEntry`. */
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
  // The iteration reports a failure too, or the caller has ended it.
  reading.catch(() => undefined)
  for await (const entry of extract)
    yield { name: entry.header.name, size: entry.header.size ?? 0, content: entry as AsyncIterable<Buffer> }
  await reading
}

/** Translates the failures of reading, and leaves those of the reader alone. */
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

/** Undefined for anything but a small JSON text. */
async function jsonIn(content: AsyncIterable<Uint8Array>): Promise<Record<string, unknown> | undefined> {
  let text = Buffer.alloc(0)
  for await (const piece of content) if (text.length < limits.backupPieceBytes) text = Buffer.concat([text, piece])
  try {
    return Object(JSON.parse(text.toString()))
  } catch {
    return undefined
  }
}
