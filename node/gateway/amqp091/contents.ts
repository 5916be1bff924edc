/** Assembles a published message from the frames after `basic.publish`: a content header, then the body frames. */
import { limits } from '../../base/limits.ts'
import type { Budget } from '../kit/budget.ts'
import { ByteReader } from './bytes.ts'
import { AmqpError } from './errors.ts'
import { frameTypes } from './frames.ts'
import { methods } from './methods.ts'
import type { Content } from './outbox.ts'

const [basicClassId] = methods['basic.publish']
const nothing = new Uint8Array()

/** Reserves memory for a transaction or a partial message. Throws `AmqpError` if the connection is over its limit. */
export function keepIn(budget: Budget, bytes: number): void {
  if (budget.keep(bytes)) return
  const sentence = 'open transactions and unfinished messages of this connection take too much memory: commit sooner'
  throw new AmqpError('PRECONDITION_FAILED', sentence)
}

/**
 * Copies a message that will be processed later. The original may be a view of an input chunk, and would keep that
 * whole chunk in memory.
 */
export function detached({ properties, body }: Content): Content {
  const isView = body.length < body.buffer.byteLength
  return { properties: Buffer.from(properties), body: isView ? new Uint8Array(body) : body }
}

export class Contents {
  readonly #budget: Budget
  #properties: Buffer | undefined
  #isParked = false
  #size = 0
  /** The buffer for a body that spans several frames. */
  #body: Buffer | undefined
  #received = 0
  /** The number of bytes reserved in the connection's budget. */
  #kept = 0
  /** Whether the next frame must be a content frame. */
  isExpected = false

  constructor(budget: Budget) {
    this.#budget = budget
  }

  expect(): void {
    this.isExpected = true
  }

  /** Adds a content frame, and returns the message once it is complete. Throws `AmqpError`. */
  add(type: number, bytes: Buffer, start: number, end: number): Content | undefined {
    if (!this.isExpected || type !== (this.#properties === undefined ? frameTypes.header : frameTypes.body))
      throw new AmqpError('UNEXPECTED_FRAME', `a frame of type ${type} was not expected`)
    if (this.#properties === undefined) {
      const reader = new ByteReader(bytes, start, end)
      const classId = reader.short()
      if (classId !== basicClassId)
        throw new AmqpError('UNEXPECTED_FRAME', `a message of class ${basicClassId} has a header of class ${classId}`)
      // Skip the weight field, which is always 0.
      reader.short()
      this.#size = reader.longlong()
      this.#properties = bytes.subarray(reader.at, end)
      return this.#size === 0 ? this.#take(nothing) : undefined
    }
    const at = this.#received
    this.#received += end - start
    if (this.#received > this.#size) throw new AmqpError('FRAME_ERROR', 'a message is longer than its header says')
    if (this.#size === end - start) return this.#take(bytes.subarray(start, end))
    // If the message exceeds the size limit, discard its body frames. The message is rejected when its last frame
    // arrives.
    if (this.#size <= limits.amqpMessageBytesMax) {
      if (this.#body === undefined) this.#keep(this.#size)
      this.#body ??= Buffer.allocUnsafeSlow(this.#size)
      bytes.copy(this.#body, at, start, end)
      this.#budget.onProgress()
    }
    return this.#received < this.#size ? undefined : this.#take(this.#body)
  }

  /**
   * Call this after each input chunk. If a message is still incomplete, this method copies the message's properties out
   * of the chunk, so that the chunk can be freed. Throws `AmqpError`.
   */
  park(): void {
    if (this.#properties === undefined || this.#isParked) return
    this.#keep(this.#properties.length)
    this.#properties = Buffer.from(this.#properties)
    this.#isParked = true
  }

  /** Discards a partial message. */
  clear(): void {
    this.isExpected = false
    this.#properties = this.#body = undefined
    this.#isParked = false
    this.#received = 0
    if (this.#kept > 0) this.#budget.release(this.#kept)
    this.#kept = 0
  }

  #keep(bytes: number): void {
    keepIn(this.#budget, bytes)
    this.#kept += bytes
  }

  #take(body: Uint8Array | undefined): Content {
    const properties = this.#properties as Buffer
    this.clear()
    if (body === undefined) {
      const sentence = `message size ${this.#size} is larger than configured max size ${limits.amqpMessageBytesMax}`
      throw new AmqpError('PRECONDITION_FAILED', sentence)
    }
    return { properties, body }
  }
}
