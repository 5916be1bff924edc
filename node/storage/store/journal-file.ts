/**
 * The format of a journal file, and its replay. An entry is a copy of one append to a segment:
 *
 * entry = tag 8 bytes | crc32 u32 | writeStart u32 | position u32 | length u32 | length u32 | pathLen u16 | path | data
 *
 * Numbers are little endian, and the CRC covers all bytes after it. `writeStart` is where the journal's write with this
 * entry begins. The tag is the file's name. Clients cannot know it, so a message never passes for an entry.
 */

import { crc32 } from 'node:zlib'
import type { Disk } from '../../base/ports.ts'
import { buffer, bytesOf, sha256, viewOf } from '../../base/wire/bytes.ts'
import { memoized } from '../../base/wire/maps.ts'
import { removeDurably } from './files.ts'
import { hasEmptySector } from './frame.ts'
import { isDiskFull } from './log-tail.ts'

export const journalFolder = 'journal'
/** An empty file, which says that entries were lost. */
export const damageMarkPath = `${journalFolder}/damaged`
const [tagBytes, checkedAt, headerBytes] = [8, 12, 30]

export interface JournalEntry {
  path: string
  position: number
  data: Uint8Array
}

/** An entry whose data is still in pieces. */
export interface NewEntry extends Omit<JournalEntry, 'data'> {
  pieces: readonly Uint8Array[]
}

/** Names a new file after its first entry, which contains the random nonce of a feed. */
export function journalNameOf({ pieces }: NewEntry): string {
  return buffer(sha256(Buffer.concat(pieces))).toString('hex', 0, tagBytes)
}

export async function journalsOf(disk: Disk): Promise<string[]> {
  return (await disk.list(journalFolder)).filter((name) => /^[\da-f]{16}$/.test(name))
}

/** Paths are ASCII. */
export function encodeEntries(name: string, writeStart: number, entries: readonly NewEntry[]): Uint8Array {
  let length = 0
  for (const { path, pieces } of entries) length += headerBytes + path.length + bytesOf(pieces)
  const bytes = Buffer.allocUnsafe(length)
  const tag = tagOf(name)
  let at = 0
  for (const { path, position, pieces } of entries) {
    let end = at + headerBytes + bytes.write(path, at + headerBytes, 'latin1')
    for (const piece of pieces) {
      bytes.set(piece, end)
      end += piece.length
    }
    bytes.set(tag, at)
    bytes.writeUInt32LE(writeStart, at + 12)
    bytes.writeUInt32LE(position, at + 16)
    // With one length, a flipped bit could make the last entry look unfinished.
    bytes.writeUInt32LE(end - at, at + 20)
    bytes.writeUInt32LE(end - at, at + 24)
    bytes.writeUInt16LE(path.length, at + 28)
    bytes.writeUInt32LE(crc32(viewOf(bytes, at + checkedAt, end)), at + tagBytes)
    at = end
  }
  return bytes
}

const tagOf = memoized((name: string): Uint8Array => new Uint8Array(Buffer.from(name, 'hex')))

/** Returns the intact entries, and whether an invalid range cannot be an unfinished write. */
export function decodeEntries(name: string, bytes: Buffer): { entries: JournalEntry[]; isDamaged: boolean } {
  const tag = tagOf(name)
  const endOf = (at: number) =>
    at + Math.max(headerBytes, Math.min(bytes.readUInt32LE(at + 20), bytes.readUInt32LE(at + 24)))
  const isWhole = (at: number) => at + headerBytes <= bytes.length && endOf(at) <= bytes.length
  const entries: JournalEntry[] = []
  const gaps: [from: number, to: number][] = []
  let [end, lastWriteStart] = [0, 0]
  for (let at = bytes.indexOf(tag); at >= 0; at = bytes.indexOf(tag, Math.max(at + 1, end))) {
    if (!isWhole(at)) continue
    if (crc32(bytes.subarray(at + checkedAt, endOf(at))) !== bytes.readUInt32LE(at + tagBytes)) continue
    if (at > end) gaps.push([end, at])
    end = endOf(at)
    lastWriteStart = bytes.readUInt32LE(at + 12)
    const dataAt = at + headerBytes + bytes.readUInt16LE(at + 28)
    const path = bytes.toString('utf8', at + headerBytes, dataAt)
    entries.push({ path, position: bytes.readUInt32LE(at + 16), data: bytes.subarray(dataAt, end) })
  }
  if (isWhole(end)) gaps.push([end, endOf(end)])
  // A write begins only when the previous write is synced, and an unfinished write leaves a sector of zeros.
  const isDamaged = gaps.some(([from, to]) => from < lastWriteStart || !hasEmptySector(bytes.subarray(from, to), from))
  return { entries, isDamaged }
}

/** Writes a file's entries to their segments again, and syncs the segments. */
export async function replayJournal(disk: Disk, name: string): Promise<void> {
  const { entries, isDamaged } = decodeEntries(name, await contentOf(disk, `${journalFolder}/${name}`))
  for (const [path, own] of Map.groupBy(entries, (entry) => entry.path)) {
    const [, folder, file = ''] = /^(topics\/[\w=-][\w=.-]*)\/([^/]+)$/.exec(path) ?? []
    // The user may have removed the topic's directory while the peer was stopped.
    if (folder === undefined || !(await disk.list(folder)).includes(file)) continue
    await rewrite(disk, path, own).catch(async (error) => {
      const bytes = own.reduce((sum, { data }) => sum + data.length, 0)
      if (!isDiskFull(error) || !(await disk.room?.spendReserve(bytes, 0))) throw error
      await rewrite(disk, path, own)
    })
  }
  if (isDamaged) await (await disk.open(damageMarkPath)).close()
}

export async function hasDamageMark(disk: Disk): Promise<boolean> {
  return (await disk.list(journalFolder)).includes('damaged')
}

export function removeJournal(disk: Disk, name: string): Promise<void> {
  return removeDurably(disk, `${journalFolder}/${name}`)
}

async function rewrite(disk: Disk, path: string, entries: readonly JournalEntry[]): Promise<void> {
  const file = await disk.open(path)
  try {
    for (const { data, position } of entries) await file.write([data], position, { isSynced: false, isJournaled: true })
    await (disk.syncsLate ? file.sync() : file.write([], 0))
  } finally {
    await file.close()
  }
}

async function contentOf(disk: Disk, path: string): Promise<Buffer> {
  const file = await disk.open(path)
  try {
    const bytes = Buffer.alloc(await file.size())
    return bytes.subarray(0, await file.read(bytes, 0))
  } finally {
    await file.close()
  }
}
