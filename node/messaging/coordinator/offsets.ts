/** The offsets that groups have committed. Each offset is one record in the journal. */
import { limits } from '../../base/limits.ts'
import type { Change } from './journal.ts'
import type { PartitionKey } from './member.ts'
import { refuse } from './refusal.ts'

export interface CommittedOffset {
  readonly partition: PartitionKey
  /** The offset at which the group continues. */
  readonly offset: number
  /** A text that the application stores with the offset. */
  readonly metadata: string
  /** Kafka's leader epoch, if the client has sent one. */
  readonly epoch?: number | undefined
}

export interface StoredOffset extends CommittedOffset {
  readonly group: string
  /** The time of the commit. */
  readonly time: number
}

/** A key is `offset/LOG.PARTITION/NAMESPACE/GROUP`, where `LOG` is the log's id. */
export const offsetPrefix = 'offset/'

/** The methods that change offsets return the changes, which the caller must write to the journal. */
export class Offsets {
  readonly #byGroup = new Map<string, Map<PartitionKey, StoredOffset>>()
  #count = 0

  restore(stored: unknown): void {
    this.#set(stored as StoredOffset)
  }

  of(group: string): ReadonlyMap<PartitionKey, StoredOffset> {
    return this.#byGroup.get(group) ?? new Map()
  }

  /** Throws if the offsets would exceed the coordinator's limit. */
  checkRoom(group: string, offsets: readonly CommittedOffset[]): void {
    const known = this.of(group)
    const added = offsets.filter(({ partition }) => !known.has(partition)).length
    if (added > 0 && this.#count + added > limits.coordinatorOffsetsMax) refuse('full')
  }

  commit(group: string, offsets: readonly CommittedOffset[], time: number): Change[] {
    return offsets.map(({ partition, offset, metadata, epoch }) => {
      const stored = { group, partition, offset, metadata, epoch, time }
      this.#set(stored)
      return [keyOf(group, partition), stored]
    })
  }

  /** Takes over another coordinator's offset. Of two offsets, the lower one skips no records. */
  adopt({ group, ...other }: StoredOffset, time: number): Change[] {
    const own = this.of(group).get(other.partition)
    return own !== undefined && own.offset <= other.offset ? [] : this.commit(group, [other], time)
  }

  remove(group: string, isRemoved: (offset: StoredOffset) => boolean): Change[] {
    const known = this.#byGroup.get(group)
    const removed = [...(known?.values() ?? [])].filter(isRemoved)
    for (const { partition } of removed) known?.delete(partition)
    this.#count -= removed.length
    if (known?.size === 0) this.#byGroup.delete(group)
    return removed.map(({ partition }) => [keyOf(group, partition), undefined])
  }

  #set(stored: StoredOffset): void {
    const known = this.#byGroup.get(stored.group) ?? new Map<PartitionKey, StoredOffset>()
    if (!known.has(stored.partition)) this.#count++
    this.#byGroup.set(stored.group, known.set(stored.partition, stored))
  }
}

function keyOf(group: string, partition: PartitionKey): string {
  return `${offsetPrefix}${partition}/${group}`
}
