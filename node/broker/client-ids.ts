/** Gives a client id one owner in the cluster. MQTT clients have ids of their own, which belong to their sessions. */
import { closedError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { Session, SessionOptions } from '../messaging/subject/session.ts'
import { clientIdPrefix } from '../messaging/subject/sessions.ts'
import type { Guard } from './guard.ts'
import type { BrokerParts } from './parts.ts'

export interface ClientIdClaim {
  /** Resolves when other connections can claim the id. Never rejects. */
  release(): Promise<void>
}

export class ClientIds {
  readonly #parts: BrokerParts
  readonly #guard: Guard
  #claimed: readonly Session[] = []
  #hasEnded = false

  constructor(parts: BrokerParts, guard: Guard) {
    this.#parts = parts
    this.#guard = guard
  }

  /**
   * Resolves with undefined if another connection keeps the id. An owner whose peer does not answer loses the id.
   * Rejects with `BrokerError` if the id is too long, and otherwise like a publish.
   */
  async claim(
    id: string,
    options: Pick<SessionOptions, 'takesOver' | 'onLost' | 'isWanted'>,
  ): Promise<ClientIdClaim | undefined> {
    const { namespace } = this.#guard
    const key = clientIdPrefix + id
    if (Buffer.byteLength(key) > limits.keyBytesMax) throw this.#guard.refusal('invalid-name', 'subject', id)
    const sessions = await this.#parts.subjects.space(namespace).sessions()
    const session = await sessions.claim(namespace, key, options)
    if (session === undefined) return undefined
    this.#claimed = this.#claimed.filter(({ ending }) => ending === undefined).concat(session)
    if (!this.#hasEnded) return { release: () => session.release() }
    await session.release()
    throw closedError()
  }

  async releaseAll(): Promise<void> {
    this.#hasEnded = true
    await Promise.all(this.#claimed.map((session) => session.release()))
  }
}
