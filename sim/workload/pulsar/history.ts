/** The history of what Pulsar clients sent and received. */

export const pulsarTopic = 'steps'

export interface PulsarMessage {
  readonly id: number
  readonly producer: string
  confirmedAt?: number
  /** The offset that the receipt named. */
  offset?: number
}

/** One stored copy of a message. `connection` counts the connections of the message's producer. */
export interface PulsarEntry {
  readonly message: PulsarMessage
  readonly connection: number
  readonly seenAt: number
}

export class PulsarHistory {
  readonly messages: PulsarMessage[] = []
  /** What the consumers have received, by offset. */
  readonly entries = new Map<number, PulsarEntry>()
  /** The violations that a client noticed immediately. */
  readonly wrong: { text: string; at: number }[] = []
  /** The producers that still have messages to send, or wait for receipts. */
  readonly unfinished = new Set<string>()
}
