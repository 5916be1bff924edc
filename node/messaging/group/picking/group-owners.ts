/**
 * Remembers which consumer on this peer owns each message group. The file is pure. Ownership only keeps a group with
 * its consumer while the group has no unacknowledged record. The order within a group does not depend on it.
 */
import { limits } from '../../../base/limits.ts'
import type { Taker } from './candidate.ts'

/** `elsewhere` means that a consumer on another peer received the group's latest record. */
export type Owner = Taker | 'elsewhere'

export class GroupOwners {
  /** The least recently used group comes first. */
  readonly #owners = new Map<string, Owner>()
  readonly #counts = new Map<Owner, number>()

  get(group: string): Owner | undefined {
    return this.#owners.get(group)
  }

  countOf(taker: Taker): number {
    return this.#counts.get(taker) ?? 0
  }

  set(group: string, owner: Owner): void {
    this.#delete(group)
    this.#owners.set(group, owner)
    this.#counts.set(owner, (this.#counts.get(owner) ?? 0) + 1)
    if (this.#owners.size > limits.queueGroupOwnersMax) this.#delete(this.#owners.keys().next().value as string)
  }

  forget(taker: Taker): void {
    if (this.countOf(taker) > 0) for (const [group, owner] of this.#owners) if (owner === taker) this.#delete(group)
    this.#counts.delete(taker)
  }

  #delete(group: string): void {
    const owner = this.#owners.get(group)
    if (owner === undefined) return
    this.#owners.delete(group)
    this.#counts.set(owner, (this.#counts.get(owner) ?? 1) - 1)
  }
}
