/**
 * Applies the route table to the messages of a user's WebSocket. The gate stands before the handler's listeners, so a
 * handler cannot forget a check.
 */
import type { WebSocket } from 'ws'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { SocketDefinition } from './api/definition.ts'
import type { Caller } from './caller.ts'
import { badRequest, failureOf } from './failures.ts'
import { openFrame, parseJson } from './frame.ts'

const fields = z.record(z.string(), z.unknown())

export class SocketGate {
  readonly #socket: WebSocket
  readonly #definition: SocketDefinition
  readonly #caller: Caller
  readonly #takesAnswers: boolean
  #opening: Record<string, unknown> | undefined
  /** Resolves when the messages that wait for a fresh view have passed. */
  #held: Promise<void> | undefined

  /** Call this after the handler has added its listeners. `takesAnswers` says that records may fail one by one. */
  constructor(socket: WebSocket, definition: SocketDefinition, caller: Caller, takesAnswers: boolean) {
    this.#socket = socket
    this.#definition = definition
    this.#caller = caller
    this.#takesAnswers = takesAnswers
    const listeners = socket.rawListeners('message')
    socket.removeAllListeners('message').on('message', (data: Buffer, isBinary: boolean) =>
      this.#whenFresh(() => {
        if (!this.#passes(() => (isBinary ? this.#admitsRecords(data) : this.#admitsText(data)))) return
        for (const listener of listeners) listener.call(socket, data, isBinary)
      }),
    )
    const unwatch = caller.view?.watch((change) => change === 'lost' && socket.terminate())
    socket.once('close', () => unwatch?.())
  }

  /** Keeps the order of the messages, and reads no more while one waits. */
  #whenFresh(act: () => void): void {
    const [socket, fresh] = [this.#socket, this.#caller.view?.fresh()]
    if (fresh === undefined && this.#held === undefined) return void act()
    const wasReading = !socket.isPaused
    socket.pause()
    const held: Promise<void> = Promise.all([this.#held, fresh])
      .then(() => {
        if (this.#held === held) this.#held = undefined
        if (wasReading) socket.resume()
        act()
      })
      // The client connects again, and then learns that the peer has no majority.
      .catch(() => socket.terminate())
    this.#held = held
  }

  /** Closes the socket if the user is deleted, or may no longer do what the socket was opened for. */
  recheck(): void {
    this.#caller.view?.keepFresh()
    const { needs } = this.#definition
    this.#passes(() => {
      this.#caller.check(typeof needs === 'string' || this.#opening ? needs : 'login', this.#opening)
      return true
    })
  }

  #passes(check: () => boolean): boolean {
    const socket = this.#socket
    // Messages still arrive while the socket closes, and the handler may by then have refused the opening.
    if (socket.readyState !== socket.OPEN) return false
    try {
      return check()
    } catch (error) {
      socket.send(JSON.stringify({ type: 'error', ...failureOf(error) }))
      socket.resume()
      socket.close(1000)
      return false
    }
  }

  /** After the opening, a text message only settles what this socket has delivered, or ends the socket. */
  #admitsText(data: Buffer): boolean {
    const { needs, records } = this.#definition
    if (this.#opening !== undefined && records === undefined) return true
    const opening = { ...this.#opening, ...parseJson(data.toString(), fields) }
    // The handler opens its queue in this turn, and the queue then counts towards the quota by itself.
    this.#caller.admit(needs, opening)(true)
    this.#opening = opening
    return true
  }

  #admitsRecords(data: Buffer): boolean {
    const { records } = this.#definition
    if (this.#opening === undefined || records === undefined) throw badRequest('no records are expected here')
    const { head } = openFrame(data, fields)
    try {
      this.#caller.admit(records, { ...this.#opening, ...head }, data.length)(true)
      return true
    } catch (error) {
      if (!this.#takesAnswers || this.#opening.many !== undefined) throw error
      // One socket carries the records of many topics, and the others must go on.
      const answers = [{ id: head.id, count: head.count, failure: failureOf(error) }]
      if (this.#socket.bufferedAmount > limits.apiUnreadBytesMax) this.#socket.terminate()
      else this.#socket.send(JSON.stringify({ type: 'answers', answers }))
      return false
    }
  }
}
