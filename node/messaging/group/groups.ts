/**
 * Implements consumer groups. The members of a group share the records of a topic across peers, without a coordinator
 * (G7). This module owns the control topic of each group, `$groups.TOPIC.GROUP`, and rejects invalid messages on it.
 * See docs/internals/queues.md, "Groups", for the rules.
 * - `membership/` decides who holds each slot, and `journal/` reads and writes the control topic.
 * - `delivery/` serves consumers, `progress/` tracks acknowledgements, and `cleanup/` frees the disk.
 * - `lending/` and `picking/` move records between members.
 */

import { waitAtMost } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Timer } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type {
  ConsumeOptions,
  Group,
  GroupEvent,
  GroupOptions,
  GroupPosition,
  GroupRecord,
  GroupStatus,
  GroupSummary,
  Message,
  RecordStanding,
  TopicName,
} from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { passingKindOf, schedulesTopic } from '../../base/wire/topic.ts'
import type { Deletion } from '../../cluster/registry/topics.ts'
import { everyPaced } from '../../storage/feed/paced.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { type Codec, codecOf } from '../topic/codec.ts'
import { BacklogCounts } from './backlog-count.ts'
import { NeededRecords } from './cleanup/needed-records.ts'
import { QueueCleanup } from './cleanup/queue-cleanup.ts'
import { controlOf, controlPrefix, placeOf } from './control-topic.ts'
import { Consumer } from './delivery/consumer.ts'
import { LoadBudget } from './delivery/load-budget.ts'
import type { AttributesOf } from './delivery/send-attributes.ts'
import { ControlLogCompaction } from './journal/compaction.ts'
import { lostMessagesReason } from './limit-watch.ts'
import { type DeadLetters, Member, type MemberOptions, type MemberParts, type RecordPlace } from './member.ts'
import { Admission } from './membership/admission.ts'
import { Rivals, type RivalsOptions } from './membership/rivals.ts'
import { type OverviewPlace, Overviews } from './overview.ts'
import { type CheckedGroupOptions, checkGroupOptions, conflictOf, queueGroup } from './settings.ts'

/**
 * A peer that sends requests opens the responders' consumer group, to check that a responder exists. The peer keeps
 * that group open for this long after its last request, because reopening it for each request would be slow.
 */
const requestsIdleMs = 300_000
/** Only one in this many sweeps includes the idle groups. */
const idleSweeps = 15

export class Groups {
  readonly newLoadBudget: () => LoadBudget
  readonly backlogs: BacklogCounts
  readonly #parts: MemberParts
  readonly #members = new Map<TopicName, Member>()
  readonly needed: NeededRecords
  readonly #overviews: Overviews
  readonly #compactions = new WeakMap<TopicLog, ControlLogCompaction>()
  readonly #timer: Timer
  readonly #offs: (() => void)[]
  #cleanup: QueueCleanup | undefined
  #sweeps = 0
  readonly #reportedLosses = new Set<TopicName>()
  #isDraining = false

