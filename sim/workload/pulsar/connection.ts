/** A connection from a simulated Pulsar client, which runs on a machine of its own, to the gateway of one peer. */
import { encodeEntry, messagesOf, pulsarFrames } from '../../../node/streams.ts'
import type { Rng } from '../../world/random.ts'
import { Pipe } from '../gateway/pipe.ts'
import type { Broker } from '../kafka/connection.ts'

type Name = pulsarFrames.CommandName
type Command<N extends Name> = pulsarFrames.Command<N>

export interface PulsarEvents {
  onReceipt?(sequenceId: number, offset: number): void
  onMessage?(id: Command<'message'>['id'], text: string): void
}

/** The time that a client needs to notice that the process at the other end has ended. */
const noticeMs = 300
const sizeBytes = 4
const successes: readonly Name[] = ['connected', 'success', 'producerSuccess']
/** Each connection has one producer or consumer, so it ends with that. */
const endings: readonly Name[] = ['error', 'sendError', 'closeProducer', 'closeConsumer']

export class PulsarConnection {
  isClosed = false
  readonly #closing = Promise.withResolvers<void>()
  readonly #broker: Broker
  readonly #events: PulsarEvents
  readonly #pipe: Pipe
  readonly #watch: ReturnType<typeof setInterval>
  #rest: Buffer = Buffer.alloc(0)
  #answer: ((isOk: boolean) => void) | undefined

  constructor(broker: Broker, random: Rng, events: PulsarEvents) {
    this.#broker = broker
    this.#events = events
    this.#pipe = new Pipe(
      { onData: (chunk) => this.#apart(() => this.#onData(chunk)), onClosed: () => this.close() },
      random,
    )
    this.#watch = setInterval(() => broker.isUp() || this.close(), noticeMs)
    this.#onPeer(() => broker.accept(this.#pipe))
  }

  get closed(): Promise<void> {
    return this.#closing.promise
  }

  /** Logs in, and creates a producer or a consumer. Resolves with false, and closes, unless that works in time. */
  async open<N extends 'producer' | 'subscribe'>(name: N, command: Command<N>, timeoutMs: number): Promise<boolean> {
    const timeout = setTimeout(() => this.close(), timeoutMs)
    const isOpen =
      (await this.#ask('connect', { clientVersion: 'sim', version: 21 })) && (await this.#ask(name, command))
    clearTimeout(timeout)
    return isOpen
  }

  write<N extends Name>(name: N, command: Command<N>, entry?: pulsarFrames.Entry): void {
    const bytes = Buffer.concat([pulsarFrames.encodeFrame(name, command, entry), entry?.entry ?? Buffer.alloc(0)])
    if (!this.isClosed) this.#onPeer(() => this.#pipe.send(bytes))
  }

  send(producerName: string, sequenceId: number, text: string): void {
    const entry = encodeEntry({ producerName, sequenceId, publishTime: Date.now() }, Buffer.from(text))
    this.write('send', { producerId: 0, sequenceId }, pulsarFrames.withChecksum(entry))
  }

  /** As with TCP, the commands that were sent still arrive. A paused peer therefore handles them very late. */
  close(): void {
    if (!this.isClosed) this.#onPeer(() => this.#pipe.end())
    this.isClosed = true
    clearInterval(this.#watch)
    this.#answer?.(false)
    this.#closing.resolve()
  }

  #ask<N extends Name>(name: N, command: Command<N>): Promise<boolean> {
    this.write(name, command)
    return new Promise((resolve) => {
      this.#answer = resolve
      if (this.isClosed) resolve(false)
    })
  }

  #onData(chunk: Buffer): void {
    this.#rest = Buffer.concat([this.#rest, chunk])
    while (!this.isClosed && this.#rest.length >= sizeBytes) {
      const end = sizeBytes + this.#rest.readUInt32BE()
      if (end > this.#rest.length) return
      this.#onFrame(pulsarFrames.decodeFrame(this.#rest.subarray(sizeBytes, end)))
      this.#rest = this.#rest.subarray(end)
    }
  }

  #onFrame(frame: pulsarFrames.Frame): void {
    const { name, command } = frame
    if (name === 'ping') this.write('pong', {})
    else if (successes.includes(name)) this.#answer?.(true)
    else if (endings.includes(name)) this.close()
    else if (name === 'sendReceipt') {
      const { sequenceId, id } = command as Command<typeof name>
      this.#events.onReceipt?.(Number(sequenceId), Number(id?.entryId))
    } else if (name === 'message') {
      const [message] = messagesOf((pulsarFrames.entryOf(frame) as pulsarFrames.Entry).entry)
      this.#events.onMessage?.((command as Command<typeof name>).id, `${message?.value}`)
    }
  }

  #onPeer(act: () => void): void {
    if (this.#broker.isUp()) this.#broker.host.within(act)
  }

  /** The client's timers must neither pause nor end with the peer. */
  #apart(act: () => void): void {
    this.#broker.host.world.time.apart(act)
  }
}
