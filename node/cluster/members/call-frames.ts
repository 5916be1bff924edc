/**
 * Sends and receives the messages of calls. A message is JSON. If its body has the field `data`, those bytes follow
 * after a line feed, and the message travels in parts, which wait for room on the link. A part begins with the byte 0,
 * and the last part with the byte 1.
 */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { Tasks } from '../../base/tasks.ts'
import { WireError } from '../../base/wire/error.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { encodeFriendFrame } from '../../network/friends/frame.ts'
import type { Link } from '../../network/host/link.ts'

/** A message with `subject` is a request, and one without it is a response. A request without `id` gets no response. */
const envelope = z.object({ id: z.number().optional(), subject: z.string().optional(), body: z.unknown().optional() })

export type CallMessage = z.infer<typeof envelope>

const lineFeed = 0x0a
const partBytes = limits.frameBytesMax / 2

export class CallFrames {
  readonly #tasks: Tasks
  /** For each link, the last message with bytes that waits for room. */
  readonly #sending = new WeakMap<Link, Promise<void>>()
  readonly #arriving = new WeakMap<Link, Uint8Array[]>()

  constructor(tasks: Tasks) {
    this.#tasks = tasks
  }

  /** A message that has waited for room is dropped unless it is still wanted. */
  send(link: Link, message: CallMessage, isWanted = (): boolean => true): void {
    const { data, ...body } = Object(message.body)
    if (!(data instanceof Uint8Array)) {
      link.send(frameOf(Buffer.from(JSON.stringify(message))))
      return
    }
    const head = Buffer.from(`${JSON.stringify({ ...message, body })}\n`)
    const earlier = this.#sending.get(link)
    if (earlier === undefined && link.hasRoom && head.length + data.length <= partBytes) {
      link.send(frameOf(Buffer.concat([Uint8Array.of(1), head, data])))
      return
    }
    const sendAll = async (): Promise<void> => {
      await earlier
      if (isWanted()) await sendParts(link, Buffer.concat([head, data]))
      if (this.#sending.get(link) === sending) this.#sending.delete(link)
    }
    const sending: Promise<void> = sendAll().catch(this.#tasks.reporting('send a call'))
    this.#sending.set(link, sending)
  }

  /** Returns undefined until a message is complete. Throws `WireError`. */
  receive(link: Link, bytes: Uint8Array): CallMessage | undefined {
    const [mark = 0] = bytes
    if (mark > 1) return parsed(bytes)
    const parts = getOrAdd(this.#arriving, link, () => [])
    if ((parts.push(bytes.subarray(1)) - 2) * partBytes > 2 * limits.recordBytesMax)
      throw new WireError('a call is too long')
    if (mark === 0) return undefined
    const whole = Buffer.concat(parts.splice(0))
    const end = whole.indexOf(lineFeed)
    const message = parsed(whole.subarray(0, end))
    return { ...message, body: { ...Object(message.body), data: new Uint8Array(whole.subarray(end + 1)) } }
  }
}

async function sendParts(link: Link, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length && link.open; at += partBytes) {
    await link.writable(2 * partBytes)
    const mark = Number(at + partBytes >= bytes.length)
    link.send(frameOf(Buffer.concat([Uint8Array.of(mark), bytes.subarray(at, at + partBytes)])))
  }
}

function frameOf(message: Uint8Array): Uint8Array {
  return encodeFriendFrame({ type: 'call', message })
}

function parsed(bytes: Uint8Array): CallMessage {
  const message = jsonOf(bytes, envelope)
  if (message === undefined) throw new WireError('a call is malformed')
  return message
}
