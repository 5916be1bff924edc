/** An application's named subscription to subjects. It is a session with one filter that never expires. */
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { unpackContent } from '../base/message/overflow.ts'
import { checkWhere } from '../base/message/where.ts'
import type { SubjectValue } from '../base/types.ts'
import { withoutDeliveryHeaders } from '../messaging/subject/message.ts'
import type { SubscribeRequest } from '../messaging/subject/public-subjects.ts'
import type { OpenSubscription, SubscriptionEvents } from '../messaging/subject/public-subscription.ts'
import type { ScopeSubjects, Session, SessionReading, SubjectMessage, SubjectSink } from './subjects.ts'

/** Begins the session key of an application's subscriber. Other keys, such as `mqtt/ID`, are shown as they are. */
export const ownPrefix = 'api/'

export class NamedSubscriber implements OpenSubscription {
  readonly #session: Session
  readonly #reading: SessionReading
  readonly #events: SubscriptionEvents
  /** The ids of the messages that the previous subscription left unacknowledged. They are delivered first. */
  readonly #toResend: string[]
  #isResending = false

  private constructor(session: Session, reading: SessionReading, events: SubscriptionEvents) {
    this.#session = session
    this.#reading = reading
    this.#events = events
    this.#toResend = [...reading.held]
  }

  static async open(
    subjects: ScopeSubjects,
    request: SubscribeRequest & { name: string },
    events: SubscriptionEvents,
  ): Promise<NamedSubscriber> {
    const { name, filter, where, retained = false } = request
    const data = { name, topic: filter }
    let target: SubjectSink | undefined
    const sink = {
      hasRoom: () => target?.hasRoom() ?? false,
      onMessage: (message: SubjectMessage) => target?.onMessage(message, []),
    }
    const lost = new GrapevineError(
      'SubscriptionDeleted',
      `subscriber ${name} was deleted, or has moved to another peer`,
      data,
    )
    const options = { resumes: true, expiresMs: Number.POSITIVE_INFINITY, onLost: () => events.onFailed(lost) }
    const claimed = await subjects.session(`${ownPrefix}${name}`, sink, options)
    if (claimed === undefined)
      throw new GrapevineError(
        'SubscriptionInUse',
        `subscriber ${name} is open: close it first, or take another name`,
        data,
      )
    const { session, reading } = claimed
    try {
      const add = await subjects.prepareFilters(reading, retained)
      add({
        filter: { filter, selector: checkWhere(where) },
        retained: retained && reading.filter(filter) === undefined,
      })
      for (const other of reading.filters()) if (other !== filter) reading.delete(other)
      await session.save()
    } catch (error) {
      await session.release()
      throw error
    }
    const subscriber = new NamedSubscriber(session, reading, events)
    target = { hasRoom: () => subscriber.#hasRoom(), onMessage: (message) => subscriber.#deliver(message) }
    return subscriber
  }

  resume(): void {
    if (this.#toResend.length === 0) this.#reading.subscription.resume()
    else if (!this.#isResending) this.#resend().catch(this.#events.onFailed)
  }

  close(): Promise<void> {
    return this.#session.release()
  }

  #hasRoom(): boolean {
    return this.#toResend.length === 0 && this.#reading.held.size < limits.subjectHeldMax && this.#events.hasRoom()
  }

  #deliver(message: SubjectMessage): void {
    const { id, isRetained } = message
    this.#reading.held.add(id)
    this.#events.onMessage({ ...copyOf(message), isRetained, ack: this.#ack.bind(this, id) })
  }

  #ack(id: string): Promise<void> {
    if (this.#reading.held.delete(id)) this.resume()
    return this.#session.save()
  }

  async #resend(): Promise<void> {
    this.#isResending = true
    for (let [id] = this.#toResend; id !== undefined && this.#events.hasRoom(); [id] = this.#toResend) {
      const message = await this.#reading.heldMessage(id)
      this.#toResend.shift()
      if (message === 'gone') this.#reading.held.delete(id)
      else if (message !== 'later') this.#deliver(message)
    }
    this.#isResending = false
    if (this.#toResend.length === 0) this.resume()
  }
}

/** Copies the value, because a view would keep its whole batch in memory, and other subscribers share it. */
export function copyOf(message: SubjectMessage): SubjectValue<Uint8Array> {
  const { value, headers } = unpackContent(message)
  return {
    subject: message.name,
    value: new Uint8Array(value),
    headers: withoutDeliveryHeaders(headers),
    time: message.time,
  }
}
