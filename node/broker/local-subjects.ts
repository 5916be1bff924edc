/** Implements the public API for subjects on an embedded peer. It uses a scope, as a gateway does. */
import { closedError, GrapevineError } from '../base/errors.ts'
import { checkWhere } from '../base/message/where.ts'
import type {
  PeerId,
  SubjectBinding,
  SubjectLogBinding,
  SubjectPublishOptions,
  SubjectSubscriber,
  SubjectValue,
  TopicName,
} from '../base/types.ts'
import { invalidArgument } from '../base/validate.ts'
import { nameOf, namespaceOf } from '../base/wire/namespace.ts'
import { withoutDeliveryHeaders } from '../messaging/subject/message.ts'
import type { SubjectBackend, SubscribeRequest } from '../messaging/subject/public-subjects.ts'
import type { OpenSubscription, SubscriptionEvents } from '../messaging/subject/public-subscription.ts'
import { expiryOf } from '../messaging/subject/session-table.ts'
import type { Broker } from './broker.ts'
import { copyOf, NamedSubscriber, ownPrefix } from './named-subscriber.ts'
import type { BrokerParts } from './parts.ts'
import { anybody } from './permissions.ts'
import type { Scope } from './scope.ts'
import type { SubjectMessage } from './subjects.ts'

const nothing = (): Promise<void> => Promise.resolve()

export class LocalSubjects implements SubjectBackend {
  readonly #broker: Broker
  readonly #parts: BrokerParts
  readonly #scope: Scope

  constructor(broker: Broker, parts: BrokerParts, namespace: string) {
    this.#broker = broker
    this.#parts = parts
    this.#scope = broker.enter(anybody, namespace)
  }

  publish(
    name: string,
    value: Uint8Array,
    { headers = {}, retain, expiresMs }: SubjectPublishOptions = {},
  ): Promise<void> {
    return this.#broker.publishToSubject(
      this.#scope.namespace,
      { subject: { name, retain }, headers: withoutDeliveryHeaders(headers), expiresMs },
      value,
    )
  }

  open(request: SubscribeRequest, events: SubscriptionEvents): OpenSubscription {
    let open: OpenSubscription | undefined
    const unwatch = this.#parts.subjects.onClose(() => events.onFailed(closedError()))
    const opening =
      request.name === undefined
        ? this.#subscribe(request, events)
        : NamedSubscriber.open(this.#scope.subjects, { ...request, name: request.name }, events)
    const opened = opening.then((each) => {
      open = each
      events.onReady()
      each.resume()
    }, events.onFailed)
    return { resume: () => open?.resume(), close: () => opened.then(() => open?.close()).finally(unwatch) }
  }

  async retained(filter: string, max: number): Promise<SubjectValue<Uint8Array>[]> {
    const values: SubjectValue<Uint8Array>[] = []
    for await (const message of this.#scope.subjects.retained(filter)) if (values.push(copyOf(message)) === max) break
    return values
  }

  async subscribers(): Promise<SubjectSubscriber[]> {
    const { table } = await this.#parts.subjects.space(this.#scope.namespace).sessions()
    await table.barrier.pass()
    table.barrier.requireReadable()
    const subscribers = [...table.rows.values()].flatMap(({ key, session }): SubjectSubscriber[] => {
      if (session === undefined || session.expiresMs === 0) return []
      const { filters = [], queues = [], held = [], owner } = session
      const expiresAt = expiryOf(session)
      return [
        {
          name: subscriberNameOf(key),
          filters: [...filters.map(({ filter }) => filter), ...queues.map((queue) => this.#queueNameOf(queue))],
          peer: owner?.peer as PeerId | undefined,
          inFlight: held.length,
          expiresAt: Number.isFinite(expiresAt) ? expiresAt : undefined,
        },
      ]
    })
    return subscribers.sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  async deleteSubscriber(name: string): Promise<boolean> {
    const sessions = await this.#parts.subjects.space(this.#scope.namespace).sessions()
    return sessions.delete(this.#scope.namespace, name.includes('/') ? name : `${ownPrefix}${name}`)
  }

  async change(change: 'bind' | 'unbind', { queue, filter, where }: SubjectBinding): Promise<void> {
    const { subjects, queues } = this.#parts
    const stored = this.#scope.subjects.storedNameOf(queue)
    await this.#parts.view.lookUp()
    if (change === 'bind' && !queues.rules.catalog.has(stored)) {
      // `peer.queues()` lists stored names. Binding such a name would create a second queue that nobody reads.
      if (nameOf(queue as TopicName) !== queue && queues.rules.catalog.has(queue as TopicName))
        throw invalidArgument('queue', queue, "the queue's name within the namespace of these subjects")
      await queues.openWithCurrentSettings(stored)
    }
    await subjects.bindings.change(change, this.#scope.namespace, stored, { filter, selector: checkWhere(where) })
  }

  async bindings(): Promise<SubjectBinding[]> {
    await this.#parts.view.refresh()
    const all = this.#parts.subjects.bindings
      .list()
      .filter(({ namespace }) => namespace === this.#scope.namespace)
      .map(({ queue, filter, selector }) => ({ queue: this.#queueNameOf(queue), filter, where: selector }))
    // Several users can have the same binding.
    return [...new Map(all.map((binding) => [JSON.stringify(binding), binding])).values()].sort((a, b) =>
      `${a.queue} ${a.filter}` < `${b.queue} ${b.filter}` ? -1 : 1,
    )
  }

  changeLog(change: 'bind' | 'unbind', binding: SubjectLogBinding): Promise<void> {
    const log = this.#scope.subjects.storedNameOf(binding.log)
    return this.#parts.forwarding().subjectLogs.change(change, { ...binding, log })
  }

  async logBindings(): Promise<SubjectLogBinding[]> {
    await this.#parts.view.refresh()
    const all = this.#parts.forwarding().subjectLogs.list()
    return all.flatMap((each) =>
      namespaceOf(each.log) === this.#scope.namespace ? { ...each, log: nameOf(each.log) } : [],
    )
  }

  #queueNameOf(stored: string): string {
    return this.#parts.queues.rules.catalog.nameOf(stored as TopicName)
  }

  async #subscribe(
    { filter, where, retained }: SubscribeRequest,
    events: SubscriptionEvents,
  ): Promise<OpenSubscription> {
    const onMessage = (message: SubjectMessage) =>
      events.onMessage({ ...copyOf(message), isRetained: message.isRetained, ack: nothing })
    const onMissed = () => {
      const message = `the subscriber of ${filter} is too slow, and has missed messages: subscribe again, with a name to miss none`
      events.onFailed(new GrapevineError('RecordsMissed', message, { topic: filter }))
    }
    const filters = [{ filter, selector: checkWhere(where) }]
    const { resume, close } = await this.#scope.subjects.subscribe(
      filters,
      { hasRoom: events.hasRoom, onMessage, onMissed },
      { retained },
    )
    return { resume, close: async () => close() }
  }
}

export function subscriberNameOf(key: string): string {
  return key.startsWith(ownPrefix) ? key.slice(ownPrefix.length) : key
}
