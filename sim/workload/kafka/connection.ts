/** A connection from a simulated Kafka client to the gateway of one peer. */
import {
  type ApiName,
  type ByteStream,
  KafkaFrameReader,
  KafkaReader,
  type ReceivedResponse,
  readResponse,
  requestFrame,
  type SentRequest,
} from '../../../node/streams.ts'
import type { SimPeer } from '../../world/peer.ts'
import type { Rng } from '../../world/random.ts'
import { Pipe } from '../gateway/pipe.ts'

/** The gateway of one process of a peer. */
export interface Broker {
  readonly host: SimPeer
  /** False once the process has ended. */
  isUp(): boolean
  accept(stream: ByteStream): void
}

/** The time that a client needs to notice that the process at the other end has ended. */
const noticeMs = 300

export class Connection {
  readonly broker: Broker
  isClosed = false
  readonly #pipe: Pipe
  readonly #waiting = new Map<number, (response: KafkaReader | undefined) => void>()
  #next = 0

  constructor(broker: Broker, random: Rng) {
    this.broker = broker
    const frames = new KafkaFrameReader({
      onSize: () => undefined,
      onFrame: (frame) => {
        const input = new KafkaReader(frame)
        this.#waiting.get(input.long())?.(input)
      },
    })
    this.#pipe = new Pipe({ onData: (chunk) => frames.push(chunk), onClosed: () => this.close() }, random)
    this.#onPeer(() => broker.accept(this.#pipe))
  }

  /** Resolves with undefined if the connection ends first. Closes the connection after `timeoutMs`. */
  async call<A extends ApiName>(
    [api, version]: readonly [A, number],
    request: SentRequest<A>,
    timeoutMs: number,
  ): Promise<ReceivedResponse<A> | undefined> {
    const id = this.#next++
    const { promise, resolve } = Promise.withResolvers<KafkaReader | undefined>()
    this.#waiting.set(id, resolve)
    this.#onPeer(() => this.#pipe.send(Buffer.concat(requestFrame(api, version, id, request))))
    const timeout = setTimeout(() => this.close(), timeoutMs)
    const watch = setInterval(() => this.broker.isUp() || this.close(), noticeMs)
    const input = await promise
    clearTimeout(timeout)
    clearInterval(watch)
    this.#waiting.delete(id)
    return input && readResponse(api, version, input)
  }

  /** As with TCP, the requests that were sent still arrive. A paused peer therefore handles them very late. */
  close(): void {
    if (!this.isClosed) this.#onPeer(() => this.#pipe.end())
    this.isClosed = true
    for (const resolve of this.#waiting.values()) resolve(undefined)
  }

  #onPeer(act: () => void): void {
    if (this.broker.isUp()) this.broker.host.within(act)
  }
}
