/** One end of a migration as Kafka's protocol shows it. Finds the broker that must get a request. */
import type { ReceivedResponse, SentRequest } from '../../../node/gateway/kafka/formats.ts'
import type { End } from '../migration.ts'
import { type Api, Broker, optionsOf } from './broker.ts'
import { accepted, Setback } from './failure.ts'

export interface Topic {
  readonly name: string
  readonly id: string
  readonly replicas: number
  /** The leading broker of each partition. */
  readonly leaders: readonly number[]
}

/** A partition of a topic. */
export interface Place {
  readonly topic: Topic
  readonly partition: number
}

export function labelOf({ topic, partition }: Place): string {
  return `${topic.name}/${partition}`
}

export function placesOf(topic: Topic): Place[] {
  return topic.leaders.map((_, partition) => ({ topic, partition }))
}

export class Cluster {
  readonly name: string
  readonly #end: End
  readonly #options: ReturnType<typeof optionsOf>
  readonly #brokers = new Map<string, Broker>()
  #addresses = new Map<number, string>()
  #controller = -1
  /** The address that has answered last. */
  #contact: string
  #isClosed = false

  /** Throws `InvalidOption`. */
  constructor(end: End) {
    this.name = end.name
    this.#end = end
    this.#options = optionsOf(end)
    this.#contact = end.hosts[0]
  }

  /** The brokers as of the last call of `topics`. */
  get nodes(): number[] {
    return [...this.#addresses.keys()]
  }

  /** Lists the topics that the user may see, except Kafka's own. */
  async topics(): Promise<Map<string, Topic>> {
    const { brokers, controllerId, topics } = await this.toAny('metadata', { topics: null })
    this.#addresses = new Map(brokers.map((broker) => [broker.nodeId, addressOf(broker)]))
    this.#controller = controllerId
    const found = new Map<string, Topic>()
    for (const topic of topics) {
      const name = topic.name ?? ''
      if (topic.isInternal) continue
      const { topicId, partitions } = accepted(topic, `${this.name} cannot describe topic ${name}`)
      const leaders = partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex).map((each) => each.leaderId)
      found.set(name, { name, id: topicId, replicas: partitions[0]?.replicaNodes.length ?? 1, leaders })
    }
    return found
  }

  /** Tries each known broker once. */
  async toAny<A extends Api>(api: A, request: SentRequest<A>): Promise<ReceivedResponse<A>> {
    let setback: Setback | undefined
    for (const address of new Set([this.#contact, ...this.#end.hosts, ...this.#addresses.values()])) {
      try {
        const response = await this.#send(address, api, request)
        this.#contact = address
        return response
      } catch (error) {
        if (!(error instanceof Setback)) throw error
        setback ??= error
      }
    }
    throw setback
  }

  async toNode<A extends Api>(node: number, api: A, request: SentRequest<A>): Promise<ReceivedResponse<A>> {
    const address = this.#addresses.get(node)
    if (address === undefined) throw new Setback(`${this.name} has a partition without a running leader`)
    return this.#send(address, api, request)
  }

  toLeader<A extends Api>({ topic, partition }: Place, api: A, request: SentRequest<A>): Promise<ReceivedResponse<A>> {
    return this.toNode(topic.leaders[partition] ?? -1, api, request)
  }

  toController<A extends Api>(api: A, request: SentRequest<A>): Promise<ReceivedResponse<A>> {
    return this.#addresses.has(this.#controller)
      ? this.toNode(this.#controller, api, request)
      : this.toAny(api, request)
  }

  async toCoordinator<A extends Api>(group: string, api: A, request: SentRequest<A>): Promise<ReceivedResponse<A>> {
    const found = await this.toAny('findCoordinator', { key: group })
    return this.#send(addressOf(accepted(found, `${this.name} cannot find group ${group}`)), api, request)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(Array.from(this.#brokers.values(), (broker) => broker.close()))
  }

  async #send<A extends Api>(address: string, api: A, request: SentRequest<A>): Promise<ReceivedResponse<A>> {
    if (this.#isClosed) throw new Error('the migration has ended')
    const known = this.#brokers.get(address)
    if (known?.isBroken === false) return known.send(api, request)
    const broker = new Broker(this.name, address, this.#options)
    this.#brokers.set(address, broker)
    const [response] = await Promise.all([broker.send(api, request), known?.close()])
    return response
  }
}

function addressOf({ host, port }: { host: string; port: number }): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}
