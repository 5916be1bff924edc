/** Serves `/v1/publish`. Pauses the socket while too many bytes are waiting to be confirmed. */

import type { WebSocket } from 'ws'
import type { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { Inbox } from '../../base/inbox.ts'
import type { Outgoing, Receipt } from '../../base/types.ts'
import type { ApiBroker, BrokerTopic } from './broker.ts'
import type { Caller } from './caller.ts'
import { Channel } from './channel.ts'
import { badRequest, type Failure, failureOf } from './failures.ts'
import { openFrame, openOutgoing, parseJson, publisherMessage, publishHead, publishOpening } from './frame.ts'

type Opening = z.infer<typeof publishOpening>
type Head = z.infer<typeof publishHead>
interface BulkPart {
  records: Outgoing<Uint8Array>[]
  bytes: number
}

/** A confirmation that `count` consecutive records were published. `id` and `receipt` are those of the first record. */
export interface Taken<R> {
  id: number
  count: number
  receipt: R
}

export interface Untaken {
  id: number
  count: number
  failure: Failure
}

type Answer = { id: number | undefined } & ({ receipt: Receipt } | { failure: Failure })

/**
 * The maximum number of answers in one WebSocket message. The limit keeps messages small, and lets the client process
 * the first answers while the peer prepares more.
 */
const answersMax = 250

/**
 * Serves one publisher. If the URL has the query parameter `batches`, one WebSocket message can contain several records
 * or several answers.
 */
export function servePublish(socket: WebSocket, broker: ApiBroker, query: object, caller: Caller): void {
  new PublishSession(socket, broker, 'batches' in query, caller)
}

class PublishSession {
  readonly #channel: Channel
  readonly #broker: ApiBroker
  readonly #caller: Caller
  readonly #parts = new Inbox<BulkPart>()
  readonly #takesBatches: boolean
  #answers: (Taken<Receipt> | Untaken)[] = []
  #topic: BrokerTopic | undefined
  #isBulk = false
  #lastAdmitted: Promise<void> = Promise.resolve()

  constructor(socket: WebSocket, broker: ApiBroker, takesBatches: boolean, caller: Caller) {
    this.#caller = caller
    this.#broker = broker
    this.#takesBatches = takesBatches
    this.#channel = new Channel(socket, {
      onText: (text) => this.#orFail(() => this.#onText(text)),
      onFrame: (bytes) => this.#orFail(() => this.#onFrame(bytes)),
      onClose: () => this.#parts.fail(badRequest('the connection ended before the last record')),
    })
    if (takesBatches) this.#channel.send({ type: 'batches' })
  }

  #orFail(act: () => void): void {
    try {
      act()
    } catch (error) {
      this.#fail(error)
    }
  }

  #fail(error: unknown): void {
    this.#channel.fail(error)
    // Clear the topic, so that no further records from this connection are published. The client assumes that they
    // failed.
    this.#topic = undefined
    this.#parts.fail(error)
  }

  #onText(text: string): void {
    if (this.#topic) {
      parseJson(text, publisherMessage)
      this.#parts.end()
      return
    }
    const opening = parseJson(text, publishOpening)
    this.#topic = this.#broker.topic(opening.topic)
    this.#isBulk = opening.many !== undefined
    if (opening.many) this.#publishMany(this.#topic, opening.many).catch((error) => this.#fail(error))
  }

  #onFrame(bytes: Buffer): void {
    if (!this.#topic) throw badRequest('records came before the opening message')
    const { head, body } = openFrame(bytes, publishHead)
    if (this.#isBulk && head.topic !== undefined) throw badRequest('all parts of one publishMany go to one topic')
    const topic = head.isQueue ? this.#queueOf(head, this.#topic) : this.#topicOf(head, this.#topic)
    if (topic === undefined) return
    const records = this.#broker.withRules(topic.name, openOutgoing(body, head.count))
    this.#caller.restrictHeaders(records)
    this.#channel.hold(bytes.length)
    const lifted = this.#broker.memoryLifted()
    if (lifted !== undefined) this.#channel.holdUntil(lifted).catch(this.#broker.reporting('wait for memory'))
    const each = bytes.length / records.length
    const checkRoom = this.#broker.roomCheckOf(topic.name)
    if (this.#isBulk) this.#parts.push({ records, bytes: bytes.length })
    else if (this.#takesBatches && topic.publishEach !== undefined && checkRoom === undefined)
      this.#publishEach(topic, records, head, each)
    else
      for (const [at, record] of records.entries()) {
        const id = this.#takesBatches && head.id !== undefined ? head.id + at : head.id
        const admitted = checkRoom && this.#lastAdmitted.then(() => checkRoom(record))
        const published = this.#publishOne(topic, record, { ...head, id, admitted }, each)
        // The queue's length includes this record only after the record is stored. So the next call of `checkRoom`
        // waits until then.
        if (admitted !== undefined) this.#lastAdmitted = published
      }
  }

  #topicOf({ topic }: Head, usual: BrokerTopic): BrokerTopic {
    return topic === undefined ? usual : this.#broker.topic(topic)
  }

  /** Refuses only this message, because a client's queues share their connection. */
  #queueOf(head: Head, usual: BrokerTopic): BrokerTopic | undefined {
    try {
      const topic = this.#topicOf(head, usual)
      if (this.#broker.isQueue(topic.name)) return topic
      throw new GrapevineError('TopicDeleted', `queue ${topic.name} was deleted`, { topic: topic.name })
    } catch (error) {
      const { id = 0, count } = head
      const failure = failureOf(error)
      for (let at = 0; at < count; at++) this.#answer({ id: id + at, failure })
      return undefined
    }
  }

  #publishEach(
    topic: BrokerTopic,
    records: readonly Outgoing<Uint8Array>[],
    { id = 0, confirm, timeoutMs }: Head,
    bytes: number,
  ): void {
    topic.publishEach?.(
      records,
      { confirm, timeoutMs },
      {
        onDone: (first, count, receipt) => {
          this.#answerTogether({ id: id + first, count, receipt })
          this.#channel.hold(-bytes * count)
        },
        onFailed: (first, count, error) => {
          this.#answerTogether({ id: id + first, count, failure: failureOf(error) })
          this.#channel.hold(-bytes * count)
        },
      },
    )
  }

  async #publishOne(
    topic: BrokerTopic,
    record: Outgoing<Uint8Array>,
    { id, confirm, timeoutMs, admitted }: Head & { admitted: Promise<void> | undefined },
    bytes: number,
  ) {
    const { value, ...rest } = record
    try {
      if (admitted !== undefined) await admitted
      this.#answer({ id, receipt: await topic.publish(value, { ...rest, confirm, timeoutMs }) })
    } catch (error) {
      this.#answer({ id, failure: failureOf(error) })
    } finally {
      this.#channel.hold(-bytes)
    }
  }

  #answer(answer: Answer): void {
    if (this.#takesBatches) this.#answerTogether({ ...answer, id: answer.id ?? 0, count: 1 })
    else this.#channel.send({ type: 'receipt' in answer ? 'receipt' : 'failed', ...answer })
  }

  #answerTogether(answer: Taken<Receipt> | Untaken): void {
    if (this.#answers.length === 0) setImmediate(() => this.#sendAnswers())
    // A failure is sent at once, because the peer may be shutting down and about to close this connection.
    if (this.#answers.push(answer) === answersMax || 'failure' in answer) this.#sendAnswers()
  }

  #sendAnswers(): void {
    if (this.#answers.length > 0) this.#channel.send({ type: 'answers', answers: this.#answers })
    this.#answers = []
  }

  async #publishMany(topic: BrokerTopic, { confirm, timeoutMs }: NonNullable<Opening['many']>) {
    const result = await topic.publishMany(this.#records(), {
      confirm,
      timeoutMs,
      onProgress: (progress) => this.#channel.send({ type: 'progress', result: progress }),
    })
    this.#channel.send({ type: 'done', result })
    this.#channel.close()
  }

  async *#records(): AsyncGenerator<Outgoing<Uint8Array>> {
    for (let part = await this.#parts.take(); part; part = await this.#parts.take()) {
      yield* part.records
      this.#channel.hold(-part.bytes)
    }
  }
}
