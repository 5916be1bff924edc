/**
 * Sends register requests to a partition's current leader, and retries them until a response arrives. A register is a
 * small named value that the partition stores, and a request either reads or changes it.
 */

import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'
import type { TopicName } from '../../../base/types.ts'
import { stretchedMs } from '../../../network/host/round-trips.ts'
import type { Register } from '../state/registers.ts'
import type { RegisterRequest } from './message.ts'

export interface RegisterAnswer {
  /** Whether the register now has the requested value. False if another writer changed the register first. */
  readonly isSet: boolean
  /** The register's current version and value. */
  readonly register: Register | undefined
}

export interface RegisterRequestsOptions {
  readonly clock: Pick<Clock, 'now'>
  /** Sends a request to the leader, if a leader is known. */
  send(topic: TopicName, id: number, request: RegisterRequest): void
  /** Returns the longest measured round trip to the partition's voters. */
  roundTripMs(topic: TopicName): number
  /** Creates the error for a request that timed out. */
  lateError(topic: TopicName): Error
}

interface Pending {
  readonly topic: TopicName
  readonly request: RegisterRequest
  readonly endsAt: number
  sentAt: number
  resolve(answer: RegisterAnswer): void
  reject(error: unknown): void
}

export class RegisterRequests {
  readonly #options: RegisterRequestsOptions
  readonly #pending = new Map<number, Pending>()
  #next = 1

  constructor(options: RegisterRequestsOptions) {
    this.#options = options
  }

  /**
   * Sends a request, and resolves with the committed state of the register.
   *
   * A write is considered successful if the register holds the requested value afterwards. A retry therefore succeeds
   * too if the first attempt was already applied. Callers must never write the same value twice, because a failed
   * second write would look successful.
   */
  ask(topic: TopicName, request: RegisterRequest, timeoutMs: number): Promise<RegisterAnswer> {
    const now = this.#options.clock.now()
    const id = this.#next++
    return new Promise((resolve, reject) => {
      this.#pending.set(id, { topic, request, endsAt: now + timeoutMs, sentAt: now, resolve, reject })
      this.#options.send(topic, id, request)
    })
  }

  onAnswer(topic: TopicName, id: number, register: Register | undefined): void {
    const pending = this.#pending.get(id)
    if (pending?.topic !== topic) return
    this.#pending.delete(id)
    const isSet = Buffer.compare(register?.value ?? new Uint8Array(0), pending.request.value) === 0
    pending.resolve({ isSet, register })
  }

  /** Resends a partition's pending requests after its leader has changed. */
  onLeader(topic: TopicName): void {
    for (const [id, pending] of this.#pending) if (pending.topic === topic) this.#send(id, pending)
  }

  /** Rejects the requests that have timed out, and retries the other requests. Call this every `limits.logTickMs`. */
  tick(): void {
    const now = this.#options.clock.now()
    for (const [id, pending] of this.#pending) {
      if (now >= pending.endsAt) {
        this.#pending.delete(id)
        pending.reject(this.#options.lateError(pending.topic))
      } else if (now - pending.sentAt >= this.#resendMs(pending)) this.#send(id, pending)
    }
  }

  close(error: unknown): void {
    for (const { reject } of this.#pending.values()) reject(error)
    this.#pending.clear()
  }

  #resendMs({ topic }: Pending): number {
    return stretchedMs(limits.logVoteMs, limits.logVoteTrips, this.#options.roundTripMs(topic))
  }

  #send(id: number, pending: Pending): void {
    pending.sentAt = this.#options.clock.now()
    this.#options.send(pending.topic, id, pending.request)
  }
}
