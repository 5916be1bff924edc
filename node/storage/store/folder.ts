/** The layout of a data directory. See docs/internals/store.md, "Files on disk". */
import { createHash } from 'node:crypto'
import { GrapevineError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import { isTopicName } from '../../base/wire/topic.ts'

const formatPath = 'format'
/** The format of this release. */
export const currentFormat = 5
/** The first format with checksums in the state database. */
export const checkedFormat = 4
const topicsFolder = 'topics'
const nameFile = 'name'
const nameBytesMax = 240
/**
 * Entries that do not stop a directory from counting as new: files that a running peer wrote after the directory was
 * emptied, and entries that are usual in the root of a volume.
 */
const harmless = /^(state|state-mark|state-damaged|topics|journal|peer\.json|lost\+found|\..*)$/
const own = /^(format|key|token|mesh)$/
const keyBytes = 32

export interface Folder {
  /** Undefined if the file `format` is missing or empty. */
  readonly format: number | undefined
  readonly hasKey: boolean
  readonly hasJournal: boolean
}

/**
 * Checks that the directory is new or belongs to Grapevine. Rejects with `FolderTooNew` or `FolderInvalid`. `folder` is
 * the directory's name in messages.
 */
export async function checkFolder(disk: Disk, folder: string): Promise<Folder> {
  const all = await disk.list('')
  const found = { hasKey: all.includes('key'), hasJournal: all.includes('journal') }
  const names = all.filter((name) => !harmless.test(name))
  const text = names.includes(formatPath) ? await readText(disk, formatPath) : ''
  if (text === '' && names.every((name) => name === formatPath)) return { ...found, format: undefined }
  const isOurs = async () => found.hasKey && names.every((name) => own.test(name)) && (await hasKey(disk))
  if (text === '' && (await isOurs())) return { ...found, format: undefined }
  const format = Number(/^grapevine (\d{1,9})\n$/.exec(text)?.[1] ?? 0)
  const path = `${folder}/${formatPath}`
  if (format === 0) {
    const message = (await isOurs())
      ? `${path} is damaged. Delete that file, and start the peer again with the release that last used the directory.`
      : `${folder} is not empty and is not a Grapevine data directory. Choose another directory.`
    throw new GrapevineError('FolderInvalid', message, { folder })
  }
  if (format > currentFormat) {
    throw new GrapevineError(
      'FolderTooNew',
      `${folder} has format ${format}; this Grapevine reads up to ${currentFormat}. Use a newer Grapevine, or another folder. If no newer release has used it, ${path} is damaged: delete that file.`,
      { folder, format, supported: currentFormat },
    )
  }
  return { ...found, format }
}

/** The text keeps its length, so raising the format needs no free space. */
export async function markFolder(disk: Disk): Promise<void> {
  await writeText(disk, formatPath, `grapevine ${currentFormat}\n`)
}

async function hasKey(disk: Disk): Promise<boolean> {
  const file = await disk.open('key')
  try {
    return (await file.size()) === keyBytes
  } finally {
    await file.close()
  }
}

export async function topicFolder(disk: Disk, topic: TopicName): Promise<string> {
  const name = encodeTopic(topic)
  if (name.length <= nameBytesMax) return `${topicsFolder}/${name}`
  const folder = `${topicsFolder}/=2${createHash('sha256').update(topic).digest('hex')}`
  await writeText(disk, `${folder}/${nameFile}`, topic)
  return folder
}

export async function topicsOf(disk: Disk): Promise<TopicName[]> {
  const topics: TopicName[] = []
  for (const name of await disk.list(topicsFolder)) {
    const topic = name.startsWith('=2')
      ? await readText(disk, `${topicsFolder}/${name}/${nameFile}`)
      : decodeTopic(name)
    if (isTopicName(topic)) topics.push(topic)
  }
  return topics
}

export async function hasRecords(disk: Disk): Promise<boolean> {
  for (const topic of await topicsOf(disk)) {
    if ((await segmentsOf(disk, await topicFolder(disk, topic))).length > 0) return true
  }
  return false
}

const offsetDigits = 16

export function segmentPath(folder: string, firstOffset: number): string {
  return `${folder}/${String(firstOffset).padStart(offsetDigits, '0')}.seg`
}

export function indexPathOf(segmentPath: string): string {
  return segmentPath.replace(/seg$/, 'idx')
}

/** Returns the path of the temporary file that holds the surviving batches while a segment is thinned. */
export function copyPathOf(segmentPath: string): string {
  return segmentPath.replace(/seg$/, 'thin.seg')
}

export function originalPathOf(path: string): string {
  return path.replace(/thin\.seg$/, 'seg')
}

export interface SegmentFile {
  firstOffset: number
  hasIndex: boolean
  hasCopy: boolean
}

export async function segmentsOf(disk: Disk, folder: string): Promise<SegmentFile[]> {
  const names = new Set(await disk.list(folder))
  // While a thinned copy replaces a segment, the copy may be the only file that exists.
  return [...new Set(Array.from(names, originalPathOf))]
    .filter((name) => /^\d{16}\.seg$/.test(name))
    .map((name) => ({
      firstOffset: Number.parseInt(name, 10),
      hasIndex: names.has(indexPathOf(name)),
      hasCopy: names.has(copyPathOf(name)),
    }))
    .filter(({ firstOffset }) => Number.isSafeInteger(firstOffset))
    .sort((a, b) => a.firstOffset - b.firstOffset)
}

function encodeTopic(topic: TopicName): string {
  return topic.replace(/[A-Z]/g, (letter) => `=${letter.toLowerCase()}`).replace(/^\$/, '=0')
}

function decodeTopic(name: string): string {
  return name.replace(/^=0/, '$').replace(/=([a-z])/g, (_, letter: string) => letter.toUpperCase())
}

async function readText(disk: Disk, path: string): Promise<string> {
  const file = await disk.open(path)
  try {
    const bytes = new Uint8Array(1_024)
    const text = Buffer.from(bytes.subarray(0, await file.read(bytes, 0))).toString()
    // After a power cut, a file can have its full length but contain only zeros.
    return text.replace(/^\0+$/, '')
  } finally {
    await file.close()
  }
}

export async function writeText(disk: Disk, path: string, text: string): Promise<void> {
  const file = await disk.open(path)
  try {
    await file.write([Buffer.from(text)], 0)
  } finally {
    await file.close()
  }
}
