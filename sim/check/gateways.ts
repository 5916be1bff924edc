/**
 * Checks G7 for AMQP and SQS clients. Every confirmed message is delivered, or becomes a dead letter for a valid
 * reason. No consumer stalls while it has prefetch capacity left.
 * See docs/architecture/simulator.md, "How the simulator judges gateways".
 */

import type { GatewayQueuePlan } from '../plan.ts'
import { deadQueue } from '../workload/gateway/draw.ts'
import type { SentMessage, Subscription } from '../workload/gateway/history.ts'
import { calmAfterMs } from '../workload/gateway/machine.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'

/** The time allowed for other peers to notice that a consumer has come or gone, or that a queue was deleted. */
const noticeMs = 1_000

export class Gateways implements Judge {
  readonly #evidence: Evidence
  readonly #queues: ReadonlyMap<string, GatewayQueuePlan>

  constructor(evidence: Evidence) {
    this.#evidence = evidence
    this.#queues = new Map(evidence.plan.workload.gateways?.queues.map((queue) => [queue.name, queue]))
  }

  verdict(): Violation[] {
    const wrong = [...this.#wrongDeaths(), ...this.#wrongDeletions()]
    return some(wrong, (text) => text).map((text) => ({ promise: 'G7', at: 0, text, ids: [] }))
  }

  pending(): string[] {
    const { messages, subscriptions } = this.#evidence.history.gateways
    const live = subscriptions.filter((each) => this.#endOf(each) === undefined)
    const held = new Set(live.map(({ holds }) => holds))
    const open = messages.filter(
      (message) =>
        message.isConfirmed &&
        !message.isDone &&
        message.deaths.length === 0 &&
        !held.has(message.id) &&
        !this.#mayBeLost(message),
    )
    const describe = ({ id, queue, peer, at, isRejected }: SentMessage) => {
      const waiting = live.filter((each) => each.queue === queue && each.holds === undefined).map(({ peer }) => peer)
      const state = isRejected
        ? 'was rejected, and is no dead letter'
        : `is lost or stalled; consumers with credit: ${waiting.join(', ') || 'none'}`
      return `message ${id}, sent to ${queue} through ${peer} at ${Math.round(at)} ms and confirmed, ${state}`
    }
    const shared = [...this.#queues.values()]
      .filter(({ name, isExclusive }) => isExclusive && live.filter(({ queue }) => queue === name).length > 1)
      .map(({ name }) => `${name} has two exclusive consumers`)
    return [...this.#unfinishedSenders(), ...some(open, describe), ...shared]
  }

  /** Each sender must complete a round of sends after the faults, and again after any later restart of its peer. */
  #unfinishedSenders(): string[] {
    const { peerNotes, gateways } = this.#evidence.history
    return [...this.#queues.values()].flatMap(({ name, senders }) =>
      senders.flatMap(({ peer }) => {
        const startedAt = peerNotes.findLast((note) => note.peer === peer && note.what === 'started')?.at ?? 0
        if ((gateways.finished.get(`${name} ${peer}`) ?? -1) >= startedAt) return []
        return `${peer} cannot send to ${name}: ${gateways.failures.get(`${name} ${peer}`) ?? 'it waits for an answer'}`
      }),
    )
  }

  #wrongDeaths(): string[] {
    return this.#evidence.history.gateways.messages.flatMap((message) =>
      message.deaths
        .filter(({ reason, at }) => !this.#applies(reason, message, at))
        .map(({ reason }) => `message ${message.id} of ${message.queue} died as ${reason}, by no rule that applied`),
    )
  }

  #applies(reason: string, message: SentMessage, at: number): boolean {
    const { plan } = this.#evidence
    const { kind, ttlMs, maxLength, isRefusing } = this.#queues.get(message.queue) as GatewayQueuePlan
    const isSkewed =
      plan.peers.some((peer) => peer.skewMs || peer.driftPerMille) || plan.timeline.some((event) => 'skewMs' in event)
    if (reason === 'expired') return ttlMs !== undefined && (isSkewed || at - message.at >= ttlMs)
    if (reason === 'maxlen') return maxLength !== undefined && !isRefusing
    return reason === 'rejected' ? message.isRejected : reason === 'delivery_limit' && kind === 'sqs'
  }

  /** A queue may be deleted automatically only while it has no consumer, or while faults hide its consumers. */
  #wrongDeletions(): string[] {
    const { deletions, subscriptions } = this.#evidence.history.gateways
    return [...deletions.values()].flatMap(({ queue, at }) => {
      const plan = this.#queues.get(queue)
      if (plan === undefined && (queue !== deadQueue || this.#queues.size === 0)) return []
      if (plan?.unusedMs === undefined && !plan?.autoDelete) return `${queue} was deleted, and has no rule for that`
      const user = subscriptions.find(
        (each) => each.queue === queue && each.at < at - noticeMs && (this.#endOf(each) ?? at) >= at,
      )
      if (user === undefined || !this.#isCalm(at)) return []
      return `${queue} was deleted at ${Math.round(at)} ms under the consumer on ${user.peer}`
    })
  }

  #mayBeLost(message: SentMessage): boolean {
    const { peerNotes, gateways } = this.#evidence.history
    const { kind, ttlMs, maxLength } = this.#queues.get(message.queue) as GatewayQueuePlan
    // A temporary queue is lost when its peer stops, and appears lost to peers that cannot reach that peer.
    if (kind === 'temporary' && (!this.#isCalm(message.at) || peerNotes.some(({ at }) => at >= message.at))) return true
    // Deleting a queue also discards the messages that were sent through a peer that did not yet know of the deletion.
    const isDeleted = [...gateways.deletions.values()].some(
      ({ queue, at }) => queue === message.queue && (at >= message.at - noticeMs || !this.#isCalm(message.at)),
    )
    // As in G1, a lost disk may have held the only copy: on the sender's peer, or where the message was dead-lettered.
    const mayHaveDied = message.isRejected || kind === 'sqs' || (ttlMs ?? maxLength) !== undefined
    const losses = peerNotes.filter(({ what, at }) => what === 'lost' && at >= message.at)
    return isDeleted || losses.some(({ peer }) => mayHaveDied || peer === message.peer)
  }

  /** Returns whether the cluster was stable at `at`: the faults ended long enough ago, and no peer had just started. */
  #isCalm(at: number): boolean {
    const { plan, history } = this.#evidence
    if (history.faults.length > 0 && at < plan.safetyMs + calmAfterMs) return false
    return !history.peerNotes.some((note) => note.at <= at && note.at > at - calmAfterMs / 4)
  }

  #endOf({ peer, at, endedAt }: Subscription): number | undefined {
    const ends = ['killed', 'power', 'stopped']
    return (
      endedAt ??
      this.#evidence.history.peerNotes.find((note) => note.peer === peer && note.at >= at && ends.includes(note.what))
        ?.at
    )
  }
}
