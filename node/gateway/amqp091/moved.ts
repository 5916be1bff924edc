/**
 * What `grapevine migrate` adds to AMQP. A publish cannot name one queue and also keep the message's exchange, routing
 * key and remaining time to live. So the command sends the message to the queue's name, and wraps those in a header.
 */
import { z } from 'zod'
import { ByteReader, ByteWriter } from './bytes.ts'
import { readProperties, writeMethod, writeProperties } from './codec.ts'
import { AmqpError } from './errors.ts'
import { frameTypes, writeFrame } from './frames.ts'
import { type Fields, methods, type Properties } from './methods.ts'

export { changeProperties } from './change.ts'
export type { Properties }

const movedHeader = 'grapevine-moved'

/** A consumer with this tag gets the remaining time to live of each message in `lifeHeader`, in ms. */
export const moverTag = 'grapevine-migrate'
export const lifeHeader = 'grapevine-life'

const shortText = z.string().refine((text) => Buffer.byteLength(text) <= 255)
const moved = z.object({
  exchange: shortText,
  routingKey: shortText,
  /** The encoded properties. */
  properties: z.custom<Uint8Array>((given) => given instanceof Uint8Array),
  lifeMs: z.int().positive().optional(),
})
export type Moved = z.infer<typeof moved>

export function wrapped({ lifeMs, ...rest }: Moved): Buffer {
  const to = new ByteWriter()
  writeProperties(to, { headers: { [movedHeader]: lifeMs === undefined ? rest : { ...rest, lifeMs } } })
  return to.take()
}

/** Returns undefined for an ordinary message. Throws `AmqpError`. */
export function movedIn({ headers }: Properties): Moved | undefined {
  const given = headers?.[movedHeader]
  if (given === undefined) return undefined
  const { data } = moved.safeParse(given)
  if (data === undefined) throw new AmqpError('PRECONDITION_FAILED', `invalid header '${movedHeader}'`)
  return data
}

export function decodeProperties(exact: Buffer): Properties {
  return readProperties(new ByteReader(exact))
}

/** Encodes the frames that come before a message's body. */
export function publishFramesOf(
  channel: number,
  publish: Partial<Fields<'basic.publish'>>,
  { properties, bodyBytes }: { properties: Uint8Array; bodyBytes: number },
): Buffer {
  const to = new ByteWriter()
  const [classId] = methods['basic.publish']
  writeFrame(to, frameTypes.method, channel, () => writeMethod(to, 'basic.publish', publish))
  writeFrame(to, frameTypes.header, channel, () => {
    to.short(classId)
    // The weight is always 0.
    to.short(0)
    to.longlong(bodyBytes)
    to.raw(properties)
  })
  return to.take()
}
