/**
 * One run of a scenario on Kafka or on peers. Each request goes to a random node in a random version, and its response
 * becomes an entry of the trace. The trace omits what Kafka does not promise: the texts of errors, the values of ids
 * and epochs, the placement of replicas and the order of lists.
 */
import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { apis } from '../../../node/gateway/kafka/apis.ts'
import { type ApiName, noUuid } from '../../../node/gateway/kafka/codec.ts'
import { Rng } from '../../../sim/world/random.ts'
import { KafkaClient } from '../../gateway/kafka/client.ts'
import { until } from '../../helper/until.ts'

export const nodes = 3
export const settleMs = 60_000

/** After these codes, every client sends the request again. */
const retriable = [5, 6, 14, 15, 16, 19, 51]
const unpromised = new Set([
  ...['errorMessage', 'recordErrors', 'throttleTimeMs', 'heartbeatIntervalMs', 'clientHost', 'synonyms'],
  ...['brokers', 'clusterId', 'controllerId', 'nodeId', 'host', 'port', 'leaderId', 'replicationFactor'],
  ...['replicaNodes', 'isrNodes', 'leaderEpoch', 'coordinatorEpoch', 'producerEpoch', 'documentation'],
])

export interface Asking {
  /** The range of versions, where it is narrower than the served range. */
  readonly min?: number
  readonly max?: number
  /** Returns the part of the response that is compared. By default, that is the whole response. */
  view?(response, version: number): unknown
  /** Returns false while the response comes from a replica that lags. The request is then sent again. */
  isCurrent?(response): boolean
}

export class Run {
  readonly rng: Rng
  /** Begins the names of topics, groups and transactional ids, so that runs can share a cluster. */
  readonly prefix = `d${randomUUID().slice(0, 8)}-`
  /** Each entry has a request's name and version, and the compared part of the response. */
  readonly trace: [label: string, answer: unknown][] = []
  /** The request of each entry, to explain a difference. */
  readonly requests: unknown[] = []
  readonly #addresses: readonly string[]
  readonly #idle: KafkaClient[][] = Array.from({ length: nodes }, () => [])
  readonly #clients: KafkaClient[] = []
  readonly #aliases = new Map<unknown, string>()

  constructor(seed: number, addresses: readonly string[]) {
    this.rng = new Rng(`kafka differential ${seed}`)
    this.#addresses = addresses
  }

  /** Makes the trace show `alias` in place of an id that a broker has chosen. */
  alias(kind: 'id' | 'producer', value: string | number, alias: string): void {
    if (![noUuid, '', null, -1].includes(value)) this.#aliases.set(`${kind} ${value}`, alias)
  }

  /** Sends a request and adds the response to the trace. `request` may be a function of the version. */
  async ask(api: ApiName, request, asking: Asking = {}) {
    return this.begin(api, request, asking).finish()
  }

  /** Sends a request that may wait for later requests. `finish` adds the response to the trace. */
  begin(api: ApiName, request, { min = apis[api].min, max = apis[api].max, view, isCurrent }: Asking = {}) {
    const [version, node] = [this.rng.int(min, max), this.rng.int(0, nodes - 1)]
    const sent = typeof request === 'function' ? request(version) : request
    const response = this.send(api, sent, { version, node, isCurrent })
    response.catch(() => undefined)
    const finish = async () => {
      const received = await response
      this.note(`${api} ${version}`, view ? view(received, version) : received, { node, ...sent })
      return received
    }
    return { response, finish }
  }

  /** Sends a request that is not part of the trace, and repeats it after a retriable error. */
  send(api: ApiName, request, { version = apis[api].max, node = 0, isCurrent = (_) => true } = {}) {
    let last: unknown
    const attempt = async () => {
      last = await this.withClient(node, (client) => client.send(api, request, version))
      return !codesIn(last).some((code) => retriable.includes(code)) && isCurrent(last) && last
    }
    return until(attempt, settleMs, 'the response is final').catch((cause) => {
      throw new Error(`${api} ${version}: ${cause.message}: ${JSON.stringify(this.plain({ request, last }))}`)
    })
  }

  /** Waits until every node gives the same response, for which `isDone` holds. Metadata spreads with a delay. */
  async everywhere(api: ApiName, request, isDone = (_) => true): Promise<void> {
    const look = async () => {
      const all = await Promise.all(this.#idle.map((_, node) => this.send(api, request, { node, isCurrent: isDone })))
      return all.every((response) => isDeepStrictEqual(this.plain(response), this.plain(all[0])))
    }
    await until(look, settleMs, `all nodes agree on ${api}`)
  }

  /** Lends a connection on which no request is waiting. */
  async withClient<R>(node: number, act: (client: KafkaClient) => Promise<R>): Promise<R> {
    const client = this.#idle[node].pop() ?? (await this.connect(node))
    const timer = setTimeout(() => client.close(), settleMs)
    const result = await act(client).finally(() => clearTimeout(timer))
    if (!client.isClosed) this.#idle[node].push(client)
    return result
  }

  /** Opens a connection that the run closes at its end. */
  async connect(node: number): Promise<KafkaClient> {
    const client = await KafkaClient.connect(this.#addresses[node % this.#addresses.length])
    this.#clients.push(client)
    return client
  }

  note(label: string, answer: unknown, request?: unknown): void {
    this.trace.push([label, this.plain(answer)])
    this.requests.push(this.plain(request))
  }

  /** Returns a value as the trace has it. Fields that have the usual value for "none" are left out. */
  plain(value, field = '') {
    const alias = this.#aliases.get(`${field === 'producerId' ? 'producer' : 'id'} ${value?.toString()}`)
    if (alias !== undefined) return alias
    if (typeof value === 'string') return value.replaceAll(this.prefix, '')
    if (field === 'records') return value?.length
    if (value instanceof Uint8Array)
      return Buffer.from(value).toString('latin1').replaceAll(this.prefix, '').slice(0, 80)
    if (Array.isArray(value)) return value.map((item) => this.plain(item)).sort(byJson)
    if (value === null || typeof value !== 'object') return value ?? null
    const fields = Object.entries(value).filter(([name]) => !unpromised.has(name))
    const shown = fields.map(([name, its]) => [name, this.plain(its, name)] as const)
    return Object.fromEntries(shown.filter(([name, its]) => !isNone(name, its ?? null)))
  }

  close(): void {
    for (const client of this.#clients) client.close()
  }
}

/** Returns all error codes of a response, except 0. */
export function codesIn(value): number[] {
  if (value === null || typeof value !== 'object' || value instanceof Uint8Array) return []
  return Object.entries(value).flatMap(([name, its]) => (/errorCode$/i.test(name) ? its || [] : codesIn(its)))
}

/** Shows a time from a broker's clock as `now`. The times that producers send are years away from the present. */
export function timeOf(time: number): number | 'now' {
  return Math.abs(time - Date.now()) < 3_600_000 ? 'now' : time
}

function isNone(name: string, value): boolean {
  if (/errorCode$/i.test(name)) return value === 0
  return [null, -1, -(2 ** 31), '', false, noUuid].includes(value) || value.length === 0
}

function byJson(a: unknown, b: unknown): number {
  return JSON.stringify(a) < JSON.stringify(b) ? -1 : 1
}
