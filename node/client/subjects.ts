/** Implements subjects over the local API. */

import type { SubjectValue } from '../base/types.ts'
import { errorOf } from '../gateway/http/failures.ts'
import type { SubjectBackend, SubscribeRequest } from '../messaging/subject/public-subjects.ts'
import type { OpenSubscription, SubscriptionEvents } from '../messaging/subject/public-subscription.ts'
import type { RemoteOwner } from './owner.ts'
import { connectionClosed, connectionLost } from './socket.ts'
import { Stream } from './stream.ts'
import { SubjectPublisher } from './subject-publisher.ts'

export function remoteSubjects(owner: RemoteOwner, namespace: string): SubjectBackend {
  const publisher = new SubjectPublisher(owner.link, namespace)
  return {
    async publish(subject, value, options) {
      owner.assertOpen()
      await owner.track(publisher.publish(subject, value, options))
    },
    open: (request, events) => new RemoteSubscription(owner, { ...request, namespace }, events),
    retained: async (filter, max) =>
      (await owner.askOpen('POST /v1/subject/retained', { namespace, filter, max })).map(withBytes),
    // JSON has no `undefined`, so the absent fields are restored.
    subscribers: async () =>
      (await owner.askOpen('GET /v1/subject/subscribers', { namespace })).map((each) => ({
        ...each,
        peer: each.peer,
        expiresAt: each.expiresAt,
      })),
    bindings: async () =>
      (await owner.askOpen('GET /v1/subject/bindings', { namespace })).map((each) => ({ ...each, where: each.where })),
    deleteSubscriber: async (name) =>
      (await owner.askOpen('POST /v1/subject/delete-subscriber', { namespace, name })).deleted,
    change: async (change, binding) =>
      void (await owner.askOpen(`POST /v1/subject/${change}`, { ...binding, namespace })),
    logBindings: async () =>
      (await owner.askOpen('GET /v1/subject/log-bindings', { namespace })).map((each) => ({
        ...each,
        where: each.where,
      })),
    changeLog: async (change, binding) =>
      void (await owner.askOpen(`POST /v1/subject/${change}-log`, { ...binding, namespace })),
  }
}

function withBytes({ subject, value, headers, time }: SubjectValue<string>): SubjectValue<Uint8Array> {
  return { subject, value: new Uint8Array(Buffer.from(value, 'base64')), headers, time }
}

/** Reconnects by itself. A subscription without a name misses the messages that are published in between. */
class RemoteSubscription implements OpenSubscription {
  readonly #owner: RemoteOwner
  readonly #events: SubscriptionEvents
  readonly #stream: Stream
  readonly #isNamed: boolean
  readonly #acks = new Map<number, PromiseWithResolvers<void>>()
  readonly #resource = { close: () => this.#events.onFailed(connectionClosed()) }
  #received = 0
  #ended: PromiseWithResolvers<void> | undefined

  constructor(owner: RemoteOwner, request: SubscribeRequest & { namespace: string }, events: SubscriptionEvents) {
    owner.assertOpen()
    this.#owner = owner
    this.#events = events
    this.#isNamed = request.name !== undefined
    this.#stream = new Stream(owner.link, {
      opening: () => ({ path: '/v1/subject/subscribe', first: request }),
      onText: (text) => this.#onText(text),
      onLost: (reason) => this.#onLost(reason),
      onFailed: (error) => {
        this.#onLost(error)
        events.onFailed(error)
      },
    })
    owner.adopt(this.#resource)
  }

  resume(): void {
    this.#stream.send({ type: 'taken', n: this.#received })
  }

  /** Waits until the peer has released the name, so that the application can open it again at once. */
  async close(): Promise<void> {
    this.#owner.release(this.#resource)
    if (this.#isNamed && this.#stream.isOpen) {
      this.#ended = Promise.withResolvers()
      this.#stream.send({ type: 'end' })
      await this.#ended.promise
    }
    this.#stream.close()
  }

  #onText(text: string): void {
    const said = JSON.parse(text)
    if (said.type === 'error') this.#stream.fail(errorOf(said, 500))
    else if (said.type === 'ready') this.#events.onReady()
    else if (said.type === 'acked') {
      this.#acks.get(said.n)?.resolve()
      this.#acks.delete(said.n)
    } else if (said.type === 'message') {
      this.#received = said.n
      const ack = this.#ack.bind(this, this.#stream.connection, said.n)
      this.#events.onMessage({ ...withBytes(said), isRetained: said.isRetained, ack })
    }
  }

  async #ack(connection: number, n: number): Promise<void> {
    if (!this.#isNamed) return
    if (connection !== this.#stream.connection || !this.#stream.isOpen)
      throw connectionLost('the message will be delivered again, because its connection has ended')
    const acked = this.#acks.get(n) ?? Promise.withResolvers()
    if (!this.#acks.has(n)) this.#stream.send({ type: 'ack', n })
    this.#acks.set(n, acked)
    await acked.promise
  }

  #onLost(reason: unknown): void {
    for (const { reject } of this.#acks.values()) reject(reason)
    this.#acks.clear()
    this.#received = 0
    if (this.#isNamed) this.#events.onReset()
    if (this.#ended !== undefined) this.#stream.close()
    this.#ended?.resolve()
  }
}
