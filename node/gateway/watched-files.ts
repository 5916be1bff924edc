/**
 * Reloads files, such as renewed certificates, while the peer runs. The files are polled every few seconds, because
 * file change notifications are unreliable with symbolic links, containers and network drives.
 */
import { open } from 'node:fs/promises'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { warnOfFailure } from '../base/tasks.ts'
import { EncodingError, textOf } from '../base/wire/file-text.ts'
import { shellWord } from '../base/wire/shell.ts'

export interface WatchedFilesOptions<T> {
  paths: readonly string[]
  /** The name of the option that specifies the files, for error messages. */
  option: string
  /** If true, a warning says when other users of the machine can read a file. */
  isPrivate?: boolean
  /** Parses the contents of the files. Throws if they are invalid. */
  parse(texts: string[]): T
}

export interface Watching<T> {
  onChange?(value: T): void
  /**
   * Called when the files have changed and are now invalid. The previous value stays in use. The callback raises a
   * warning, and returns a function that clears the warning.
   */
  onRefused(reason: string): () => void
}

interface Content {
  texts: string[]
  /** False for a pipe, which can be read only once. */
  isRepeatable: boolean
}

export class WatchedFiles<T> {
  readonly #options: WatchedFilesOptions<T>
  readonly #isRepeatable: boolean
  #value: T
  /** The contents that were last read, or the error message if reading failed. */
  #seen: string
  /** The reason why the last contents are invalid. Undefined if they are valid. */
  #refusal: string | undefined
  #reported: { refusal: string; end(): void } | undefined
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  private constructor(options: WatchedFilesOptions<T>, { texts, isRepeatable }: Content) {
    this.#options = options
    this.#isRepeatable = isRepeatable
    this.#value = options.parse(texts)
    this.#seen = texts.join('\0')
  }

  /** Reads and parses the files. Throws `InvalidOption` if a file cannot be read. Errors from `parse` propagate. */
  static async read<T>(options: WatchedFilesOptions<T>): Promise<WatchedFiles<T>> {
    return new WatchedFiles(options, await contentOf(options))
  }

  get value(): T {
    return this.#value
  }

  watch(watching: Watching<T>): void {
    if (this.#isClosed || !this.#isRepeatable) return
    const next = () =>
      void this.refresh(watching)
        .catch((error) => warnOfFailure('read changed files', error))
        .finally(() => this.watch(watching))
    this.#timer = setTimeout(next, limits.filesWatchMs).unref()
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
  }

  /**
   * Reads the files again. A certificate and its key are not replaced at the same instant, so the files may be invalid
   * for a moment. `onRefused` is therefore called only after the same invalid contents have been read twice in a row.
   */
  async refresh({ onChange, onRefused }: Watching<T>): Promise<void> {
    const content = await contentOf(this.#options).catch((error: Error) => error)
    const seen = content instanceof Error ? content.message : content.texts.join('\0')
    if (this.#isClosed) return
    if (seen === this.#seen) {
      const refusal = this.#refusal
      if (refusal === undefined || refusal === this.#reported?.refusal) return
      this.#reported?.end()
      this.#reported = { refusal, end: onRefused(refusal) }
      return
    }
    this.#seen = seen
    try {
      if (content instanceof Error) throw content
      this.#value = this.#options.parse(content.texts)
      onChange?.(this.#value)
      this.#refusal = undefined
      this.#reported?.end()
      this.#reported = undefined
    } catch (error) {
      this.#refusal = error instanceof Error ? error.message : String(error)
    }
  }
}

async function contentOf({ paths, option, isPrivate = false }: WatchedFilesOptions<unknown>): Promise<Content> {
  const files = await Promise.all(paths.map((path) => fileOf(path, option, isPrivate)))
  return { texts: files.map(({ text }) => text), isRepeatable: files.every(({ isFile }) => isFile) }
}

async function fileOf(path: string, option: string, isPrivate: boolean): Promise<{ text: string; isFile: boolean }> {
  const refusal = (why: string, cause?: unknown) => new GrapevineError('InvalidOption', why, { option }, cause)
  const file = await open(path).catch((error: Error) => {
    throw refusal(`${option}: ${path} cannot be read: ${error.message}`, error)
  })
  try {
    const stat = await file.stat()
    // Allow group permissions on a file that root owns, because container platforms mount secrets that way.
    const others = stat.uid === 0 ? 0o007 : 0o077
    if (isPrivate && process.platform !== 'win32' && (stat.mode & others) !== 0) warnOfExposure(path)
    return { text: textOf(await file.readFile()), isFile: stat.isFile() }
  } catch (error) {
    throw error instanceof EncodingError ? refusal(`${option}: ${path} cannot be read: ${error.message}`, error) : error
  } finally {
    await file.close()
  }
}

const exposed = new Set<string>()

/** This is no error, because Kubernetes mounts secrets in this way by default. */
function warnOfExposure(path: string): void {
  if (!exposed.has(path))
    process.emitWarning(`others can read the passwords in ${path}: run \`chmod 600 ${shellWord(path)}\``)
  exposed.add(path)
}
