/** Decides when a replica writes a checkpoint, and whether a start can use it. See `checkpoint.ts`. */
import { limits } from '../../../base/limits.ts'
import { diskErrors, expecting } from '../../../base/tasks.ts'
import type { StoredChain } from '../state/stored-chain.ts'
import { type Checkpoint, decodeCheckpoint, encodeCheckpoint } from './checkpoint.ts'
import type { BaseFiles } from './stored-base.ts'

/** The checkpoint is stored beside the base snapshot, so that every version deletes it together with the log. */
const name = 'checkpoint'
/** Between two checkpoints, the log grows by this many times a checkpoint's size. That bounds the extra writes. */
const growthMin = 64
/** A replica that closes writes a checkpoint after this share of the usual interval. */
const closingShare = 1 / 16

export class CheckpointKeeper {
  readonly #files: BaseFiles
  #bytes = 0
  #writing: Promise<void> | undefined

  constructor(files: BaseFiles) {
    this.#files = files
  }

  /**
   * Returns a log that continues from the checkpoint. If the checkpoint is missing or does not fit the stored batches,
   * returns a log that has read nothing yet. `create` must return a new log that starts at the base snapshot.
   */
  async open(create: () => StoredChain): Promise<StoredChain> {
    const bytes = await this.#files.get(name).catch(expecting(...diskErrors))
    if (bytes === undefined) return create()
    const checkpoint = decodeCheckpoint(bytes)
    const stored = create()
    if (checkpoint !== undefined && (await resumes(stored, checkpoint))) {
      this.#bytes = bytes.length
      return stored
    }
    await this.#files.clear(name).catch(expecting(...diskErrors))
    return create()
  }

  /** Writes a checkpoint in the background if the log has grown enough. Call this on every tick. */
  tick(stored: StoredChain): void {
    this.#writeAfter(stored, 1)
  }

  async close(stored: StoredChain): Promise<void> {
    await this.#writing
    this.#writeAfter(stored, closingShare)
    await this.#writing
  }

  #writeAfter(stored: StoredChain, share: number): void {
    const interval = Math.max(limits.logCheckpointAfterBytes, growthMin * this.#bytes)
    if (this.#writing !== undefined || stored.bytesSinceCheckpoint < interval * share) return
    const checkpoint = stored.checkpoint()
    if (checkpoint === undefined) return
    const bytes = encodeCheckpoint(checkpoint)
    this.#bytes = bytes.length
    if (bytes.length > limits.logCheckpointBytesMax) return
    this.#writing = this.#files
      .put(name, bytes)
      // A failed write only makes the next start slower.
      .catch(() => undefined)
      .finally(() => {
        this.#writing = undefined
      })
  }
}

async function resumes(stored: StoredChain, checkpoint: Checkpoint): Promise<boolean> {
  if (!stored.resume(checkpoint)) return false
  await stored.read()
  // Only the later batches can show that a leader has discarded a part of the log that the checkpoint covers.
  return !stored.chain.isDiscarded(checkpoint.state.position)
}
