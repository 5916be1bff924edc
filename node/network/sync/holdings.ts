/** The topics that this peer holds, with their logs and cached prints (fingerprints). */

import type { TopicName } from '../../base/types.ts'
import type { TopicLog } from '../../storage/store/topic-log.ts'
import { printOf } from './frontier.ts'

export type HoldMode = 'carry' | 'offer'

interface Held {
  readonly log: TopicLog
  readonly mode: HoldMode
  print: Uint8Array | undefined
  /** The value of `log.changes` when `print` was computed. */
  printedAt: number
}

export class Holdings {
  readonly #held = new Map<TopicName, Held>()

  hold(log: TopicLog, mode: HoldMode): void {
    this.#held.set(log.topic, { log, mode, print: undefined, printedAt: 0 })
  }

  release(topic: TopicName): void {
    this.#held.delete(topic)
  }

  get(topic: TopicName): Readonly<Held> | undefined {
    return this.#held.get(topic)
  }

  topics(): TopicName[] {
    return [...this.#held.keys()]
  }

  logs(): TopicLog[] {
    return [...this.#held.values()].map(({ log }) => log)
  }

  print(topic: TopicName): Uint8Array | undefined {
    const held = this.#held.get(topic)
    if (held === undefined) return undefined
    const { log } = held
    if (held.print === undefined || held.printedAt !== log.changes) {
      held.print = printOf(log.feeds)
      held.printedAt = log.changes
    }
    return held.print
  }
}
