/**
 * Tells a client which temporary destinations exist. Every connection of ActiveMQ's client subscribes to these
 * advisories, and refuses to send to a temporary destination that was not announced.
 */
import { limits } from '../../base/limits.ts'
import { type Destination, destinationOf, isTemporary, partsOf, textOf } from '../jms/destination.ts'
import { draftOf } from './message.ts'
import type { Structure } from './structures.ts'
import type { Wire } from './wire.ts'

const topics = { 'temp-queue': 'ActiveMQ.Advisory.TempQueue', 'temp-topic': 'ActiveMQ.Advisory.TempTopic' } as const
export const operations = { add: 0, remove: 1 } as const

/** Whether the destination is the pair of topics that a connection subscribes to for itself. */
export function isAdvisory(destination: Destination): boolean {
  const names = partsOf(destination).map(({ kind, name }) => kind === 'topic' && name)
  return names.length === 2 && Object.values(topics).every((topic) => names.includes(topic))
}

export class Advisories {
  readonly consumerId: Structure<'ConsumerId'>
  readonly #wire: Wire
  readonly #unwatch: () => void
  /** The changes that wait for room in the outbox. True means that the destination exists. */
  readonly #unsent = new Map<string, boolean>()
  readonly #existing = new Set<string>()
  /** The latest destinations that were announced only because a message named them, and the latest deleted ones. */
  readonly #named = new Set<string>()
  readonly #deleted = new Set<string>()

  constructor(wire: Wire, consumerId: Structure<'ConsumerId'>) {
    this.#wire = wire
    this.consumerId = consumerId
    this.#unwatch = wire.client.watchTemporary((destination, exists) => this.#onChange(textOf(destination), exists))
  }

  /**
   * Call this before delivering a message with this `replyTo`. The message may have overtaken the announcement, and
   * the temporary destinations of other protocols are not announced at all.
   */
  onReplyTo(destination: Destination): void {
    if (!isTemporary(destination)) return
    const name = textOf(destination)
    if (this.#unsent.get(name) === true && this.#unsent.delete(name)) this.#send(name, true)
    if (this.#existing.has(name) || this.#deleted.has(name) || this.#named.has(name)) return
    const oldest = remember(this.#named, name)
    if (oldest !== undefined) this.#send(oldest, false)
    this.#send(name, true)
  }

  flush(): void {
    for (const [name, exists] of this.#unsent) {
      if (this.#wire.isFull()) return
      this.#unsent.delete(name)
      this.#send(name, exists)
    }
  }

  close(): void {
    this.#unwatch()
  }

  #onChange(name: string, exists: boolean): void {
    const wasNamed = this.#named.delete(name)
    if (exists) {
      this.#existing.add(name)
      this.#deleted.delete(name)
    } else {
      this.#existing.delete(name)
      remember(this.#deleted, name)
    }
    // A change cancels the opposite change that still waits, so a client that does not read makes nothing grow.
    if (this.#unsent.get(name) === !exists) this.#unsent.delete(name)
    else if (!exists || !wasNamed) this.#unsent.set(name, exists)
    this.flush()
  }

  #send(name: string, exists: boolean): void {
    const temporary = destinationOf(name)
    const destination = draftOf({ kind: 'topic', name: topics[temporary.kind as keyof typeof topics] })
    const { producerId } = this.#wire
    const tag = this.#wire.nextTag()
    this.#wire.send({
      kind: 'MessageDispatch',
      consumerId: this.consumerId,
      destination,
      message: {
        kind: 'Message',
        type: 'Advisory',
        destination,
        messageId: { kind: 'MessageId', producerId, producerSequenceId: tag, brokerSequenceId: tag },
        dataStructure: {
          kind: 'DestinationInfo',
          destination: draftOf(temporary),
          operationType: exists ? operations.add : operations.remove,
        },
      },
    })
  }
}

/** Adds the name. If that makes the set too large, removes and returns the oldest name. */
function remember(names: Set<string>, name: string): string | undefined {
  if (names.add(name).size <= limits.openWireRememberedMax) return undefined
  const [oldest] = names
  names.delete(oldest as string)
  return oldest
}
