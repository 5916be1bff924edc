/** Defines the HTTP routes and the WebSocket for subjects. They leave the validation of options to the core. */
import type { WebSocket } from 'ws'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { SubjectSubscription, SubjectValue } from '../../base/types.ts'
import type { ApiBroker } from './broker.ts'
import { Channel } from './channel.ts'
import { badRequest, failureOf, parseJson } from './frame.ts'
import { base64Of } from './respond.ts'
import { type Route, route } from './route.ts'
import { publishedValue, valueBytes } from './value.ts'

const inNamespace = z.strictObject({ namespace: z.string().optional() })
const bindBody = inNamespace.extend({ queue: z.string(), filter: z.string(), where: z.string().optional() })
const publishBody = publishedValue(
  inNamespace.extend({
    subject: z.string(),
    value: z.string(),
    encoding: z.enum(['text', 'base64']).default('text'),
    headers: z.record(z.string(), z.string()).optional(),
    retain: z.boolean().optional(),
    expiresMs: z.number().optional(),
  }),
)
const opening = inNamespace.extend({
  filter: z.string(),
  name: z.string().optional(),
  where: z.string().optional(),
  retained: z.boolean().optional(),
})
/** `taken` says that the client has room again after the messages up to number `n`. */
const subscriberMessage = z.strictObject({ type: z.enum(['taken', 'ack', 'end']), n: z.int().min(0).default(0) })

function subjectsOf({ peer }: ApiBroker, namespace: string | undefined) {
  return peer.subjects<Uint8Array>({ codec: 'bytes', namespace })
}

function jsonOf({ subject, value, headers, time }: SubjectValue<Uint8Array>): object {
  return { subject, value: base64Of(value), headers, time }
}

export function subjectRoutes(broker: ApiBroker): Route[] {
  const changes = [
    ['bind', 'Leads the messages that match a filter into a queue.'],
    ['unbind', 'Removes the binding of a queue to a filter, if there is one.'],
  ] as const
  return [
    route({
      method: 'POST',
      path: '/v1/subject/publish',
      summary: 'Publishes a message to a subject. The value is text or base64.',
      answers: '{}',
      body: publishBody,
      async handle({ body: { namespace, subject, value, encoding, ...options } }) {
        await subjectsOf(broker, namespace).publish(subject, valueBytes(value, encoding), options)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/subject/retained',
      summary: 'Returns the retained values that match a filter. The values are base64.',
      answers: 'SubjectValue[]',
      body: inNamespace.extend({ filter: z.string(), max: z.number().optional() }),
      handle: async ({ body: { namespace, filter, max } }) =>
        (await subjectsOf(broker, namespace).retained(filter, { max })).map(jsonOf),
    }),
    route({
      method: 'GET',
      path: '/v1/subject/subscribers',
      summary: 'Lists the durable subscribers of subjects, including the sessions of MQTT clients.',
      answers: 'SubjectSubscriber[]',
      query: inNamespace,
      handle: ({ query }) => subjectsOf(broker, query.namespace).subscribers(),
    }),
    route({
      method: 'POST',
      path: '/v1/subject/delete-subscriber',
      summary: 'Deletes a durable subscriber of subjects on all peers.',
      answers: '{ deleted }',
      body: inNamespace.extend({ name: z.string() }),
      handle: async ({ body }) => ({ deleted: await subjectsOf(broker, body.namespace).deleteSubscriber(body.name) }),
    }),
    route({
      method: 'GET',
      path: '/v1/subject/bindings',
      summary: 'Lists the bindings of queues to subjects.',
      answers: 'SubjectBinding[]',
      query: inNamespace,
      handle: ({ query }) => subjectsOf(broker, query.namespace).bindings(),
    }),
    ...changes.map(([change, summary]) =>
      route({
        method: 'POST',
        path: `/v1/subject/${change}`,
        summary,
        answers: '{}',
        body: bindBody,
        async handle({ body: { namespace, queue, filter, where } }) {
          await subjectsOf(broker, namespace)[change](queue, filter, { where })
          return {}
        },
      }),
    ),
  ]
}

/** Delivers the messages of a subscription. The client's first message has the filter and the options. */
export function serveSubjects(socket: WebSocket, broker: ApiBroker): void {
  const acks = new Map<number, () => Promise<void>>()
  /** The sizes of the messages that the client has not taken, by their numbers. */
  const untaken = new Map<number, number>()
  let untakenBytes = 0
  let subscription: SubjectSubscription<Uint8Array> | undefined
  let wake = (): void => undefined
  const channel = new Channel(socket, {
    onText: (text) => void (subscription === undefined ? deliver(text) : onRequest(text)).catch(fail),
    onFrame: () => {
      throw badRequest('a subscriber sends only text messages')
    },
    onClose: () => {
      wake()
      subscription?.close().catch(() => undefined)
    },
  })

  function fail(error: unknown): void {
    channel.send({ type: 'error', ...failureOf(error) })
    channel.close()
  }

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
        await new Promise<void>((resolve) => {
          wake = resolve
        })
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
      wake()
    }
  }
}
