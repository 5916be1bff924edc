/**
 * Checks G2 for MQTT clients with persistent sessions: every confirmed message arrives, and with QoS 2 only once.
 * See docs/internals/simulator.md, "Workloads".
 */

import { markOf } from '../disks/history.ts'
import { flagsOf } from '../fault/kinds.ts'
import { hits } from '../history.ts'
import { calmAfterMs } from '../workload/gateway/machine.ts'
import { calmFrom } from '../workload/kafka/client.ts'
import type { MqttClientNotes, MqttMessage } from '../workload/mqtt/history.ts'
import { keepsSessions } from '../workload/mqtt/subscriber.ts'
import { type Coverage, tally } from './coverage.ts'
import { type Confirmation, copiesCoverage, earlyConfirmations, excuseOfLoss } from './durability.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'
import { relayStopsOf } from './trouble.ts'

/** The time that peers need to find each other after their first start. */
const startMs = 3_000

export class Mqtt implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const confirmations = this.#confirmations()
    const returns = this.#evidence.history.mqtt.clients.flatMap(({ connections }) => connections.slice(1))
    return [
      copiesCoverage(this.#evidence, 'MQTT messages', confirmations),
      tally('G2', 'confirmed MQTT messages survive', confirmations, (each) => excuseOfLoss(this.#evidence, each)),
      tally('G2', 'MQTT sessions resume exactly, while connected', returns, ({ askedAt, at }) =>
        this.#wasSplit(askedAt, at) ? 'the newest copy may be out of reach' : undefined,
      ),
    ]
  }

  verdict(): Violation[] {
    const { wrong, clients } = this.#evidence.history.mqtt
    const all = [...wrong, ...clients.flatMap((client) => [...this.#forgotten(client), ...this.#repeated(client)])]
    return [
      ...earlyConfirmations(this.#evidence, this.#confirmations()),
      ...some(all, (text) => text).map((text): Violation => ({ promise: 'G2', at: 0, text, ids: [] })),
    ]
  }

  pending(): string[] {
    const { clients, messages } = this.#evidence.history.mqtt
    const late = clients.filter(({ workedAt }) => workedAt < calmFrom(this.#evidence))
    const missing = clients.flatMap(({ name, subscribedAt = Number.POSITIVE_INFINITY, received }) =>
      messages
        .filter((message) => message.confirmedAt !== undefined && message.at > subscribedAt)
        .filter(
          (message) => !received.has(message.id) && excuseOfLoss(this.#evidence, confirmationOf(message)) === undefined,
        )
        .map(
          ({ id, publisher, at }) =>
            `${name} lacks message ${id}, which ${publisher.name} sent at ${Math.round(at)} ms`,
        ),
    )
    return [...some(late, ({ name }) => `${name} makes no progress`), ...some(missing, (text) => text)]
  }

  #forgotten({ name, connections }: MqttClientNotes): string[] {
    return connections
      .slice(1)
      .filter(({ isPresent, askedAt, at }) => !isPresent && !this.#wasSplit(askedAt, at))
      .map(({ at }) => `the session of ${name} was gone at ${Math.round(at)} ms`)
  }

  /** A repeat is excused if the subscriber or the publisher may have continued from an outdated session. */
  #repeated(client: MqttClientNotes): string[] {
    const { messages } = this.#evidence.history.mqtt
    return [...client.received].flatMap(([id, times]) => {
      const message = messages[id]
      if (message === undefined) return `${client.name} received message ${id}, which nobody sent`
      if (times.length < 2 || client.qos === 1 || message.publisher.qos === 1) return []
      const last = times.at(-1) as number
      const moves = [...client.connections, ...message.publisher.connections]
      if (moves.some(({ askedAt, at }) => at >= message.at && at <= last && this.#wasSplit(askedAt, at))) return []
      return `${client.name} received message ${id} with QoS 2 at ${times.map(Math.round).join(' and ')} ms`
    })
  }

  #confirmations(): Confirmation[] {
    return this.#evidence.history.mqtt.messages
      .filter(({ confirmedAt }) => confirmedAt !== undefined)
      .map(confirmationOf)
  }

  /**
   * Whether a peer may have been unable to reach the newest copy of a session. The crash of one peer is no such reason,
   * because every write has a second copy.
   */
  #wasSplit(from: number, to: number): boolean {
    const { faults, peerNotes } = this.#evidence.history
    const hasLosses = peerNotes.some((note) => note.at <= to && hits(note, '$sessions.'))
    if (from >= startMs && keepsSessions(this.#evidence.plan) && !hasLosses) return false
    const since = from - calmAfterMs
    const active = faults.filter(({ at, endedAt = Number.POSITIVE_INFINITY }) => at <= to && endedAt >= since)
    if (from < startMs || active.some(({ event }) => ['links', 'process', 'disk'].includes(flagsOf(event).disturbs)))
      return true
    if (relayStopsOf(this.#evidence).some((stop) => stop.from <= to && stop.to >= since)) return true
    const notes = peerNotes.filter(({ at }) => at <= to)
    const wasDown = (peer: string) => {
      const own = notes.filter((note) => note.peer === peer).slice(1)
      return own.some(({ at }) => at >= since) || (own.length > 0 && own.at(-1)?.what !== 'started')
    }
    const lost = new Set(notes.filter((note) => hits(note, '$sessions.')).map(({ peer }) => peer))
    return lost.size > 1 || this.#evidence.plan.peers.filter(({ name }) => wasDown(name)).length > 1
  }
}

function confirmationOf({ id, at, confirmedAt = at }: MqttMessage): Confirmation {
  return { name: `MQTT message ${id}`, mark: markOf('$subjects', id), at, confirmedAt }
}
