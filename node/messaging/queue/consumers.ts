/** Registers the consumers of durable queues with `Usage`. The queue's leader decides which of them get messages. */

import { awaitedElsewhere } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types/common.ts'
import type { Seat } from '../lending/client/delivery.ts'
import { inUse } from '../lending/client/take.ts'
import type { Rules } from '../lending/rules.ts'
import type { RuleKeepingOptions } from './rule-keeping.ts'
import type { Usage } from './usage.ts'

export interface QueueSeat extends Seat {
  /** Resolves when the consumer counts, which waits while a rule may delete the queue. Rejects with `GroupInUse`. */
  readonly admitted: Promise<void> | undefined
  leave(): Promise<void>
}

export interface ConsumersOptions extends Pick<RuleKeepingOptions, 'me' | 'logEngine'> {
  usage: Usage
  rulesOf(queue: TopicName): Rules | undefined
}

export class Consumers {
  readonly #options: ConsumersOptions

  constructor(options: ConsumersOptions) {
    this.#options = options
  }

  enter(queue: TopicName, isExclusive: boolean): QueueSeat {
    const { me, usage, rulesOf, logEngine } = this.#options
    let endCount: (() => Promise<void>) | undefined
    let hasLeft = false
    const leave = async (): Promise<void> => {
      hasLeft = true
      const counted = endCount
      endCount = undefined
      await counted?.()
    }
    const count = (): void => {
      if (!hasLeft) endCount = usage.addConsumer(queue)
    }
    const admit = async (): Promise<void> => {
      // A peer may start another decision during each wait.
      for (let deciding = usage.decided(queue); deciding; deciding = usage.decided(queue)) await deciding
      if (isExclusive && rulesOf(queue)?.singleActive) throw inUse({ name: queue }, me)
      count()
    }
    const admitted = admit()
    admitted.catch(awaitedElsewhere)
    return { id: logEngine().nextSeat(), isExclusive, admitted, leave }
  }
}
