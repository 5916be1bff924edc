/**
 * A model of a database that uses fencing tokens. It rejects a write whose token is lower than the highest token it has
 * seen for the same unit (such as a key).
 */

/** The result of a write. `again`: the same change was already applied. `stale`: the token was too old. */
export type Effect = 'done' | 'again' | 'stale'

export class Store {
  readonly #highest = new Map<string, number>()
  readonly #done = new Set<string>()

  write(unit: string, token: number, change: string): Effect {
    if (token < (this.#highest.get(unit) ?? 0)) return 'stale'
    this.#highest.set(unit, token)
    if (this.#done.has(change)) return 'again'
    this.#done.add(change)
    return 'done'
  }
}
