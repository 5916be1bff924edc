/** Describes vhosts, exchanges, queues and bindings in the format of RabbitMQ's management API. */
import { createHash } from 'node:crypto'
import type { ExchangeBinding, Peer, QueueSummary } from '../../base/types.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { storedNameOf } from '../../base/wire/namespace.ts'
import type { Broker } from '../../broker/broker.ts'
import type { BindingDescription, ExchangeDescription } from '../../broker/exchanges.ts'
import type { User } from '../../broker/permissions.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Scope } from '../../broker/scope.ts'
import type { QueueSettings } from '../amqp091/arguments.ts'
import { predeclared, types } from '../amqp091/exchanges.ts'
import { settingsOf } from '../amqp091/queues.ts'
import { describePolicy } from './policies.ts'

export interface ObjectsParts {
  peer: Peer
  broker: Broker
  /** The results include only the vhosts that this user may access. */
  user: User
}

interface Counts {
  ready?: number | undefined
  inFlight?: number | undefined
  consumers?: number | undefined
}

const typeNames = new Map([...types].map(([name, type]) => [type, name]))
const defaultSettings: QueueSettings = { durable: true, exclusive: false, autoDelete: false, arguments: {} }

export class Objects {
  readonly #parts: ObjectsParts

  constructor(parts: ObjectsParts) {
    this.#parts = parts
  }

  /** Returns the user's scope in a vhost. Throws `BrokerError`. */
  scope(vhost: string): Scope {
    return this.#parts.broker.enter(this.#parts.user, vhost)
  }

  exchanges(vhost?: string) {
    // Always list the predeclared exchanges, although they are created only on first use.
    const always = [['', 'direct'] as const, ...predeclared].map(([name, type]) => ({ name, type, flags: undefined }))
    return this.#inEach(vhost, async ({ exchanges, namespace }) => {
      const created = (await exchanges.list()).exchanges.filter(({ name }) => !predeclared.has(name))
      return [...always, ...created].map((exchange) => describeExchange(namespace, exchange))
    })
  }

  /** Lists the durable queues. Temporary queues are not listed, but the method `queue` finds them by name. */
  async queues(vhost?: string) {
    const summaries = new Map<string | undefined, QueueSummary>(
      (await this.#parts.peer.queues()).map((each) => [each.name, each]),
    )
    return this.#inEach(vhost, async ({ queues, namespace }) => {
      const described = []
      for (const name of await queues.names()) {
        const queue = await queues.find(name)
        const { ready, inFlight, members = [] } = summaries.get(storedNameOf(namespace, name)) ?? {}
        // If the queue's group has no members, the queue has no consumers. Otherwise, ask the queue for its consumer
        // count. The number of members is no substitute, because a peer may join the group only to expire messages.
        const consumers = members.length === 0 ? 0 : await queue?.consumers()
        if (queue !== undefined) described.push(describeQueue(namespace, queue, { ready, inFlight, consumers }))
      }
      return described
    })
  }

  /** Describes one queue, or returns undefined if it does not exist. */
  async queue(vhost: string, name: string) {
    const queue = await this.scope(vhost).queues.find(name)
    return queue && describeQueue(vhost, queue, await queue.counts())
  }

  bindings(vhost?: string) {
    return this.#inEach(vhost, async ({ queues, exchanges, namespace }) => {
      const direct = (await queues.names()).map((name) => ({ source: '', to: 'queue' as const, name, route: name }))
      return [...direct, ...(await exchanges.list()).bindings].map((binding) => describeBinding(namespace, binding))
    })
  }

  async policies(vhost?: string) {
    const { broker, user } = this.#parts
    const isShown = (namespace: string) => (vhost ?? namespace) === namespace && user.mayEnter(namespace)
    return (await broker.policies()).filter(({ namespace }) => isShown(namespace)).map(describePolicy)
  }

  /** Lists the default vhost, and each vhost that has an exchange or a durable queue. Vhosts need not be created. */
  async vhosts() {
    const queues = await this.queues()
    const names = await this.#parts.broker.namespaces(this.#parts.user)
    return names.map((name) => ({ name, ...totalsOf(queues.filter(({ vhost }) => vhost === name)) }))
  }

  /** Calls `list` for `vhost`, or for every vhost that the user may access if `vhost` is undefined. */
  async #inEach<T>(vhost: string | undefined, list: (scope: Scope) => Promise<T[]>): Promise<T[]> {
    const vhosts = vhost === undefined ? await this.#parts.broker.namespaces(this.#parts.user) : [vhost]
    return (await Promise.all(vhosts.map((each) => list(this.scope(each))))).flat()
  }

  async definitions(vhost?: string) {
    const [exchanges, queues, bindings] = [
      await this.exchanges(vhost),
      await this.queues(vhost),
      await this.bindings(vhost),
    ]
    const durable = new Set(queues.map(({ vhost, name }) => JSON.stringify([vhost, name])))
    const isDurable = ({ vhost, destination }: Link) => durable.has(JSON.stringify([vhost, destination]))
    return {
      rabbit_version: rabbitVersion,
      vhosts: (vhost === undefined ? await this.vhosts() : [{ name: vhost }]).map(({ name }) => ({ name })),
      exchanges: exchanges.filter(({ name }) => name !== '' && !predeclared.has(name)),
      queues: queues.map(({ name, vhost, durable, auto_delete, arguments: given }) => {
        return { name, vhost, durable, auto_delete, arguments: given }
      }),
      policies: await this.policies(vhost),
      // Omit the bindings of temporary queues, because such a binding is deleted together with its queue.
      bindings: bindings
        .filter((each) => each.source !== '' && (each.destination_type === 'exchange' || isDurable(each)))
        .map(({ properties_key, ...binding }) => binding),
    }
  }
}

