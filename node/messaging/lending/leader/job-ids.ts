/** Keeps the ids of unfinished jobs for their endings, because the log removes a message before its ending. */

import { limits } from '../../../base/limits.ts'

/** Estimates the memory of a map's entry and of a string's head. */
const entryBytes = 64

export class JobIds {
  readonly #ids = new Map<number, string>()
  #bytes = 0

  add(offset: number, id: string): void {
    if (this.#bytes >= limits.jobIdsBytesMax || this.#ids.has(offset)) return
    this.#ids.set(offset, id)
    this.#bytes += id.length + entryBytes
  }

  get(offset: number): string | undefined {
    return this.#ids.get(offset)
  }

  delete(offset: number): void {
    const id = this.#ids.get(offset)
    if (id === undefined) return
    this.#ids.delete(offset)
    this.#bytes -= id.length + entryBytes
  }
}
