import type { Selector } from '../../base/message/selector/selector.ts'

/** With 0, a message is not kept for a session that is offline. Only MQTT clients tell 1 and 2 apart. */
export type Qos = 0 | 1 | 2

/** Must survive `JSON.stringify`, because schedules and wills store their address. */
export interface SubjectAddress {
  readonly name: string
  /** If true, the message also becomes the subject's retained value. An empty body removes that value. */
  readonly retain?: boolean | undefined
  /** If true, the message also goes to the exchange `amq.topic`. */
  readonly isRouted?: boolean | undefined
  /** Default: 1. */
  readonly qos?: Qos | undefined
  /** Identifies the sender, for filters with `notFrom`. */
  readonly origin?: string | undefined
  /**
   * Set if the message may have been published before with the same deduplication id. With `logged`, subscribers are
   * known to get the first attempt, so only the bound queues and the retained value get this attempt.
   */
  readonly retry?: { readonly original: string | undefined } | 'logged' | undefined
}

export interface SubjectFilter {
  readonly filter: string
  readonly selector?: Selector | undefined
  /** Messages with this `origin` do not match. Retained values match regardless of their origin. */
  readonly notFrom?: string | undefined
  /** The highest quality of service with which the messages are delivered. Default: 1. */
  readonly qos?: Qos | undefined
  /** If true, messages with QoS 0 also wait while the session is offline. */
  readonly keepsAll?: boolean | undefined
  /** A number that a session stores with the filter for its gateway. */
  readonly tag?: number | undefined
}
