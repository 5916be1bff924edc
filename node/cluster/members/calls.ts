/**
 * Request-response calls between two peers, sent in the `call` frames of the friends protocol. An unanswered
 * request is resent whenever the peers reconnect, so handlers must be idempotent.
 */

import type { z } from 'zod'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random, Timer } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import type { Friends } from '../../network/friends/friends.ts'
import type { Link } from '../../network/host/link.ts'
import type { CallMessage } from './call-frames.ts'
import { CallFrames } from './call-frames.ts'

export interface CallsOptions {
  me: PeerId
  clock: Clock
  random: Random
  friends(): Pick<Friends, 'linkTo' | 'reach'>
}

/** Describes one type of call. A request or a response that does not match its schema makes the call fail. */
export interface Subject<Request, Answer> {
  readonly name: string
  readonly request: z.ZodType<Request>
  readonly answer: z.ZodType<Answer>
  /** Set if the handler takes long, and limits its open calls itself. They then leave room for the other calls. */
  readonly isSlow?: true
}

interface Pending {
  readonly peer: PeerId
  readonly message: CallMessage
  /** Called before each attempt to send the request. */
  readonly onSend: (() => void) | undefined
  settle(body: unknown): void
}

export class Calls {
  readonly #options: CallsOptions
  readonly #handlers = new Map<string, (body: unknown) => Promise<unknown>>()
  readonly #slow = new Set<string>()
  readonly #frames: CallFrames
  readonly #pending = new Map<number, Pending>()
  #next: number | undefined
  #answering = 0
  #dialling: Timer | undefined
  #isClosed = false

  constructor(options: CallsOptions) {
    this.#options = options
    this.#frames = new CallFrames(options.clock.tasks)
  }

  serve<R, A>(subject: Subject<R, A>, handler: (request: R) => Promise<A> | A): void {
    if (subject.isSlow) this.#slow.add(subject.name)
    this.#handlers.set(subject.name, async (body) => handler(subject.request.parse(body)))
  }

  /**
   * Sends a request, and connects to the peer first if necessary. Resolves with the response. Resolves with undefined
   * if the peer could not handle the request, or when `signal` aborts.
   */
  async call<R, A>(
    peer: PeerId,
    subject: Subject<R, A>,
    request: R,
    signal: AbortSignal,
    onSend?: () => void,
  ): Promise<A | undefined> {
    if (signal.aborted || this.#isClosed) return undefined
    const { me, random, clock } = this.#options
    if (peer === me) return (await this.#answer(subject.name, request)) as A | undefined
    // Start the ids at a random number, so that a late response to a call from before our restart matches no new call.
    this.#next ??= Math.floor(random.float() * 2 ** 48)
    const id = this.#next++
    const { promise, resolve } = Promise.withResolvers<unknown>()
    const giveUp = () => resolve(undefined)
    const message = { id, subject: subject.name, body: request }
    const pending = { peer, message, onSend, settle: resolve }
    this.#pending.set(id, pending)
    signal.addEventListener('abort', giveUp)
    this.#dialling ??= clock.every(limits.backoffMsMin, () => this.#dial())
    const friends = this.#options.friends()
    friends.reach(peer)
    const link = friends.linkTo(peer)
    if (link !== undefined) this.#send(link, id, pending)
    const body = await promise
    signal.removeEventListener('abort', giveUp)
    this.#pending.delete(id)
    return subject.answer.safeParse(body).data
  }

  /** Sends a request that needs no response. */
  tell<R>(link: Link, subject: Subject<R, unknown>, request: R): void {
    this.#frames.send(link, { subject: subject.name, body: request })
  }

  onLink(link: Link): void {
    for (const [id, pending] of this.#pending) if (pending.peer === link.peer) this.#send(link, id, pending)
  }

  /** Handles an incoming request or response. Throws `WireError` if the message is malformed. */
  onMessage(link: Link, bytes: Uint8Array): void {
    const message = this.#frames.receive(link, bytes)
    if (message === undefined) return
    const { id, subject, body } = message
    if (subject === undefined) {
      const pending = this.#pending.get(id ?? -1)
      if (pending?.peer === link.peer) pending.settle(body)
      return
    }
    const respond = (answer: unknown) => id !== undefined && this.#frames.send(link, { id, body: answer })
    this.#answer(subject, body).then(respond).catch(this.#options.clock.tasks.reporting('respond to a call'))
  }

  close(): void {
    this.#isClosed = true
    this.#dialling?.cancel()
    for (const { settle } of this.#pending.values()) settle(undefined)
  }

  #send(link: Link, id: number, { message, onSend }: Pending): void {
    onSend?.()
    this.#frames.send(link, message, () => this.#pending.has(id))
  }

  /** Runs the handler. Resolves with undefined if it fails, or if nothing here serves the subject. */
  async #answer(subject: string, body: unknown): Promise<unknown> {
    const weight = this.#slow.has(subject) ? 0 : 1
    if (this.#isClosed || this.#answering + weight > limits.callsAnsweringMax) return undefined
    this.#answering += weight
    try {
      return await this.#handlers.get(subject)?.(body)
    } catch (error) {
      this.#options.clock.tasks.report('answer a call', error, [isError, 'ZodError', ...diskErrors])
      return undefined
    } finally {
      this.#answering -= weight
    }
  }

  #dial(): void {
    for (const peer of new Set([...this.#pending.values()].map(({ peer }) => peer))) this.#options.friends().reach(peer)
    if (this.#pending.size > 0) return
    this.#dialling?.cancel()
    this.#dialling = undefined
  }
}
