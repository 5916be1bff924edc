/**
 * Makes amqplib pass a message's properties as bytes. It would decode a header's 64-bit integer to a double, and guess
 * each number's type when it encodes. So this file uses two of its internal methods.
 */
import type { ChannelModel, ConfirmChannel, Message } from 'amqplib'
import { publishFramesOf } from '../../../node/gateway/amqp091/moved.ts'

interface Internals {
  /** The input that is not parsed yet. */
  rest: Buffer
  recvFrame(): false | { fields?: object }
  sendContent(channel: number, body: Buffer): boolean
  channels: ({ buffer: { write(frames: Buffer): boolean } } | null)[]
}

interface ChannelInternals {
  ch: number
  connection: Internals
  pushConfirmCallback(callback: (error: unknown) => void): void
}

export interface Publication {
  readonly exchange: string
  readonly routingKey: string
  readonly properties: Uint8Array
  readonly body: Buffer
}

const headerFrame = 2
const frameHeadBytes = 7
/** A header frame has the class, the weight and the body's size before the properties. */
const propertiesAt = frameHeadBytes + 12

const encoded = new WeakMap<object, Buffer>()

export function keepEncodedProperties(model: ChannelModel): void {
  const connection = model.connection as unknown as Internals
  const receive = connection.recvFrame.bind(connection)
  connection.recvFrame = () => {
    const input = connection.rest
    const frame = receive()
    // If the input lacked part of the frame, `receive` has called this function again, and that call had all of it.
    if (frame !== false && frame.fields !== undefined && input[0] === headerFrame && !encoded.has(frame.fields))
      encoded.set(frame.fields, input.subarray(propertiesAt, frameHeadBytes + input.readUInt32BE(3)))
    return frame
  }
}

export function encodedPropertiesOf({ properties }: Message): Buffer {
  const bytes = encoded.get(properties)
  if (bytes === undefined) throw new Error('amqplib has delivered a message without its header frame')
  return bytes
}

/** Publishes a mandatory message. Resolves with whether it was confirmed. Rejects if the channel is closed. */
export function publishEncoded(channel: ConfirmChannel, publication: Publication): Promise<boolean> {
  const { exchange, routingKey, properties, body } = publication
  const internals = channel as unknown as ChannelInternals
  const { ch, connection } = internals
  return new Promise((resolve, reject) => {
    const output = connection.channels[ch]?.buffer
    if (output === undefined) return reject(new Error('the channel is closed'))
    output.write(publishFramesOf(ch, { exchange, routingKey, mandatory: true }, { properties, bodyBytes: body.length }))
    connection.sendContent(ch, body)
    internals.pushConfirmCallback((error) => resolve(!error))
  })
}
