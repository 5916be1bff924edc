/**
 * A connection between a simulated client and a gateway on the same machine. Data arrives after a short delay, and may
 * be split into chunks.
 */
import { Duplex } from 'node:stream'
import type { ByteStream, StreamEvents } from '../../../node/streams.ts'
import type { Rng } from '../../world/random.ts'

export interface PipeClient {
  onData(chunk: Buffer): void
  onClosed(): void
}

/** The gateway uses the methods of `ByteStream`. The client uses `send` and `destroy`. */
export class Pipe implements ByteStream {
  readonly ends: ByteStream['ends']
  readonly #client: PipeClient
  readonly #random: Rng
  readonly #delayMs: number
  readonly #unread: Buffer[] = []
  #gateway: StreamEvents | undefined
  #isPaused = false
  #isClosed = false

  constructor(client: PipeClient, random: Rng) {
    const host = '127.0.0.1'
    const remotePort = random.int(1_024, 65_535)
    this.ends = {
      remoteHost: host,
      remotePort,
      localHost: host,
      localPort: 1,
      isSecure: false,
      certifiedName: undefined,
    }
    this.#client = client
    this.#random = random
    this.#delayMs = random.int(1, 3)
  }

  send(bytes: Buffer): void {
    const cut = this.#random.chance(0.3) ? this.#random.int(0, bytes.length) : 0
    this.#unread.push(...[bytes.subarray(0, cut), bytes.subarray(cut)].filter(({ length }) => length > 0))
    this.#soon(() => this.#read())
  }

  start(events: StreamEvents): void {
    this.#gateway = events
  }

  write(chunks: readonly Uint8Array[]): void {
    const bytes = Buffer.concat(chunks)
    this.#soon(() => {
      this.#client.onData(bytes)
      this.#gateway?.onSent()
    })
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused
    if (!isPaused) this.#soon(() => this.#read())
  }

  end(): void {
    this.#soon(() => this.destroy())
  }

  /** Closes the connection abruptly. Data in transit is lost. */
  destroy(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    setTimeout(() => {
      this.#gateway?.onClosed()
      this.#client.onClosed()
    }, this.#delayMs)
  }

  /** Returns the gateway's side of the connection as a socket, for Node's HTTP server. */
  asSocket(): Duplex {
    let onSent: (() => void) | undefined
    const socket = new Duplex({
      read: () => undefined,
      writev: (chunks, done) => {
        onSent = done
        this.write(chunks.map(({ chunk }) => chunk))
      },
      final: (done) => done(void this.end()),
      destroy: (_, done) => done(void this.destroy()),
    })
    this.start({ onData: (chunk) => socket.push(chunk), onSent: () => onSent?.(), onClosed: () => socket.destroy() })
    return socket
  }

  #read(): void {
    while (!this.#isPaused && !this.#isClosed && this.#unread.length > 0)
      this.#gateway?.onData(this.#unread.shift() as Buffer)
  }

  #soon(act: () => void): void {
    setTimeout(() => this.#isClosed || act(), this.#delayMs)
  }
}

/** A gateway rejected a request, or the connection ended. Simulated clients reconnect after this error. */
export class ClientError extends Error {}
