/**
 * Decides which options of a group or queue to include in a request. Changeable settings are sent only until the peer
 * has received them once, because repeating them would undo changes made by other clients.
 */
import { isError } from '../base/errors.ts'
import type { GroupOptions, QueueOptions } from '../base/types.ts'

/** The options that cannot change. They are sent with every request, so that the peer can check for a conflict. */
const lasting = new Set(['type', 'leaseMs', 'quorum', 'from', 'fifo', 'where'])

type Options = Omit<GroupOptions & QueueOptions, 'codec'>

export class SettingsSender<O extends Options> {
  readonly #options: O
  #isSent = false

  constructor(options: O) {
    this.#options = options
  }

  get options(): Partial<O> {
    if (!this.#isSent) return this.#options
    return Object.fromEntries(Object.entries(this.#options).filter(([name]) => lasting.has(name))) as Partial<O>
  }

  async track<R>(answer: Promise<R>): Promise<R> {
    try {
      const answered = await answer
      this.#isSent = true
      return answered
    } catch (error) {
      // After a lost connection, the peer may have restarted and lost the settings.
      if (isError(error, 'ApiFailed') && error.data.status === 0) this.#isSent = false
      throw error
    }
  }
}
