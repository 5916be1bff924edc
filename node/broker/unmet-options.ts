/** Decides about the options that released versions accepted, but whose promise Grapevine cannot keep. */
import type { PeerEvents } from '../base/peer-events.ts'

export class UnmetOptions {
  readonly #events: Pick<PeerEvents, 'emit'>
  readonly isStrict: boolean
  /** The names come from the gateways' tables, so clients cannot make this set grow. */
  readonly #reported = new Set<string>()

  constructor(events: Pick<PeerEvents, 'emit'>, isStrict: boolean) {
    this.#events = events
    this.isStrict = isStrict
  }

  /** Returns false if the gateway must refuse the option. Otherwise reports the option's first use. */
  tolerate(protocol: string, option: string, reason: string): boolean {
    if (this.isStrict) return false
    const key = `${protocol} ${option}`
    if (!this.#reported.has(key)) this.#events.emit({ type: 'option-unmet', protocol, option, reason })
    this.#reported.add(key)
    return true
  }
}
