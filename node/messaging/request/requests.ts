/**
 * Request and reply. A responder announces itself in the registry. A caller picks one, sends it the request directly,
 * and tries another if that one fails. Nothing is stored, and no majority is needed. See docs/internals/queues.md.
 */

import { z } from 'zod'
import { raceSignal, sleep, waitAtMost } from '../../base/async.ts'
import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Random, Timer } from '../../base/ports.ts'
import { awaitedElsewhere, expecting, operatingErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types/common.ts'
import type { RequestHandler, RequestOptions, Responder, RespondOptions } from '../../base/types/topic.ts'
import { checkConcurrency, checkObject, checkOptions } from '../../base/validate.ts'
import { recordSize } from '../../base/wire/body.ts'
import { getOrAdd, setRecent } from '../../base/wire/maps.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { Calls } from '../../cluster/members/calls.ts'
import type { Members } from '../../cluster/members/members.ts'
import type { Registry, RegistrySync } from '../../cluster/registry/registry.ts'
import { checkHeaders, givenHeaders } from '../queue/settings.ts'
import type { Codec } from '../topic/codec.ts'
import { codecOf } from '../topic/codec.ts'
import type { Call, Reply } from './calls.ts'
import { requestCalls, responderKind } from './calls.ts'
import type { ResponderSeat } from './responder.ts'
import { Responders } from './responder.ts'

const requestShape = z.strictObject({
  timeoutMs: z.number().positive().default(limits.requestMs).describe('takes milliseconds above 0'),
  headers: givenHeaders,
  codec: z.enum(['json', 'text', 'bytes']).default('json').describe('takes one of json, text, bytes'),
})

export function checkRequestOptions(options: RequestOptions): z.output<typeof requestShape> {
  checkObject('options', options)
  checkHeaders(options.headers)
  return checkOptions(requestShape, options)
}

export interface RequestsOptions extends Pick<RegistrySync, 'tell'> {
  me: PeerId
  registry: Registry
  calls: Calls
  members: Members
  random: Random
  clock: Clock
  /** A monotonic clock. */
  steady: Clock
  /** Fetches the announcements that the friends have. */
  refreshRegistry(): Promise<void>
}

/** The requests of this peer on one topic. */
interface Calling {
  count: number
  /** How many of them each responder has. */
  readonly loads: Map<PeerId, number>
}

const respondConcurrency = 32
/** How often a caller checks whether its responder is gone, or whether a new one has come. */
const lookMs = 100

export class Requests {
  readonly #options: RequestsOptions
  readonly #responders: Responders
  readonly #calling = new Map<TopicName, Calling>()
  readonly #aborts = new Set<AbortController>()
  /** The requests that are at another peer now. */
  readonly #attempts = new Map<AbortController, { peer: PeerId; until: number }>()
  /** When each responder last failed to answer. */
  readonly #failedAt = new Map<PeerId, number>()
  /** When each busy responder last answered. A request may wait behind others on the way there. */
  readonly #heardAt = new Map<PeerId, number>()
  readonly #open = new Set<Responder>()
  #announced: { version: object; byTopic: Map<TopicName, PeerId[]> } | undefined
  #turns = 0
  #watching: Timer | undefined
  #sweeping: Timer | undefined
  #isClosed = false

  constructor(options: RequestsOptions) {
    this.#options = options
    this.#responders = new Responders(options.steady)
    options.calls.serve(requestCalls, (call) => this.#responders.answer(call))
  }

  /** Implements `Peer.request`, which documents the errors. Bad arguments cause `InvalidTopic` or `InvalidOption`. */
  async request(name: string, value: unknown, options: RequestOptions = {}): Promise<unknown> {
    const { me, clock, steady, random } = this.#options
    const topic = parseTopic(name)
    const { timeoutMs, headers, codec: codecName } = checkRequestOptions(options)
    const codec = codecOf(codecName)
    // Copy the value, because the caller may reuse its buffer before the request is sent.
    const data = new Uint8Array(codec.encode(value))
    recordSize({ value: data, headers })
    if (this.#isClosed) throw closedError()
    const calling = getOrAdd(this.#calling, topic, () => ({ count: 0, loads: new Map() }))
    if (calling.count >= limits.requestsMax) throw tooMany(topic)
    const id = Buffer.from(random.bytes(8)).toString('hex')
    const call = { id, topic, from: me, time: Math.floor(clock.now()), headers: { ...headers }, data }
    const over = new AbortController()
    const timer = steady.after(timeoutMs, () => over.abort(timedOut(topic, timeoutMs)))
    calling.count++
    this.#aborts.add(over)
    try {
      const sending = this.#send(call, calling, steady.now() + timeoutMs, over.signal)
      return codec.decode(await raceSignal(sending, over.signal))
    } finally {
      timer.cancel()
      this.#aborts.delete(over)
      if (--calling.count === 0) this.#calling.delete(topic)
    }
  }

  respond(topic: TopicName, codec: Codec, handler: RequestHandler, options: RespondOptions = {}): Responder {
    const { concurrency = respondConcurrency } = options
    checkConcurrency(concurrency, 'unlimited')
    const seat: ResponderSeat = { codec, handler, concurrency, working: new Set() }
    const ended = Promise.withResolvers<void>()
    this.#responders.add(topic, seat)
    this.#sweeping ??= this.#options.steady.every(limits.requestProgressMs, () => this.#responders.sweep())
    const ready = this.#announce(topic)
    ready.catch(awaitedElsewhere)
    const close = async (): Promise<void> => {
      this.#open.delete(responder)
      this.#responders.remove(topic, seat)
      ended.resolve()
      await Promise.all([this.#announce(topic), ...seat.working])
    }
    const responder = { ready, ended: ended.promise, close, [Symbol.asyncDispose]: close }
    this.#open.add(responder)
    return responder
  }

  /** After a restart, the registry may still announce responders of this peer. */
  withdrawLeftovers(): void {
    const { registry, me, clock } = this.#options
    for (const name of [...registry.names(responderKind.prefix)])
      if (name.endsWith(`/${me}`))
        clock.tasks.run('withdraw a responder', this.#announce(name.split('/')[1] as TopicName), operatingErrors)
  }

  /** Ends the responders, and resolves when their handlers have finished. */
  async drain(handlerMs: number): Promise<void> {
    const closing = Promise.all([...this.#open].map((responder) => responder.close()))
    await waitAtMost(this.#options.steady, handlerMs, closing)
  }

  close(): void {
    this.#isClosed = true
    for (const over of this.#aborts) over.abort(closedError())
    for (const responder of this.#open) responder.close().catch(awaitedElsewhere)
    this.#watching?.cancel()
    this.#sweeping?.cancel()
  }

  /** Tries the responders until one has answered. */
  async #send(
    call: Omit<Call, 'attempt' | 'leftMs'>,
    calling: Calling,
    endsAt: number,
    over: AbortSignal,
  ): Promise<Uint8Array> {
    const { refreshRegistry, steady } = this.#options
    const topic = call.topic as TopicName
    const tried = new Set<PeerId>()
    if (this.#peersOf(topic).length === 0) await refreshRegistry()
    const counted = { ...call, attempt: 1 }
    for (let wasAnnounced = false; ; ) {
      over.throwIfAborted()
      const peer = this.#pick(topic, calling, tried)
      if (peer === undefined) {
        if (!wasAnnounced && this.#peersOf(topic).length === 0) throw noResponders(topic)
        tried.clear()
        await sleep(steady, lookMs)
        continue
      }
      tried.add(peer)
      calling.loads.set(peer, (calling.loads.get(peer) ?? 0) + 1)
      const reply = await this.#ask(peer, counted, endsAt, over)
      calling.loads.set(peer, (calling.loads.get(peer) ?? 1) - 1)
      const { outcome, reason = '', code, data = new Uint8Array(0) } = reply ?? {}
      if (outcome === 'answered') return data
      if (outcome === 'failed')
        throw new GrapevineError('RequestFailed', `${topic}: ${reason}`, {
          topic,
          by: peer,
          reason,
          ...(code !== undefined && { code }),
        })
      if (outcome === 'declined' || outcome === 'busy') continue
      // The handler may have run, so from now on only the timeout ends the request.
      wasAnnounced = true
      counted.attempt++
    }
  }

  /**
   * Resolves with undefined if the responder's peer has failed or has stopped answering. A request that is sent again
   * on a new connection may reach a new process, so this counts it as a further attempt in `first`.
   */
  async #ask(peer: PeerId, first: Omit<Call, 'leftMs'>, endsAt: number, over: AbortSignal): Promise<Reply | undefined> {
    const { calls, steady } = this.#options
    for (let call = first; !over.aborted; call = { ...first, headers: undefined, data: undefined }) {
      const attempt = new AbortController()
      const sendingMs = (call.data?.length ?? 0) / limits.requestBytesPerMs
      const wait = (): unknown =>
        this.#attempts.set(attempt, { peer, until: steady.now() + 2 * limits.requestProgressMs + sendingMs })
      wait()
      this.#watching ??= steady.every(lookMs, () => this.#watch())
      // The call may have to wait for a connection, so the time that is left is read when the call is sent.
      const timed = {
        ...call,
        get leftMs(): number {
          return endsAt - steady.now()
        },
      }
      let sends = 0
      const onSend = (): void => {
        if (sends++ > 0 && call === first) timed.attempt = ++first.attempt
        wait()
      }
      const reply = await calls.call(peer, requestCalls, timed, attempt.signal, onSend)
      this.#attempts.delete(attempt)
      if (reply === undefined) setRecent(this.#failedAt, peer, steady.now(), limits.requestFailedPeersMax)
      else this.#heardAt.set(peer, steady.now())
      if (reply?.outcome !== 'running') return reply
    }
    return undefined
  }

  #watch(): void {
    const now = this.#options.steady.now()
    for (const [attempt, { peer, until }] of this.#attempts) {
      const isSilent = now > until && now - (this.#heardAt.get(peer) ?? -Infinity) > 2 * limits.requestProgressMs
      if (isSilent || !this.#mayAnswer(peer)) attempt.abort()
    }
    if (this.#attempts.size > 0) return
    this.#heardAt.clear()
    this.#watching?.cancel()
    this.#watching = undefined
  }

  /** Picks the responder with the fewest requests of this peer. Equals take turns, and recent failures come last. */
  #pick(topic: TopicName, { loads }: Calling, tried: ReadonlySet<PeerId>): PeerId | undefined {
    const now = this.#options.steady.now()
    const peers = this.#peersOf(topic).filter((peer) => !tried.has(peer) && this.#mayAnswer(peer))
    const hasFailed = (peer: PeerId): boolean => now - (this.#failedAt.get(peer) ?? -Infinity) < limits.requestMs
    const costOf = (peer: PeerId): number => (loads.get(peer) ?? 0) + (hasFailed(peer) ? limits.requestsMax : 0)
    const least = Math.min(...peers.map(costOf))
    const best = peers.filter((peer) => costOf(peer) === least)
    return best[this.#turns++ % best.length]
  }

  #mayAnswer(peer: PeerId): boolean {
    const { me, members } = this.#options
    return peer === me || (members.cardOf(peer) !== undefined && !members.isUnreachable(peer))
  }

  /** Returns the present peers that have announced a responder. */
  #peersOf(topic: TopicName): PeerId[] {
    const { registry, me, members } = this.#options
    if (this.#announced?.version !== registry.total) this.#announced = { version: registry.total, byTopic: new Map() }
    const { byTopic } = this.#announced
    const prefix = `${responderKind.prefix}${topic}/`
    const names = (): string[] => [...registry.names(prefix)].filter((name) => registry.get(name)?.value)
    const all = byTopic.get(topic) ?? names().map((name) => name.slice(prefix.length) as PeerId)
    if (all.length > 0) byTopic.set(topic, all)
    const others = all.filter((peer) => peer !== me && members.cardOf(peer) !== undefined)
    return this.#responders.has(topic) ? [...others, me] : others
  }

  /** Says whether this peer answers on the topic, and resolves when its friends know. */
  async #announce(topic: TopicName): Promise<void> {
    const { registry, tell, me } = this.#options
    const name = `${responderKind.prefix}${topic}/${me}`
    const value = this.#responders.has(topic) ? 'ready' : ''
    // If the disk is full, the entry still takes effect on this peer, and reaches friends later.
    if (value !== (registry.get(name)?.value ?? '') || value !== '')
      await registry.put(name, value, 0, { mayOverfill: true }).then(tell, expecting(...operatingErrors))
  }
}

function noResponders(topic: TopicName): GrapevineError<'NoResponders'> {
  const sentence = `no responder is listening on ${topic}: start a responder, and try again`
  return new GrapevineError('NoResponders', sentence, { topic })
}

function tooMany(topic: TopicName): GrapevineError<'TooManyRequests'> {
  const sentence = `${limits.requestsMax} requests on ${topic} are waiting for a reply: let some finish before sending more`
  return new GrapevineError('TooManyRequests', sentence, { topic, limit: limits.requestsMax })
}

function timedOut(topic: TopicName, timeoutMs: number): GrapevineError<'RequestTimeout'> {
  const sentence = `no answer on ${topic} within ${timeoutMs} ms; a responder may or may not have processed the request`
  return new GrapevineError('RequestTimeout', sentence, { topic, timeoutMs })
}
