/**
 * Passes a peer's events to the application, the metrics and the log. Also remembers the events that report a problem,
 * which `status()` returns as `troubles`.
 */
import { isError } from './errors.ts'
import { EventStream, severeEvents } from './events.ts'
import { limits } from './limits.ts'
import type { Ports, Timers } from './ports.ts'
import { diskErrors, isExpected } from './tasks.ts'
import type { PeerEvent, TopicName } from './types.ts'

type Untimed<E> = E extends PeerEvent ? Omit<E, 'time'> : never

const isGrave = new Set<PeerEvent['type']>(severeEvents)
const isTrouble = new Set<PeerEvent['type']>([...severeEvents, 'refused', 'login-refused', 'misbehaved'])

export class PeerEvents {
  readonly stream: EventStream<PeerEvent> = new EventStream()
  readonly troubles: PeerEvent[] = []
  readonly #ports: Pick<Ports<Timers>, 'clock' | 'log' | 'meter' | 'warn'>
  /** The cause and the time of the last failed disk write. */
  #refused: { by: 'full' | 'failing'; at: number } | undefined
  #endLowOnDisk: (() => void) | undefined

  constructor(ports: Pick<Ports<Timers>, 'clock' | 'log' | 'meter' | 'warn'>) {
    this.#ports = ports
  }

  /** `full` below the watermark. Otherwise `full` or `failing` if a disk write has failed recently, or `open`. */
  get storage(): 'open' | 'full' | 'failing' {
    if (this.#endLowOnDisk !== undefined) return 'full'
    const { by = 'open', at = 0 } = this.#refused ?? {}
    return this.#ports.clock.now() - at < limits.storageFullMs ? by : 'open'
  }

  /** Call this with the free space when it falls below the watermark, and with undefined when it has recovered. */
  setLowOnDisk(space: { freeBytes: number; freeBytesMin: number } | undefined): void {
    this.#endLowOnDisk?.()
    this.#endLowOnDisk = undefined
    if (this.#refused?.by === 'full') this.#refused = undefined
    if (space === undefined) return
    const [free, min] = [space.freeBytes, space.freeBytesMin].map((bytes) => `${(bytes / 2 ** 20).toFixed(1)} MiB`)
    const reason = `The disk has ${free} free, below its watermark of ${min}. Publishers are blocked, and consumers go on. Consume or delete messages, or free some space.`
    this.#endLowOnDisk = this.onLimit('diskFreeBytesMin', reason)
  }

  /** Yields events for internal listeners. The buffered start-up events remain available to the application. */
  watch(): AsyncIterable<PeerEvent> {
    return this.stream.listen({ isFirst: false })
  }

  emit(event: Untimed<PeerEvent>): void {
    this.#emit({ ...event, time: this.#ports.clock.now() })
  }

  /** Reports a temporary problem. Call the returned function when the problem ends, to remove it from `troubles`. */
  report(event: PeerEvent): () => void {
    this.#emit(event)
    return () => {
      const at = this.troubles.indexOf(event)
      if (at >= 0) this.troubles.splice(at, 1)
    }
  }

  /** Like `report`, for a danger to confirmed records, of which an application must hear even without a listener. */
  warn(event: Untimed<PeerEvent> & { reason: string }): () => void {
    this.#ports.warn?.(event.reason)
    return this.report({ ...event, time: this.#ports.clock.now() })
  }

  /** Reports that a limit was reached. Call the returned function when the work resumes. */
  readonly onLimit = (limit: string, reason: string, topic?: TopicName): (() => void) =>
    this.report({ type: 'limit-reached', limit, ...(topic && { topic }), reason, time: this.#ports.clock.now() })

  /**
   * Reports a failed disk write. `troubles` keeps only one such event of each type, however many topics are affected,
   * so that a full disk does not push other problems out of the list.
   */
  readonly onStorageError = (topic: TopicName, error: unknown): void => {
    const time = this.#ports.clock.now()
    let event: PeerEvent
    if (isError(error, 'StorageFull')) event = { type: 'storage-full', topic, time }
    else if (isError(error, 'StorageFailed')) event = { type: 'storage-failed', topic, time, reason: error.message }
    else {
      if (!isExpected(error, [isError, 'WireError', ...diskErrors])) this.onTaskFailure('store records', error)
      return
    }
    this.#refused = { by: event.type === 'storage-full' ? 'full' : 'failing', at: time }
    this.#replace(event, ({ type }) => type === event.type)
  }

  /** Reports an unexpected error of a background task. `troubles` keeps one event for each task. */
  readonly onTaskFailure = (task: string, error: unknown): void => {
    const event: PeerEvent = { type: 'task-failed', task, reason: String(error), time: this.#ports.clock.now() }
    this.#replace(event, (other) => other.type === event.type && other.task === task, error)
  }

  /** Emits the event in place of an earlier one of its kind, unless the earlier one is recent. */
  #replace(event: PeerEvent, isAlike: (other: PeerEvent) => boolean, cause?: unknown): void {
    const last = this.troubles.findIndex(isAlike)
    const toldAt = this.troubles[last]?.time ?? Number.NEGATIVE_INFINITY
    if (Math.abs(event.time - toldAt) < limits.storageToldEveryMs) return
    if (last >= 0) this.troubles.splice(last, 1)
    this.#emit(event, cause)
  }

  #emit(event: PeerEvent, cause?: unknown): void {
    const { meter, log } = this.#ports
    this.stream.emit(event)
    meter?.happened(event.type)
    if (event.type === 'changed') log.info(event, event.type)
    if (!isTrouble.has(event.type)) return
    this.troubles.push(event)
    if (this.troubles.length > limits.troublesMax) {
      // Drop a minor event first, so that frequent events such as failed logins cannot push out the severe events.
      const others = this.troubles.findIndex(({ type }) => !isGrave.has(type))
      this.troubles.splice(Math.max(0, others), 1)
    }
    if (isGrave.has(event.type)) log.warn(cause === undefined ? event : { ...event, err: cause }, event.type)
    else log.info(event, event.type)
  }
}
