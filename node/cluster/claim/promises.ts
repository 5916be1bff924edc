/**
 * Persists an arbiter's Paxos state (its promised ballots and accepted proposals), as JSON values under the prefix
 * `claim/` in the state database.
 */

import { Serial } from '../../base/async.ts'
import type { StateDb } from '../../base/ports.ts'
import { synced } from '../../storage/store/feed-state.ts'

const prefix = 'claim/'

export class Promises {
  readonly #state: StateDb
  /** The changes that are not on disk yet. An undefined value is a deletion. */
  readonly #unsaved = new Map<string, unknown>()
  readonly #saves = new Serial()

  constructor(state: StateDb) {
    this.#state = state
  }

  async load(): Promise<Map<string, unknown>> {
    const values = new Map<string, unknown>()
    for await (const [key, bytes] of this.#state.iterator({ gte: prefix, lt: 'claim0' }))
      values.set(key.slice(prefix.length), JSON.parse(Buffer.from(bytes).toString()))
    return values
  }

  /** Stages a change for the next `save`. The caller must not mutate `value` afterwards. Undefined deletes the key. */
  set(key: string, value: unknown): void {
    this.#unsaved.set(key, value)
  }

  /** Resolves when all staged changes are synced to disk. After a failure, the next call writes them again. */
  save(): Promise<void> {
    return this.#saves.run(() => this.#write())
  }

  async #write(): Promise<void> {
    const changes = [...this.#unsaved]
    if (changes.length === 0) return
    const batch = changes.map(([key, value]) =>
      value === undefined
        ? { type: 'del' as const, key: `${prefix}${key}` }
        : { type: 'put' as const, key: `${prefix}${key}`, value: Buffer.from(JSON.stringify(value)) },
    )
    await this.#state.batch(batch, synced)
    for (const [key, value] of changes) if (this.#unsaved.get(key) === value) this.#unsaved.delete(key)
  }
}
