/** Describes vhosts, exchanges, queues and bindings in the format of RabbitMQ's management API. */
import type { InventoryQueue, Peer } from '../../base/types.ts'
import { predeclared } from '../../base/wire/exchange.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { storedNameOf } from '../../base/wire/namespace.ts'
import type { Broker } from '../../broker/broker.ts'
import type { ExchangeDescription } from '../../broker/exchanges.ts'
import type { User } from '../../broker/permissions.ts'
import type { BrokerQueue } from '../../broker/queue.ts'
import type { Scope } from '../../broker/scope.ts'
import { type QueueSettings, storedSettings } from '../amqp091/arguments.ts'
import { delayedType, types } from '../amqp091/exchanges.ts'
import { replyTo, settingsOf, typeOf } from '../amqp091/queues.ts'
import { describeBinding } from './bindings.ts'
import { metadataOf } from './parameters.ts'
import { describePolicy, effectiveDefinitionOf, operatorComponent } from './policies.ts'
import { parametersOf } from './quotas.ts'
import { Statistics } from './statistics.ts'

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
  /** The peer that has a temporary queue. */
  peer?: string
}

const typeNames = new Map([...types].map(([name, type]) => [type, name]))
const defaultSettings: QueueSettings = { durable: true, exclusive: false, autoDelete: false, arguments: {} }

export class Objects {
  readonly #parts: ObjectsParts
  #namespaces: Promise<{ name: string }[]> | undefined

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

  async queues(vhost?: string) {
    const { inventory } = this.#parts.broker
    const [all, temporary] = await Promise.all([inventory.merged.queues(), inventory.list('temporaryQueues')])
    const counts = new Map<string | undefined, InventoryQueue>(all.map((each) => [each.storedName, each]))
    const durable = await this.#inEach(vhost, async (scope) => {
      const described = []
      for (const queue of await durableQueuesIn(scope)) {
        const { ready, inFlight, consumers: seen = [] } = counts.get(storedNameOf(scope.namespace, queue.name)) ?? {}
        // A client that polls is no consumer in RabbitMQ.
        const consumers = seen.filter(({ protocol }) => protocol !== 'SQS').length
        described.push(describeQueue(scope, queue.name, settingsOf(queue), { ready, inFlight, consumers }))
      }
      return described
    })
    const others = temporary
      .filter((each) => this.#lists(each, vhost))
      .map((each) => {
        const settings = jsonOf(each.settings, storedSettings) ?? { ...defaultSettings, durable: false }
        return describeQueue(this.scope(each.namespace), each.name, settings, each)
      })
    return [...durable, ...others]
  }

  /** Describes one queue, or returns undefined if it does not exist. */
  async queue(vhost: string, name: string) {
    const scope = this.scope(vhost)
    const queue = await scope.queues.find(name)
    return queue && describeQueue(scope, queue.name, settingsOf(queue), await queue.counts())
  }

  /** With a stored name, fetches only the statistics of that name. */
  async statistics(name?: string): Promise<Statistics> {
    return new Statistics(await this.#parts.broker.inventory.list('flows', name))
  }

  async withStatistics<T extends { vhost: string; name: string; node?: string | undefined }>(
    kind: 'queue' | 'exchange',
    all: readonly T[],
  ) {
    const names = all.map(({ vhost, name }) => storedNameOf(vhost, name || 'amq.default'))
    const statistics = await this.statistics(names.length === 1 ? names[0] : undefined)
    const voters = kind === 'queue' ? this.#parts.broker.queueVoters() : undefined
    return all.map((each, at) => {
      const name = names[at]
      const placed = name && voters?.get(name)
      // Every peer serves a classic queue, so its node is the peer that answers.
      const node = voters && { node: each.node ?? (placed ? placed.leader : undefined) ?? this.#parts.peer.id }
      return { ...each, ...(placed || {}), ...node, message_stats: statistics.of(kind, [name]) }
    })
  }

  async bindings(vhost?: string) {
    const { inventory } = this.#parts.broker
    const [durable, queues, bound] = await Promise.all([
      this.#durableBindings(vhost),
      inventory.list('temporaryQueues'),
      inventory.list('temporaryBindings'),
    ])
    const temporary = [...queues.map((queue) => ({ ...queue, source: '', route: queue.name })), ...bound].filter(
      (each) => this.#lists(each, vhost),
    )
    return [...durable, ...temporary.map((binding) => describeBinding(binding.namespace, { ...binding, to: 'queue' }))]
  }

  #durableBindings(vhost?: string) {
    return this.#inEach(vhost, async ({ queues, exchanges, namespace }) => {
      const names = new Set(await queues.names())
      const direct = Array.from(names, (name) => ({ source: '', to: 'queue' as const, name, route: name }))
      const bound = (await exchanges.list()).bindings.filter(({ to, name }) => to === 'exchange' || names.has(name))
      return [...direct, ...bound].map((binding) => describeBinding(namespace, binding))
    })
  }

  /** RabbitMQ has no queue for direct reply-to, so the lists leave out that temporary queue. */
  #lists({ namespace, name }: { namespace: string; name: string }, vhost: string | undefined): boolean {
    return this.shows(namespace, vhost) && !name.startsWith(replyTo)
  }

  /** Whether the user may see a vhost, and the request asks for that vhost or for all. */
  shows(vhost: string, asked: string | undefined): boolean {
    return (asked ?? vhost) === vhost && this.#parts.user.mayEnter(vhost)
  }

  async policies(vhost?: string, isOperator = false) {
    const all = await this.#parts.broker.policies()
    return all
      .filter((each) => this.shows(each.namespace, vhost) && (each.isOperator ?? false) === isOperator)
      .map(describePolicy)
  }

  /** RabbitMQ stores the limits of vhosts and the operator's policies as parameters. */
  async parameters(vhost?: string): Promise<{ component: string }[]> {
    const quotas = parametersOf(await this.#parts.peer.users.quotas()).filter((each) => this.shows(each.vhost, vhost))
    const policies = await this.policies(vhost, true)
    return [
      ...quotas,
      ...policies.map(({ vhost, name, ...value }) => ({ component: operatorComponent, vhost, name, value })),
    ]
  }

  async vhostNames(asked?: string): Promise<string[]> {
    this.#namespaces ??= this.#parts.broker.listNamespaces()
    return (await this.#namespaces).map(({ name }) => name).filter((name) => this.shows(name, asked))
  }

  /** Calls `list` for `vhost`, or for every vhost that the user may access if `vhost` is undefined. */
  async #inEach<T>(vhost: string | undefined, list: (scope: Scope) => Promise<T[]>): Promise<T[]> {
    const vhosts = vhost === undefined ? await this.vhostNames() : [vhost]
    return (await Promise.all(vhosts.map((each) => list(this.scope(each))))).flat()
  }

  async definitions(vhost?: string) {
    const [exchanges, queues, bindings] = [
      await this.exchanges(vhost),
      await this.#inEach(vhost, async (scope) =>
        (await durableQueuesIn(scope)).map((queue) => describeQueue(scope, queue.name, settingsOf(queue), {})),
      ),
      await this.#durableBindings(vhost),
    ]
    const keyOf = (...names: string[]) => JSON.stringify(names)
    const transient = new Set(queues.filter(({ durable }) => !durable).map(({ vhost, name }) => keyOf(vhost, name)))
    const isExported = ({ source, vhost, destination, destination_type: to }: (typeof bindings)[number]) =>
      source !== '' && !(to === 'queue' && transient.has(keyOf(vhost, destination)))
    return {
      rabbit_version: rabbitVersion,
      rabbitmq_version: rabbitVersion,
      vhosts: (vhost === undefined ? await this.vhostNames() : [vhost]).map((name) => ({
        name,
        metadata: metadataOf(this.#parts.broker, name),
      })),
      parameters: await this.parameters(vhost),
      exchanges: exchanges.filter(({ name }) => name !== '' && !predeclared.has(name)),
      queues: queues
        .filter(({ durable }) => durable)
        .map(({ name, vhost, durable, auto_delete, arguments: given }) => {
          return { name, vhost, durable, auto_delete, arguments: given }
        }),
      policies: await this.policies(vhost),
      bindings: bindings.filter(isExported).map(({ properties_key, ...binding }) => binding),
    }
  }
}

