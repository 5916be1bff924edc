/**
 * Sends the records of `publish` and `append` calls. All topics or logs share a few connections, because an application
 * may use thousands of them.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { z } from 'zod'
import { limits } from '../base/limits.ts'
import { awaitedElsewhere } from '../base/tasks.ts'
import type { RecordInput } from '../base/wire/body.ts'
import type { SocketPath } from '../gateway/http/api/api.ts'
import type { Channel } from '../gateway/http/channel.ts'
import { errorOf } from '../gateway/http/failures.ts'
import { packOutgoing, parseJson } from '../gateway/http/frame.ts'
import type { Taken, Untaken } from '../gateway/http/publish.ts'
import type { ApiEndpoint } from './endpoint.ts'
import { isPeerGone } from './link.ts'
import type { RemoteOwner } from './owner.ts'
import { connectionLost } from './socket.ts'
import { runTask } from './tasks.ts'

/**
 * Describes how sending differs between topics and logs. `O` is the type of the options, and `R` is the result type.
 */
export interface SendingRule<O, R> {
  path: SocketPath
  /** The JSON field that holds the name of the topic or log. */
  field: 'topic' | 'log'
  /** Whether two records with these options can be sent in the same message. */
  isLike(a: O, b: O): boolean
  /** Computes the result for the record that comes `places` positions after the first record of a message. */
  receiptAt(first: R, places: number): R
  /** Whether the record is stored once, even if it is sent to a second peer. */
  isRepeatable?(options: O): boolean
  /** Whether the record may take any connection. The peer must have accepted its destination before. */
  mayShare?(options: O): boolean
}

const receiptShape = z.custom<object>((value) => typeof value === 'object' && value !== null)
const peerMessage = z.discriminatedUnion('type', [
  z.object({ type: z.literal('batches') }),
  z.object({ type: z.literal('answers'), answers: z.custom<(Taken<unknown> | Untaken)[]>(Array.isArray) }),
  z.object({ type: z.literal('receipt'), id: z.number(), receipt: receiptShape }),
  z.object({ type: z.literal('failed'), id: z.number(), failure: z.unknown() }),
  z.object({ type: z.literal('error'), code: z.string(), message: z.string(), data: z.unknown() }),
])

/** A peer accepts only a few hundred WebSockets, and most of them are needed for consumers. */
const connectionsMax = 4
const idleMs = 5_000
/** Far below the peer's window, so that the other queues have left a connection before a stalled queue fills it. */
const sharedBytesMax = limits.apiWindowBytes / 16

export class RemoteSender<O extends object, R> {
  readonly #rule: SendingRule<O, R>
  readonly #connections: Connection<O, R>[]
  /** A topic or log has one connection at a time, which keeps its records in order. */
  readonly #byName = new Map<string, Connection<O, R>>()

  constructor(owner: RemoteOwner, rule: SendingRule<O, R>) {
    this.#rule = rule
    this.#connections = Array.from({ length: connectionsMax }, () => new Connection(owner, rule))
  }

  send(to: string, record: RecordInput, options: O): Promise<R> {
    const last = this.#byName.get(to)
    const mayMove = this.#rule.mayShare?.(options) && !last?.isSending(to)
    const connection = mayMove ? this.#firstFree() : (last ?? this.#next())
    if (connection !== last) this.#byName.set(to, connection)
    return connection.send(to, record, options)
  }

  #next(): Connection<O, R> {
    return this.#connections[this.#byName.size % connectionsMax] as Connection<O, R>
  }

  /** Records on one connection share their reads and writes, which saves a tenth of the peer's time. */
  #firstFree(): Connection<O, R> {
    const free = this.#connections.find(({ pendingBytes }) => pendingBytes < sharedBytesMax)
    return free ?? this.#connections.reduce((least, each) => (each.pendingBytes < least.pendingBytes ? each : least))
  }
}

/** A queue remembers a deduplication id much longer than this. */
const repeatMs = limits.queueDedupMs / 5
const repeatPauseMs = 100
/** Stands for a record's key, headers and framing (guess). */
const recordOverheadBytes = 128

