/**
 * Request-response calls to the leader of a partition, which may be this peer. A call is sent again to each new leader
 * until a response arrives, so handlers must tolerate a repeated request. Requests and responses are JSON, and can
 * also have binary `data`.
 */

import { closedError, GrapevineError } from '../../../base/errors.ts'
import type { TopicName } from '../../../base/types.ts'
import { buffer } from '../../../base/wire/bytes.ts'
import { WireError } from '../../../base/wire/error.ts'
import { jsonOf } from '../../../base/wire/json.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import type { Handler, LeaderCall } from '../contract.ts'
import type { LogsOptions } from '../options.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicatedLogs } from '../replicated-logs.ts'
import type { LogMessage } from './message.ts'

type LeaderCallsOptions = Pick<LogsOptions, 'host' | 'onStorageError'>

interface Answer {
  readonly data?: readonly Uint8Array[]
}

interface Pending {
  readonly topic: TopicName
  readonly name: string
  readonly request: unknown
  readonly endsAt: number
  sentTo: ReplicaId | undefined
  resolve(answer: Answer): void
  reject(error: unknown): void
}

export class LeaderCalls {
  readonly #logs: ReplicatedLogs
  readonly #options: LeaderCallsOptions
  readonly #handlers = new Map<string, Handler<Partition, never, object>>()
  readonly #pending = new Map<number, Pending>()
  /** For each partition, one function for each call that is being handled. The function declines the call. */
  readonly #running = new Map<TopicName, Set<() => void>>()
  /** The ids begin at a random number, so that a response to a call from before a restart matches no new call. */
  #next: number | undefined
  #isClosed = false

  constructor(logs: ReplicatedLogs, options: LeaderCallsOptions) {
    this.#logs = logs
    this.#options = options
  }

  serve<R, A extends object>({ name }: LeaderCall<R, A>, handler: Handler<Partition, R, A>): void {
    this.#handlers.set(name, handler)
  }

  ask<R, A extends object>(
    topic: TopicName,
    { name }: LeaderCall<R, A>,
    request: R | ((isLocal: boolean) => R),
    timeoutMs: number,
  ): Promise<A> {
    if (this.#isClosed) return Promise.reject(closedError())
    const { promise, resolve, reject } = Promise.withResolvers<Answer>()
    this.#next ??= Math.floor(this.#logs.random.float() * 2 ** 48)
    const id = this.#next++
    const endsAt = this.#options.host.clock.now() + timeoutMs
    const pending = { topic, name, request, endsAt, sentTo: undefined, resolve, reject }
    this.#pending.set(id, pending)
    this.#send(id, pending)
    return promise as Promise<A>
  }

  /** Throws `WireError`. */
  onCall(from: ReplicaId, topic: TopicName, { id, name, json, data }: LogMessage & { type: 'call' }): void {
    this.#handle(topic, name, parsed(json, data), (answer) => {
      if (answer === undefined) this.#logs.leaders.sendView(from, topic)
      const response = answer === undefined ? { json: undefined, data: undefined } : encoded(answer)
      this.#logs.remotes?.send(from, topic, { type: 'called', id, ...response })
    })
  }

  /** Throws `WireError`. */
  onCalled(from: ReplicaId, { id, json, data }: LogMessage & { type: 'called' }): void {
    this.#onAnswer(from, id, json === undefined ? undefined : parsed(json, data))
  }

  /** Call this when a partition has a new leader. */
  onLeader(topic: TopicName): void {
    // A former leader declines its unfinished calls, so that the callers turn to the next leader at once.
    if (!this.#logs.partition(topic)?.isLeading) for (const decline of this.#running.get(topic) ?? []) decline()
    for (const [id, pending] of this.#pending) if (pending.topic === topic) this.#send(id, pending)
  }

  /** Call this when a link has reopened, because messages on the old link may have been lost. */
  onReachable(replica: ReplicaId): void {
    for (const pending of this.#pending.values()) if (pending.sentTo === replica) pending.sentTo = undefined
  }

  /** Rejects the calls that have timed out, and retries the other calls. Call this every `limits.logTickMs`. */
  tick(): void {
    const now = this.#options.host.clock.now()
    for (const [id, pending] of this.#pending) {
      if (now < pending.endsAt) this.#send(id, pending)
      else this.#fail(id, this.#logs.noMajority(pending.topic))
    }
  }

  fail(isAffected: (topic: TopicName) => boolean, error: unknown): void {
    for (const [id, { topic }] of this.#pending) if (isAffected(topic)) this.#fail(id, error)
  }

  close(): void {
    this.#isClosed = true
    this.fail(() => true, closedError())
  }

  #fail(id: number, error: unknown): void {
    this.#pending.get(id)?.reject(error)
    this.#pending.delete(id)
  }

  #send(id: number, pending: Pending): void {
    const { me, remotes } = this.#logs
    const { topic, name } = pending
    const leader = this.#logs.findLeader(topic)
    if (leader === pending.sentTo) return
    pending.sentTo = leader
    if (leader === undefined) return
    const request = typeof pending.request === 'function' ? pending.request(leader === me) : pending.request
    if (leader === me) this.#handle(topic, name, request, (answer) => this.#onAnswer(leader, id, answer))
    else if (!remotes?.send(leader, topic, { type: 'call', id, name, ...encoded(request) })) pending.sentTo = undefined
  }

  #onAnswer(from: ReplicaId, id: number, answer: Answer | undefined): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    if (answer !== undefined) {
      this.#pending.delete(id)
      pending.resolve(answer)
    } else if (pending.sentTo === from) pending.sentTo = undefined
  }

  #handle(topic: TopicName, name: string, request: unknown, respond: (answer: Answer | undefined) => void): void {
    const partition = this.#logs.partition(topic)
    const handler = this.#handlers.get(name)
    if (!partition?.isLeading || handler === undefined) {
      respond(undefined)
      return
    }
    const running = this.#running.get(topic) ?? new Set()
    const end = (answer?: Answer) => {
      if (!running.delete(decline)) return
      if (running.size === 0) this.#running.delete(topic)
      respond(answer)
    }
    const decline = () => end()
    this.#running.set(topic, running.add(decline))
    const run = async () => handler(partition, request as never)
    run().then(end, (error) => {
      if (!(error instanceof GrapevineError)) this.#options.onStorageError(topic, error)
      decline()
    })
  }
}

function encoded({ data, ...rest }: Answer): { json: string; data: Uint8Array | undefined } {
  return { json: JSON.stringify(rest), data: data && (data.length === 1 ? data[0] : Buffer.concat(data)) }
}

function parsed(json: string, data: Uint8Array | undefined): object {
  const value = jsonOf(json)
  if (value === undefined) throw new WireError('a call is not JSON')
  return data === undefined ? Object(value) : { ...Object(value), data: [buffer(data)] }
}
