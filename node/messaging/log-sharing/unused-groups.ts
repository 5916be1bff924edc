/**
 * Finds the shared groups that have had no consumer for their log's `groupsUnusedMs`. The list of members is
 * replicated, and each change raises its version. A new leader counts from the start, so it is never too early.
 */
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import type { BlockReplica } from '../log/access/block-reads.ts'
import type { LogContext } from '../log/context.ts'
import { decodeMembers, groupsIn, memberPrefix, sharePrefix } from '../log-progress/members.ts'

type Sightings = Map<string, { readonly version: number; readonly since: number }>

export class UnusedGroups {
  readonly #logs: LogContext<BlockReplica>
  /** The partitions that this peer leads, each with its groups that have no members. */
  readonly #led = new Map<TopicName, Sightings | undefined>()
  #lookedAt = 0

  constructor(logs: LogContext<BlockReplica>) {
    this.#logs = logs
  }

  onLeader(topic: TopicName): void {
    const isQueue = this.#logs.entries.ofTopic(topic)?.queue !== undefined
    if (!isQueue && this.#logs.partition(topic)?.isLeading) this.#led.set(topic, undefined)
    else this.#led.delete(topic)
  }

  *due(now: number): Generator<[BlockReplica, string]> {
    if (now - this.#lookedAt < limits.logUnusedLookMs) return
    this.#lookedAt = now
    const logs = this.#logs
    for (const [topic, before] of this.#led) {
      const [partition, entry] = [logs.partition(topic), logs.entries.ofTopic(topic)]
      const unusedMs = entry && logs.backlogs.settingsOf(entry).groupsUnusedMs
      if (!partition?.isLeading) this.#led.delete(topic)
      else if (!unusedMs || !partition.isOpeningCommitted) this.#led.set(topic, undefined)
      else {
        const empty = emptyIn(partition, before, now)
        this.#led.set(topic, empty)
        for (const [group, { since }] of empty) {
          if (now - since < unusedMs) continue
          // A deposed leader cannot commit the deletion, but a peer with an outdated setting could.
          if (logs.backlogs.defaults.isFresh) yield [partition, group]
          else this.#lookedAt = now - limits.logUnusedLookMs + limits.viewFreshMs
        }
      }
    }
  }
}

function emptyIn({ registers }: BlockReplica, before: Sightings | undefined, now: number): Sightings {
  const empty: Sightings = new Map()
  for (const group of groupsIn(registers.committedNames())) {
    const register = registers.get(memberPrefix + group)
    const [{ mode, members }, version, known] = [decodeMembers(register), register?.version ?? 0, before?.get(group)]
    // Kafka's coordinator decides about its share groups.
    if (mode !== undefined && members.length === 0 && !group.startsWith(sharePrefix))
      empty.set(group, known?.version === version ? known : { version, since: now })
  }
  return empty
}
