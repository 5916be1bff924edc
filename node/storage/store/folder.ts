/** The layout of a data directory. See docs/internals/store.md, "Files on disk". */
import { createHash } from 'node:crypto'
import { Serial } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import { isTopicName } from '../../base/wire/topic.ts'

const formatPath = 'format'
const formatVersion = 3
const topicsFolder = 'topics'
const nameFile = 'name'
const nameBytesMax = 240
/**
 * Entries that do not stop a directory from counting as new: files that a running peer wrote after the directory was
 * emptied, and entries that are usual in the root of a volume.
 */
const harmless = /^(state|topics|journal|peer\.json|lost\+found|\..*)$/
const own = /^(format|key|token|mesh)$/
const keyBytes = 32

/**
 * Checks that the directory is new or belongs to Grapevine. Unless it is `ours`, the caller must take the lock and then
 * call `markFolder`. An `unmarked` directory has a journal. Rejects with `FolderTooNew` or `FolderInvalid`.
 */
export async function checkFolder(disk: Disk, folder: string): Promise<'ours' | 'new' | 'unmarked'> {
  const all = await disk.list('')
  const withoutFormat = all.includes('journal') ? 'unmarked' : 'new'
  const names = all.filter((name) => !harmless.test(name))
  const text = names.includes(formatPath) ? await readText(disk, formatPath) : ''
  if (text === '' && names.every((name) => name === formatPath)) return withoutFormat
  if (text === '' && names.includes('key') && names.every((name) => own.test(name)) && (await hasKey(disk)))
    return withoutFormat
  const format = Number(/^grapevine (\d{1,9})\n$/.exec(text)?.[1] ?? 0)
  if (format === 0) {
    throw new GrapevineError(
      'FolderInvalid',
      `${folder} is not empty and is not a Grapevine data directory. Choose another directory.`,
      {
        folder,
      },
    )
  }
  if (format > formatVersion) {
    throw new GrapevineError(
      'FolderTooNew',
      `${folder} has format ${format}; this Grapevine reads up to ${formatVersion}. Use a newer Grapevine, or another folder.`,
      { folder, format, supported: formatVersion },
    )
  }
  return 'ours'
}

export async function markFolder(disk: Disk): Promise<void> {
  await writeText(disk, formatPath, formatText(1))
}

/** Returns the text of the file `format` for a copy of the directory that has no journal. */
export function formatWithoutJournal(text: string): string {
  return text === formatText(3) ? formatText(1) : text
}

function formatText(format: number): string {
  return `grapevine ${format}\n`
}

/**
 * Makes the releases before 0.3.0 refuse a directory that they would misread. They open only format 1. Format 2 is
 * permanent. Format 3 is format 1 with a journal, until an orderly stop or a replay.
 */
export class FolderFormat {
  readonly #disk: Disk
  readonly #changes = new Serial()
  #text: string | undefined

  constructor(disk: Disk) {
    this.#disk = disk
  }

  raise(): Promise<void> {
    return this.#change([1, 3], 2)
  }

  beforeJournal(): Promise<void> {
    return this.#change([1], 3)
  }

  afterJournal(): Promise<void> {
    return this.#change([3], 1)
  }

  /** The text keeps its length, so the write needs no free space. */
  #change(from: readonly number[], to: number): Promise<void> {
    return this.#changes.run(async () => {
      this.#text ??= await readText(this.#disk, formatPath)
      if (!from.map(formatText).includes(this.#text)) return
      await writeText(this.#disk, formatPath, formatText(to))
      this.#text = formatText(to)
    })
  }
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

async function writeText(disk: Disk, path: string, text: string): Promise<void> {
  const file = await disk.open(path)
  try {
    await file.write([Buffer.from(text)], 0)
  } finally {
    await file.close()
  }
}
