/**
 * Removes acknowledged records from disk. This runs for every queue that this peer stores, even if the peer has no
 * consumers. The queue's control topic shows which records are acknowledged. See docs/internals/queues.md, "Freeing the
 * disk".
 */
import { limits } from '../../../base/limits.ts'
import { diskErrors, expecting, operatingErrors } from '../../../base/tasks.ts'
import type { TopicName } from '../../../base/types.ts'
import { isOwn } from '../../../base/wire/topic.ts'
import type { TopicLog } from '../../../storage/store/topic-log.ts'
import { controlOf, type GroupPlace } from '../control-topic.ts'
import type { AttributesOf } from '../delivery/send-attributes.ts'
import type { MemberParts } from '../member.ts'
import { slotCount } from '../membership/slots.ts'
import { type Overviews, openRecordsOf } from '../overview.ts'
import { queueGroup } from '../settings.ts'
import { DoneRemoval } from './done-removal.ts'
import { KnownControls, OpenSubscriptions } from './other-readers.ts'

/** The cleanup state of a log that is large enough to be worth cleaning. */
interface Watched {
  group: string
  sweeps: number
  /**
   * `endOffset` is the end of the log at the last sweep. `idleSweeps` is the number of sweeps since the log last grew.
   */
  endOffset: number
  idleSweeps: number
  removal: DoneRemoval | undefined
  isRunning: boolean
}

/**
 * The number of sweeps to wait before the first cleanup. The wait gives this peer time to discover other readers of the
 * topic.
 */
const settleSweeps = (2 * limits.groupLeaseMs) / limits.groupSweepMs
const idleSweepsMax = limits.queueIdleMs / limits.groupSweepMs

export class QueueCleanup {
  readonly #parts: MemberParts
  readonly #overviews: Overviews
  readonly #attributesOf: AttributesOf
  readonly #subscriptions: OpenSubscriptions
  readonly #watched = new WeakMap<TopicLog, Watched>()

  constructor(parts: MemberParts, overviews: Overviews, attributesOf: AttributesOf) {
    this.#parts = parts
    this.#overviews = overviews
    this.#attributesOf = attributesOf
    this.#subscriptions = new OpenSubscriptions(parts)
  }

  /**
   * Starts the cleanup of large queues. Call this every `limits.groupSweepMs`. A sweep also looks for other groups and
   * subscriptions that read a queue's topic. If `isThorough` is true, that search includes small queues.
   */
  sweep(isThorough: boolean): void {
    const { placement, topics } = this.#parts
    const subscribed = topics.readers.subscribed()
    const isDue = (log: TopicLog) => isLarge(log) || placement.isFull(log.topic)
    const logs: TopicLog[] = []
    for (const [topic, { log }] of placement.held())
      if (!isOwn(topic) && (isThorough || isDue(log) || subscribed.has(topic))) logs.push(log)
    const controls = new KnownControls(logs.length > 0 ? placement.known() : new Set())
    const queues = logs.filter(({ topic }) => controls.queues.has(topic))
    this.#subscriptions.announce(new Set(queues.map(({ topic }) => topic).filter((topic) => subscribed.has(topic))))
    for (const log of queues) {
      const others = controls.othersOf(log.topic)
      this.#remember(others)
      const hasReaders = others.length > 0 || subscribed.has(log.topic)
      const isSpared = () => placement.isFull(log.topic) || placement.sparedEnd(log) > log.startOffset
      if (hasReaders ? isSpared() : isDue(log)) this.#watch(log, queueGroup, hasReaders)
      else this.#watched.delete(log)
    }
  }

  /**
   * Starts removing the acknowledged records of an internal queue, such as answered requests. The group must be open on
   * this peer.
   */
  sweepInternal({ topic, group }: GroupPlace): void {
    const log = this.#parts.placement.openedLog(topic)
    if (log !== undefined && isLarge(log)) this.#watch(log, group)
  }

  /** Announces to other peers that this peer no longer has subscriptions to the topics of queues. */
  close(): void {
    this.#subscriptions.announce(new Set())
  }

  /**
   * Starts storing the given control topics on this peer. Each control topic belongs to an additional reader of a
   * queue's topic (another group or a subscription). The stored copy lets this peer remember that reader after a
   * restart or during a network partition.
   */
  #remember(controls: readonly TopicName[]): void {
    const { placement, registry } = this.#parts
    for (const control of controls)
      if (!placement.isCarried(control) && !registry.isDeleted(control))
        this.#parts.clock.tasks.run('carry a control topic', placement.carryExtraCopy(control), operatingErrors)
  }

  #watch(log: TopicLog, group: string, hasReaders = false): void {
    const watched = this.#watched.get(log) ?? {
      group,
      sweeps: 0,
      endOffset: 0,
      idleSweeps: 0,
      removal: undefined,
      isRunning: false,
    }
    this.#watched.set(log, watched)
    const { endOffset } = watched
    watched.idleSweeps = endOffset === log.endOffset ? watched.idleSweeps + 1 : 0
    watched.endOffset = log.endOffset
    const isEarly = ++watched.sweeps <= settleSweeps
    if ((isEarly && !this.#parts.placement.isFull(log.topic)) || watched.isRunning) return
    watched.isRunning = true
    // Ignore errors, because the next sweep retries. A failing disk is still noticed, because publishing fails too.
    this.#clean(log, watched, hasReaders || isEarly ? 0 : endOffset)
      .catch(this.#parts.clock.tasks.reporting('clean up a queue', operatingErrors))
      .finally(() => {
        watched.isRunning = false
      })
  }

  /**
   * Removes the acknowledged records before `endOffset`, which was the end of the log at the previous sweep. Newer
   * records stay, because they may be needed by a subscriber that we have not discovered yet. In a queue that is
   * exempt from retention, acknowledged records stay for other readers only as long as retention would keep them.
   */
  async #clean(log: TopicLog, watched: Watched, endOffset: number): Promise<void> {
    const { group } = watched
    const { placement } = this.#parts
    const [last, isFull] = [log.segmentRanges().at(-1), placement.isFull(log.topic)]
    const sweepsMax = this.#parts.isAnyLowOnDisk?.() ? 1 : idleSweepsMax
    const isIdle = (last?.bytes ?? 0) >= limits.queueIdleBytes && watched.idleSweeps >= sweepsMax
    if (isIdle || (isFull && last?.offset !== last?.nextOffset)) await log.endSegment().catch(expecting(...diskErrors))
    if (log.segmentCount < 2) return
    const { state } = await this.#overviews.observe(controlOf(log.topic, group))
    const { settings, progress } = state
    if (settings === undefined) return
    const readEnd = Math.max(placement.sparedEnd(log), this.#subscriptions.isAnyElsewhere(state) ? 0 : endOffset)
    // A friend that skips a removed batch reports it as stored, which would confirm a copy that never existed.
    const end = Math.min(readEnd, this.#parts.topics.publishers.firstAwaited(log))
    if (end <= log.startOffset) return
    if (watched.removal?.parts.progress !== progress) {
      const place = { group, type: settings.type, attributesOf: this.#attributesOf }
      const open = openRecordsOf(log, this.#parts, state, place)
      watched.removal = new DoneRemoval({
        log,
        clock: this.#parts.clock,
        open,
        progress,
        slotCount: slotCount(settings.type),
      })
    }
    await watched.removal.run(end, isFull ? 0 : limits.queueDedupBytes)
  }
}

function isLarge(log: TopicLog): boolean {
  return log.segmentCount > 1 || log.bytes >= limits.queueIdleBytes
}
