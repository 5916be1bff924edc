/** Takes the messages of subjects through a durable session. */
import { Wakeup } from '../../base/async.ts'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import { FlowBlocked, FlowInterrupted, type Source } from '../../messaging/forward/forwarder.ts'
import type { Parcel } from '../../messaging/forward/parcel.ts'
import { sendDeadLetter } from '../../messaging/forward/topic-source.ts'
import type { Session, SessionReading, SubjectFilter, SubjectMessage, SubjectSink } from '../subjects.ts'
import type { ForwardParts } from './parts.ts'

export interface SubjectCursor {
  readonly namespace: string
  /** The key of the session. */
  readonly key: string
  /** The stored name of the queue for dead letters. */
  readonly deadLetter: string
  /** The filters that begin with the retained values. */
  readonly retainedFor: 'none' | 'new' | 'all'
  /** Returns the filters that the session must have now, given those that it has. */
  filters(had: readonly string[]): readonly SubjectFilter[]
  /** Returns how long the session must outlive its owner now. Default: for ever. */
  expiresMs?(): number
}

/** Begins the origin of a retained value that a new filter gets. Such values come in no order. */
export const retainedOrigin = 'retained/'

const prepareAttempts = 5

/** Gives the session its filters, so that it keeps the messages from now on. A running source starts again. */
export async function prepareSubjects(parts: ForwardParts, cursor: SubjectCursor): Promise<void> {
  // The source may take the session at the same moment, and then stores the filters itself.
  for (let attempt = 1; ; attempt++) {
    try {
      const { session } = await claim(parts, cursor, { hasRoom: () => false, onMessage() {} }, () => {})
      return await session.release()
    } catch (error) {
      const isOvertaken = error instanceof FlowBlocked || isError(error, 'PeerClosed')
      if (!isOvertaken || attempt === prepareAttempts) throw error
      if ((await getsFilters(parts, cursor)) && cursor.retainedFor !== 'all') return
    }
  }
}

/** Waits a while for the session's owner to store the filters. */
async function getsFilters({ subjects, steady }: ForwardParts, cursor: SubjectCursor): Promise<boolean> {
  const { table } = await subjects.space(cursor.namespace).sessions()
  for (const end = steady.now() + limits.forwardPatienceMs; steady.now() < end; ) {
    await steady.tasks.sleep(limits.forwardRetryMsMin)
    const stored = table.rows.get(cursor.key)?.session?.filters ?? []
    const isStored = ({ filter, selector }: SubjectFilter) =>
      stored.some((each) => each.filter === filter && each.selector === selector?.text)
    if (cursor.filters(stored.map(({ filter }) => filter)).every(isStored)) return true
  }
  return false
}

export async function forgetSubjects({ subjects }: ForwardParts, namespace: string, key: string): Promise<void> {
  await (await subjects.space(namespace).sessions()).delete(namespace, key)
}

/** Like `forgetSubjects`, but only for a session that would expire. */
export async function forgetExpiring(parts: ForwardParts, namespace: string, key: string): Promise<void> {
  const { table } = await parts.subjects.space(namespace).sessions()
  await table.barrier.pass()
  if (typeof table.rows.get(key)?.session?.expiresMs === 'number') await forgetSubjects(parts, namespace, key)
}

async function claim(parts: ForwardParts, cursor: SubjectCursor, sink: SubjectSink, onLost: () => void) {
  const { subjects } = parts.enter(cursor.namespace)
  const options = { resumes: true, takesOver: true, expiresMs: Number.POSITIVE_INFINITY, onLost }
  const claimed = await subjects.session(cursor.key, sink, options)
  if (claimed === undefined) throw new FlowBlocked('another peer forwards the subjects')
  const { session, reading } = claimed
  try {
    const add = await subjects.prepareFilters(reading, cursor.retainedFor !== 'none')
    // The previous owner may have added a filter, which must not be taken for an obsolete one.
    await parts.view.lookUp()
    session.expiresMs = cursor.expiresMs?.() ?? session.expiresMs
    const had = reading.filters()
    const wanted = cursor.filters(had)
    const isOwed = (text: string) =>
      cursor.retainedFor === 'all' || (cursor.retainedFor === 'new' && !had.includes(text))
    for (const filter of wanted) add({ filter: { ...filter, keepsAll: true }, retained: isOwed(filter.filter) })
    for (const text of had) if (!wanted.some(({ filter }) => filter === text)) reading.delete(text)
    await session.save()
    return claimed
  } catch (error) {
    await session.release()
    throw error
  }
}

