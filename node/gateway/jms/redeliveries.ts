/**
 * Decides which delivery count a client sees. ActiveMQ's client moves a message to the dead letters unread if the count
 * exceeds its limit. The core also counts the deliveries that were only prefetched when a peer crashed or was cut off,
 * so seven such failures would be enough. ActiveMQ forgets its counts at a restart. Likewise, if any peer has had an
 * outage since a message was sent, the message is marked as redelivered, but only the returns through this peer count.
 */

import { limits } from '../../base/limits.ts'
import { getOrAdd, setRecent } from '../../base/wire/maps.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Received } from './message.ts'

const byBroker = new WeakMap<Broker, Redeliveries>()

export class Redeliveries {
  readonly #broker: Broker
  /** How often the clients of this peer have returned each message. The most recently returned message comes last. */
  readonly #returns = new Map<string, number>()

  static of(broker: Broker): Redeliveries {
    return getOrAdd(byBroker, broker, () => new Redeliveries(broker))
  }

  private constructor(broker: Broker) {
    this.#broker = broker
  }

  /** `attempt` is the core's count, which is 1 for the first delivery. */
  attemptOf({ id = '', time = 0 }: Received, attempt: number): number {
    if (attempt <= 2 || time > this.#broker.latestOutageAt()) return attempt
    return Math.min(attempt, 1 + (this.#returns.get(id) ?? 1))
  }

  onReturned(id: string): void {
    const count = (this.#returns.get(id) ?? 0) + 1
    setRecent(this.#returns, id, count, limits.jmsReturnsMax)
  }
}
