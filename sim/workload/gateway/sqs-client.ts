/** A client for the JSON protocol of SQS. Each request uses a new connection. */
import type { Duplex } from 'node:stream'
import type { Rng } from '../../world/random.ts'
import { ClientError, Pipe } from './pipe.ts'

export interface SqsAnswer {
  Messages?: { Body: string; ReceiptHandle: string; Attributes?: { ApproximateReceiveCount?: string } }[]
}

export class SqsClient {
  readonly #accept: (socket: Duplex) => void
  readonly #random: Rng

  constructor(accept: (socket: Duplex) => void, random: Rng) {
    this.#accept = accept
    this.#random = random
  }

  /** Calls an SQS action. Rejects with `ClientError` unless the response has status 200. */
  call(action: string, input: object): Promise<SqsAnswer> {
    const { promise, resolve, reject } = Promise.withResolvers<SqsAnswer>()
    const chunks: Buffer[] = []
    const onClosed = () => {
      const [head = '', body = ''] = Buffer.concat(chunks).toString().split('\r\n\r\n')
      if (head.startsWith('HTTP/1.1 200')) resolve(JSON.parse(body))
      else reject(new ClientError(`${action}: ${body}`))
    }
    const pipe = new Pipe({ onData: (chunk) => chunks.push(chunk), onClosed }, this.#random)
    this.#accept(pipe.asSocket())
    const body = JSON.stringify(input)
    const head = [
      'POST / HTTP/1.1',
      'Host: 127.0.0.1',
      'Connection: close',
      `X-Amz-Target: AmazonSQS.${action}`,
      `Content-Length: ${Buffer.byteLength(body)}`,
    ]
    pipe.send(Buffer.from(`${head.join('\r\n')}\r\n\r\n${body}`))
    return promise
  }
}
