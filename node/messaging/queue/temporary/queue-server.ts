/**
 * Serves this peer's temporary queues to consumers on other peers. If such a peer stops, the unsettled records of its
 * consumers are requeued.
 */
import { isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { parseSelector, type Selector } from '../../../base/message/selector/selector.ts'
import type { PeerId } from '../../../base/types.ts'
import { reasonOf } from '../../../base/wire/reason.ts'
import type { QueueReply, QueueRequest } from './message.ts'
import type { TemporaryQueue } from './queue.ts'
import type { TemporaryMessage, TemporaryRecord } from './shared-queue.ts'

export interface QueueServerOptions {
  queueOf(target: string): TemporaryQueue | undefined
  reply(to: PeerId, reply: QueueReply, message?: TemporaryMessage): void
}

/** The state of one consumer on another peer, or of one `take` request from another peer. */
interface Holder {
  readonly peer: PeerId
  readonly run: number | undefined
  readonly queue: TemporaryQueue
  /** The unsettled records, keyed by the delivery number that was sent to the other peer. */
  readonly records: Map<number, TemporaryRecord>
  sent: number
  credit: number
  /** The function that cancels the consumer. Undefined once no more records will be sent. */
  end: (() => void) | undefined
}

type Asker = Pick<Extract<QueueRequest, { do: 'consume' }>, 'id' | 'run'>
type AboutHolder = Extract<QueueRequest, { do: 'settle' | 'end' | 'credit' }>
type AboutQueue = Exclude<QueueRequest, AboutHolder>

export class QueueServer {
  readonly #options: QueueServerOptions
  readonly #holders = new Map<string, Holder>()

  constructor(options: QueueServerOptions) {
    this.#options = options
  }

  onRequest(from: PeerId, request: QueueRequest): void {
    const { id } = request
    if (request.do === 'settle' || request.do === 'end' || request.do === 'credit') {
      this.#onHeld(from, request)
      return
    }
    const queue = this.#options.queueOf(request.queue)
    try {
      const reply = queue === undefined ? ({ re: 'gone', id } as const) : this.#answer(from, queue, request)
      if (reply !== undefined) this.#options.reply(from, reply)
    } catch (error) {
      if (!isError(error, 'InvalidSelector')) throw error
      this.#options.reply(from, { re: 'failed', id, reason: reasonOf(error) })
    }
  }

  #onHeld(from: PeerId, request: AboutHolder): void {
    const holder = this.#holders.get(request.id)
    if (holder?.peer !== from) return
    if (request.do === 'settle')
      for (const number of request.numbers) settle(holder, number, request.isUnused ? 'returnUnused' : request.how)
    else if (request.do === 'end') end(holder)
    else {
      holder.credit = request.credit
      holder.queue.deliver()
    }
    if (holder.end === undefined && holder.records.size === 0) this.#holders.delete(request.id)
  }

  /** Handles a request and returns the reply. Returns undefined if the reply is sent separately, or none is needed. */
  #answer(from: PeerId, queue: TemporaryQueue, request: AboutQueue): QueueReply | undefined {
    const { id } = request
    switch (request.do) {
      case 'consume':
        this.#consume(from, queue, request)
        return undefined
      case 'take':
        return this.#take(from, queue, request) ? undefined : { re: 'done', id }
      case 'browse':
        return this.#browse(from, queue, request)
      case 'count':
        return { re: 'done', id, counts: queue.counts(), about: queue.about }
      case 'touch':
        queue.touch()
        return undefined
      case 'purge':
        return { re: 'done', id, count: queue.purge() }
      case 'delete':
        queue.delete()
        return { re: 'done', id }
      case 'bind':
      case 'unbind':
        queue[request.do](request.exchange, { ...request.options, types: request.types, label: request.label }).then(
          () => this.#options.reply(from, { re: 'done', id }),
          (error) => this.#options.reply(from, { re: 'failed', id, reason: reasonOf(error) }),
        )
        return undefined
      default:
        return request satisfies never
    }
  }

  /**
   * Ends the consumers that a stopped process of `peer` has left behind, and requeues their records. Each consumer has
   * a `run` number, which identifies the process that started it. `isOver(run)` says whether that process has stopped.
   */
  endRuns(peer: PeerId, isOver: (run: number | undefined) => boolean): void {
    for (const [id, holder] of this.#holders) {
      if (holder.peer !== peer || !isOver(holder.run)) continue
      this.#holders.delete(id)
      end(holder)
      for (const record of holder.records.values()) record.nack()
      // Notify the peer that its consumer has ended, in case the peer is still running and was only unreachable.
      this.#options.reply(peer, { re: 'gone', id })
    }
  }

  onQueueDeleted(queue: TemporaryQueue): void {
    for (const [id, holder] of this.#holders) {
      if (holder.queue !== queue) continue
      this.#holders.delete(id)
      this.#options.reply(holder.peer, { re: 'gone', id })
    }
  }

  #consume(peer: PeerId, queue: TemporaryQueue, request: QueueRequest & { do: 'consume' }): void {
    const { id, priority, isExclusive } = request
    const selector = selectorIn(request)
    const holder = this.#hold(peer, queue, request)
    holder.credit = request.credit
    holder.end = queue.consume({
      priority,
      isExclusive,
      selector,
      hasRoom: () => holder.records.size < holder.credit,
      onRecord: (record) => this.#send(id, holder, record),
      onAdmitted: (isAdmitted) => {
        if (!isAdmitted) {
          this.#holders.delete(id)
          this.#options.reply(peer, { re: 'failed', id, reason: 'the queue is in exclusive use' })
        } else this.#options.reply(peer, { re: 'done', id })
      },
    })
  }

  #browse(peer: PeerId, queue: TemporaryQueue, request: QueueRequest & { do: 'browse' }): QueueReply {
    const all = queue.browse(selectorIn(request))
    const { id, from, until = (all.at(-1)?.number ?? 0) + 1 } = request
    let [count, bytes] = [0, 0]
    for (const record of all) {
      if (record.number < from || record.number >= until) continue
      if (count++ === limits.temporaryCreditMax || bytes > limits.batchBytesMax) return { re: 'done', id, until }
      bytes += record.value.length
      this.#options.reply(peer, { re: 'record', id, number: record.number, attempt: record.attempt }, record)
    }
    return { re: 'done', id }
  }

  #take(peer: PeerId, queue: TemporaryQueue, request: Asker): boolean {
    const record = queue.take()
    if (record !== undefined) this.#send(request.id, this.#hold(peer, queue, request), record)
    return record !== undefined
  }

  #hold(peer: PeerId, queue: TemporaryQueue, { id, run }: Asker): Holder {
    const holder: Holder = { peer, run, queue, records: new Map(), sent: 0, credit: 0, end: undefined }
    this.#holders.set(id, holder)
    return holder
  }

  #send(id: string, holder: Holder, record: TemporaryRecord): void {
    const number = holder.sent++
    holder.records.set(number, record)
    this.#options.reply(holder.peer, { re: 'record', id, number, attempt: record.attempt }, record)
  }
}

function selectorIn({ selector }: { selector?: string | undefined }): Selector | undefined {
  return selector === undefined ? undefined : parseSelector(selector)
}

function end(holder: Holder): void {
  holder.end?.()
  holder.end = undefined
}

function settle({ records }: Holder, number: number, how: 'ack' | 'nack' | 'reject' | 'returnUnused'): void {
  const record = records.get(number)
  // Remove the record first, because settling may redeliver it immediately.
  records.delete(number)
  record?.[how]()
}