/** A parcel's key is its subject. */
export async function openSubjectSource(
  parts: ForwardParts,
  cursor: SubjectCursor,
  run: AbortController,
): Promise<Source> {
  let source: SubjectSource | undefined
  const sink: SubjectSink = { hasRoom: () => source?.hasRoom === true, onMessage: (message) => source?.add(message) }
  const onLost = () => run.abort(new FlowInterrupted('the session has a new owner'))
  source = new SubjectSource(parts, cursor, await claim(parts, cursor, sink, onLost))
  return source
}

type Taken = Parcel & { readonly id: string }

class SubjectSource implements Source<Taken> {
  readonly #parts: ForwardParts
  readonly #cursor: SubjectCursor
  readonly #session: Session
  readonly #reading: SessionReading
  readonly #arrival = new Wakeup()
  /** The ids of the messages that the previous owner left unacknowledged. They go first. */
  readonly #toResend: string[]
  #waiting: Taken[] = []
  #bytes = 0

  constructor(parts: ForwardParts, cursor: SubjectCursor, claimed: { session: Session; reading: SessionReading }) {
    this.#parts = parts
    this.#cursor = cursor
    this.#session = claimed.session
    this.#reading = claimed.reading
    this.#toResend = [...claimed.reading.held].reverse()
  }

  get hasRoom(): boolean {
    return this.#toResend.length === 0 && !this.#isFull && this.#reading.held.size < limits.subjectHeldMax
  }

  get #isFull(): boolean {
    return this.#waiting.length >= limits.deliveredMax || this.#bytes >= limits.forwardBatchBytes
  }

  add(message: SubjectMessage): void {
    const { id, feed, place: position, name: key, value, headers, time, isRetained } = message
    const parcel = { origin: isRetained ? retainedOrigin + feed : feed, position, key, value, headers, time, id }
    this.#reading.held.add(id)
    this.#waiting.push(parcel)
    this.#bytes += value.length
    this.#arrival.wake()
  }

  async take(max: number): Promise<Taken[]> {
    for (let id = this.#toResend.at(-1); id !== undefined && !this.#isFull; id = this.#toResend.at(-1)) {
      const message = await this.#reading.heldMessage(id)
      this.#toResend.pop()
      if (message === 'gone') this.#reading.held.delete(id)
      else if (message !== 'later') this.add(message)
    }
    this.#resume()
    while (this.#waiting.length === 0) await this.#arrival.next()
    const taken = this.#waiting.splice(0, max)
    for (const { value } of taken) this.#bytes -= value.length
    this.#resume()
    return taken
  }

  /** A lost acknowledgement only repeats messages, so the session is saved at leisure. */
  async ack(parcels: readonly Taken[]): Promise<void> {
    for (const { id } of parcels) this.#reading.held.delete(id)
    this.#session.saveSoon()
    this.#resume()
  }

  async reject(parcel: Taken, reason: string): Promise<void> {
    const { deadLetter: to, key: group } = this.#cursor
    const headers = { ...parcel.headers, [subjectHeaders.name]: parcel.key as string }
    await sendDeadLetter(this.#parts.topics, { to, group, reason }, { value: parcel.value, headers })
    await this.ack([parcel])
  }

  close(): Promise<void> {
    return this.#session.release()
  }

  #resume(): void {
    if (this.hasRoom) this.#reading.subscription.resume()
  }
}
