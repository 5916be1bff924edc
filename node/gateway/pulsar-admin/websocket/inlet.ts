/** Does the work of a client library's consumer for one partition: it splits batches, and joins chunks. */
import { limits } from '../../../base/limits.ts'
import {
  type EntryMessage,
  type EntryMetadata,
  encodeEntry,
  messagesOf,
  metadataOf,
} from '../../../base/wire/pulsar-entry.ts'
import { Consumer } from '../../pulsar/consumer.ts'
import type { Command, Entry } from '../../pulsar/frames.ts'
import { acknowledgedBy, type MessageId } from '../../pulsar/ids.ts'
import { type Line, sessionFor } from './endpoint.ts'
import type { WebId } from './ids.ts'

export interface Arrival {
  readonly inlet: Inlet
  readonly id: WebId
  /** The ids of the message's earlier chunks. */
  readonly chunks: readonly MessageId[]
  readonly message: EntryMessage
  readonly metadata: EntryMetadata
  readonly redeliveries: number
}

export interface InletEvents {
  hasRoom(): boolean
  onArrival(arrival: Arrival): void
  /** Called after an entry, which may have used up the credit without completing a message. */
  onEntry(): void
  /** Called if the subscription was moved or deleted. */
  onEnded(): void
}

interface Chunked {
  readonly ids: MessageId[]
  readonly parts: Buffer[]
}

export class Inlet extends Consumer {
  readonly topic: string
  readonly #line: Line
  readonly #events: InletEvents
  readonly #chunked = new Map<string, Chunked>()
  #credit = 0
  hasReachedEnd = false

  constructor(line: Line, request: Command<'subscribe'>, events: InletEvents) {
    const session = sessionFor(line, {
      message: (command, entry) => this.#onEntry(command, entry as Entry),
      reachedEnd: () => {
        this.hasReachedEnd = true
      },
      closeConsumer: events.onEnded,
    })
    super(session, request, () => this.#forgetChunks())
    this.topic = request.topic
    this.#line = line
    this.#events = events
  }

  override hasRoom(): boolean {
    return this.#events.hasRoom() && super.hasRoom()
  }

  /** Lets the leader send up to `count` messages. */
  allow(count: number): void {
    // Granting in steps saves calls to the leader.
    if (this.#credit <= count / 2 && count > 0) {
      this.onFlow(count - this.#credit)
      this.#credit = count
    }
    this.onRoom()
  }

  acknowledge(ids: MessageId[]): void {
    this.onAck({ consumerId: 0, type: 0, ids })
  }

  #onEntry({ id, ackSet, redeliveries = 0 }: Command<'message'>, { entry }: Entry): void {
    const metadata = metadataOf(entry)
    const { count, chunks = 1 } = metadata
    const about = { inlet: this, metadata, redeliveries }
    if (chunks > 1) {
      this.#credit--
      const whole = this.#join(id, metadata, entry.subarray(4 + entry.readUInt32BE()))
      if (whole !== undefined) this.#events.onArrival({ ...about, id, ...whole })
    } else {
      const messages = messagesOf(entry, metadata)
      const done = ackSet === undefined ? [] : acknowledgedBy(ackSet, [0, count ?? 1])
      this.#credit -= done.reduce((left, [from, to]) => left - (to - from), count ?? 1)
      const isOpen = new Array<boolean>(messages.length).fill(true)
      // An encrypted batch cannot be split, and is delivered as one message.
      const isSplit = messages.length === count
      if (isSplit) for (const [from, to] of done) isOpen.fill(false, from, to)
      for (const [batchIndex, message] of messages.entries()) {
        const its = isSplit ? { ...id, batchIndex, batchSize: count } : id
        if (isOpen[batchIndex]) this.#events.onArrival({ ...about, id: its, message, chunks: [] })
      }
    }
    this.#events.onEntry()
  }

  /** Returns the message once its last chunk has arrived. */
  #join(id: MessageId, metadata: EntryMetadata, part: Buffer): Pick<Arrival, 'message' | 'chunks'> | undefined {
    const { uuid = '', chunk = 0, chunks = 1 } = metadata
    const { budget } = this.#line.session.client
    const known = this.#chunked.get(uuid)
    // A producer that has reconnected sends the chunks again from the first, so the earlier copies are not needed.
    if (known !== undefined && chunk === 0) {
      this.#forget(uuid)
      if (known.ids.every(({ entryId }) => entryId < id.entryId)) this.acknowledge(known.ids)
    }
    const chunked = chunk === 0 ? { ids: [], parts: [] } : known
    if (chunked === undefined || chunk !== chunked.parts.length) {
      const original = chunked?.ids[chunk]
      if (original !== undefined && original.entryId !== id.entryId) this.acknowledge([id])
      return undefined
    }
    if (!budget.keep(part.length + limits.clientEntryBytes)) {
      this.#line.fail(new Error('a chunked message is too large for the WebSocket API'))
      return undefined
    }
    this.#chunked.set(uuid, chunked)
    chunked.parts.push(part)
    if (chunk < chunks - 1) return void chunked.ids.push(id)
    this.#forget(uuid)
    const [message] = messagesOf(encodeEntry({ ...metadata, chunks: undefined }, Buffer.concat(chunked.parts)))
    return message && { message, chunks: chunked.ids }
  }

  #forget(uuid: string): void {
    for (const part of this.#chunked.get(uuid)?.parts ?? [])
      this.#line.session.client.budget.release(part.length + limits.clientEntryBytes)
    this.#chunked.delete(uuid)
  }

  #forgetChunks(): void {
    for (const uuid of this.#chunked.keys()) this.#forget(uuid)
  }
}
