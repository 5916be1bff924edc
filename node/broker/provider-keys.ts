/** Stores the last known keys of each identity provider, for a peer that starts while the provider is down. */
import { hash } from 'node:crypto'
import type { Registry } from '../cluster/registry/registry.ts'
import type { View } from '../cluster/registry/view.ts'

const entryOf = (issuer: string) => `provider-keys/${hash('sha256', issuer)}`

export class ProviderKeys {
  readonly #registry: Registry
  readonly #view: View

  constructor(registry: Registry, view: View) {
    this.#registry = registry
    this.#view = view
  }

  get(issuer: string): string | undefined {
    return this.#registry.live(entryOf(issuer))?.value
  }

  async set(issuer: string, keys: string): Promise<void> {
    if (this.get(issuer) !== keys) await this.#view.write(await this.#registry.put(entryOf(issuer), keys))
  }
}
