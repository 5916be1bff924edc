/**
 * Decides about what released versions accepted: options whose promise Grapevine cannot keep, and requests that the
 * real broker refuses.
 */
import type { PeerEvents } from '../base/peer-events.ts'

export class UnmetOptions {
  readonly #events: Pick<PeerEvents, 'emit'>
  readonly isStrict: boolean
  readonly isExact: boolean
  /** The names come from the gateways' code, so clients cannot make this set grow. */
  readonly #reported = new Set<string>()

  constructor(events: Pick<PeerEvents, 'emit'>, isStrict: boolean, isExact = false) {
    this.#events = events
    this.isStrict = isStrict
    this.isExact = isExact
  }

  /** Returns false if the gateway must refuse the option. Otherwise reports the option's first use. */
  tolerate(protocol: string, option: string, reason: string): boolean {
    if (this.isStrict) return false
    if (this.#isFirst(`${protocol} ${option}`)) this.#events.emit({ type: 'option-unmet', protocol, option, reason })
    return true
  }

  /**
   * Call this for a request that the real broker refuses. Returns false if the gateway must refuse it too. Otherwise
   * reports its first use. `request` describes the kind, such as `an exclusive quorum queue`, and has no client's text.
   */
  tolerateInvalid(protocol: string, request: string): boolean {
    if (this.isExact) return false
    if (this.#isFirst(`${protocol} ${request}`)) this.#events.emit({ type: 'request-invalid', protocol, request })
    return true
  }

  #isFirst(key: string): boolean {
    return this.#reported.size < this.#reported.add(key).size
  }
}
