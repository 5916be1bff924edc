/** Acknowledges records from `receive()`. The acknowledgements of one event-loop turn share one HTTP request. */
import { setImmediate } from 'node:timers/promises'
import { limits } from '../base/limits.ts'
import type { Answer } from '../gateway/http/api/api.ts'
import { errorOf } from '../gateway/http/failures.ts'

type AcksAnswer = Answer<'POST /v1/queue/ack'>

export class ReceiptAcks {
  readonly #ask: (receipts: string[]) => Promise<AcksAnswer>
  readonly #track: (work: Promise<void>) => void
  #batch = new Map<string, PromiseWithResolvers<void>>()

  /** Each request is passed to `track`, so that `drain()` waits for the peer's response. */
  constructor(ask: (receipts: string[]) => Promise<AcksAnswer>, track: (work: Promise<void>) => void) {
    this.#ask = ask
    this.#track = track
  }

  ack(receipt: string): Promise<void> {
    // Send a repeated acknowledgement in a separate request, so that the peer can reject it on its own.
    if (this.#batch.has(receipt) || this.#batch.size === limits.groupConcurrencyMax) this.#batch = new Map()
    const answer = Promise.withResolvers<void>()
    this.#batch.set(receipt, answer)
    if (this.#batch.size === 1) this.#track(this.#send(this.#batch))
    return answer.promise
  }

  async #send(batch: Map<string, PromiseWithResolvers<void>>): Promise<void> {
    await setImmediate()
    if (this.#batch === batch) this.#batch = new Map()
    try {
      const { failed } = await this.#ask([...batch.keys()])
      for (const { receipt, failure } of failed) batch.get(receipt)?.reject(errorOf(failure, 500))
      for (const { resolve } of batch.values()) resolve()
    } catch (error) {
      for (const { reject } of batch.values()) reject(error)
    }
  }
}
