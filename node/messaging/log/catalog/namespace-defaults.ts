/**
 * The settings that a namespace gives to those of its logs that inherit settings, such as the policies of a Pulsar
 * namespace. They are stored in the registry entry `log-defaults/NAMESPACE`.
 */

import { getOrAdd } from '../../../base/wire/maps.ts'
import type { Entry } from '../../../cluster/registry/entry.ts'
import { type EntryKind, invalidValue, parseValue } from '../../../cluster/registry/kind.ts'
import type { Registry } from '../../../cluster/registry/registry.ts'
import { type StoredSettings, settingFields, storedSettings } from '../../../cluster/registry/topics.ts'
import type { View } from '../../../cluster/registry/view.ts'

const prefix = 'log-defaults/'
const none: StoredSettings = {}

export const logDefaultsKind: EntryKind = {
  prefix,
  isRemoval: (value) => value === '',
  problemOf: (_path, value) => (value === '' || parseValue(storedSettings, value) ? undefined : invalidValue),
}

export class NamespaceDefaults {
  readonly #registry: Registry
  readonly #view: View
  readonly #parsed = new WeakMap<Entry, StoredSettings>()

  constructor(registry: Registry, view: View) {
    this.#registry = registry
    this.#view = view
  }

  /** See `View.isFresh`. */
  get isFresh(): boolean {
    return this.#view.isFresh
  }

  of(namespace: string): StoredSettings {
    const entry = this.#registry.get(prefix + encodeURIComponent(namespace))
    if (entry === undefined) return none
    return getOrAdd(this.#parsed, entry, () => parseValue(storedSettings, entry.value) ?? none)
  }

  /** Replaces the settings, or removes them if `settings` is undefined. Await `view.current()` before reading them. */
  async set(namespace: string, settings: StoredSettings | undefined): Promise<void> {
    if (settings === undefined && this.of(namespace) === none) return
    const value = settings === undefined ? '' : JSON.stringify(settings)
    await this.#view.write(
      await this.#registry.put(prefix + encodeURIComponent(namespace), value, 0, { fields: settingFields }),
    )
  }
}
