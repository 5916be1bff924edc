/** Connects to one end of an SQS migration, and reads and creates its queues. */
import { Agent } from 'node:https'
import { paginateListQueues, type QueueAttributeName, SQS } from '@aws-sdk/client-sqs'
import { refusal } from '../ends.ts'
import type { End } from '../migration.ts'
import { tlsProblemOf } from '../remedy.ts'

export type Attributes = Partial<Record<QueueAttributeName, string>>

const connectionTimeout = 10_000
/** Longer than a long poll. */
const requestTimeout = 30_000
const listedMax = 1_000

export class Endpoint {
  readonly name: string
  readonly sqs: SQS
  /** The URL of each queue, by its name, as of the last `list`. */
  urls = new Map<string, string>()
  readonly #address: string
  readonly #end: End

  constructor(end: End) {
    const { name, isGrapevine, scheme, hosts, query, user, password, tls } = end
    const unknown = query.keys().find((key) => key !== 'region')
    if (unknown !== undefined) throw refusal(unknown, `the address of SQS takes ?region=NAME, not ?${unknown}`)
    const [host] = hosts
    const region = query.get('region') ?? /\bsqs(?:-fips)?\.([a-z]+(?:-[a-z]+)+-\d+)\./.exec(host)?.[1]
    // Without a login, the SDK finds Amazon's credentials. Grapevine must not get those.
    const hasLogin = isGrapevine || user !== undefined
    this.name = name
    this.#end = end
    this.#address = `${scheme}://${host}`
    this.sqs = new SQS({
      endpoint: this.#address,
      useQueueUrlAsEndpoint: false,
      region: region ?? (process.env.AWS_REGION || process.env.AWS_DEFAULT_REGION || 'us-east-1'),
      ...(hasLogin && { credentials: { accessKeyId: user ?? 'any', secretAccessKey: password ?? 'any' } }),
      requestHandler: {
        connectionTimeout,
        requestTimeout,
        throwOnRequestTimeout: true,
        httpAgent: { maxSockets: Number.POSITIVE_INFINITY },
        httpsAgent: new Agent({ ...tls, keepAlive: true }),
      },
    })
  }

  /** Names this end in the error of a call. */
  async call<T>(act: (sqs: SQS) => Promise<T>): Promise<T> {
    return act(this.sqs).catch((error: NodeJS.ErrnoException) => {
      const isCutOff = error.code === 'ECONNRESET' && this.#end.scheme === 'http'
      const reason = `${error.message || error.code}${isCutOff ? ': check whether the port needs https://' : ''}`
      throw new Error(`${this.name} at ${this.#address}: ${tlsProblemOf(this.#end, error) ?? reason}`, { cause: error })
    })
  }

  async list(): Promise<void> {
    const urls: string[] = []
    await this.call(async (client) => {
      for await (const { QueueUrls = [] } of paginateListQueues({ client, pageSize: listedMax }, {}))
        urls.push(...QueueUrls)
    })
    this.urls = new Map(urls.map((url) => [url.slice(url.lastIndexOf('/') + 1), url]))
  }

  urlOf(queue: string): string {
    const url = this.urls.get(queue)
    if (url === undefined) throw new Error(`${this.name} has no such queue`)
    return url
  }

  async attributesOf(queue: string): Promise<Attributes> {
    const asked = { QueueUrl: this.urlOf(queue), AttributeNames: ['All' as const] }
    return (await this.call((sqs) => sqs.getQueueAttributes(asked))).Attributes ?? {}
  }

  async tagsOf(queue: string): Promise<Record<string, string>> {
    return (await this.call((sqs) => sqs.listQueueTags({ QueueUrl: this.urlOf(queue) }))).Tags ?? {}
  }

  /** Counts the ready, in-flight and delayed messages. */
  async count(queue: string): Promise<{ messages: number; inFlight: number; delayed: number }> {
    const attributes = await this.attributesOf(queue)
    const inFlight = Number(attributes.ApproximateNumberOfMessagesNotVisible ?? 0)
    const delayed = Number(attributes.ApproximateNumberOfMessagesDelayed ?? 0)
    return { messages: Number(attributes.ApproximateNumberOfMessages ?? 0) + inFlight + delayed, inFlight, delayed }
  }
}