interface Unsent<O> {
  id: number
  to: string
  record: RecordInput
  options: O
}

interface Pending<R> {
  answer: PromiseWithResolvers<R>
  bytes: number
}

class Connection<O extends object, R> {
  readonly #owner: RemoteOwner
  readonly #rule: SendingRule<O, R>
  /** The connection's default topic or log. The first message names it, and later messages to it omit the name. */
  #usual = ''
  readonly #pending = new Map<number, Pending<R>>()
  #pendingBytes = 0
  /** The id of the last record for each topic or log. */
  readonly #lastIds = new Map<string, number>()
  /**
   * Resolves when no record is pending. `drain()` tracks this one promise, because tracking each record would cost as
   * much as sending it.
   */
  #busy: PromiseWithResolvers<void> | undefined
  #unsent: Unsent<O>[] = []
  /** The pending records that another peer can get if this one is lost, with the times of their first sends. */
  readonly #repeatable = new Map<number, Unsent<O> & { at: number }>()
  #ids = 0
  #channel: Promise<Channel> | undefined
  #idle: NodeJS.Timeout | undefined
  /** Resolves when the client has looked for another peer. */
  #moving: Promise<unknown> | undefined

  constructor(owner: RemoteOwner, rule: SendingRule<O, R>) {
    this.#owner = owner
    this.#rule = rule
  }

  get pendingBytes(): number {
    return this.#pendingBytes
  }

  /** The peer reads in order. So after its answer to the last record, no later record can overtake an earlier one. */
  isSending(to: string): boolean {
    return this.#pending.has(this.#lastIds.get(to) ?? -1)
  }

