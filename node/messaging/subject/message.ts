/** A message as subscribers receive it. All subscribers that read it together share one object. */
import { linkHeaders, sendHeaders } from '../../base/message/headers.ts'
import type { FeedId, Headers } from '../../base/types.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { asOriginal } from '../topic/compaction-copy.ts'
import { type Opened, recordsOf } from '../topic/message.ts'
import type { Qos, SubjectFilter } from './address.ts'
import { placeOf } from './position.ts'

/** Begins the id of a retained value. The ids of other messages begin with their feed. */
export const retainedIdPrefix = 'retained/'

export class SubjectMessage {
  readonly name: string
  /** True if the subscriber gets the message because it was retained, rather than because it was just published. */
  readonly isRetained: boolean
  readonly #opened: Opened
  readonly #at: number
  #headers: Headers | undefined

  constructor(opened: Opened, at: number, name: string, isRetained = false) {
    this.#opened = opened
    this.#at = at
    this.name = name
    this.isRetained = isRetained
  }

  /** A view of the batch that contains the message. Copy the value to keep it for long. */
  get value(): Uint8Array {
    return this.#opened.records.value(this.#at)
  }

  get headers(): Headers {
    this.#headers ??= this.#opened.records.headers(this.#at)
    return this.#headers
  }

  get time(): number {
    return this.#opened.head.fields.time + this.#opened.records.timeDelta(this.#at)
  }

  get feed(): FeedId {
    return this.#opened.head.feed
  }

  get place(): number {
    return placeOf(this.#opened.head.fields.seq, this.#at)
  }

  get offset(): number {
    return this.#opened.offset + this.#at
  }

  /** Identifies the message on every peer. The id of a retained value stands for the subject's newest value. */
  get id(): string {
    return this.isRetained ? `${retainedIdPrefix}${this.name}` : `${this.feed}/${this.place}`
  }
}

export function qosOf(headers: Headers): Qos {
  const text = headers[subjectHeaders.qos]
  return text === undefined ? 1 : text === '0' ? 0 : 2
}

const deliveryHeaders = new Set<string>([
  subjectHeaders.qos,
  subjectHeaders.retain,
  subjectHeaders.origin,
  subjectHeaders.retry,
  sendHeaders.dedup,
  ...Object.values(linkHeaders),
])

/**
 * Removes the headers that control the delivery of one message. If an application copied them to another message,
 * subscribers would take that message for a retained value, or drop it as a duplicate.
 */
export function withoutDeliveryHeaders(headers: Headers): Headers {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !deliveryHeaders.has(name)))
}

export function isExpired(headers: Headers, now: number): boolean {
  const expires = headers[sendHeaders.expires]
  return expires !== undefined && Number(expires) <= now
}

/** Whether a message whose subject matches the filter also meets the filter's other conditions. */
export function accepts(
  { selector, notFrom }: SubjectFilter,
  message: Pick<SubjectMessage, 'headers' | 'time'>,
): boolean {
  if (notFrom !== undefined && message.headers[subjectHeaders.origin] === notFrom) return false
  return selector?.matches(message) ?? true
}

/** Reads one message. Resolves with undefined if the log no longer has it. */
export async function messageAt(
  log: TopicLog,
  offset: number,
  isRetained: boolean,
): Promise<SubjectMessage | undefined> {
  const found = await log.at(offset)
  if (found === undefined || 'damaged' in found || found.offset > offset) return undefined
  const records = recordsOf(found.batch)
  const at = offset - found.offset
  const name = records?.key(at)
  if (records === undefined || name === undefined) return undefined
  const opened = { head: found.batch.head, records, offset: found.offset }
  return new SubjectMessage(isRetained ? asOriginal(opened, at) : opened, at, name, isRetained)
}