/** The RabbitMQ version whose management API is implemented. */
export const rabbitVersion = '4.2.5'

function describeExchange(vhost: string, { name, type, alternate, flags }: ExchangeDescription) {
  const { 'alternate-exchange': _, ...others } = Object(jsonOf(flags?.about ?? ''))
  return {
    name,
    vhost,
    type: flags?.isDelayed ? delayedType : (typeNames.get(type) ?? type),
    durable: flags?.isDurable ?? true,
    auto_delete: flags?.isAutoDelete ?? false,
    internal: flags?.isInternal ?? false,
    arguments: alternate === undefined ? others : { ...others, 'alternate-exchange': alternate },
  }
}

async function durableQueuesIn({ queues }: Scope): Promise<BrokerQueue[]> {
  const found = []
  for (const name of await queues.names()) found.push(await queues.find(name))
  return found.filter((queue) => queue !== undefined)
}

function describeQueue(scope: Scope, name: string, declared: QueueSettings | undefined, counts: Counts) {
  const [{ ready = 0, inFlight = 0, consumers = 0, peer }, settings] = [counts, declared ?? defaultSettings]
  const type = typeOf(settings)
  const detailsOf = (sample: number) => ({ samples: [{ sample, timestamp: Math.floor(scope.clock.now()) }] })
  const [policy, operators] = [false, true].map((isOperator) =>
    scope.policyOf(name, type === 'stream' ? 'streams' : `${type}_queues`, isOperator),
  )
  return {
    name,
    vhost: scope.namespace,
    node: peer,
    type,
    policy: policy?.name,
    operator_policy: operators?.name,
    effective_policy_definition: effectiveDefinitionOf(policy, operators),
    messages_details: detailsOf(ready + inFlight),
    messages_ready_details: detailsOf(ready),
    messages_unacknowledged_details: detailsOf(inFlight),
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
