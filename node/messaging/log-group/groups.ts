/** The state that all consumer groups of logs share on one peer. */

import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import type { RecordInput } from '../../base/wire/body.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import type { CoordinatorContext } from '../coordinator/coordination.ts'
import { partitionKeyOf } from '../coordinator/member.ts'
import { type LogEntry, partitionOf } from '../log/catalog/entries.ts'
import type { LeaderCall } from '../log/contract.ts'
import { groupsIn } from '../log-progress/members.ts'
import { progressPrefix } from '../log-progress/progress.ts'
import type { SharingContext } from '../log-sharing/sharing.ts'
import type { RedriveParts } from '../queue/redrive.ts'
import { Coordinator } from './coordinator.ts'
import { GroupEvents } from './events.ts'
import type { LogMember } from './member.ts'

export type GroupContext = SharingContext & CoordinatorContext & { readonly groups: LogGroups }

export interface DeadLetterParts {
  /** Opens a dead-letter queue if it exists. */
  deadLettersIn(name: TopicName): Promise<RedriveParts['dead'] | undefined>
  sendDeadLetter(to: TopicName, letter: RecordInput): Promise<void>
}

const groupsCall: LeaderCall<object, { groups: string[] }> = { name: 'member-groups' }

export class LogGroups {
  /** The group members that run in this process. */
  readonly members = new Set<Pick<LogMember, 'leave' | 'close'> & Partial<Pick<LogMember, 'onMembersChanged'>>>()
  readonly events = new GroupEvents()
  readonly coordinator: Coordinator
  readonly dead: DeadLetterParts
  readonly #logs: CoordinatorContext

  constructor(logs: CoordinatorContext, dead: DeadLetterParts) {
    this.#logs = logs
    this.dead = dead
    logs.calls.serve(groupsCall, ({ registers }) => ({ groups: groupsIn(registers.names()) }))
    this.coordinator = new Coordinator(logs)
  }

  /** See `BacklogSources.neededElsewhere`. */
  async neededElsewhere(entry: LogEntry, topic: TopicName): Promise<number> {
    const { calls, coordination } = this.#logs
    const number = partitionOf(topic)
    // The first partition lists the groups. A group that has not reached this partition yet may need all its records.
    const { groups: joined } = await calls.ask(logTopicOf(entry.id, 0), groupsCall, {}, limits.logKnownMs)
    const registers = this.#logs.partition(topic)?.registers
    if (joined.some((group) => registers?.committed(progressPrefix + group) === undefined)) return 0
    if (!coordination.exists) return Number.POSITIVE_INFINITY
    const { groups } = await coordination.ask('groupsOn', { log: entry.id }, limits.logKnownMs)
    // A list of the greatest length may lack groups.
    if (groups.length >= limits.logGroupsListedMax) return 0
    const key = partitionKeyOf(entry.id, number)
    return Math.min(...groups.map(({ offsets }) => offsets.find(({ partition }) => partition === key)?.offset ?? 0))
  }

  onMembersChanged(topic: TopicName): void {
    for (const member of this.members) member.onMembersChanged?.(topic)
  }

  close(): void {
    for (const member of this.members) member.close()
    this.events.close()
  }
}
