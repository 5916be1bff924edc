/** A common interface for consuming from a group and from a queue. */
import assert from 'node:assert/strict'
import { type Group, type GroupEvent, type GroupRecord, isError, type Queue, type Topic } from '../../../node/index.ts'
import type { ConsumerPlan, GroupPlan } from '../../plan.ts'
import type { StagePeer } from '../stage.ts'
import type { ReportedStatus } from './history.ts'

export interface WorkSource {
  consume(how: ConsumerPlan): AsyncIterable<GroupRecord<Uint8Array>>
  /** Polls the queue with `receive` until `drain` is called. Groups do not support this method. */
  receive(how: { max: number; waitMs: number }): AsyncIterable<readonly GroupRecord<Uint8Array>[]>
  status(): Promise<ReportedStatus>
  events(): AsyncIterable<GroupEvent>
  drain(): Promise<void>
}

export function workSourceOf({ peer }: StagePeer, plan: GroupPlan): WorkSource {
  if (plan.visibilityMs !== undefined) return new QueueSource(queueOf(peer, plan))
  const group = groupIn(peer.topic<Uint8Array>(plan.topic, { codec: 'bytes' }), plan)
  return {
    consume: ({ concurrency }) => group.consume({ concurrency }),
    receive: () => assert.fail('nothing is received of a group'),
    status: () => group.status(),
    events: () => group.events(),
    drain: () => group.drain(),
  }
}

export function groupIn(topic: Topic<Uint8Array>, plan: GroupPlan): Group<Uint8Array> {
  const { name, type, leaseMs, maxReceives, from } = plan
  return topic.group(name, { type, leaseMs, maxReceives, from })
}

/** Opens the queue. Senders use this function too, because a queue is FIFO only if it says so from the start. */
export function queueOf(peer: StagePeer['peer'], plan: GroupPlan): Queue<Uint8Array> {
  const { topic, type, visibilityMs = plan.leaseMs, maxReceives } = plan
  return peer.queue(topic, { codec: 'bytes', fifo: type === 'key-shared', visibilityMs, maxReceives })
}

class QueueSource implements WorkSource {
  readonly #queue: Queue<Uint8Array>
  #drained = false

  constructor(queue: Queue<Uint8Array>) {
    this.#queue = queue
  }

  consume({ concurrency }: ConsumerPlan): AsyncIterable<GroupRecord<Uint8Array>> {
    return this.#queue.consume({ concurrency })
  }

  async *receive(how: { max: number; waitMs: number }): AsyncGenerator<readonly GroupRecord<Uint8Array>[]> {
    for (;;) {
      try {
        yield await this.#queue.receive(how)
      } catch (error) {
        if (this.#drained && isError(error, 'PeerClosed')) return
        throw error
      }
    }
  }

  async status(): Promise<ReportedStatus> {
    const { records: lag, ready, inFlight, delayed } = await this.#queue.stats()
    return { lag, counts: { ready, inFlight, delayed } }
  }

  events(): AsyncIterable<GroupEvent> {
    return this.#queue.events()
  }

  drain(): Promise<void> {
    this.#drained = true
    return this.#queue.drain()
  }
}
