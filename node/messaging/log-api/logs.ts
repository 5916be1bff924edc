/** Joins the replicated log and its users, and opens the public `Log`. */

import type { CodecName, LogOptions, LogStatus, LogSummary } from '../../base/types.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { Coordination } from '../coordinator/coordination.ts'
import { Deposits } from '../forward/deposits.ts'
import { Origins } from '../forward/origins.ts'
import type { QueueHost } from '../lending/host.ts'
import { LogQueues } from '../lending/log-queues.ts'
import { queueGroup } from '../lending/settings.ts'
import { checkLogOptions } from '../log/access/settings.ts'
import type { LogHooks } from '../log/hooks.ts'
import type { LogsOptions } from '../log/options.ts'
import type { Partition } from '../log/replica/partition.ts'
import { ReplicatedLogs } from '../log/replicated-logs.ts'
import { LogBindings, type LogBindingsOptions } from '../log-binding/bindings.ts'
import { type DeadLetterParts, LogGroups } from '../log-group/groups.ts'
import { groupsIn } from '../log-progress/members.ts'
import { firstNeededIn } from '../log-progress/needs.ts'
import { Progress, progressPrefix } from '../log-progress/progress.ts'
import { committedProgress } from '../log-progress/progress-store.ts'
import { Sharing } from '../log-sharing/sharing.ts'
import { codecOf } from '../topic/codec.ts'
import { PublicLog } from './log.ts'
import { logStatusesOf } from './status.ts'

type Options = LogsOptions & DeadLetterParts & Pick<LogBindingsOptions, 'routing' | 'intake'> & { queueHost: QueueHost }

export class Logs extends ReplicatedLogs {
  readonly coordination = new Coordination(this)
  readonly sharing = new Sharing(this)
  readonly origins = new Origins(this)
  readonly deposits: Deposits
  readonly groups: LogGroups
  readonly queues: LogQueues
  readonly bindings: LogBindings
  readonly hooks: LogHooks = {
    append: (replica, ...sending) => this.origins.beforeAppend(replica) && this.queues.append(replica, ...sending),
    mayTransfer: (topic) => !this.coordination.runsOn(topic) && this.queues.mayTransfer(topic),
    needsHeartbeats: () => this.queues.isInUse,
    noMajority: (...failure) => this.queues.noMajority(...failure),
    neededHere: firstNeededIn,
    neededElsewhere: (entry, topic) => this.groups.neededElsewhere(entry, topic),
    finishedIn: ({ registers }) => committedProgress(registers, queueGroup) ?? new Progress({ offset: 0 }),
    groupsIn: listedGroupsIn,
    onReport: (...report) => this.groups.coordinator.onReport(...report),
    onNotice: (topic) => this.groups.onMembersChanged(topic),
    onLog: (id, entry) => this.queues.onLog(id, entry),
    onGrown: (topics, from) => this.sharing.extend(topics, from),
    onChange: (topic) => this.queues.onChange(topic),
    onLeader: (topic) => this.sharing.onLeader(topic),
    tick: () => {
      for (const user of [this.groups.coordinator, this.coordination, this.sharing, this.queues]) user.tick()
    },
  }

  constructor(options: Options) {
    super(options)
    this.groups = new LogGroups(this, options)
    this.queues = new LogQueues(this, options.queueHost, options.topicRegistry)
    this.deposits = new Deposits(this, { startOf: (copy: Partition, time) => this.reads.startOf(copy, time) })
    this.bindings = new LogBindings({ ...options, me: options.host.id, logs: this })
  }

  override async start(): Promise<void> {
    await super.start()
    this.bindings.watch()
  }

  log<T>(name: string, options: LogOptions<CodecName> = {}): PublicLog<T> {
    const checked = checkLogOptions(name, options)
    return new PublicLog<T>(name, codecOf(checked.codec), checked, this)
  }

  list(): LogSummary[] {
    const all = this.entries
      .all()
      .filter(({ name }) => !isOwn(name))
      .map((entry) => this.entries.summaryOf(entry))
    return all.sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  statuses(isLocal: boolean): Promise<LogStatus[]> {
    return logStatusesOf(this, isLocal)
  }

  override onEntry(entry: Entry): void {
    this.bindings.onEntry(entry)
    super.onEntry(entry)
  }

  /** Makes all local group members hand over their partitions and leave their groups. */
  async drain(handlerMs: number): Promise<void> {
    const forwarding = this.bindings.close()
    const leaving = [...this.groups.members].map((member) => member.leave())
    await Promise.all([forwarding, ...leaving, this.queues.drain(handlerMs)])
  }

  override async close(): Promise<void> {
    this.groups.close()
    await this.queues.close()
    await super.close()
  }
}

/** A seek creates a group's progress before the group has had a member. */
function listedGroupsIn(registers: Iterable<string>): string[] {
  const names = [...registers]
  const started = names.flatMap((name) => (name.startsWith(progressPrefix) ? name.slice(progressPrefix.length) : []))
  return [...new Set([...groupsIn(names), ...started])].filter((group) => group !== queueGroup)
}
