/** Runs the library `ws` on a client's `ByteStream`, so that WebSocket clients have the limits of all other clients. */
import { isUtf8 } from 'node:buffer'
import { createServer, type IncomingMessage, STATUS_CODES } from 'node:http'
import { Duplex } from 'node:stream'
import { type WebSocket, WebSocketServer } from 'ws'
import { limits } from '../../base/limits.ts'
import { isLoopback } from '../http/guard.ts'
import type { ByteStream, StreamEnds, StreamEvents } from './stream.ts'

export interface WebSocketOptions {
  /** The subprotocols that the server speaks, the preferred one first. A client may also ask for none. */
  readonly subprotocols: readonly string[]
  /** If true, output that is valid UTF-8 is sent in text messages. Otherwise all messages are binary. */
  readonly prefersText?: boolean
  readonly messageBytesMax?: number
  readonly access: { readonly isOpen: boolean }
}

/** The header and the mask of a client's ping or pong. */
const controlBytes = 6

/** Whether the request comes from a web page that is not served from the browser's own machine. */
export function isRemotePage({ headers: { origin } }: IncomingMessage): boolean {
  return origin !== undefined && !isLoopback(URL.parse(origin)?.hostname.replace(/^\[|\]$/g, '') ?? '')
}

/** Each chunk of input and output is one message. Call `accept` or `refuse` to answer the client's request. */
export class WebSocketStream implements ByteStream {
  readonly ends: { -readonly [K in keyof StreamEnds]: StreamEnds[K] }
  /** The code and the reason that `end` sends. */
  closing: [code: number, reason?: string] = [1000]
  protected readonly inner: ByteStream
  protected events: StreamEvents | undefined
  readonly #options: WebSocketOptions
  #pipe: Duplex | undefined
  #socket: WebSocket | undefined
  #onWritten: (() => void) | undefined
  #partialBytes = 0

  constructor(inner: ByteStream, options: WebSocketOptions) {
    this.ends = { ...inner.ends }
    this.inner = inner
    this.#options = options
  }

  get hasMessages(): boolean {
    return this.#socket !== undefined
  }

