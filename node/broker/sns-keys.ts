/**
 * Stores the keys with which SNS signs. A cluster has one key, unless two peers each made a first key at the same time.
 * Each key is an entry of its own, so that the signatures of both stay valid.
 */
import type { Registry } from '../cluster/registry/registry.ts'
import type { View } from '../cluster/registry/view.ts'

const prefix = 'sns-key/'

export class SnsKeys {
  readonly #registry: Registry
  readonly #view: View
  #current: string | undefined

  constructor(registry: Registry, view: View) {
    this.#registry = registry
    this.#view = view
  }

  onEntry(name: string): void {
    if (name.startsWith(prefix)) this.#current = undefined
  }

  /** The id of the key to sign with. */
  get current(): string | undefined {
    this.#current ??= [...this.#registry.names(prefix)].sort()[0]?.slice(prefix.length)
    return this.#current
  }

  get(id: string): string | undefined {
    return this.#registry.live(`${prefix}${id}`)?.value
  }

  async add(id: string, value: string): Promise<void> {
    await this.#view.write(await this.#registry.put(`${prefix}${id}`, value))
  }
}
