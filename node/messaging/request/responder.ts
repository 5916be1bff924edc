/** Runs the handlers of this peer's responders for the requests that callers send here. */

import { waitAtMost } from '../../base/async.ts'
import { isError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { PeerId, TopicName } from '../../base/types/common.ts'
import type { RequestHandler } from '../../base/types/topic.ts'
import { recordSize } from '../../base/wire/body.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { reasonOf } from '../../base/wire/reason.ts'
import type { Codec } from '../topic/codec.ts'
import { type Call, codeOf, type Reply } from './calls.ts'

export interface ResponderSeat {
  readonly codec: Codec
  readonly handler: RequestHandler
  readonly concurrency: number
  readonly working: Set<Promise<void>>
}

interface Job {
  readonly call: Call
  readonly endsAt: number
  readonly reply: PromiseWithResolvers<Reply>
  /** When the caller last asked for the reply. */
  askedAt: number
}

interface Desk {
  readonly seats: Set<ResponderSeat>
  /** The requests that no handler has room for, oldest first. */
  readonly waiting: Set<Job>
}

export class Responders {
  /** A monotonic clock. */
  readonly #clock: Clock
  readonly #desks = new Map<TopicName, Desk>()
  readonly #jobs = new Map<string, Job>()
  #waitingBytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  has(topic: TopicName): boolean {
    return this.#desks.has(topic)
  }

  add(topic: TopicName, seat: ResponderSeat): void {
    const desk = getOrAdd(this.#desks, topic, (): Desk => ({ seats: new Set(), waiting: new Set() }))
    desk.seats.add(seat)
    this.#start(desk)
  }

  /** When a topic's last responder leaves, the waiting requests go back to their callers. */
  remove(topic: TopicName, seat: ResponderSeat): void {
    const desk = this.#desks.get(topic)
    if (!desk?.seats.delete(seat) || desk.seats.size > 0) return
    this.#desks.delete(topic)
    for (const job of desk.waiting) this.#decline(desk, job)
  }

  /** Answers within `limits.requestProgressMs`, so that the caller can tell a slow handler from a dead peer. */
  async answer(call: Call): Promise<Reply> {
    const job = this.#jobs.get(call.id) ?? this.#accept(call)
    if ('outcome' in job) return job
    job.askedAt = this.#clock.now()
    const reply = await waitAtMost(this.#clock, limits.requestProgressMs, job.reply.promise)
    if (reply !== undefined) this.#jobs.delete(call.id)
    return reply ?? { outcome: 'running' }
  }

  /** Forgets the requests whose callers have gone. Call this every few seconds. */
  sweep(): void {
    const now = this.#clock.now()
    for (const [id, job] of this.#jobs) {
      if (now < job.endsAt && now - job.askedAt < 3 * limits.requestProgressMs) continue
      const desk = this.#desks.get(job.call.topic as TopicName)
      if (desk?.waiting.has(job)) this.#decline(desk, job)
      this.#jobs.delete(id)
    }
  }

  #accept(call: Call): Job | Reply {
    const desk = this.#desks.get(call.topic as TopicName)
    if (desk === undefined || call.data === undefined) return { outcome: 'declined' }
    if (this.#jobs.size >= limits.requestsMax || this.#waitingBytes >= limits.requestsWaitingBytesMax)
      return { outcome: 'busy' }
    const now = this.#clock.now()
    const job = { call, endsAt: now + call.leftMs, askedAt: now, reply: Promise.withResolvers<Reply>() }
    this.#jobs.set(call.id, job)
    desk.waiting.add(job)
    this.#waitingBytes += call.data.length
    this.#start(desk)
    return job
  }

  #start(desk: Desk): void {
    for (const job of desk.waiting) {
      const seat = desk.seats.values().find(({ working, concurrency }) => working.size < concurrency)
      if (seat === undefined) return
      if (this.#clock.now() >= job.endsAt) {
        this.#decline(desk, job)
        continue
      }
      this.#dequeue(desk, job)
      desk.seats.delete(seat)
      desk.seats.add(seat)
      const work: Promise<void> = replyTo(job.call, seat, () => !desk.seats.has(seat)).then((reply) => {
        job.reply.resolve(reply)
        seat.working.delete(work)
        this.#start(desk)
      })
      seat.working.add(work)
    }
  }

  #decline(desk: Desk, job: Job): void {
    this.#dequeue(desk, job)
    job.reply.resolve({ outcome: 'declined' })
  }

  #dequeue({ waiting }: Desk, job: Job): void {
    waiting.delete(job)
    this.#waitingBytes -= job.call.data?.length ?? 0
  }
}

async function replyTo(
  { data, headers, from, time, attempt }: Call,
  { codec, handler }: ResponderSeat,
  hasEnded: () => boolean,
): Promise<Reply> {
  try {
    // The handler must not run within the caller's own call.
    await undefined
    const about = { headers: headers ?? {}, publisher: from as PeerId, time, attempt }
    const value = codec.encode((await handler(codec.decode(data as Uint8Array) as never, about)) ?? null)
    recordSize({ value })
    return { outcome: 'answered', data: new Uint8Array(value) }
  } catch (error) {
    // A handler that fails because its peer closes has not judged the request, so another responder gets it.
    if (isError(error, 'PeerClosed') && hasEnded()) return { outcome: 'abandoned' }
    return { outcome: 'failed', reason: reasonOf(error), code: codeOf(error) }
  }
}
