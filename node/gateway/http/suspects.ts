/**
 * Remembers suspects, which are records that may have crashed a client.
 *
 * A client notifies the peer after it has passed a record to the application. If the client disconnects unexpectedly,
 * every record without such a notification becomes a suspect. The application probably never saw most of the suspects,
 * so this delivery does not count towards their delivery limit.
 *
 * The peer later redelivers each suspect in a separate message. This time, the client notifies the peer before it
 * passes the record to the application. If the client crashes again, the peer knows which record to blame.
 */
import { limits } from '../../base/limits.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { ApiBroker, BrokerRecord } from './broker.ts'

export class Suspects {
  /** The ids of the records that may have crashed a client, in the order in which they were added. */
  readonly #ids = new Set<string>()

  add({ id }: BrokerRecord): void {
    this.#ids.add(id)
    if (this.#ids.size > limits.apiSuspectsMax) this.#ids.delete(this.#ids.values().next().value as string)
  }

  has({ id }: BrokerRecord): boolean {
    return this.#ids.size > 0 && this.#ids.has(id)
  }
}

const byBroker = new WeakMap<ApiBroker, Suspects>()

/** All clients of a peer share one set of suspects. */
export function suspectsOf(broker: ApiBroker): Suspects {
  return getOrAdd(byBroker, broker, () => new Suspects())
}
