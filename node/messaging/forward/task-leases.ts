/** Gives a task to one peer of the cluster at a time. */
import { limits } from '../../base/limits.ts'
import type { Random } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import type { Claims } from '../../cluster/claim/claims.ts'
import { FlowBlocked } from './forwarder.ts'

export class Leases {
  readonly #claims: Claims
  readonly #me: PeerId
  readonly #random: Random
  readonly #held = new Set<string>()

  constructor(claims: Claims, me: PeerId, random: Random) {
    this.#claims = claims
    this.#me = me
    this.#random = random
  }

  /**
   * Resolves with the function that ends the lease, or with undefined if the task has an owner. Aborts `run` if the
   * lease expires. Rejects with `FlowBlocked` without a majority of the council.
   */
  async take(name: string, run: AbortController): Promise<(() => Promise<void>) | undefined> {
    const value = `${this.#me}/${Buffer.from(this.#random.bytes(8)).toString('hex')}`
    // A peer that has restarted need not wait for its own lease.
    const isObsolete = (other: string) => other.startsWith(`${this.#me}/`) && !this.#held.has(other)
    const { forwardLeaseMs: leaseMs, forwardPatienceMs: timeoutMs } = limits
    this.#held.add(value)
    const result = await this.#claims.claim(name, { value, leaseMs, timeoutMs, isObsolete })
    if (result.outcome !== 'won') this.#held.delete(value)
    if (result.outcome === 'lost') return undefined
    if (result.outcome !== 'won')
      throw new FlowBlocked('a majority of the peers must be running, and cannot be reached')
    const onEnded = () => run.abort(new FlowBlocked('this peer has lost contact with the majority of its cluster'))
    result.ended.addEventListener('abort', onEnded)
    if (result.ended.aborted) onEnded()
    return async () => {
      result.ended.removeEventListener('abort', onEnded)
      this.#held.delete(value)
      await result.release().catch(this.#claims.tasks.reporting('release a claim', operatingErrors))
    }
  }
}
