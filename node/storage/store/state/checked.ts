/**
 * The state database as the other modules see it. It seals each value with a checksum, and never returns a damaged row.
 * A synced write resolves when the mark has it too. Other writes are synced in the background.
 */
import { limits } from '../../../base/limits.ts'
import type { Clock, StateChange, StateDb, StateLevel, StateRange, StateRows, Timer } from '../../../base/ports.ts'
import { diskErrors, expecting, isExpected } from '../../../base/tasks.ts'
import type { StateMark } from './mark.ts'
import { firstKey, sealed, unsealed } from './rows.ts'
import { RowWriter, type Unsettled } from './writer.ts'

export interface CheckedParts {
  readonly level: StateLevel
  readonly mark: StateMark
  readonly clock: Clock
  /** Called for the first damage that appears after the start. */
  onDamage(): void
}

type Row = [key: string, value: Uint8Array]

export class CheckedState implements StateDb {
  readonly #parts: CheckedParts
  readonly #writer: RowWriter
  #settling: Timer | undefined
  #isDamaged = false
  #closing: Promise<void> | undefined

  constructor(parts: CheckedParts, unsettled: Unsettled) {
    this.#parts = parts
    this.#writer = new RowWriter(parts.level, unsettled, (key) => this.#readToReplace(key))
  }

  get status(): StateDb['status'] {
    return this.#parts.level.status
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const value = await this.#parts.level.get(key).catch(this.#onError)
    return value && this.#dataOf(key, value)
  }

  getSync(key: string): Uint8Array | undefined {
    try {
      const value = this.#parts.level.getSync(key)
      return value && this.#dataOf(key, value)
    } catch (error) {
      return this.#onError(error)
    }
  }

  iterator(range: StateRange = {}): StateRows<Row> {
    return this.#rowsOf(range, (key, data) => [key, data])
  }

  keys(range: StateRange = {}): StateRows<string> {
    return this.#rowsOf(range, (key) => key)
  }

  put(key: string, value: Uint8Array, options?: { sync?: boolean }): Promise<void> {
    return this.batch([{ type: 'put', key, value }], options)
  }

  del(key: string, options?: { sync?: boolean }): Promise<void> {
    return this.batch([{ type: 'del', key }], options)
  }

  async batch(changes: StateChange[], { sync = false } = {}): Promise<void> {
    const rows = changes.map((each) => (each.type === 'put' ? { ...each, value: sealed(each.key, each.value) } : each))
    await this.#writer.write(rows, sync).catch(this.#onError)
    if (sync) await this.#parts.mark.advance(this.#writer.head, true)
    else this.#settleSoon()
  }

  async clear(range: StateRange): Promise<void> {
    await this.#writer.clear(withoutOwnRows(range)).catch(this.#onError)
    this.#settleSoon()
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { level, mark } = this.#parts
    this.#settling?.cancel()
    try {
      // After a failure, the next start finds the unsynced rows as it does after a crash.
      await this.#settle().catch(expecting(...diskErrors))
      await this.#writer.idle
      await mark.close()
    } finally {
      await level.close()
    }
  }

  #settleSoon(): void {
    if (this.#closing !== undefined) return
    const { clock } = this.#parts
    this.#settling ??= clock.after(limits.stateSyncMs, () => {
      this.#settling = undefined
      if (this.#closing === undefined) clock.tasks.run('sync the state', this.#settle(), diskErrors)
    })
  }

  /** No answer depends on these rows, so their mark needs no sync. */
  async #settle(): Promise<void> {
    const { mark } = this.#parts
    await this.#writer.write([], true).catch(this.#onError)
    if (this.#writer.head.seq !== mark.latest?.seq) await mark.advance(this.#writer.head, false)
  }

  #rowsOf<T>(range: StateRange, shape: (key: string, data: Uint8Array) => T): StateRows<T> {
    const rows = this.#parts.level.iterator(withoutOwnRows(range))
    const checked = (page: Row[]) => page.map(([key, value]) => shape(key, this.#dataOf(key, value)))
    const nextv = (size: number) => rows.nextv(size).then(checked, this.#onError)
    return {
      nextv,
      all: () => rows.all().then(checked, this.#onError),
      close: () => rows.close(),
      async *[Symbol.asyncIterator]() {
        try {
          for (let page = await nextv(limits.statePageRows); page.length > 0; page = await nextv(limits.statePageRows))
            yield* page
        } finally {
          await rows.close()
        }
      },
    }
  }

  /** A damaged row can still be replaced. */
  #readToReplace(key: string): Uint8Array | undefined {
    try {
      const value = this.#parts.level.getSync(key)
      if (value !== undefined && unsealed(key, value) === undefined) this.#onDamage()
      return value
    } catch (error) {
      if (!isCorruption(error)) throw error
      this.#onDamage()
      return undefined
    }
  }

  #dataOf(key: string, value: Uint8Array): Uint8Array {
    const error = () => Object.assign(new Error('a row of the state database is damaged'), { code: 'LEVEL_CORRUPTION' })
    return unsealed(key, value) ?? this.#onError(error())
  }

  readonly #onError = (error: unknown): never => {
    if (isCorruption(error)) this.#onDamage()
    throw error
  }

  #onDamage(): void {
    if (this.#isDamaged || this.#closing !== undefined) return
    this.#isDamaged = true
    const { clock, mark, onDamage } = this.#parts
    clock.tasks.run('mark the state as damaged', mark.add('damage'), diskErrors)
    onDamage()
  }
}

function isCorruption(error: unknown): boolean {
  return isExpected(error, ['LEVEL_CORRUPTION'])
}

function withoutOwnRows(range: StateRange): StateRange {
  return (range.gte ?? range.gt ?? '') < firstKey ? { ...range, gte: firstKey } : range
}
