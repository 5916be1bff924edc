/** The history of what MQTT clients sent and received. */

export interface MqttMessage {
  readonly id: number
  readonly publisher: MqttClientNotes
  readonly at: number
  confirmedAt: number | undefined
}

export interface MqttClientNotes {
  readonly name: string
  readonly qos: 1 | 2
  /** When each connection began and when it was accepted, and whether the peer had the client's session. */
  readonly connections: { askedAt: number; at: number; isPresent: boolean }[]
  /** When the subscription that the client relies on was acknowledged. Undefined for a publisher. */
  subscribedAt: number | undefined
  /** The times at which the client's application received each message, by the message's id. */
  readonly received: Map<number, number[]>
  /** When the latest exchange began that the client has completed: a publish, or a subscriber's ping. */
  workedAt: number
}

export class MqttHistory {
  readonly messages: MqttMessage[] = []
  readonly clients: MqttClientNotes[] = []
  /** The packets that broke the protocol. */
  readonly wrong: string[] = []

  addClient(name: string, qos: 1 | 2): MqttClientNotes {
    const notes = { name, qos, connections: [], subscribedAt: undefined, received: new Map(), workedAt: -1 }
    this.clients.push(notes)
    return notes
  }
}
