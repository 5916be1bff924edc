/**
 * Describes the cluster to Kafka clients. Every peer that serves the protocol answers for every partition and group, so
 * the leaders in this description are only hints that save a hop. See docs/protocols/kafka.md, "Brokers".
 */
import { crc32 } from 'node:zlib'
import { waitAtMost } from '../../base/async.ts'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Expected } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import type { Endpoint } from '../../broker/endpoints.ts'
import { brokerErrors } from '../../broker/errors.ts'
import { type BrokerLog, CoordinatorRefused, type NewLog } from '../../broker/logs.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Broker } from '../contract.ts'
import { type ListenAddress, parseHostPort } from '../http/guard.ts'
import type { StreamEnds } from '../kit/stream.ts'
import { Departures } from './departures.ts'
import { fail } from './errors.ts'

export interface ClusterOptions {
  readonly broker: Broker
  readonly defaultPartitions: number
  readonly autoCreate: boolean
  /** The name of the listener. */
  readonly listener?: string | undefined
}

export interface Node extends Pick<ListenAddress, 'host' | 'port'> {
  readonly nodeId: number
  /** The peer's zone. */
  readonly rack: string | null
}

export const protocol = 'kafka'

export function nodeIdOf(peer: PeerId): number {
  return crc32(peer) & 0x7fffffff
}

/** Clients ask again after any refusal by the core. */
const refusals: Expected = [...brokerErrors, isError, (error) => error instanceof CoordinatorRefused]

export class Cluster {
  readonly options: ClusterOptions
  readonly nodeId: number
  /** The address under which this peer is listed to the clients of all peers. */
  #advertised: ListenAddress | undefined
  /** The peers announce the listeners of one name under this key. */
  readonly #key: string
  #departures: Departures | undefined
  /** The topics that are being created automatically, by namespace and name. */
  readonly #creating = new Map<string, Promise<unknown>>()

  constructor(options: ClusterOptions) {
    this.options = options
    this.#key = options.listener === undefined ? protocol : `${protocol}:${options.listener}`
    this.nodeId = nodeIdOf(options.broker.endpoints.me)
  }

  /** Lists this peer to the clients of all peers. `address` is `HOST:PORT`. */
  async advertise(address: string): Promise<void> {
    const { endpoints, clock } = this.options.broker
    this.#advertised = parseHostPort(address, 'advertise')
    this.#departures = new Departures(() => endpoints.others(this.#key), clock)
    await endpoints.announce(this.#key, address)
  }

  async withdraw(): Promise<void> {
    this.#departures?.close()
    if (this.#advertised !== undefined)
      await this.options.broker.endpoints
        .withdraw(this.#key)
        .catch(this.options.broker.clock.tasks.reporting('withdraw an address', brokerErrors))
  }

  /** Lists the running brokers, with this peer first. A peer without an advertised address lists only itself. */
  nodes({ localHost, localPort }: StreamEnds): [Node, ...Node[]] {
    const { broker } = this.options
    const [nodeId, advertised] = [this.nodeId, this.#advertised]
    const rack = broker.endpoints.zoneOf(broker.endpoints.me) ?? null
    if (advertised === undefined) return [{ nodeId, rack, host: localHost.replace(/^::ffff:/, ''), port: localPort }]
    const others = broker.endpoints.others(this.#key).filter(({ isRunning }) => isRunning)
    return [{ nodeId, rack, ...advertised }, ...others.map(this.#nodeOf)]
  }

  /** All brokers name the same coordinator, even if the real one is not listed, so that each group has one broker. */
  async coordinator(scope: Scope, ends: StreamEnds): Promise<Node> {
    const leader = await scope.coordinator.locate()
    const nodes = this.nodes(ends)
    // During an election, any other broker may be the one that has failed.
    if (leader === undefined) return nodes[0]
    const real = nodes.find(({ nodeId }) => nodeId === nodeIdOf(leader))
    return real ?? nodes.reduce((a, b) => (b.nodeId < a.nodeId ? b : a))
  }

  /** Lists the brokers that have just become unreachable. */
  departed(): Node[] {
    const { host, port } = this.#advertised ?? {}
    return (this.#departures?.recent() ?? [])
      .map(this.#nodeOf)
      .filter((node) => node.host !== host || node.port !== port)
  }

  /** Resolves with null while the cluster has no majority to agree on its id. */
  async id(scope: Scope): Promise<string | null> {
    const id = await this.#briefly(
      scope.coordinator.clusterId().catch(scope.clock.tasks.reporting('agree on the cluster id', refusals)),
    )
    return id === undefined ? null : Buffer.from(id).toString('base64url')
  }

  /** Throws if creating the topic takes long, and the client then asks again. */
  async createOnFirstUse(scope: Scope, name: string, log: NewLog): Promise<BrokerLog> {
    const key = `${scope.namespace}\n${name}`
    let creating = this.#creating.get(key)
    if (creating === undefined && this.#creating.size < limits.kafkaCreatingMax) {
      creating = scope.logs
        .create(name, log)
        .catch(scope.clock.tasks.reporting('create a topic', refusals))
        .finally(() => this.#creating.delete(key))
      this.#creating.set(key, creating)
    }
    if (creating !== undefined) await this.#briefly(creating)
    return scope.logs.find(name, 'see') ?? fail('LEADER_NOT_AVAILABLE')
  }

  readonly #nodeOf = ({ peer, address }: Endpoint): Node => {
    const rack = this.options.broker.endpoints.zoneOf(peer) ?? null
    return { nodeId: nodeIdOf(peer), rack, ...parseHostPort(address, 'advertise') }
  }

  #briefly<R>(result: Promise<R>): Promise<R | undefined> {
    return waitAtMost(this.options.broker.clock, limits.kafkaMetadataMs, result)
  }
}
