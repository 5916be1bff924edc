/** Wraps a WebSocket of the local API, for both server and client. Adds backpressure and a single close handler. */
import type { RawData, WebSocket } from 'ws'
import { Wakeup } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { failureOf } from './failures.ts'

export interface ChannelHandler {
  onText(text: string): void
  onFrame(bytes: Buffer): void
  onPing?(): void
  onClose(code: number, reason: string): void
}

export class Channel {
  readonly #socket: WebSocket
  readonly #room = new Wakeup()
  #heldBytes = 0
  #value: Promise<void> = Promise.resolve()

  constructor(socket: WebSocket, handler: ChannelHandler) {
    this.#socket = socket
    socket.binaryType = 'nodebuffer'
    socket.on('message', (data: RawData, isBinary: boolean) => {
      try {
        if (isBinary) handler.onFrame(data as Buffer)
        else handler.onText((data as Buffer).toString())
      } catch {
        // The other side learns of the failure from the close code, and may connect again.
        this.close(1008, 'a message was not understood')
      }
    })
    socket.on('ping', () => handler.onPing?.())
    // After an error, the `close` event follows and carries the reason.
    socket.on('error', () => {})
    socket.on('close', (code, reason) => {
      this.#room.wake()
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

  /** Like `write`, but resolves only when the socket's send buffer has room. */
  async sendFrame(bytes: Uint8Array | string): Promise<void> {
    this.write(bytes)
    if (this.open && this.#socket.bufferedAmount > limits.apiWindowBytes) await this.#room.next()
  }

  write(bytes: Uint8Array | string): void {
    if (!this.open) return
    this.#socket.send(bytes, () => {
      if (this.#socket.bufferedAmount <= limits.apiWindowBytes / 2) this.#room.wake()
    })
  }

  /** Counts received bytes that are not stored yet, and stops reading while there are too many. */
  hold(bytes: number): void {
    const wasFull = this.#heldBytes > limits.apiWindowBytes
    this.#heldBytes += bytes
    const isFull = this.#heldBytes > limits.apiWindowBytes
    if (isFull && !wasFull) this.#socket.pause()
    if (wasFull && !isFull) this.#socket.resume()
  }

  /** Stops reading until `lifted` resolves. */
  async holdUntil(lifted: Promise<void>): Promise<void> {
    this.hold(limits.apiWindowBytes + 1)
    await lifted
    this.hold(-limits.apiWindowBytes - 1)
  }

  /** Sends the error to the other side, and closes the connection. */
  readonly fail = (error: unknown): void => {
    this.send({ type: 'error', ...failureOf(error) })
    this.close()
  }

  /** Closes without waiting for the other side. */
  destroy(): void {
    this.#socket.terminate()
  }

  close(code = 1000, reason = ''): void {
    // Resume reading first, because a paused socket would never read the other side's close frame.
    this.#socket.resume()
    this.#socket.close(code, reason)
  }
}
