/** Keeps a replica's state in memory in step with its snapshot, its checkpoint and its batches on disk. */

import { limits } from '../../../base/limits.ts'
import { awaitedElsewhere } from '../../../base/tasks.ts'
import type { Batch } from '../../../base/wire/head.ts'
import type { Opening } from '../consensus/opening.ts'
import { isLater } from '../consensus/position.ts'
import type { Base } from '../snapshot/base.ts'
import { BaseKeeper } from '../snapshot/base-keeper.ts'
import { CheckpointKeeper } from '../snapshot/checkpoint-keeper.ts'
import { StoredChain } from '../state/stored-chain.ts'
import type { PartitionOptions } from './options.ts'

interface LoaderEvents {
  /** Called when new batches have been read. */
  onStored(): void
  /** Called before the state is rebuilt. */
  onRewind(): void
  onFailed(error: unknown): void
}

export class Loader {
  stored: StoredChain
  readonly bases: BaseKeeper
  readonly #checkpoints: CheckpointKeeper
  readonly #options: PartitionOptions
  readonly #events: LoaderEvents
  /**
   * A forced recovery can discard records that this replica had committed. For each such recovery, this list has the
   * first discarded offset.
   */
  readonly rewinds: number[] = []
  #off: (() => void) | undefined
  #reading: Promise<void> | undefined
  #isStale = true
  #isClosed = false

  constructor(options: PartitionOptions, events: LoaderEvents) {
    this.#options = options
    this.#events = events
    const { topic, log, creator, clock, baseFiles: files, hasKeyIndex, send, others, finishedIn } = options
    this.stored = this.#storedFrom(undefined)
    const onTaken = (base: Base) => this.#beginAt(base)
    this.bases = new BaseKeeper({ topic, creator, hasKeyIndex, files, log, clock, send, others, onTaken, finishedIn })
    this.#checkpoints = new CheckpointKeeper(files)
  }

  /** Loads the base snapshot, the checkpoint and the rest of the log from disk. */
  async open(): Promise<void> {
    const base = await this.bases.load()
    this.stored = await this.#checkpoints.open(() => this.#storedFrom(base))
    // Listen only now, because a batch that arrived earlier would have started a read of the whole log.
    this.#off = this.#options.log.onChange((appended) => this.#onChange(appended))
    await this.read()
  }

  tick(): void {
    this.bases.tick(this.stored)
    this.#checkpoints.tick(this.stored)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#off?.()
    await this.#reading?.catch(awaitedElsewhere)
    await this.bases.idle()
    await this.#checkpoints.close(this.stored)
  }

  #storedFrom(base: Base | undefined): StoredChain {
    const { topic, log, creator, clock, hasKeyIndex } = this.#options
    const breathe = () => clock.breathe()
    return new StoredChain({ topic, log, creator, hasKeyIndex, publishersMax: limits.logPublishersMax, breathe, base })
  }

  /**
   * Replaces the local log with a base snapshot that another replica sent. Does nothing unless the snapshot is ahead of
   * the local log.
   */
  #beginAt(base: Base): void {
    if (this.#isClosed || !isLater(base.position, this.stored.chain.held)) return
    this.stored = this.#storedFrom(base)
    this.#options.onChange()
    this.#readInBackground()
  }

  /** Batches that simply continue the log are applied from memory. */
  #onChange(appended: readonly Batch[] | undefined): void {
    const isIdle = this.#reading === undefined && !this.#isStale && !this.#isClosed
    if (!isIdle || appended === undefined || !this.stored.addNext(appended)) this.#readInBackground()
    else
      try {
        this.#events.onStored()
      } catch (error) {
        this.#events.onFailed(error)
      }
  }

  /** Undefined unless a `read` is running. */
  get reading(): Promise<void> | undefined {
    return this.#reading
  }

  /** Starts `read` without waiting for it. If it fails, it is not retried until the stored log changes again. */
  #readInBackground(): void {
    this.read().catch(this.#events.onFailed)
  }

  /**
   * Updates the replica's in-memory state from the batches that were newly stored on disk. Only one such read runs at a
   * time, and it continues until no new batches are left.
   */
  read(): Promise<void> {
    this.#isStale = true
    if (!this.#isClosed) this.#reading ??= this.#readAll()
    return this.#reading ?? Promise.resolve()
  }

  async #readAll(): Promise<void> {
    try {
      while (this.#isStale && !this.#isClosed) {
        this.#isStale = false
        await this.stored.read()
        const { chain } = this.stored
        const recovery = chain.voidedBy(chain.committed)
        if (recovery === undefined) this.#events.onStored()
        else await this.#rewind(recovery)
      }
    } catch (error) {
      this.#isStale = true
      throw error
    } finally {
      // Cleared together with the last check, or a batch that arrives in between would not be read.
      this.#reading = undefined
    }
  }

  /**
   * Rebuilds the state from disk. Called when a forced recovery has discarded records that this replica had already
   * committed.
   */
  async #rewind(recovery: Opening): Promise<void> {
    const { chain } = this.stored
    this.#events.onRewind()
    await this.bases.idle()
    await this.#options.beforeRewind?.(chain.forkOf(recovery)).catch(this.#events.onFailed)
    if (chain.voidedBy(chain.base) !== undefined) await this.bases.clear()
    this.stored = this.#storedFrom(await this.bases.load())
    this.rewinds.push(recovery.offset)
    this.#isStale = true
    this.#options.onChange()
  }
}
