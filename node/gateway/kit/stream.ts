/** The byte stream of one client connection. The stream normally wraps a socket, but a simulator can replace it. */
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { limits } from '../../base/limits.ts'

export interface StreamEvents {
  /** Called with received bytes. `chunk` is never modified or reused, so the handler may keep views of it. */
  onData(chunk: Buffer): void
  /** Called when the bytes of the last `write` have left this process. Never called from within `write`. */
  onSent(): void
  /** Called for any input of a WebSocket, with the bytes of the incomplete message that the stream holds. */
  onPartial?(bytes: number): void
  /** Called when a WebSocket client answers a ping. */
  onPong?(): void
  /** Called if the stream has ended by itself and waits for the client to close, which a client may never do. */
  onEnding?(): void
  onClosed(): void
}

/** The addresses and TLS state of a connection. */
export interface StreamEnds {
  readonly remoteHost: string
  readonly remotePort: number
  readonly localHost: string
  readonly localPort: number
  readonly isSecure: boolean
  /** The common name in the client's certificate, if a trusted authority has signed the certificate. */
  readonly certifiedName: string | undefined
}

export interface ByteStream {
  readonly ends: StreamEnds
  /** True if the client sees where each written chunk begins and ends, as on a WebSocket. */
  readonly hasMessages?: boolean
  start(events: StreamEvents): void
  /** Sends the chunks, which the caller must not modify afterwards. */
  write(chunks: readonly Uint8Array[]): void
  setPaused(isPaused: boolean): void
  /** Closes the connection after all written bytes have been sent. */
  end(): void
  destroy(): void
}

export class SocketStream implements ByteStream {
  readonly #socket: Socket
  readonly ends: StreamEnds
  #onSent: (() => void) | undefined

  constructor(socket: Socket) {
    this.#socket = socket
    this.ends = {
      remoteHost: socket.remoteAddress ?? '',
      remotePort: socket.remotePort ?? 0,
      localHost: socket.localAddress ?? '',
      localPort: socket.localPort ?? 0,
      isSecure: socket instanceof TLSSocket,
      certifiedName: certifiedNameOf(socket),
    }
  }

  start({ onData, onSent, onClosed }: StreamEvents): void {
    this.#onSent = onSent
    // TCP keep-alive detects that the client's machine has died, even if the client has turned heartbeats off.
    this.#socket.setNoDelay(true).setKeepAlive(true, limits.clientKeepAliveMs)
    this.#socket.on('data', onData).once('close', onClosed)
    this.#socket.on('error', () => undefined)
  }

  write(chunks: readonly Uint8Array[]): void {
    const socket = this.#socket
    if (!socket.writable) return
    const last = chunks.length - 1
    if (last > 0) socket.cork()
    for (let at = 0; at <= last; at++) socket.write(chunks[at] as Uint8Array, at === last ? this.#onSent : undefined)
    if (last > 0) socket.uncork()
  }

  setPaused(isPaused: boolean): void {
    if (isPaused) this.#socket.pause()
    else this.#socket.resume()
  }

  end(): void {
    this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }
}

export function certifiedNameOf(socket: Socket): string | undefined {
  const name = socket instanceof TLSSocket && socket.authorized ? socket.getPeerCertificate().subject?.CN : undefined
  // A certificate with several common names yields an array, which is not accepted.
  return typeof name === 'string' ? name : undefined
}