  start(events: StreamEvents): void {
    this.events = events
    this.inner.start({
      onData: (chunk) => this.onData(chunk),
      onSent: () => this.onSent(),
      onClosed: () => {
        // The library first passes on the messages that it still has.
        if (this.#socket === undefined || this.#socket.readyState === this.#socket.CLOSED) events.onClosed()
        else this.#socket.once('close', () => events.onClosed())
        this.#pipe?.destroy()
      },
    })
  }

  /** Refuses a request that is not acceptable. Returns whether `accept` may follow. */
  admits(request: IncomingMessage): boolean {
    const { subprotocols, access } = this.#options
    const asked = request.headers['sec-websocket-protocol']?.split(',')
    // Any web page can make a browser connect to loopback, where a peer without users asks for no password.
    if (isRemotePage(request) && access.isOpen)
      this.refuse(403, 'Pages from other hosts can connect only if the peer has users.')
    else if (asked?.some((name) => subprotocols.includes(name.trim())) === false)
      this.refuse(400, `The subprotocols of this port are ${subprotocols.join(', ')}.`)
    else return true
    return false
  }

  accept(request: IncomingMessage, head: Buffer = Buffer.alloc(0)): void {
    const { subprotocols, messageBytesMax = limits.webSocketClientMessageBytesMax } = this.#options
    // A browser presents its client certificate for any page, so a remote page must log in with a password.
    if (isRemotePage(request)) this.ends.certifiedName = undefined
    const server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      maxPayload: messageBytesMax,
      skipUTF8Validation: true,
      handleProtocols: (asked) => subprotocols.find((name) => asked.has(name)) ?? false,
    })
    server.handleUpgrade(request, this.pipe, head, (socket) => {
      this.#socket = socket
      const onControl = (data: Buffer) => {
        this.#partialBytes = Math.max(0, this.#partialBytes - controlBytes - data.length)
      }
      socket.on('ping', onControl).on('pong', onControl)
      socket.on('pong', () => this.events?.onPong?.())
      // After an invalid frame, the library closes the WebSocket with the right code.
      socket.on('error', () => undefined)
      socket.on('message', (message: Buffer) => {
        this.#partialBytes = 0
        this.onMessage(message)
      })
    })
  }

  refuse(status: number, sentence: string): void {
    const head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\nContent-Type: text/plain`
    const response = `${head}\r\nContent-Length: ${Buffer.byteLength(sentence) + 1}\r\n\r\n${sentence}\n`
    if (this.pipe.writable) this.pipe.end(response)
  }

  write(chunks: readonly Uint8Array[]): void {
    const socket = this.#socket
    if (socket === undefined || socket.readyState !== socket.OPEN) return
    const onSent = (error?: Error | null) => {
      if (!error) this.events?.onSent()
    }
    this.pipe.cork()
    for (const [at, chunk] of chunks.entries()) {
      const binary = !(this.#options.prefersText && isUtf8(chunk))
      socket.send(chunk, { binary }, at === chunks.length - 1 ? onSent : undefined)
    }
    this.pipe.uncork()
  }

  ping(): void {
    this.#socket?.ping()
  }

  setPaused(isPaused: boolean): void {
    this.inner.setPaused(isPaused)
  }

  end(): void {
    this.#socket?.close(...this.closing)
    if (this.#pipe === undefined) this.inner.end()
    else this.#pipe.end()
  }

  destroy(): void {
    this.inner.destroy()
  }

  protected onData(chunk: Buffer): void {
    if (this.pipe.destroyed || this.pipe.writableEnded) return
    this.#partialBytes += chunk.length
    this.pipe.push(chunk)
    this.events?.onPartial?.(this.#partialBytes)
  }

  protected onMessage(message: Buffer): void {
    this.events?.onPartial?.(this.#partialBytes)
    this.events?.onData(message)
  }

  protected onSent(): void {
    const onWritten = this.#onWritten
    this.#onWritten = undefined
    onWritten?.()
  }

  /** What the libraries take for a socket. When they end it, the client still gets all that they have written. */
  protected get pipe(): Duplex {
    if (this.#pipe !== undefined) return this.#pipe
    const end = (done: () => void) => {
      this.inner.end()
      this.events?.onEnding?.()
      done()
    }
    this.#pipe = new Duplex({
      read: () => undefined,
      writev: (parts, done) => {
        this.#onWritten = done
        this.inner.write(parts.map(({ chunk }) => chunk))
      },
      final: end,
      destroy: (_error, done) => end(() => done(null)),
    })
    return this.#pipe
  }
}

const requestStart = 'G'.charCodeAt(0)

/**
 * Serves WebSocket clients on the port of a protocol. If the client's first byte begins an HTTP request, the stream
 * becomes a WebSocket, on any path. Otherwise it passes all bytes through unchanged. The protocol must be one in which
 * the client speaks first, and never begins with `G`.
 */
export class OptionalWebSocket extends WebSocketStream {
  #isPlain: boolean | undefined
  /** The messages of the current chunk. They are passed on together, because some clients send one for each field. */
  #messages: Buffer[] | undefined

  override write(chunks: readonly Uint8Array[]): void {
    if (this.#isPlain) this.inner.write(chunks)
    else super.write(chunks)
  }

  protected override onData(chunk: Buffer): void {
    if (this.#isPlain === undefined) {
      this.#isPlain = chunk[0] !== requestStart
      if (!this.#isPlain) this.#readRequest()
    }
    if (this.#isPlain) {
      this.events?.onData(chunk)
      return
    }
    const messages: Buffer[] = []
    this.#messages = messages
    super.onData(chunk)
    this.#messages = undefined
    this.onMessage(messages.length === 1 ? (messages[0] as Buffer) : Buffer.concat(messages))
  }

  protected override onMessage(message: Buffer): void {
    if (this.#messages !== undefined) this.#messages.push(message)
    else if (message.length > 0) super.onMessage(message)
  }

  protected override onSent(): void {
    if (this.#isPlain) this.events?.onSent()
    else super.onSent()
  }

  /** The server never listens. It only parses this one request. */
  #readRequest(): void {
    const parser = createServer({ maxHeaderSize: limits.webSocketRequestBytesMax, requireHostHeader: false })
    parser.on('request', () => this.refuse(426, 'This port serves WebSocket clients, not web pages.'))
    parser.on('upgrade', (request, _pipe, head) => {
      if (this.admits(request)) this.accept(request, head)
    })
    parser.emit('connection', this.pipe)
  }
}
