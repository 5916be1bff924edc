/** The subscription that applications iterate. It buffers a limited number of messages from its backend. */
import { limits } from '../../base/limits.ts'
import { type Pulled, PullIterator } from '../../base/pull-iterator.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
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

export class PublicSubscription<T> extends PullIterator<SubjectMessage<T>> implements SubjectSubscription<T> {
  readonly #ready = Promise.withResolvers<void>()
  readonly ready = this.#ready.promise
  readonly #open: OpenSubscription
  readonly #codec: Codec
  #buffer: RawMessage[] = []
  #bytes = 0
  #closing: Promise<void> | undefined

  constructor(open: (events: SubscriptionEvents) => OpenSubscription, codec: Codec, signal: AbortSignal | undefined) {
    super()
    this.#codec = codec
    this.ready.catch(awaitedElsewhere)
    this.#open = open({
      hasRoom: () => this.#buffer.length < limits.deliveredMax && this.#bytes < limits.apiWindowBytes,
      onReady: this.#ready.resolve,
      onMessage: (message) => {
        this.#buffer.push(message)
        this.#bytes += message.value.length
        this.serve()
      },
      onReset: () => {
        this.#buffer = []
        this.#bytes = 0
      },
      onFailed: (error) => {
        this.#ready.reject(error)
        this.fail(error)
      },
    })
    this.endOn(signal)
  }

  override async return(): Promise<Pulled<SubjectMessage<T>>> {
    await this.close()
    return super.return()
  }

  async close(): Promise<void> {
    this.end()
    await this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  protected take(): SubjectMessage<T> | undefined {
    const raw = this.#buffer.shift()
    if (raw === undefined) return undefined
    this.#bytes -= raw.value.length
    // The backend may deliver at once, and its next message must not overtake this one.
    if (this.#buffer.length === 0) queueMicrotask(() => this.isOver || this.#open.resume())
    return Object.assign(decodedOf<T>(raw, this.#codec), { isRetained: raw.isRetained, ack: raw.ack })
  }

  protected onEnd(): void {
    this.#buffer = []
    this.#closing = this.#open.close().finally(this.#ready.resolve)
    this.#closing.catch(awaitedElsewhere)
  }
}
