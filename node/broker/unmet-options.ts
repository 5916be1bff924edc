/** Decides about the options of other systems whose promise Grapevine cannot keep. See docs/reference/options.md. */
import type { PeerEvents } from '../base/peer-events.ts'

export class UnmetOptions {
  readonly #events: Pick<PeerEvents, 'emit'>
  readonly isStrict: boolean
  /** The names come from the gateways' code, so clients cannot make this set grow. */
  readonly #reported = new Set<string>()

  constructor(events: Pick<PeerEvents, 'emit'>, isStrict: boolean) {
    this.#events = events
    this.isStrict = isStrict
  }

  /** Returns false if the gateway must refuse the option. Otherwise reports the option. */
  tolerate(protocol: string, option: string, reason: string): boolean {
    if (!this.isStrict) this.report(protocol, option, reason)
    return !this.isStrict
  }

  /** Reports the option's first use. */
  report(protocol: string, option: string, reason: string): void {
    const key = `${protocol} ${option}`
    if (!this.#reported.has(key)) this.#events.emit({ type: 'option-unmet', protocol, option, reason })
    this.#reported.add(key)
  }
}
