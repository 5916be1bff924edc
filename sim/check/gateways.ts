/**
 * Checks G7 for AMQP and SQS clients. Every confirmed message is delivered, or becomes a dead letter for a valid
 * reason. No consumer stalls while it has prefetch capacity left.
 * See docs/internals/simulator.md, "Workloads".
 */

import { markOf } from '../disks/history.ts'
import type { GatewayQueuePlan } from '../plan.ts'
import { deadQueue } from '../workload/gateway/draw.ts'
import type { SentMessage, Subscription } from '../workload/gateway/history.ts'
import { type Coverage, tally } from './coverage.ts'
import { type Confirmation, copiesCoverage, earlyConfirmations, excuseOfLoss, lossOf } from './durability.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'
import { troubleOf } from './trouble.ts'

/** The time allowed for other peers to notice that a consumer has come or gone, or that a queue was deleted. */
const noticeMs = 1_000

export class Gateways implements Judge {
  readonly #evidence: Evidence
  readonly #queues: ReadonlyMap<string, GatewayQueuePlan>

  constructor(evidence: Evidence) {
    this.#evidence = evidence
    this.#queues = new Map(evidence.plan.workload.gateways?.queues.map((queue) => [queue.name, queue]))
  }

  coverage(): Coverage[] {
    const durable = this.#durable()
    const strict = new Set([...this.#confirmed('quorum'), ...this.#confirmed('fifo')])
    const passing = this.#confirmed().filter((message) => !durable.includes(message))
    return [
      copiesCoverage(
        this.#evidence,
        'messages of queues',
        durable.filter((each) => !strict.has(each)).map(confirmationOf),
      ),
      tally('G7', 'confirmed messages survive', durable, (message) => this.#whyLost(message)),
      tally('G7', 'messages of short-lived queues arrive, while connected', passing, (message) =>
        this.#whyDiscarded(message),
      ),
      ...(['quorum', 'fifo'] as const).map((kind) =>
        tally(kind, 'messages have a majority when confirmed', this.#confirmed(kind)),
      ),
    ]
  }

  verdict(): Violation[] {
    const wrong = [...this.#wrongDeaths(), ...this.#wrongDeletions()]
    return [
      ...earlyConfirmations(this.#evidence, this.#durable().map(confirmationOf)),
      ...some(wrong, (text) => text).map((text): Violation => ({ promise: 'G7', at: 0, text, ids: [] })),
      ...this.#minorityConfirmations('quorum'),
      ...this.#minorityConfirmations('fifo'),
    ]
  }

  pending(): string[] {
    const { messages, subscriptions } = this.#evidence.history.gateways
    const live = subscriptions.filter((each) => this.#endOf(each) === undefined)
    const held = new Set(live.map(({ holds }) => holds))
    const open = messages.filter(
      (message) =>
        message.confirmedAt !== undefined &&
        !message.isDone &&
        message.deaths.length === 0 &&
        !held.has(message.id) &&
        (this.#whyDiscarded(message) ?? this.#whyLost(message)) === undefined,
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
    return [...deletions.values()].flatMap(({ queue, peer, at }) => {
      const plan = this.#queues.get(queue)
      if (plan === undefined && (queue !== deadQueue || this.#queues.size === 0)) return []
      if (plan?.unusedMs === undefined && !plan?.autoDelete) return `${queue} was deleted, and has no rule for that`
      const user = subscriptions.find(
        (each) => each.queue === queue && each.at < at - noticeMs && (this.#endOf(each) ?? at) >= at,
      )
      if (user === undefined || troubleOf(this.#evidence, [user.peer, peer], at, at) !== undefined) return []
      return `${queue} was deleted at ${Math.round(at)} ms under the consumer on ${user.peer}`
    })
  }

  #confirmed(kind?: GatewayQueuePlan['kind']): SentMessage[] {
    return this.#evidence.history.gateways.messages.filter(
      ({ confirmedAt, queue }) =>
        confirmedAt !== undefined && (kind === undefined || this.#queues.get(queue)?.kind === kind),
    )
  }

  /** Returns the confirmed messages that must be on disk. */
  #durable(): SentMessage[] {
    return this.#confirmed().filter(
      (message) => this.#queues.get(message.queue)?.kind !== 'temporary' && this.#whyDiscarded(message) === undefined,
    )
  }

  /** Such a queue promises three replicas, so two are a majority. No fault excuses a confirmation with fewer. */
  #minorityConfirmations(promise: 'quorum' | 'fifo'): Violation[] {
    const { plan, history } = this.#evidence
    if (plan.peers.filter(({ role, ephemeral }) => role !== 'guest' && !ephemeral).length < 3) return []
    const lone = this.#confirmed(promise)
      .map(confirmationOf)
      .filter(({ mark, confirmedAt }) => history.disks.syncedBy(mark, confirmedAt).length < 2)
    return some(lone, ({ name }) => `${name} was confirmed without a majority`).map((text, i) => ({
      promise,
      at: lone[i]?.confirmedAt ?? 0,
      text,
      ids: [],
    }))
  }

  /** Returns the reason why the message may have ended together with its queue. */
  #whyDiscarded({ queue, peer, at, settledAt }: SentMessage): string | undefined {
    const { gateways, names, now } = this.#evidence.history
    const { kind, consumers } = this.#queues.get(queue) as GatewayQueuePlan
    // Deleting a queue also discards the messages that were sent through a peer that did not yet know of the deletion.
    const isDeleted = [...gateways.deletions.values()].some(
      (deletion) =>
        deletion.queue === queue &&
        (deletion.at >= at - noticeMs || troubleOf(this.#evidence, [peer, deletion.peer], at, at) !== undefined),
    )
    if (isDeleted) return 'a rule deleted the queue'
    if (kind !== 'temporary') return undefined
    // A temporary queue is lost when its peer stops, and appears lost to peers that cannot reach that peer.
    const hosts = [...(gateways.hosts.get(queue) ?? [])].flatMap((id) => names.get(id) ?? [])
    const peers = [peer, ...hosts, ...consumers.map((consumer) => consumer.peer)]
    return troubleOf(this.#evidence, peers, at, settledAt === undefined ? now : settledAt + noticeMs)
  }

  #whyLost(message: SentMessage): string | undefined {
    return (
      excuseOfLoss(this.#evidence, confirmationOf(message)) ?? lossOf(this.#evidence, markOf(deadQueue, message.id))
    )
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

function confirmationOf({ id, queue, at, confirmedAt = at }: SentMessage): Confirmation {
  return { name: `message ${id} of ${queue}`, mark: markOf(queue, id), at, confirmedAt }
}
