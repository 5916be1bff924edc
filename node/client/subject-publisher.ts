/** Publishes to subjects in order. One request is in flight, and the messages that wait share the next request. */

import { isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { SubjectPublishOptions } from '../base/types.ts'
import { errorOf } from '../gateway/http/failures.ts'
import { base64Of } from '../gateway/http/value.ts'
import type { Link } from './link.ts'

interface Waiting extends PromiseWithResolvers<void> {
  readonly message: SubjectPublishOptions & { subject: string; value: string; encoding: 'base64' }
  readonly bytes: number
}

export class SubjectPublisher {
  readonly #link: Link
  readonly #namespace: string
  readonly #waiting: Waiting[] = []
  #isSending = false

  constructor(link: Link, namespace: string) {
    this.#link = link
    this.#namespace = namespace
  }

  publish(subject: string, value: Uint8Array, options: SubjectPublishOptions = {}): Promise<void> {
    const message = { subject, value: base64Of(value), encoding: 'base64' as const, ...options }
    const bytes = value.length + JSON.stringify([subject, options]).length
    const waiting = { ...Promise.withResolvers<void>(), message, bytes }
    this.#waiting.push(waiting)
    if (!this.#isSending) this.#sendAll().catch(waiting.reject)
    return waiting.promise
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true
    while (this.#waiting.length > 0) await this.#send(this.#take())
    this.#isSending = false
  }

  #take(): Waiting[] {
    let count = 0
    let bytes = 0
    for (const each of this.#waiting) {
      bytes += each.bytes
      if (count === limits.apiSubjectMessagesMax || (count > 0 && bytes > limits.batchBytesMax)) break
      count++
    }
    return this.#waiting.splice(0, count)
  }

  /** Never rejects. */
  async #send(some: readonly Waiting[]): Promise<void> {
    const body = { namespace: this.#namespace, send: some.map(({ message }) => message) }
    try {
      const { failed } = await this.#link.ask('POST /v1/subject/publish-many', body)
      for (const { at, failure } of failed) some[at]?.reject(errorOf(failure, 500))
      for (const { resolve } of some) resolve()
    } catch (error) {
      // A refused request has published nothing, and the user may have the right for its other messages.
      const isRefused = isError(error, 'ApiFailed') && error.data.status === 403
      if (isRefused && some.length > 1) for (const each of some) await this.#send([each])
      else for (const { reject } of some) reject(error)
    }
  }
}