/** The RabbitMQ version whose management API is implemented. */
export const rabbitVersion = '4.2.5'

function describeExchange(vhost: string, { name, type, alternate, flags }: ExchangeDescription) {
  return {
    name,
    vhost,
    type: typeNames.get(type) ?? type,
    durable: flags?.isDurable ?? true,
    auto_delete: flags?.isAutoDelete ?? false,
    internal: flags?.isInternal ?? false,
    arguments: alternate === undefined ? {} : { 'alternate-exchange': alternate },
  }
}

function describeQueue(vhost: string, queue: BrokerQueue, { ready = 0, inFlight = 0, consumers = 0 }: Counts) {
  const settings = settingsOf(queue) ?? defaultSettings
  return {
    name: queue.name,
    vhost,
    type: settings.arguments['x-queue-type'] ?? 'classic',
    durable: settings.durable,
    exclusive: settings.exclusive,
    auto_delete: settings.autoDelete,
    arguments: settings.arguments,
    state: 'running',
    consumers,
    messages: ready + inFlight,
    messages_ready: ready,
    messages_unacknowledged: inFlight,
  }
}

type Totals = Pick<ReturnType<typeof describeQueue>, 'messages' | 'messages_ready' | 'messages_unacknowledged'>

export function totalsOf(queues: readonly Totals[]): Totals {
  const sum = (field: keyof Totals) => queues.reduce((total, queue) => total + queue[field], 0)
  return {
    messages: sum('messages'),
    messages_ready: sum('messages_ready'),
    messages_unacknowledged: sum('messages_unacknowledged'),
  }
}

function describeBinding(vhost: string, { source, to, name, route, headers, types, match }: BindingDescription) {
  const argumentOf = (header: string, text: string | true) =>
    text === true ? null : ['number', 'boolean', 'json'].includes(types?.[header] ?? '') ? jsonOr(text) : text
  const wanted = Object.entries(headers ?? {}).map(([header, text]) => [header, argumentOf(header, text)])
  return describeLink({
    source,
    vhost,
    destination: name,
    destination_type: to,
    routing_key: route,
    arguments: { ...Object.fromEntries(wanted), ...(match && { 'x-match': match }) },
  })
}

/** Parses `text` as JSON. Text that is not valid JSON, such as `NaN`, is returned unchanged. */
function jsonOr(text: string): unknown {
  const value = jsonOf(text)
  return value === undefined ? text : value
}

interface Link {
  source: string
  vhost: string
  destination: string
  destination_type: ExchangeBinding['to']
  routing_key: string
  arguments: Readonly<Record<string, unknown>>
}

/** Adds `properties_key`, which identifies the binding in URL paths. */
function describeLink(link: Link) {
  const { routing_key: key, arguments: given } = link
  const hash = createHash('sha256').update(JSON.stringify(given)).digest('base64url').slice(0, 8)
  const plain = key === '' ? '~' : encodeURIComponent(key)
  return { ...link, properties_key: Object.keys(given).length === 0 ? plain : `${plain}~${hash}` }
}
