/**
 * Checks the order and the duplicates that AMQP and SQS consumers see. A deviation in a calm cluster breaks G7. Near a
 * fault, it is excused only in a temporary queue, or if an AMQP acknowledgement may have been lost.
 */
import type { GatewayQueuePlan } from '../plan.ts'
import { fifoGroupOf, type SentMessage } from '../workload/gateway/history.ts'
import { type Coverage, tally } from './coverage.ts'
import type { Evidence, Judge, Violation } from './judge.ts'
import { troubleOf } from './trouble.ts'

interface Deviation {
  readonly message: SentMessage
  readonly at: number
  readonly text: string
}

export class GatewayOrder implements Judge {
  readonly #evidence: Evidence
  readonly #queues: readonly GatewayQueuePlan[]

  constructor(evidence: Evidence) {
    this.#evidence = evidence
    this.#queues = evidence.plan.workload.gateways?.queues ?? []
  }

  coverage(): Coverage[] {
    return this.#queues.flatMap((queue) => {
      const count = (check: string, promise: Violation['promise'] | undefined, isOfOrder = false) =>
        promise === undefined
          ? tally('G7', `${check}, while connected`, this.#received(queue), (message) =>
              this.#troubleOf(message, message.deliveries.at(-1)?.at ?? 0),
            )
          : tally(promise, check, this.#received(queue), (each) => (isOfOrder ? this.#whyLate(queue, each) : undefined))
      const once = count('finished messages do not return', promiseOfOnce(queue))
      return isOrdered(queue) ? [once, count('messages arrive in order', promiseOf(queue), true)] : [once]
    })
  }

  verdict(): Violation[] {
    return this.#queues.flatMap((queue) => [
      ...this.#judge(this.#repeats(queue), promiseOfOnce(queue)),
      ...this.#judge(isOrdered(queue) ? this.#overtaken(queue) : [], promiseOf(queue)),
    ])
  }

  pending(): string[] {
    return []
  }

  #judge(deviations: readonly Deviation[], underFaults: Violation['promise'] | undefined): Violation[] {
    const violations = deviations.flatMap(({ message, at, text }): Violation[] => {
      const promise = this.#troubleOf(message, at) !== undefined ? underFaults : 'G7'
      if (promise === undefined) return []
      return [{ promise, at, text: `message ${message.id} of ${message.queue} ${text}`, ids: [message.id] }]
    })
    return [...Map.groupBy(violations, ({ promise }) => promise).values()].flatMap((alike) => alike.slice(0, 5))
  }

  #repeats(queue: GatewayQueuePlan): Deviation[] {
    return this.#received(queue).flatMap((message) =>
      message.deliveries
        .filter(({ at }) => at > (message.settledAt ?? at))
        .map(({ peer, at }) => ({ message, at, text: `was delivered on ${peer} after it was finished` })),
    )
  }

  /** Finds the messages that arrived after a message that was sent after their confirmation. */
  #overtaken(queue: GatewayQueuePlan): Deviation[] {
    // Consumers on different peers can receive their messages in any order, except within a FIFO group.
    const lines = Map.groupBy(this.#received(queue), (message) =>
      queue.kind === 'fifo' ? fifoGroupOf(message) : `${message.peer} ${message.deliveries[0]?.peer}`,
    )
    return [...lines.values()].flatMap((line) =>
      line.flatMap((message, place) => {
        const ahead = line.slice(0, place).filter(({ at }) => at > (message.confirmedAt ?? at))
        if (ahead.length === 0 || this.#whyLate(queue, message) !== undefined) return []
        return {
          message,
          at: message.deliveries[0]?.at ?? 0,
          text: `was overtaken by message ${ahead[0]?.id}`,
        }
      }),
    )
  }

  /** As in RabbitMQ, other consumers go on while a message is on its way to a consumer that has failed. */
  #whyLate({ kind }: GatewayQueuePlan, message: SentMessage): string | undefined {
    const [first] = message.deliveries
    const isLate = kind !== 'fifo' && first?.isRedelivery && this.#troubleOf(message, first.at) !== undefined
    return isLate ? 'a fault lost the first delivery, and the next was marked as a redelivery' : undefined
  }

  #received({ name }: GatewayQueuePlan): SentMessage[] {
    return this.#evidence.history.gateways.received.filter(({ queue }) => queue === name)
  }

  /** Any peer can lead the queue. */
  #troubleOf({ at }: SentMessage, until: number): string | undefined {
    return troubleOf(
      this.#evidence,
      this.#evidence.plan.peers.map(({ name }) => name),
      at,
      until,
    )
  }
}

/** Returns the guarantee that keeps the queue's order under faults. */
function promiseOf({ kind }: GatewayQueuePlan): Violation['promise'] | undefined {
  if (kind === 'temporary') return undefined
  return kind === 'quorum' || kind === 'fifo' ? kind : 'G7'
}

/** AMQP does not confirm an acknowledgement, so a fault can lose it in any queue. */
function promiseOfOnce(queue: GatewayQueuePlan): Violation['promise'] | undefined {
  return queue.consumers.every(({ protocol }) => protocol === 'sqs') ? promiseOf(queue) : undefined
}

/** The order can be seen only if no two consumers share a peer. */
function isOrdered(queue: GatewayQueuePlan): boolean {
  return queue.isExclusive === true || new Set(queue.consumers.map(({ peer }) => peer)).size === queue.consumers.length
}
