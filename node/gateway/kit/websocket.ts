/**
 * Serves WebSocket clients on the port of a protocol. If the client's first byte begins an HTTP request, the stream
 * becomes a WebSocket. Otherwise it passes all bytes through unchanged. The protocol must be one in which the client
 * speaks first, and never begins with `G`.
 */
import { isUtf8 } from 'node:buffer'
import { limits } from '../../base/limits.ts'
import type { ByteStream, StreamEnds, StreamEvents } from './stream.ts'
import { FrameReader, frameHeaderOf, opcodes } from './websocket-frames.ts'
import { type Handshake, handshakeFor, refusal, type WebSocketOptions } from './websocket-handshake.ts'

const requestStart = 'G'.charCodeAt(0)
const requestEnd = '\r\n\r\n'

export class OptionalWebSocket implements ByteStream {
  readonly ends: { -readonly [K in keyof StreamEnds]: StreamEnds[K] }
  readonly #inner: ByteStream
  readonly #options: WebSocketOptions
  #state: 'new' | 'plain' | 'handshake' | 'open' | 'closed' = 'new'
  #request = ''
  #reader: FrameReader | undefined
  /** Only one write is in progress at a time, so that a client cannot pile up pongs by not reading them. */
  #writing: 'own' | 'data' | undefined
  #data: readonly Uint8Array[] = []
  #ping: Buffer | undefined

  constructor(inner: ByteStream, options: WebSocketOptions) {
    this.ends = { ...inner.ends }
    this.#inner = inner
    this.#options = options
  }

  get hasMessages(): boolean {
    return this.#state === 'open'
  }

  start(events: StreamEvents): void {
    this.#inner.start({
      onData: (chunk) => this.#onData(chunk, events),
      onSent: () => {
        const wasOwn = this.#writing === 'own'
        this.#writing = undefined
        this.#flush()
        if (!wasOwn) events.onSent()
      },
      onClosed: events.onClosed,
    })
  }

  write(chunks: readonly Uint8Array[]): void {
    if (this.#state === 'plain') this.#inner.write(chunks)
    if (this.#state !== 'open') return
    this.#data = this.#data.concat(chunks.flatMap((chunk) => [this.#headerOf(chunk), chunk]))
    this.#flush()
  }

  setPaused(isPaused: boolean): void {
    this.#inner.setPaused(isPaused)
  }

  end(): void {
    if (this.#state === 'open') this.#close(1000)
    else this.#inner.end()
    if (this.#state !== 'plain') this.#state = 'closed'
  }

  destroy(): void {
    this.#inner.destroy()
  }

  #onData(chunk: Buffer, events: StreamEvents): void {
    if (this.#state === 'new') this.#state = chunk[0] === requestStart ? 'handshake' : 'plain'
    if (this.#state === 'plain') {
      events.onData(chunk)
      return
    }
    const frames = this.#state === 'handshake' ? this.#onRequest(chunk) : chunk
    if (this.#state !== 'open') return
    this.#reader ??= new FrameReader()
    const { data, ping, closeCode } = this.#reader.read(frames)
    if (data.length > 0) events.onData(data)
    if (this.#state !== 'open') return
    this.#ping = ping ?? this.#ping
    if (closeCode === undefined) this.#flush()
    else this.#close(closeCode, events)
  }

  /** Returns the bytes that follow the request. */
  #onRequest(chunk: Buffer): Buffer {
    const before = this.#request.length
    this.#request += chunk.toString('latin1', 0, limits.webSocketRequestBytesMax - before)
    const end = this.#request.indexOf(requestEnd, before - requestEnd.length)
    if (end >= 0) this.#answer(handshakeFor(this.#request.slice(0, end), this.#options))
    else if (this.#request.length >= limits.webSocketRequestBytesMax)
      this.#answer(refusal('431 Request Header Fields Too Large', 'The request is too large.'))
    return chunk.subarray(end + requestEnd.length - before)
  }

  #answer({ response, isAccepted, isForeignPage }: Handshake): void {
    this.#request = ''
    this.#state = isAccepted ? 'open' : 'closed'
    // A browser presents its client certificate for any page, so a foreign page must log in with a password.
    if (isForeignPage) this.ends.certifiedName = undefined
    this.#writing = 'own'
    this.#inner.write([Buffer.from(response, 'latin1')])
    if (!isAccepted) this.#inner.end()
  }

  #headerOf(chunk: Uint8Array): Buffer {
    return frameHeaderOf(this.#options.prefersText && isUtf8(chunk) ? opcodes.text : opcodes.binary, chunk.length)
  }

  #flush(): void {
    const ping = this.#ping
    if (this.#state !== 'open' || this.#writing !== undefined || (ping === undefined && this.#data.length === 0)) return
    const chunks = ping === undefined ? this.#data : [frameHeaderOf(opcodes.pong, ping.length), ping, ...this.#data]
    this.#writing = this.#data.length > 0 ? 'data' : 'own'
    this.#data = []
    this.#ping = undefined
    this.#inner.write(chunks)
  }

  #close(code: number, events?: StreamEvents): void {
    this.#state = 'closed'
    this.#inner.write([...this.#data, frameHeaderOf(opcodes.close, 2), Buffer.of(code >> 8, code & 0xff)])
    this.#data = []
    this.#inner.end()
    events?.onEnding?.()
  }
}
