/** Wraps a WebSocket of the local API, for both server and client. Adds backpressure and a single close handler. */
import type { RawData, WebSocket } from 'ws'
import { limits } from '../../base/limits.ts'

export interface ChannelHandler {
  onText(text: string): void
  onFrame(bytes: Buffer): void
  onClose(code: number, reason: string): void
}

export class Channel {
  readonly #socket: WebSocket
  #waiting: (() => void)[] = []
  #value: Promise<void> = Promise.resolve()

  constructor(socket: WebSocket, handler: ChannelHandler) {
    this.#socket = socket
    socket.binaryType = 'nodebuffer'
    socket.on('message', (data: RawData, isBinary: boolean) => {
      try {
        if (isBinary) handler.onFrame(data as Buffer)
        else handler.onText((data as Buffer).toString())
      } catch {
        this.close(1008, 'a message was not understood')
      }
    })
    // After an error, the `close` event follows and carries the reason.
    socket.on('error', () => {})
    socket.on('close', (code, reason) => {
      this.#release()
      handler.onClose(code, reason.toString())
    })
  }

  get open(): boolean {
    return this.#socket.readyState === this.#socket.OPEN
  }

  /** Sends a small JSON message immediately. Terminates the connection if the other side has stopped reading. */
  send(message: object): void {
    if (this.#socket.bufferedAmount > limits.apiUnreadBytesMax) this.#socket.terminate()
    if (this.open) this.#socket.send(JSON.stringify(message))
  }

  /**
   * Sends a JSON message that may be large because it contains a record's value. Each such message waits for the
   * previous one, and for room in the socket's send buffer.
   */
  sendValue(message: object): void {
    this.#value = this.#value.then(() => this.sendFrame(JSON.stringify(message)))
  }

  async sendFrame(bytes: Uint8Array | string): Promise<void> {
    if (!this.open) return
    this.#socket.send(bytes, () => {
      if (this.#socket.bufferedAmount <= limits.apiWindowBytes / 2) this.#release()
    })
    if (this.#socket.bufferedAmount <= limits.apiWindowBytes) return
    await new Promise<void>((resolve) => this.#waiting.push(resolve))
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  close(code = 1000, reason = ''): void {
    // Resume reading first, because a paused socket would never read the other side's close frame.
    this.#socket.resume()
    this.#socket.close(code, reason)
  }

  #release(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const resolve of waiting) resolve()
  }
}
