/** The history of the messages that AMQP and SQS clients sent and received. */

import type { Entry } from '../../../node/cluster/registry/entry.ts'
import type { PeerId } from '../../../node/index.ts'

export interface SentMessage {
  readonly id: number
  readonly queue: string
  readonly peer: string
  readonly at: number
  confirmedAt: number | undefined
  readonly deliveries: { peer: string; at: number; isRedelivery: boolean }[]
  /** When a consumer first sent an acknowledgement (AMQP), or got the answer to a deletion (SQS). */
  settledAt: number | undefined
  /** True if a consumer acknowledged (AMQP) or deleted (SQS) the message. */
  isDone: boolean
  isRejected: boolean
  /** One entry for each time that the message was read from the dead-letter queue. */
  readonly deaths: { reason: string; at: number }[]
}

/** Returns the message group in a FIFO queue. All senders share the groups. */
export function fifoGroupOf({ id }: SentMessage): string {
  return `g${id % 3}`
}

/** A consumer that the gateway has accepted. */
export interface Subscription {
  readonly queue: string
  readonly peer: string
  readonly at: number
  /** When the consumer ended. Stays undefined if the consumer's process is killed. */
  endedAt: number | undefined
  /** The id of the message that a `busy` consumer holds without acknowledging it. */
  holds: number | undefined
}

export class GatewayHistory {
  readonly messages: SentMessage[] = []
  /** The messages in the order of their first deliveries. */
  readonly received: SentMessage[] = []
  readonly subscriptions: Subscription[] = []
  /** When each deletion of a queue was first seen, and on which peer. */
  readonly deletions = new Map<string, { queue: string; peer: string; at: number }>()
  /** The peers that have held each temporary queue in their memory. */
  readonly hosts = new Map<string, Set<PeerId>>()
  /** The queues that a client has both declared and bound. */
  readonly declared = new Set<string>()
  /** When each sender finished its last round, by queue and peer. */
  readonly finished = new Map<string, number>()
  /** The last error of each client, by queue and peer. */
  readonly failures = new Map<string, string>()
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  send(queue: string, peer: string): SentMessage {
    const fate = {
      confirmedAt: undefined,
      deliveries: [],
      settledAt: undefined,
      isDone: false,
      isRejected: false,
      deaths: [],
    }
    const message: SentMessage = { id: this.messages.length, queue, peer, at: this.#now(), ...fate }
    this.messages.push(message)
    return message
  }

  /** Returns the sent message that has this body. Throws if no client sent such a message. */
  messageOf(text: string): SentMessage {
    const message = this.messages[Number.parseInt(text, 10)]
    if (message === undefined) throw new Error(`nobody has sent ${JSON.stringify(text.slice(0, 40))}`)
    return message
  }

  receive(text: string, peer: string, isRedelivery: boolean): SentMessage {
    const message = this.messageOf(text)
    if (message.deliveries.length === 0) this.received.push(message)
    message.deliveries.push({ peer, at: this.#now(), isRedelivery })
    return message
  }

  subscribe(queue: string, peer: string): Subscription {
    const subscription = { queue, peer, at: this.#now(), endedAt: undefined, holds: undefined }
    this.subscriptions.push(subscription)
    return subscription
  }

  learn(peer: string, { name, time, author }: Entry): void {
    const [kind, queue = ''] = name.split('/')
    const key = `${queue} ${time}`
    if (kind === 'gone' && !this.deletions.has(key)) this.deletions.set(key, { queue, peer, at: this.#now() })
    if (kind === 'temporary') this.hosts.set(queue, (this.hosts.get(queue) ?? new Set<PeerId>()).add(author))
  }
}