  constructor(parts: Omit<MemberParts, 'rivals' | 'admission' | 'newLoadBudget'> & RivalsOptions) {
    const loaded = { bytes: 0 }
    this.newLoadBudget = () => new LoadBudget(parts.clock, loaded)
    const { newLoadBudget } = this
    this.#parts = { ...parts, rivals: new Rivals(parts), admission: new Admission(parts.clock), newLoadBudget }
    this.#overviews = new Overviews(this.#parts, (control) => this.#members.get(control))
    this.needed = new NeededRecords(this.#parts, this.#overviews)
    this.backlogs = new BacklogCounts(this.#parts, this.#overviews)
    const { presence, sync, pulses } = parts
    this.#offs = [
      sync.onHolder((topic) => this.#members.get(topic)?.wakeUp()),
      presence.onChange(() => {
        for (const member of pulses.resting) member.wakeUnlessAllPulse()
      }),
    ]
    this.#timer = everyPaced(parts.clock, limits.groupSweepMs, () => this.#sweep())
  }

  /**
   * Starts removing acknowledged queue records from disk. `attributesOf` reads the send attributes from a record's
   * headers.
   */
  cleanQueues(attributesOf: AttributesOf): void {
    this.#cleanup = new QueueCleanup(this.#parts, this.#overviews, attributesOf)
  }

  wakeOn(topic: TopicName): void {
    for (const member of this.#members.values()) if (member.options.topic === topic) member.wakeUp()
  }

  /** Returns the `Group` object that applications use. Throws `InvalidOption`, `InvalidTopic` or `GroupConflict`. */
  group(topic: TopicName, name: string, options: GroupOptions, codec: Codec): Group<unknown> {
    const checked = checkGroupOptions(topic, name, options)
    return new PublicGroup(codec, {
      member: () => this.member(topic, name, checked),
      dead: (member) => this.#parts.deadLettersOf(member),
      delete: () => this.delete(topic, name),
    })
  }

  /**
   * Returns this peer's member of a group, and creates the member on first use. `attributesOf` reads a record's send
   * attributes, and is given only for the group of a queue. Throws `GroupConflict`.
   */
  member(
    topic: TopicName,
    group: string,
    checked: CheckedGroupOptions,
    attributesOf?: MemberOptions['attributesOf'],
  ): Member {
    const control = controlOf(topic, group)
    if (!checked.isGuess) this.#members.get(control)?.endGuess(checked.settings)
    const known = this.#members.get(control)
    const conflict = known && conflictOf({ topic, group }, checked.settings, known.options.settings)
    if (conflict !== undefined) throw conflict
    // Forget a member that has failed, for example because its settings conflict with those of the group. The
    // application can then open the group again with other settings.
    const onFailed = () => this.#members.delete(control)
    const isDraining = () => this.#isDraining
    known?.change(checked.asked)
    // Copy the settings, because the member updates them in place when the group's settings change.
    const settings = { ...checked.settings }
    const member =
      known ??
      new Member(this.#parts, { ...checked, settings, topic, group, control, attributesOf, onFailed, isDraining })
    this.#members.set(control, member)
    return member
  }

  /**
   * Returns summaries of the groups that were opened on this peer, and of the groups whose control topics are in
   * `known`. The result has at most `limits.groupsListedMax` entries.
   */
  async list(known: Iterable<TopicName>, only?: TopicName): Promise<GroupSummary[]> {
    const places = new Map<TopicName, OverviewPlace>()
    // Skip the groups of queues and responders. Their names start with `_`, and they are listed elsewhere.
    for (const control of known) {
      const place = placeOf(control)
      if (place !== undefined && !place.group.startsWith('_')) places.set(control, place)
    }
    for (const { options } of this.#members.values())
      if (options.attributesOf === undefined) places.set(options.control, options)
    const wanted = [...places.values()].filter(({ topic }) => only === undefined || topic === only)
    const nameOf = ({ topic, group }: OverviewPlace) => `${topic}.${group}`
    wanted.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))
    const found = await Promise.all(wanted.slice(0, limits.groupsListedMax).map((place) => this.#overviews.of(place)))
    return found.filter((summary) => summary !== undefined)
  }

  /** Returns the groups that are open on this peer. */
  places(): OverviewPlace[] {
    return [...this.#members.values()].flatMap(({ options, isOpen }) => (isOpen ? options : []))
  }

  /** Whether this peer already stores the control topic. If so, the group can be inspected without fetching data. */
  isKept(control: TopicName): boolean {
    return this.#overviews.isKept(control)
  }

  /** Describes a group without joining it. Resolves with undefined if no member has opened the group yet. */
  summary(
    topic: TopicName,
    group: string,
    attributesOf: MemberOptions['attributesOf'],
  ): Promise<GroupSummary | undefined> {
    return this.#overviews.of({ control: controlOf(topic, group), topic, group, attributesOf })
  }

  /** Deletes a group by deleting its control topic. Rejects with the same errors as `TopicRegistry.delete`. */
  delete(topic: TopicName, group: string): Promise<void> {
    return this.#parts.registry.delete(controlOf(topic, group))
  }

  /**
   * Deletes a queue's topic and its control topic.
   *
   * The name of a control topic normally contains the queue's name, so deleting the queue's topic deletes both. But if
   * the queue's name is too long, the control topic is named by a hash. It must then be deleted separately.
   */
  async deleteQueue(topic: TopicName): Promise<void> {
    await this.#parts.topics.topic(topic, codecOf('bytes')).delete()
    if (placeOf(controlOf(topic, queueGroup)) === undefined) await this.delete(topic, queueGroup)
  }

  async onDeleted({ topic, time }: Deletion): Promise<void> {
    const { registry } = this.#parts
    const isAffected = (control: TopicName) => control === topic || placeOf(control)?.topic === topic
    this.#overviews.forget(isAffected)
    for (const control of this.#reportedLosses) if (isAffected(control)) this.#reportedLosses.delete(control)
    const used: TopicName[] = []
    for (const member of [...this.#members.values()]) {
      const { topic: on, group, control } = member.options
      if (on !== topic && control !== topic) continue
      const error =
        // Report the deletion of a queue's group as `TopicDeleted` too, so that the application always gets the same
        // error. If a queue has a long name, its group is deleted separately from its topic, and we may learn of the
        // group's deletion first.
        on === topic || group === queueGroup
          ? new GrapevineError('TopicDeleted', `topic ${on} was deleted`, { topic: on })
          : new GrapevineError('GroupDeleted', `group ${group} on ${on} was deleted`, { topic: on, group })
      if (member.onDeleted(time, error)) used.push(on, control)
    }
    await Promise.all([...new Set(used)].map((each) => registry.use(each)))
  }

  standings(topic: TopicName, place: RecordPlace): RecordStanding[] {
    const members = [...this.#members.values()].filter(({ options }) => options.topic === topic)
    return members.map((member) => member.standing(place))
  }

  /** Counts this peer's slots in each open group. The internal groups of queues and responders are left out. */
  slots(): { topic: TopicName; group: string; held: number }[] {
    const open = [...this.#members.values()].filter(
      ({ options, isOpen }) => isOpen && options.attributesOf === undefined,
    )
    return open.map(({ options: { topic, group }, slotsHeld }) => ({ topic, group, held: slotsHeld }))
  }

  get isDraining(): boolean {
    return this.#isDraining
  }

  /**
   * Ends all consumers, and waits for their in-flight records to be settled. The wait ends after `limits.lastRecordMs`,
   * and other peers then redeliver the remaining records.
   */
  async drain(): Promise<void> {
    this.#isDraining = true
    const draining = Promise.all([...this.#members.values()].map((member) => member.drain()))
    await waitAtMost(this.#parts.clock, limits.lastRecordMs, draining)
  }

  async close(): Promise<void> {
    this.#timer.cancel()
    this.#cleanup?.close()
    await this.#overviews.close()
    for (const off of this.#offs) off()
    this.#parts.rivals.close()
    await Promise.all([...this.#members.values()].map((member) => member.close()))
  }

  /**
   * Runs the periodic maintenance of all groups. Idle groups are included less often, because their state does not
   * change.
   */
  #sweep(): void {
    const isTurnOfAll = this.#sweeps++ % idleSweeps === 0
    const members = [...this.#members.values()].filter((member) => isTurnOfAll || !member.isIdle)
    this.#compactControlLogs()
    this.#cleanup?.sweep(isTurnOfAll)
    for (const { options, isOpen } of members)
      if (isOpen && (passingKindOf(options.topic) === '$requests.' || options.topic === schedulesTopic))
        this.#cleanup?.sweepInternal(options)
    if (isTurnOfAll) this.#closeIdleRequests()
    this.#overviews.sweep()
    for (const member of members) member.sweep(limits.groupSweepMs)
  }

  /**
   * Closes the consumer group of a request topic if this peer has sent no request to that topic for `requestsIdleMs`.
   */
  #closeIdleRequests(): void {
    for (const [control, member] of this.#members) {
      if (passingKindOf(member.options.topic) !== '$requests.' || member.unusedMs < requestsIdleMs) continue
      this.#members.delete(control)
      member.close().catch(this.#parts.clock.tasks.reporting('close an idle group', operatingErrors))
    }
  }

  /**
   * Emits a warning that control messages were removed before a snapshot covered them. Each group gets only one
   * warning, because such losses tend to repeat.
   */
  #onMessagesLost(control: TopicName): void {
    if (this.#reportedLosses.has(control)) return
    this.#reportedLosses.add(control)
    const place = placeOf(control)
    this.#parts.onLimit('groupNoticeBytesMax', lostMessagesReason(control, place), place?.topic)
  }

  /** Compacts every large control topic on this peer, including those of groups in which the peer is not a member. */
  #compactControlLogs(): void {
    const { placement, clock } = this.#parts
    // On a full disk, the control topics live on the reserve.
    const maxBytes = this.#parts.isAnyLowOnDisk?.() ? limits.groupNoticeSegmentBytes : limits.groupNoticeBytes
    for (const [topic, { log }] of placement.held()) {
      if (log.bytes <= maxBytes || passingKindOf(topic) !== controlPrefix) continue
      const onLost = () => this.#onMessagesLost(topic)
      const compaction = getOrAdd(this.#compactions, log, () => new ControlLogCompaction(log, clock, { onLost }))
      clock.tasks.run('compact a control topic', compaction.run(maxBytes), operatingErrors)
    }
  }
}

interface GroupParts {
  member(): Member
  dead(member: Member): DeadLetters
  delete(): Promise<void>
}

class PublicGroup<T> implements Group<T> {
  readonly topic: TopicName
  readonly name: string
  #current: Member
  readonly #codec: Codec
  readonly #parts: GroupParts

  constructor(codec: Codec, parts: GroupParts) {
    const member = parts.member()
    this.topic = member.options.topic
    this.name = member.options.group
    this.#parts = parts
    this.#current = member
    this.#codec = codec
  }

  get #member(): Member {
    if (this.#current.isReleased) this.#current = this.#parts.member()
    return this.#current
  }

  consume(options: ConsumeOptions = {}): AsyncIterable<GroupRecord<T>> {
    return new Consumer<T>(this.#member, this.#codec, options)
  }

  status(): Promise<GroupStatus> {
    return this.#member.status()
  }

  seek(to: GroupPosition): Promise<void> {
    return this.#member.seek(to)
  }

  events(): AsyncIterable<GroupEvent> {
    // Ignore the error if the group cannot be opened. The application gets that error when it calls `status()`.
    this.#member.open().catch(() => undefined)
    return this.#member.events.listen()
  }

  deadLetters(options: { max?: number } = {}): Promise<Message<T>[]> {
    return this.#parts.dead(this.#member).browse(this.#codec, options) as Promise<Message<T>[]>
  }

  redrive(options: { max?: number; ids?: readonly string[] | undefined } = {}): Promise<number> {
    return this.#parts.dead(this.#member).redrive(options)
  }

  delete(): Promise<void> {
    return this.#parts.delete()
  }

  drain(): Promise<void> {
    return this.#member.drain()
  }
}
