/** The cluster's setting `production`, under which metadata needs a majority. See `../registry/view.ts`. */

import type { Entry } from '../registry/entry.ts'
import type { Registry } from '../registry/registry.ts'
import type { Members } from './members.ts'

const entryName = 'cluster/production'

export interface ProductionOptions {
  registry: Registry
  members: Members
  hasCouncil(): boolean
  tell(entry: Entry): Promise<void>
}

export class Production {
  readonly #options: ProductionOptions
  /** Cached, because each message asks. */
  #isSupported: boolean | undefined

  constructor(options: ProductionOptions) {
    this.#options = options
  }

  get isOn(): boolean {
    return this.#options.registry.get(entryName)?.value === 'true'
  }

  /**
   * The setting waits until a new cluster has met its expected members. A new peer that cannot reach the peers that it
   * was told to join must assume that their cluster has formed.
   */
  get isInForce(): boolean {
    const { members, hasCouncil } = this.#options
    this.#isSupported ??= this.isOn && members.entries.count > 0
    if (!this.#isSupported) return false
    return hasCouncil() || members.entries.count >= members.expectedDisks || members.unanswered().length > 0
  }

  /** Call this for each new registry entry. */
  onChange(): void {
    this.#isSupported = undefined
  }

  async set(isOn: boolean): Promise<void> {
    const { registry, tell } = this.#options
    if (this.isOn === isOn) return
    registry.tasks.run(
      'send a registry entry',
      tell(await registry.put(entryName, String(isOn), 0, { mayOverfill: true })),
    )
  }
}
