/** Writes the frames of one session. Transfers wait here while the client's incoming window is closed. */
import type { Budget } from '../kit/budget.ts'
import { composite, type Fields, type Name } from './composites.ts'
import type { FrameWriter } from './frames.ts'
import type { Value } from './values.ts'

export const accepted: Value = composite('accepted', {})

/** The peer's own windows never close, because link credit and the connection's budget already limit the client. */
const windowSize = 2 ** 31 - 1
/** More than the frame header and the fields of a transfer can take. */
const transferBytes = 64

interface Transfer {
  readonly fields: Fields<'transfer'>
  /** The bytes that have not been sent yet. */
  readonly parts: Uint8Array[]
  bytes: number
}

export class SessionOutput {
  readonly #writer: FrameWriter
  readonly #budget: Budget
  readonly #channel: number
  #nextIncomingId: number
  #nextOutgoingId = 0
  #nextDeliveryId = 0
  /** The number of transfer frames that the client accepts. */
  #window: number
  #waiting: Transfer[] = []
  /** Consecutive deliveries that were accepted in this turn of the event loop. They share one disposition. */
  #accepted: { first: number; last: number } | undefined
  #isEnded = false

  constructor(writer: FrameWriter, budget: Budget, channel: number, begin: Fields<'begin'>) {
    this.#writer = writer
    this.#budget = budget
    this.#channel = channel
    this.#nextIncomingId = begin.nextOutgoingId ?? 0
    this.#window = begin.incomingWindow ?? 0
    this.frame('begin', { remoteChannel: channel, ...this.#windows })
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0
  }

  get hasRoom(): boolean {
    return this.#window > 0 && !this.isWaiting
  }

  frame<N extends Name>(name: N, fields: Fields<N>): void {
    this.#flushAccepted()
    if (!this.#isEnded) this.#writer.frame(this.#channel, name, fields)
  }

  flow(link: Fields<'flow'> = {}): void {
    this.frame('flow', { nextIncomingId: this.#nextIncomingId, ...this.#windows, ...link })
  }

  /** Settles a delivery that the client has sent. */
  settle(id: number, state: Value): void {
    if (state !== accepted) this.frame('disposition', { isReceiver: true, first: id, settled: true, state })
    else if (this.#accepted?.last === id - 1) this.#accepted.last = id
    else {
      this.#flushAccepted()
      this.#accepted = { first: id, last: id }
      process.nextTick(() => this.#flushAccepted())
    }
  }

  /** Sends a message, in several frames if it is large. Returns its delivery id. */
  transfer(handle: number, settled: boolean, parts: Uint8Array[]): number {
    const deliveryId = this.#nextDeliveryId
    this.#nextDeliveryId = (deliveryId + 1) >>> 0
    const deliveryTag = Buffer.allocUnsafe(4)
    deliveryTag.writeUInt32BE(deliveryId)
    const bytes = parts.reduce((sum, part) => sum + part.length, 0)
    const transfer = { fields: { handle, deliveryId, deliveryTag, messageFormat: 0, settled }, parts, bytes }
    if (!this.isWaiting) this.#send(transfer)
    if (transfer.bytes > 0) {
      this.#waiting.push(transfer)
      this.#budget.addUnsent(transfer.bytes)
    }
    return deliveryId
  }

  onTransferReceived(): void {
    this.#nextIncomingId = (this.#nextIncomingId + 1) >>> 0
  }

  onFlow({ nextIncomingId = 0, incomingWindow = 0 }: Fields<'flow'>): void {
    this.#window = Math.max(0, incomingWindow - ((this.#nextOutgoingId - nextIncomingId) | 0))
    for (const transfer of this.#waiting) {
      const before = transfer.bytes
      this.#send(transfer)
      if (transfer.bytes < before) this.#budget.addUnsent(transfer.bytes - before)
    }
    this.#waiting = this.#waiting.filter(({ bytes }) => bytes > 0)
  }

  dropTransfersOf(handle: number): void {
    for (const { fields, bytes } of this.#waiting) if (fields.handle === handle) this.#budget.addUnsent(-bytes)
    this.#waiting = this.#waiting.filter(({ fields }) => fields.handle !== handle)
  }

  /** Drops all later frames, because the channel may get a new session. */
  end(): void {
    this.#flushAccepted()
    this.#isEnded = true
  }

  get #windows(): Fields<'begin'> {
    return { nextOutgoingId: this.#nextOutgoingId, incomingWindow: windowSize, outgoingWindow: windowSize }
  }

  #send(transfer: Transfer): void {
    const { fields, parts } = transfer
    while (transfer.bytes > 0 && this.#window > 0 && !this.#isEnded) {
      const size = Math.min(transfer.bytes, this.#writer.frameBytesMax - transferBytes)
      transfer.bytes -= size
      this.#window--
      this.#nextOutgoingId = (this.#nextOutgoingId + 1) >>> 0
      this.#writer.frame(this.#channel, 'transfer', { ...fields, more: transfer.bytes > 0 }, take(parts, size))
    }
  }

  #flushAccepted(): void {
    const range = this.#accepted
    this.#accepted = undefined
    if (range !== undefined) this.frame('disposition', { isReceiver: true, ...range, settled: true, state: accepted })
  }
}

/** Removes `size` bytes from the front of `parts`, and returns them. */
function take(parts: Uint8Array[], size: number): Uint8Array[] {
  const taken: Uint8Array[] = []
  for (let left = size; left > 0; ) {
    const part = parts.shift() as Uint8Array
    if (part.length > left) parts.unshift(part.subarray(left))
    taken.push(part.length > left ? part.subarray(0, left) : part)
    left -= part.length
  }
  return taken
}
