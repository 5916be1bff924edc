/** A small STOMP client that shares no code with the server, so that tests see the frames as they are on the wire. */
import { connect, type Socket } from 'node:net'
import * as assert from 'uvu/assert'
import type { Peer } from '../../../node/index.ts'
import { type StompOptions, type StompServer, serveStomp } from '../../../node/stomp.ts'
import { peerOf } from '../../helper/mesh.ts'
import type { TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

type Use = TestTools['use']
type Headers = Record<string, string | number>

export interface Received {
  command: string
  /** Still escaped. */
  headers: Record<string, string>
  body: Buffer
  text: string
}

export async function serverOf(use: Use, options: Partial<StompOptions> = {}): Promise<StompServer & { peer: Peer }> {
  const peer = options.peer ?? (await peerOf(use))
  return { ...use(await serveStomp({ listen: '127.0.0.1:0', ...options, peer })), peer }
}

export function frameOf(command: string, headers: Headers = {}, body: string | Buffer = ''): Buffer {
  const lines = Object.entries(headers).map(([name, value]) => `${name}:${value}\n`)
  return Buffer.concat([Buffer.from(`${command}\n${lines.join('')}\n`), Buffer.from(body), Buffer.of(0)])
}

export class StompClient {
  readonly socket: Socket
  readonly frames: Received[] = []
  heartbeats = 0
  #bytes = Buffer.alloc(0)
  #receipts = 0

  constructor(use: Use, to: string | Socket) {
    this.socket = typeof to === 'string' ? connect(Number(to.split(':')[1]), '127.0.0.1') : to
    this.socket.setNoDelay(true).on('error', () => undefined)
    this.socket.on('data', (chunk: Buffer) => this.#read(chunk))
    use(() => this.socket.destroy())
  }

  static async to(use: Use, { address }: { address: string }, headers: Headers = {}): Promise<StompClient> {
    const client = new StompClient(use, address)
    client.write('CONNECT', { 'accept-version': '1.2', ...headers })
    await client.next('CONNECTED')
    return client
  }

  write(command: string, headers: Headers = {}, body: string | Buffer = ''): void {
    this.socket.write(frameOf(command, headers, body))
  }

  /** Resolves with the RECEIPT or ERROR for the frame. */
  answerTo(command: string, headers: Headers = {}, body: string | Buffer = ''): Promise<Received> {
    const receipt = `r${++this.#receipts}`
    this.write(command, { ...headers, receipt }, body)
    return this.#take((frame) => frame.headers['receipt-id'] === receipt, `the answer to ${command}`)
  }

  async ask(command: string, headers: Headers = {}, body: string | Buffer = ''): Promise<void> {
    const answer = await this.answerTo(command, headers, body)
    assert.is(answer.command, 'RECEIPT', answer.text)
  }

  async refusalOf(command: string, headers: Headers = {}, body = ''): Promise<string> {
    const answer = await this.answerTo(command, headers, body)
    assert.is(answer.command, 'ERROR')
    return answer.text
  }

  next(command = 'MESSAGE'): Promise<Received> {
    return this.#take((frame) => frame.command === command, command)
  }

  async messages(count: number): Promise<Received[]> {
    const messages: Received[] = []
    while (messages.length < count) messages.push(await this.next())
    return messages
  }

  async texts(count: number): Promise<string[]> {
    return (await this.messages(count)).map(({ text }) => text)
  }

  async closed(): Promise<void> {
    await until(() => this.socket.closed, 10_000, 'the connection closes')
  }

  async #take(isWanted: (frame: Received) => boolean, what: string): Promise<Received> {
    await until(() => this.frames.some(isWanted), 15_000, what).catch((error) => {
      throw new Error(
        `${error.message}, after ${JSON.stringify(this.frames.map(({ command, text }) => [command, text]))}`,
      )
    })
    return this.frames.splice(this.frames.findIndex(isWanted), 1)[0] as Received
  }

  #read(chunk: Buffer): void {
    this.#bytes = Buffer.concat([this.#bytes, chunk])
    for (;;) {
      for (; this.#bytes[0] === 10; this.heartbeats++) this.#bytes = this.#bytes.subarray(1)
      const blank = this.#bytes.indexOf('\n\n')
      if (blank < 0) return
      const [command = '', ...lines] = this.#bytes.toString('utf8', 0, blank).split('\n')
      const headers = Object.fromEntries(lines.map((line) => line.split(/:(.*)/s, 2)))
      const length = headers['content-length']
      const end = length === undefined ? this.#bytes.indexOf(0, blank) : blank + 2 + Number(length)
      if (end < 0 || end >= this.#bytes.length) return
      const body = this.#bytes.subarray(blank + 2, end)
      this.frames.push({ command, headers, body, text: body.toString() })
      this.#bytes = this.#bytes.subarray(end + 1)
    }
  }
}
