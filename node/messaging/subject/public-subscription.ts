/** The subscription that applications iterate. It buffers a limited number of messages from its backend. */
import { limits } from '../../base/limits.ts'
import type { SubjectMessage, SubjectSubscription, SubjectValue } from '../../base/types.ts'
import type { Codec } from '../topic/codec.ts'

export interface RawMessage extends SubjectValue<Uint8Array> {
  readonly isRetained: boolean
  ack(): Promise<void>
}

export interface SubscriptionEvents {
  hasRoom(): boolean
  onReady(): void
  onMessage(message: RawMessage): void
  /** Called when the buffered messages are void, because they will be delivered again. */
  onReset(): void
  onFailed(error: unknown): void
}

export interface OpenSubscription {
  /** Called when the application has taken all buffered messages. */
  resume(): void
  close(): Promise<void>
}

export function decodedOf<T>(
  { subject, value, headers, time }: SubjectValue<Uint8Array>,
  codec: Codec,
): SubjectValue<T> {
  let decoded: { value: T } | undefined
  return {
    subject,
    headers,
    time,
    get value() {
      decoded ??= { value: codec.decode(value) as T }
      return decoded.value
    },
  }
}

export class PublicSubscription<T> implements SubjectSubscription<T> {
  readonly #ready = Promise.withResolvers<void>()
  readonly ready = this.#ready.promise
  readonly #open: OpenSubscription
  readonly #codec: Codec
  readonly #signal: AbortSignal | undefined
  #buffer: RawMessage[] = []
  #bytes = 0
  #wake: PromiseWithResolvers<void> | undefined
  #failure: { error: unknown } | undefined
  #closing: Promise<void> | undefined

  constructor(open: (events: SubscriptionEvents) => OpenSubscription, codec: Codec, signal: AbortSignal | undefined) {
    this.#codec = codec
    this.#signal = signal
    this.ready.catch(() => undefined)
    this.#open = open({
      hasRoom: () => this.#buffer.length < limits.deliveredMax && this.#bytes < limits.apiWindowBytes,
      onReady: this.#ready.resolve,
      onMessage: (message) => {
        this.#buffer.push(message)
        this.#bytes += message.value.length
        this.#notify()
      },
      onReset: () => {
        this.#buffer = []
        this.#bytes = 0
      },
      onFailed: (error) => {
        if (this.#closing === undefined) this.#failure = { error }
        this.#ready.reject(error)
        this.#onAbort()
      },
    })
    signal?.addEventListener('abort', this.#onAbort)
    if (signal?.aborted) this.#onAbort()
  }

  [Symbol.asyncIterator](): AsyncIterator<SubjectMessage<T>> {
    return {
      next: () => this.#next(),
      return: async () => {
        await this.close()
        return { done: true, value: undefined }
      },
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#open.close().finally(this.#ready.resolve)
    this.#signal?.removeEventListener('abort', this.#onAbort)
    this.#buffer = []
    this.#notify()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  readonly #onAbort = (): void => void this.close().catch(() => undefined)

  async #next(): Promise<IteratorResult<SubjectMessage<T>>> {
    while (this.#closing === undefined) {
      const raw = this.#buffer.shift()
      if (raw !== undefined) {
        this.#bytes -= raw.value.length
        if (this.#buffer.length === 0) this.#open.resume()
        const value = Object.assign(decodedOf<T>(raw, this.#codec), { isRetained: raw.isRetained, ack: raw.ack })
        return { done: false, value }
      }
      this.#wake ??= Promise.withResolvers()
      await this.#wake.promise
    }
    if (this.#failure !== undefined) throw this.#failure.error
    return { done: true, value: undefined }
  }

  #notify(): void {
    this.#wake?.resolve()
    this.#wake = undefined
  }
}
