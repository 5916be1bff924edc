/**
 * Remembers which offsets of a partition in Grapevine became which offsets in Kafka. Records are noted before they are
 * sent, so Kafka's end offset tells how many of them have arrived. The file has a line of JSON for each write.
 */
import { appendFile, mkdir, readFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { expecting } from '../../../node/base/tasks.ts'

/** Records with consecutive offsets at both ends. */
export type Run = readonly [from: number, to: number, count: number]

export interface Beginning {
  /** Both ends have had the offsets before this one, since the move in. */
  readonly shared: number
  /** Kafka's end offset before the first record was sent. */
  readonly end: number
  /** The idempotent producer of all runs of the command. */
  readonly producer: number
  readonly epoch: number
}

type Line = { readonly beginning: Beginning } | { readonly runs: readonly Run[] }

export class Journal {
  readonly #path: string
  #beginning: Beginning | undefined
  /** Ascending at both ends. */
  readonly #runs: Run[] = []

  static async read(path: string): Promise<Journal> {
    const journal = new Journal(path)
    const text = (await readFile(path, 'utf8').catch(expecting('ENOENT'))) ?? ''
    // A line that a kill has cut off lacks its last character. Its records were never sent.
    for (const line of text.split('\n')) if (line.endsWith(';')) journal.#apply(JSON.parse(line.slice(0, -1)))
    return journal
  }

  private constructor(path: string) {
    this.#path = path
  }

  get beginning(): Beginning | undefined {
    return this.#beginning
  }

  get last(): Run | undefined {
    return this.#runs.at(-1)
  }

  /** Resolves when the line is on disk. New runs replace the noted runs from their first offset in Kafka on. */
  async write(line: Line): Promise<void> {
    await mkdir(dirname(this.#path), { recursive: true })
    await appendFile(this.#path, `\n${JSON.stringify(line)};`, { flush: true })
    this.#apply(line)
  }

  /** Forgets the records from Kafka's offset `end` on. */
  cut(end: number): void {
    while ((this.last?.[1] ?? -1) >= end) this.#runs.pop()
    const [from, to, count] = this.last ?? [0, 0, 0]
    if (to + count > end) this.#runs[this.#runs.length - 1] = [from, to, end - to]
  }

  /** Returns the first run that ends after Grapevine's offset. */
  runFrom(offset: number): Run | undefined {
    let low = 0
    for (let high = this.#runs.length; low < high; ) {
      const middle = (low + high) >>> 1
      const [from, , count] = this.#runs[middle] as Run
      if (from + count > offset) high = middle
      else low = middle + 1
    }
    return this.#runs[low]
  }

  #apply(line: Line): void {
    if ('beginning' in line) {
      this.#beginning = line.beginning
      return
    }
    for (const run of line.runs) {
      this.cut(run[1])
      addRun(this.#runs, run)
    }
  }
}

/** Joins the run with the last one if it continues that run at both ends. */
export function addRun(runs: Run[], run: Run): void {
  const [from, to, count] = runs.at(-1) ?? [-1, -1, 0]
  if (from + count === run[0] && to + count === run[1]) runs[runs.length - 1] = [from, to, count + run[2]]
  else runs.push(run)
}
