/**
 * The part that all simulated Kafka clients share. A client runs on a machine of its own, so it outlives any peer, and
 * continues through another peer after an error.
 */
import { type ApiName, kafkaCodes, type ReceivedResponse, type SentRequest } from '../../../node/streams.ts'
import type { History } from '../../history.ts'
import type { Plan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import type { World } from '../../world/world.ts'
import { type Broker, Connection } from './connection.ts'
import type { KafkaPlan } from './draw.ts'
import type { KafkaHistory, KafkaPartition } from './history.ts'

/** The result of a request: success, one of Kafka's errors, or no response. */
export type Code = keyof typeof kafkaCodes | 'NONE' | 'DISCONNECTED'

export interface Site {
  readonly world: World
  readonly history: History
  readonly plan: Plan
  readonly kafka: KafkaPlan
  /** The latest gateway of each peer. */
  readonly brokers: ReadonlyMap<string, Broker>
}

const codeNames = new Map(Object.entries(kafkaCodes).map(([name, code]) => [code as number, name as Code]))
const idleMs = 500

/** Kafka's clients repeat any request after these results. */
const retriable: readonly Code[] = [
  'DISCONNECTED',
  'REQUEST_TIMED_OUT',
  'KAFKA_STORAGE_ERROR',
  'NOT_LEADER_OR_FOLLOWER',
  'NOT_ENOUGH_REPLICAS',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'COORDINATOR_NOT_AVAILABLE',
  'CONCURRENT_TRANSACTIONS',
  'UNSTABLE_OFFSET_COMMIT',
]

export function isRetriable(code: Code): boolean {
  return retriable.includes(code)
}

/** Returns the time from which the cluster is left alone: the end of the faults, or a later start of a peer. */
export function calmFrom({ plan, history }: Pick<Site, 'plan' | 'history'>): number {
  return Math.max(plan.safetyMs, history.peerNotes.findLast(({ what }) => what !== 'lost')?.at ?? 0)
}

/** Groups partitions in the way that requests list them. */
export function byTopic<P>(
  partitions: readonly KafkaPartition[],
  itemOf: (partition: KafkaPartition) => P,
): { name: string; partitions: P[] }[] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)].map(([name, its]) => ({
    name,
    partitions: its.map(itemOf),
  }))
}

export class Client {
  readonly site: Site
  readonly name: string
  readonly random: Rng
  readonly history: KafkaHistory
  /** The number of requests that were repeated, and may therefore still take effect a second time. */
  repeats = 0
  readonly #state = { roundAt: -1, obstacle: 'it waits for its topics' }
  readonly #peer: string | undefined
  readonly #timeoutMs: number
  #connection: Connection | undefined

  /** A client with a `peer` connects only to that peer. */
  constructor(site: Site, name: string, peer?: string) {
    this.site = site
    this.name = name
    this.random = new Rng(`${site.plan.seed}/kafka/${name}`)
    this.history = site.history.kafka
    this.history.clients.set(name, this.#state)
    this.#peer = peer
    this.#timeoutMs = this.random.pick([1_500, 4_000, 15_000])
  }

  get now(): number {
    return this.site.history.now
  }

  get isCalm(): boolean {
    return this.now >= this.site.plan.safetyMs
  }

  /** Whether the client has completed a round since the cluster was last disturbed. */
  get isDone(): boolean {
    return this.#state.roundAt >= calmFrom(this.site)
  }

  /** Runs rounds during the faults, and afterwards until a round succeeds. */
  async repeat(everyMs: number, round: () => Promise<boolean>): Promise<never> {
    for (;;) {
      const at = this.now
      const isIdle = this.isDone || this.history.partitions.length === 0
      if (!isIdle && (await round())) this.succeed(at)
      await this.pause(isIdle ? idleMs : everyMs)
    }
  }

  succeed(roundAt: number): void {
    this.#state.roundAt = roundAt
  }

  waitFor(obstacle: string): void {
    this.#state.obstacle = obstacle
  }

  /** Waits for about `ms`. */
  pause(ms: number): Promise<void> {
    return this.site.world.sleep(ms * (0.5 + this.random.float()))
  }

  /** Sends one request. `errorsOf` lists the response's error codes, and the first error becomes the result. */
  async call<A extends ApiName>(
    api: readonly [A, number],
    request: SentRequest<A>,
    errorsOf: (response: ReceivedResponse<A>) => readonly { errorCode: number }[],
  ): Promise<{ code: Code; response: ReceivedResponse<A> | undefined }> {
    const connection = this.#connect()
    const isImpatient = !this.isCalm && this.random.chance(this.site.kafka.impatience)
    const timeoutMs = isImpatient ? this.random.int(1, 100) : this.isCalm ? 30_000 : this.#timeoutMs
    const response = await connection?.call(api, request, timeoutMs)
    const error = response && errorsOf(response).find(({ errorCode }) => errorCode !== 0)
    const code = response === undefined ? 'DISCONNECTED' : codeOf(error?.errorCode ?? 0)
    if (code !== 'NONE') this.waitFor(`${api[0]} through ${connection?.broker.host.name} ended with ${code}`)
    this.site.world.trace.text(`${this.name} ${api[0]} ${code}`)
    return { code, response }
  }

  /** Repeats a request through other peers until it succeeds or fails for good. */
  async insist<A extends ApiName>(
    api: readonly [A, number],
    request: SentRequest<A>,
    errorsOf: (response: ReceivedResponse<A>) => readonly { errorCode: number }[],
  ): Promise<{ code: Code; response: ReceivedResponse<A> }> {
    for (;;) {
      const { code, response } = await this.call(api, request, errorsOf)
      if (response !== undefined && !isRetriable(code)) return { code, response }
      await this.backOff()
    }
  }

  /** Prepares the repetition of a request. */
  async backOff(): Promise<void> {
    this.repeats++
    this.disconnect()
    await this.pause(this.random.pick([10, 300]))
  }

  disconnect(): void {
    this.#connection?.close()
  }

  /** Returns whether a request succeeded. Reports errors that are not `allowed`, which would stop a client. */
  isOk(what: string, code: Code, allowed: readonly Code[] = []): boolean {
    if (code !== 'NONE' && !isRetriable(code) && !allowed.includes(code))
      this.history.report(`${what} of ${this.name} failed with ${code}`)
    return code === 'NONE'
  }

  #connect(): Connection | undefined {
    if (this.#connection?.isClosed === false) return this.#connection
    const brokers = [...this.site.brokers.values()].filter(
      (broker) => broker.isUp() && (this.#peer ?? broker.host.name) === broker.host.name,
    )
    this.#connection = brokers.length === 0 ? undefined : new Connection(this.random.pick(brokers), this.random)
    return this.#connection
  }
}

export function codeOf(errorCode: number): Code {
  return errorCode === 0 ? 'NONE' : (codeNames.get(errorCode) ?? 'UNKNOWN_SERVER_ERROR')
}

/** For a response that has its error code at the top. */
export function own(response: { errorCode: number }): { errorCode: number }[] {
  return [response]
}

/** For a response that has an error code for each partition. */
export function ofPartitions<P>({ topics }: { topics: readonly { partitions: readonly P[] }[] }): P[] {
  return topics.flatMap(({ partitions }) => partitions)
}