  send(to: string, record: RecordInput, options: O): Promise<R> {
    const id = this.#ids++
    const answer = Promise.withResolvers<R>()
    const bytes = record.value.length + recordOverheadBytes
    this.#pending.set(id, { answer, bytes })
    this.#pendingBytes += bytes
    this.#lastIds.set(to, id)
    clearTimeout(this.#idle)
    if (this.#unsent.length === 0) setImmediate(() => runTask('send records', this.#sendAll()))
    this.#unsent.push({ id, to, record, options })
    if (this.#owner.link.failover !== undefined && this.#rule.isRepeatable?.(options))
      this.#repeatable.set(id, { id, to, record, options, at: performance.now() })
    if (this.#busy === undefined) {
      this.#busy = Promise.withResolvers()
      runTask('await receipts', this.#owner.track(this.#busy.promise))
    }
    return answer.promise
  }

  /** Sends the records that were queued in this turn of the event loop. */
  async #sendAll(): Promise<void> {
    const unsent = this.#unsent
    this.#unsent = []
    if (unsent.length === 0) return
    // The peer refuses a connection whose default is forbidden, so the next connection must not inherit that default.
    if (this.#channel === undefined) this.#usual = unsent[0]?.to ?? this.#usual
    try {
      const channel = await this.#open()
      if (!channel.open) throw connectionLost()
      // Skip records whose promises were already rejected, because the previous connection closed during this turn.
      const wanted = unsent.filter(({ id }) => this.#pending.has(id))
      const { field, isLike } = this.#rule
      for (const batch of batchesOf(wanted, isLike)) {
        const [{ id, to, options }] = batch as [Unsent<O>]
        const head = { id, ...options, ...(to !== this.#usual && { [field]: to }) }
        channel.write(
          packOutgoing(
            head,
            batch.map(({ record }) => record),
          ),
        )
      }
    } catch (error) {
      // The end of the connection decides about the repeatable records.
      for (const { id } of unsent) if (!this.#repeatable.has(id)) this.#take(id)?.reject(error)
    }
  }

  #onAnswer(answer: Taken<R> | Untaken): void {
    const end = answer.id + answer.count
    if ('receipt' in answer)
      for (let id = answer.id; id < end; id++)
        this.#take(id)?.resolve(this.#rule.receiptAt(answer.receipt, id - answer.id))
    else for (let id = answer.id; id < end; id++) this.#take(id)?.reject(errorOf(answer.failure, 500))
  }

  #take(id: number): PromiseWithResolvers<R> | undefined {
    const pending = this.#pending.get(id)
    this.#pending.delete(id)
    this.#pendingBytes -= pending?.bytes ?? 0
    this.#repeatable.delete(id)
    if (this.#pending.size === 0) {
      this.#busy?.resolve()
      this.#busy = undefined
      this.#closeWhenIdle()
    }
    return pending?.answer
  }

  #closeWhenIdle(): void {
    clearTimeout(this.#idle)
    this.#idle = setTimeout(() => {
      const closing = this.#channel
      this.#channel = undefined
      closing?.then((channel) => channel.close()).catch(awaitedElsewhere)
    }, idleMs).unref()
  }

  #open(): Promise<Channel> {
    if (this.#channel) return this.#channel
    const end = (error: unknown, lostPeer?: ApiEndpoint) => {
      // Ignore an old connection. After an error, it can close so late that its replacement is already in use.
      if (this.#channel !== channel) return
      this.#channel = undefined
      for (const [id, { at }] of this.#repeatable)
        if (lostPeer === undefined || performance.now() - at > repeatMs) this.#repeatable.delete(id)
      for (const id of [...this.#pending.keys()]) if (!this.#repeatable.has(id)) this.#take(id)?.reject(error)
      if (lostPeer !== undefined && this.#repeatable.size > 0) this.#repeat(lostPeer)
    }
    const channel = this.#connect(end)
    channel.catch(end)
    this.#channel = channel
    return channel
  }

  /** Later records queue behind the repeated ones, so the order stays. */
  #repeat(lostPeer: ApiEndpoint): void {
    this.#moving = Promise.all([this.#owner.link.failover?.onFailed(lostPeer), sleep(repeatPauseMs)])
    this.#unsent = [...this.#repeatable.values()]
    runTask('send records', this.#sendAll())
  }

  async #connect(end: (error: unknown, lostPeer?: ApiEndpoint) => void): Promise<Channel> {
    const { link } = this.#owner
    if (this.#moving !== undefined) await this.#moving
    let peer: ApiEndpoint | undefined
    const fail = (error: unknown): void => end(error, isPeerGone(error) ? peer : undefined)
    const onAnswer = (answer: Taken<R> | Untaken): void => {
      const error = 'failure' in answer && this.#repeatable.has(answer.id) ? errorOf(answer.failure, 500) : undefined
      if (isPeerGone(error)) {
        fail(error)
        channel.close()
      } else this.#onAnswer(answer)
    }
    const channel: Channel = await link.open(this.#rule.path, {
      onText: (text) => {
        const message = parseJson(text, peerMessage)
        if (message.type === 'answers') for (const answer of message.answers) onAnswer(answer as Taken<R>)
        if (message.type === 'receipt') this.#take(message.id)?.resolve(message.receipt as R)
        if (message.type === 'failed') this.#take(message.id)?.reject(errorOf(message.failure, 500))
        if (message.type === 'error') fail(errorOf(message, 500))
      },
      onFrame: () => {},
      onClose: () => {
        this.#owner.release(open)
        fail(connectionLost())
      },
    })
    const open = {
      close(): void {
        peer = undefined
        channel.close()
      },
    }
    peer = link.endpoint
    channel.send({ [this.#rule.field]: this.#usual })
    this.#owner.adopt(open)
    return channel
  }
}

/** Groups consecutive records that have the same destination and options into batches. */
function* batchesOf<O>(unsent: Unsent<O>[], isLike: (a: O, b: O) => boolean): Generator<Unsent<O>[]> {
  let batch: Unsent<O>[] = []
  let bytes = 0
  for (const one of unsent) {
    const [first = one] = batch
    const isTogether = one.to === first.to && isLike(one.options, first.options)
    const isFull = bytes >= limits.apiFrameBytes || batch.length === limits.batchRecordsMax
    if (batch.length > 0 && (!isTogether || isFull)) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(one)
    bytes += one.record.value.length
  }
  if (batch.length > 0) yield batch
}
