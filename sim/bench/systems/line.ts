import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { freePort } from './daemon.ts'

/** A TCP relay on loopback between a site and its hub. It counts the bytes of both directions, and can be cut. */
export class Line implements Disposable {
  readonly port: number
  bytes = 0
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  #isCut = false

  private constructor(port: number, target: number) {
    this.port = port
    this.#server = createServer({ noDelay: true }, (near) => {
      if (this.#isCut) return void near.destroy()
      const far = connect({ host: '127.0.0.1', port: target, noDelay: true })
      this.#pass(near, far)
      this.#pass(far, near)
    })
  }

  static async to(target: number): Promise<Line> {
    const line = new Line(await freePort(), target)
    await once(line.#server.listen(line.port, '127.0.0.1'), 'listening')
    return line
  }

  cut(): void {
    this.#isCut = true
    for (const socket of this.#sockets) socket.destroy()
  }

  restore(): void {
    this.#isCut = false
  }

  [Symbol.dispose](): void {
    this.cut()
    this.#server.close()
  }

  #pass(from: Socket, to: Socket): void {
    const end = () => {
      this.#sockets.delete(from)
      to.destroy()
    }
    this.#sockets.add(from)
    from.on('error', end).on('close', end).pipe(to)
    from.on('data', ({ length }) => {
      this.bytes += length
    })
  }
}
