/** Writes the frames for one client. */
import { limits } from '../../base/limits.ts'
import type { Outbox as Output } from '../kit/outbox.ts'
import { ByteWriter } from './bytes.ts'
import { writeMethod } from './codec.ts'
import { endMark, frameHeadSize, frameOverhead, frameTypes, writeFrame, writeFrameHead } from './frames.ts'
import type { Fields, MethodName } from './methods.ts'

/** The content of a message. `properties` holds the encoded properties, exactly as in a content header frame. */
export interface Content {
  readonly properties: Uint8Array
  readonly body: Uint8Array
}

const basicClass = 60

function writeHeader(to: ByteWriter, channel: number, properties: Uint8Array, size: number): void {
  writeFrame(to, frameTypes.header, channel, () => {
    to.short(basicClass)
    to.short(0)
    to.longlong(size)
    to.raw(properties)
  })
}

/** The pre-encoded frames that precede the body of a delivery. Similar deliveries to one consumer reuse them. */
export interface DeliveryTemplate {
  readonly channel: number
  readonly bytes: Uint8Array
  /**
   * `tagAt` is the offset of the delivery tag in `bytes`, and the redelivered flag comes directly after the tag.
   * `sizeAt` is the offset of the body size.
   */
  readonly tagAt: number
  readonly sizeAt: number
}

export function deliveryTemplateOf(
  channel: number,
  fields: Pick<Fields<'basic.deliver'>, 'consumerTag' | 'exchange' | 'routingKey'>,
  properties: Uint8Array,
): DeliveryTemplate {
  const to = new ByteWriter()
  writeFrame(to, frameTypes.method, channel, () => writeMethod(to, 'basic.deliver', fields))
  const methodSize = to.size
  writeHeader(to, channel, properties, 0)
  // In the method frame, the delivery tag comes after the class id, the method id and the consumer tag. In the header
  // frame, the body size comes after the class id and the weight field.
  const tagAt = frameHeadSize + 4 + 1 + Buffer.byteLength(fields.consumerTag)
  return { channel, bytes: to.take(), tagAt, sizeAt: methodSize + frameHeadSize + 4 }
}

export class Outbox {
  readonly #output: Output
  readonly #writer: ByteWriter
  /** The negotiated maximum frame size. */
  frameMax: number = limits.amqpFrameBytesMax

  constructor(output: Output) {
    this.#output = output
    this.#writer = output.writer
  }

  /**
   * Whether deliveries must pause because the client reads too slowly. `Channel.onRoom` is called when they can resume.
   */
  get isFull(): boolean {
    return this.#output.isFull
  }

  /** Sends a method. Omitted fields are written as 0, false or empty. */
  method<M extends MethodName>(channel: number, name: M, fields: Partial<Fields<M>> = {}): void {
    writeFrame(this.#writer, frameTypes.method, channel, () => writeMethod(this.#writer, name, fields))
    this.#output.schedule()
  }

  /** Sends the content header and body that follow a method such as `basic.get-ok`. */
  content(channel: number, { properties, body }: Content): void {
    writeHeader(this.#writer, channel, properties, body.length)
    this.#body(channel, body)
  }

  /** Sends a delivery from a template. Equivalent to `method` followed by `content`, at a third of the cost. */
  delivery(template: DeliveryTemplate, deliveryTag: number, redelivered: boolean, body: Uint8Array): void {
    const writer = this.#writer
    const start = writer.size
    writer.raw(template.bytes)
    writer.longlongAt(start + template.tagAt, deliveryTag)
    writer.octetAt(start + template.tagAt + 8, redelivered ? 1 : 0)
    writer.longlongAt(start + template.sizeAt, body.length)
    this.#body(template.channel, body)
  }

  #body(channel: number, body: Uint8Array): void {
    const writer = this.#writer
    const partMax = this.frameMax - frameOverhead
    for (let at = 0; at < body.length; at += partMax) {
      const part = at === 0 && body.length <= partMax ? body : body.subarray(at, at + partMax)
      writeFrameHead(writer, frameTypes.body, channel, part.length)
      this.#output.add(part)
      writer.octet(endMark)
    }
    this.#output.schedule()
  }

  heartbeat(): void {
    writeFrame(this.#writer, frameTypes.heartbeat, 0, () => undefined)
    this.#output.schedule()
  }
}
