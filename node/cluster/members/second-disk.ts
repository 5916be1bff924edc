/** The cluster's setting `neverAlone`, which makes every confirmation wait for a copy on another peer's disk. */

import type { Entry } from '../registry/entry.ts'
import { type EntryKind, invalidValue } from '../registry/kind.ts'
import type { Registry } from '../registry/registry.ts'
import type { Members } from './members.ts'

const entryName = 'cluster/never-alone'

export const clusterSettingKind: EntryKind = {
  prefix: 'cluster/',
  problemOf: (path, value) => (path !== 'never-alone' || ['true', 'false'].includes(value) ? undefined : invalidValue),
}

export class SecondDisk {
  /** How many records this peer has confirmed alone since its start, although the cluster has other members. */
  loneRecords = 0
  readonly #registry: Registry
  readonly #members: Members
  readonly #tell: (entry: Entry) => Promise<void>

  constructor(registry: Registry, members: Members, tell: (entry: Entry) => Promise<void>) {
    this.#registry = registry
    this.#members = members
    this.#tell = tell
  }

  get isOn(): boolean {
    return this.#registry.get(entryName)?.value === 'true'
  }

  /** A cluster with one disk has no second disk to wait for. */
  get isNeeded(): boolean {
    return this.#members.expectedDisks > 1 && this.isOn
  }

  /** Whether confirmations have to wait, because no other member with a disk is running. */
  get isMissing(): boolean {
    const members = this.#members
    if (!this.isNeeded) return false
    return !members
      .cards()
      .some(({ peer }) => peer !== members.me && members.hasDisk(peer) && !members.isUnreachable(peer))
  }

  async set(isOn: boolean): Promise<void> {
    if (this.#registry.get(entryName)?.value === String(isOn)) return
    const entry = await this.#registry.put(entryName, String(isOn), 0, { mayOverfill: true })
    this.#registry.tasks.run('send a registry entry', this.#tell(entry))
  }

  onConfirmedAlone(records: number): void {
    if (this.#members.expectedDisks > 1) this.loneRecords += records
  }
}
