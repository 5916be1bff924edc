/** Takes the space that LevelDB needs on a full disk from the reserve. */
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import { expecting, isSystemError } from '../../base/tasks.ts'
import { blockBytes, freeBytesAt, spendReserve } from './reserve.ts'

/** Room for the small files that LevelDB writes when it opens. */
const smallFilesBytes = 16 * blockBytes

export class StateRoom {
  readonly #folder: string
  readonly #clock: Clock | undefined
  #roomyAt = Number.NEGATIVE_INFINITY

  constructor(folder: string, clock: Clock | undefined) {
    this.#folder = folder
    this.#clock = clock
  }

  /** Makes room before a write would fail, because reopening the database disturbs its readers. */
  beforeWrite(bytes: number): Promise<void> | undefined {
    const isRoomy = this.#clock && Math.abs(this.#clock.now() - this.#roomyAt) < limits.diskMeasureMs
    return isRoomy ? undefined : this.#make(bytes + 2 * blockBytes)
  }

  async beforeReopening(): Promise<void> {
    await this.#make(await this.#reopeningBytes())
  }

  readonly isEnoughToReopen = async (): Promise<boolean> =>
    (await freeBytesAt(this.#folder)) >= (await this.#reopeningBytes()) - smallFilesBytes / 2

  /** LevelDB turns its logs into a table, and writes a new manifest, before it deletes the old files. */
  async #reopeningBytes(): Promise<number> {
    const names = (await readdir(this.#folder).catch(expecting(isSystemError))) ?? []
    let bytes = smallFilesBytes
    for (const name of names.filter((each) => /\.log$|^MANIFEST/.test(each)))
      bytes += (await stat(join(this.#folder, name)).catch(expecting(isSystemError)))?.size ?? 0
    return bytes
  }

  async #make(bytes: number): Promise<void> {
    const freeBytes = (await freeBytesAt(this.#folder).catch(expecting(isSystemError))) ?? bytes
    if (freeBytes < bytes) await spendReserve(this.#folder, bytes - freeBytes)
    else if (this.#clock && freeBytes > limits.diskFreeBytesMin) this.#roomyAt = this.#clock.now()
  }
}
