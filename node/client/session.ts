/** The life cycle of a client: its pending work and its open streams, and how they drain and close. */

import { setTimeout as sleep } from 'node:timers/promises'
import { handlerMsOf } from '../base/drain.ts'
import { limits } from '../base/limits.ts'
import { expecting } from '../base/tasks.ts'
import type { DrainOptions } from '../base/types.ts'
import { checkNames, confirmOptionsOf } from '../base/validate.ts'
import { warning } from '../gateway/http/failures.ts'
import type { Link } from './link.ts'
import type { OpenResource } from './owner.ts'
import { type Ask, connectionClosed } from './socket.ts'
import { runTask } from './tasks.ts'

export class Session {
  readonly link: Link
  readonly #work = new Map<Promise<unknown>, (() => void) | undefined>()
  readonly #open = new Set<OpenResource>()
  #state: 'open' | 'draining' | 'closed' = 'open'

  constructor(link: Link) {
    this.link = link
  }

  readonly ask: Ask = async (route, ...asked) => {
    this.assertConnected()
    return this.link.ask(route, ...asked)
  }

  readonly askOpen: Ask = async (route, ...asked) => {
    this.assertOpen()
    return this.track(this.link.ask(route, ...asked))
  }

  /** Waits for this client's in-flight records, replies and publishes. The peer itself keeps running. */
  async drain(options: DrainOptions = {}): Promise<void> {
    checkNames('drain', options)
    const { timeoutMs } = confirmOptionsOf(options, limits.drainMs)
    const isLate = Symbol('late')
    const over = new AbortController()
    const limit = sleep(timeoutMs, isLate, { signal: over.signal }).catch(expecting('AbortError'))
    try {
      if ((await Promise.race([this.#drain(handlerMsOf(timeoutMs)), limit])) !== isLate) return
      // The time limit has passed, so stop waiting. The peer still replicates the unconfirmed records that it has
      // received.
      if (this.#state === 'open') this.#state = 'draining'
      for (const end of this.#work.values()) end?.()
      runTask('close the streams', this.#closeAll())
    } finally {
      over.abort()
    }
  }

  async #drain(lastRecordMs: number): Promise<void> {
    const late = Promise.withResolvers<void>()
    const timer = setTimeout(late.resolve, lastRecordMs)
    const end = async (open: OpenResource) => {
      if (open.drain === undefined) return
      await Promise.race([open.drain(), late.promise])
      await open.close()
    }
    try {
      await Promise.all([...this.#open].map(end))
      if (this.#state === 'open') this.#state = 'draining'
      // Drain again, because handlers may have opened more consumers or requests during the first round.
      await Promise.all([...this.#open].map(end))
    } finally {
      clearTimeout(timer)
    }
    await Promise.allSettled(this.#work.keys())
    await this.#closeAll()
  }

  async close(): Promise<void> {
    this.#state = 'closed'
    this.link.failover?.close()
    for (const end of this.#work.values()) end?.()
    const patience = setTimeout(() => this.link.abandon(), limits.confirmTimeoutMs)
    await this.#closeAll()
    this.#open.clear()
    await Promise.allSettled(this.#work.keys())
    clearTimeout(patience)
  }

  async #closeAll(): Promise<void> {
    const reporting = warning('close a stream')
    await Promise.all([...this.#open].map((open) => Promise.resolve(open.close()).catch(reporting)))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  assertOpen(): void {
    if (this.#state !== 'open') throw connectionClosed()
  }

  assertConnected(): void {
    if (this.#state === 'closed') throw connectionClosed()
  }

  track<T>(work: Promise<T>, end?: () => void): Promise<T> {
    const ended = () => this.#work.delete(work)
    this.#work.set(work, end)
    // The caller gets the error.
    work.then(ended, ended)
    if (this.#state === 'closed') end?.()
    return work
  }

  adopt<S extends OpenResource>(open: S): S {
    // A connection can finish opening after `close()` was called. Close it immediately in that case.
    if (this.#state === 'closed') open.close()
    else this.#open.add(open)
    return open
  }

  release(closed: OpenResource): void {
    this.#open.delete(closed)
  }
}
