/** Serves the WebSocket `/v1/subject/subscribe`. */
import type { WebSocket } from 'ws'
import { z } from 'zod'
import { Wakeup } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { SubjectSubscription, SubjectValue } from '../../base/types.ts'
import type { ApiBroker } from './broker.ts'
import { Channel } from './channel.ts'
import { badRequest } from './failures.ts'
import { parseJson } from './frame.ts'
import { base64Of } from './value.ts'

const opening = z.strictObject({
  namespace: z.string().optional(),
  filter: z.string(),
  name: z.string().optional(),
  where: z.string().optional(),
  retained: z.boolean().optional(),
})
/** `taken` says that the client has room again after the messages up to number `n`. */
const subscriberMessage = z.strictObject({ type: z.enum(['taken', 'ack', 'end']), n: z.int().min(0).default(0) })

export function subjectsOf({ peer }: ApiBroker, namespace: string | undefined) {
  return peer.subjects<Uint8Array>({ codec: 'bytes', namespace })
}

export function jsonOf({ subject, value, headers, time }: SubjectValue<Uint8Array>): SubjectValue<string> {
  return { subject, value: base64Of(value), headers, time }
}

/** Delivers the messages of a subscription. The client's first message has the filter and the options. */
export function serveSubjects(socket: WebSocket, broker: ApiBroker): void {
  const acks = new Map<number, () => Promise<void>>()
  /** The sizes of the messages that the client has not taken, by their numbers. */
  const untaken = new Map<number, number>()
  let untakenBytes = 0
  let subscription: SubjectSubscription<Uint8Array> | undefined
  const taken = new Wakeup()
  const channel: Channel = new Channel(socket, {
    onText: (text) => void (subscription === undefined ? deliver(text) : onRequest(text)).catch(channel.fail),
    onFrame: () => {
      throw badRequest('a subscriber sends only text messages')
    },
    onClose: () => {
      taken.wake()
      subscription?.close().catch(broker.reporting('close a subscription'))
    },
  })

  async function deliver(text: string): Promise<void> {
    const { namespace, filter, ...options } = parseJson(text, opening)
    subscription = subjectsOf(broker, namespace).subscribe(filter, options)
    await subscription.ready
    channel.send({ type: 'ready' })
    let n = 0
    for await (const message of subscription) {
      untaken.set(++n, message.value.length)
      untakenBytes += message.value.length
      if (options.name !== undefined) acks.set(n, message.ack)
      await channel.sendFrame(
        JSON.stringify({ type: 'message', n, ...jsonOf(message), isRetained: message.isRetained }),
      )
      while (channel.open && (untaken.size >= limits.deliveredMax || untakenBytes >= limits.apiWindowBytes))
        await taken.next()
    }
  }

  async function onRequest(text: string): Promise<void> {
    const { type, n } = parseJson(text, subscriberMessage)
    if (type === 'end') {
      await subscription?.close()
      channel.close()
    } else if (type === 'ack') {
      const ack = acks.get(n)
      acks.delete(n)
      await ack?.()
      channel.send({ type: 'acked', n })
    } else {
      for (const [each, bytes] of untaken) if (each <= n && untaken.delete(each)) untakenBytes -= bytes
      taken.wake()
    }
  }
}
