/** An SQS client for benchmarks. It either uses the AWS SDK, or sends the same bytes without the SDK's overhead. */
import { CreateQueueCommand, SendMessageCommand, SQSClient } from '@aws-sdk/client-sqs'
import { HttpLine } from './http-line.ts'
import type { Client, ClientInfo, Consuming, Listening } from './system.ts'

const queue = 'bench'
const batchMax = 10
/** The number of batches in flight. */
const batchesAtOnce = 10
/** The long-poll time. A busy ElasticMQ takes seconds to return the first message from a long queue. */
const waitSeconds = 5

/**
 * How each client sends single messages, by client number: on reused connections, on new connections, or with the SDK.
 */
export const ways = ['kept', 'anew', 'sdk'] as const

export interface Received {
  Messages?: { Body: string; ReceiptHandle: string }[]
}

export async function connectSqs(place: string, { number }: ClientInfo): Promise<Client> {
  return new SqsUser(place, ways[number] ?? 'kept')
}

/** Creates the queue, and resolves with its URL. */
export async function createQueue(place: string): Promise<string> {
  const requests = new Requests(place)
  const answer = await requests.ask('CreateQueue', { QueueName: queue })
  requests.close()
  return (answer as { QueueUrl: string }).QueueUrl
}

/** Sends SQS requests over a pool of reused connections, as the SDKs do. */
export class Requests {
  readonly #place: URL
  readonly #idle: HttpLine[] = []

  constructor(place: string) {
    this.#place = new URL(place)
  }

  async ask(action: string, input: object, connection = 'keep-alive'): Promise<unknown> {
    const { hostname, port, host } = this.#place
    let line = this.#idle.pop()
    // Skip the connections that the server closed while they were idle.
    while (line?.isOpen === false) line = this.#idle.pop()
    line ??= await HttpLine.open(hostname, Number(port))
    const answer = await line.ask(requestOf(host, action, JSON.stringify(input), connection))
    if (connection === 'close') line.close()
    else this.#idle.push(line)
    return answer === '' ? {} : JSON.parse(answer)
  }

  close(): void {
    for (const line of this.#idle) line.close()
  }
}

/** Builds a request with the headers of the AWS SDK for JavaScript. No benchmarked server checks the signature. */
function requestOf(host: string, action: string, body: string, connection: string): string {
  return `POST / HTTP/1.1\r
host: ${host}\r
x-amz-target: AmazonSQS.${action}\r
content-type: application/x-amz-json-1.0\r
x-amz-user-agent: aws-sdk-js/3.1100.0\r
user-agent: aws-sdk-js/3.1100.0 ua/2.1 os/linux#6.1.0 lang/js md/nodejs#24.0.0 api/sqs#3.1100.0 m/E,N,e\r
amz-sdk-invocation-id: 1c9a0b5e-7d0f-4c53-9d1e-0a8de2b8f8a4\r
amz-sdk-request: attempt=1; max=3\r
x-amz-date: 20260101T000000Z\r
x-amz-content-sha256: ${'0'.repeat(64)}\r
authorization: AWS4-HMAC-SHA256 Credential=any/20260101/us-east-1/sqs/aws4_request, SignedHeaders=amz-sdk-invocation-id;amz-sdk-request;content-type;host;x-amz-content-sha256;x-amz-date;x-amz-target;x-amz-user-agent, Signature=${'0'.repeat(64)}\r
content-length: ${Buffer.byteLength(body)}\r
connection: ${connection}\r
\r
${body}`
}

class SqsUser implements Client {
  readonly #place: string
  readonly #way: (typeof ways)[number]
  readonly #requests: Requests
  readonly #sdk: SQSClient
  #url = ''

  constructor(place: string, way: (typeof ways)[number]) {
    this.#place = place
    this.#way = way
    this.#requests = new Requests(place)
    const credentials = { accessKeyId: 'any', secretAccessKey: 'any' }
    this.#sdk = new SQSClient({ endpoint: place, region: 'us-east-1', credentials })
  }

  async open(): Promise<void> {
    this.#url = await createQueue(this.#place)
    if (this.#way === 'sdk') await this.#sdk.send(new CreateQueueCommand({ QueueName: queue }))
  }

  publish(value: Uint8Array): Promise<unknown> {
    const input = { QueueUrl: this.#url, MessageBody: textOf(value) }
    if (this.#way === 'sdk') return this.#sdk.send(new SendMessageCommand(input))
    return this.#requests.ask('SendMessage', input, this.#way === 'anew' ? 'close' : 'keep-alive')
  }

  async send(values: readonly Uint8Array[]): Promise<void> {
    let next = 0
    const lane = async () => {
      while (next < values.length) {
        const batch = values.slice(next, next + batchMax)
        next += batchMax
        const Entries = batch.map((value, at) => ({ Id: String(at), MessageBody: textOf(value) }))
        const answer = await this.#requests.ask('SendMessageBatch', { QueueUrl: this.#url, Entries })
        checkBatch(answer, batch.length)
      }
    }
    await Promise.all(Array.from({ length: batchesAtOnce }, lane))
  }

  /** Receives and deletes messages, and resolves when the queue is empty. */
  async consume({ consumers, onRecord }: Consuming): Promise<void> {
    const take = async (consumer: number) => {
      for (;;) {
        const bodies = await this.#receive()
        if (bodies.length === 0) return
        for (const body of bodies) onRecord(consumer, body)
      }
    }
    await Promise.all(Array.from({ length: consumers }, (_, number) => take(number)))
  }

  async listen({ onRecord, onError }: Listening): Promise<void> {
    const take = async () => {
      for (;;) await this.#receive(onRecord)
    }
    take().catch(onError)
  }

  /** Receives one batch of messages, deletes the messages, and then resolves with their bodies. */
  async #receive(onRecord?: (value: Uint8Array) => void): Promise<Uint8Array[]> {
    const input = { QueueUrl: this.#url, MaxNumberOfMessages: batchMax, WaitTimeSeconds: waitSeconds }
    const { Messages = [] } = (await this.#requests.ask('ReceiveMessage', input)) as Received
    if (Messages.length === 0) return []
    const bodies = Messages.map(({ Body }) => Buffer.from(Body, 'base64'))
    if (onRecord !== undefined) for (const body of bodies) onRecord(body)
    const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: String(at), ReceiptHandle }))
    const answer = await this.#requests.ask('DeleteMessageBatch', { QueueUrl: this.#url, Entries })
    checkBatch(answer, Messages.length)
    return bodies
  }

  async close(): Promise<void> {
    this.#requests.close()
    this.#sdk.destroy()
  }
}

function textOf(value: Uint8Array): string {
  return Buffer.from(value.buffer, value.byteOffset, value.length).toString('base64')
}

export function checkBatch(answer: unknown, count: number): void {
  const { Successful = [] } = answer as { Successful?: unknown[] }
  if (Successful.length !== count) throw new Error(`a part of a batch failed: ${JSON.stringify(answer)}`)
}
