/** Queues a table's changes for one reader. A slow reader gets only the newest change of each key. */

import { Wakeup } from '../../base/async.ts'
import { endable } from '../../base/inbox.ts'
import type { TableChange } from '../../base/types.ts'

export class TableChanges<T> {
  readonly #waiting = new Map<string, TableChange<T>>()
  readonly #changes = new Wakeup()
  #ended: { error?: unknown } | undefined

  push(change: TableChange<T>): void {
    // Delete first, so that the key moves to the end and the map stays ordered by latest change.
    this.#waiting.delete(change.key)
    this.#waiting.set(change.key, change)
    this.#changes.wake()
  }

  end(error?: unknown): void {
    this.#ended ??= { error }
    this.#changes.wake()
  }

  /** Returns the stream of changes. `onEnd` is called when the reader stops iterating. */
  read(onEnd: () => void): AsyncGenerator<TableChange<T>, undefined> {
    const stop = () => {
      this.#waiting.clear()
      this.end()
      onEnd()
    }
    return endable(this.#read(), stop) as AsyncGenerator<TableChange<T>, undefined>
  }

  async *#read(): AsyncGenerator<TableChange<T>, undefined> {
    for (;;) {
      for (const [key, change] of this.#waiting) {
        this.#waiting.delete(key)
        yield change
      }
      if (this.#ended?.error !== undefined) throw this.#ended.error
      if (this.#ended !== undefined) return
      await this.#changes.next()
    }
  }
}
