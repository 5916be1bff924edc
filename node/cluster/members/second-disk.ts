/** The cluster's setting `neverAlone`, which makes every confirmation wait for two disks. */

import type { Entry } from '../registry/entry.ts'
import { type EntryKind, invalidValue } from '../registry/kind.ts'
import type { Registry } from '../registry/registry.ts'
import type { Members } from './members.ts'

const entryName = 'cluster/never-alone'

export const clusterSettingKind: EntryKind = {
  prefix: 'cluster/',
  needsNoMajority: true,
  problemOf: (path, value) =>
    !['never-alone', 'production'].includes(path) || ['true', 'false'].includes(value) ? undefined : invalidValue,
}

export class SecondDisk {
  /** How many records this peer has confirmed on fewer than two disks, although the cluster has more disks. */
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

  /** The number of disks that the setting requires for a confirmation. */
  get disksMin(): number {
    return this.isOn ? Math.min(2, this.#members.expectedDisks) : 0
  }

  /** Whether confirmations have to wait, because too few members with a disk are running. */
  get isMissing(): boolean {
    const members = this.#members
    const needed = this.disksMin - Number(members.cardOf(members.me)?.storage === 'disk')
    return needed > 0 && members.disks.reachable().take(needed).toArray().length < needed
  }

  async set(isOn: boolean): Promise<void> {
    if (this.#registry.get(entryName)?.value === String(isOn)) return
    const entry = await this.#registry.put(entryName, String(isOn), 0, { mayOverfill: true })
    this.#registry.tasks.run('send a registry entry', this.#tell(entry))
  }

  /** Counts the records if they are on fewer disks than the setting would require. */
  onConfirmed(records: number, disks: number): void {
    if (disks < 2 && disks < this.#members.expectedDisks) this.loneRecords += records
  }
}
