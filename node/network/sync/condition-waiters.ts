/** Lets callers wait for a condition that is rechecked whenever a friend sends something. */
import type { Clock } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'

export class ConditionWaiters {
  readonly #clock: Clock
  /** The pending checks by topic. The key undefined holds the conditions that concern more than one topic. */
  readonly #checks = new Map<TopicName | undefined, Set<() => void>>()
  #isOver = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves when `done` returns true, when `timeoutMs` has passed, or when `end` is called. */
  until(done: () => boolean, timeoutMs: number, topic?: TopicName): Promise<void> {
    if (this.#isOver || done()) return Promise.resolve()
    return new Promise((resolve) => {
      const checks = getOrAdd(this.#checks, topic, () => new Set())
      const finish = () => {
        checks.delete(check)
        if (checks.size === 0 && this.#checks.get(topic) === checks) this.#checks.delete(topic)
        timer.cancel()
        resolve()
      }
      const check = () => {
        if (this.#isOver || done()) finish()
      }
      const timer = this.#clock.after(timeoutMs, finish)
      checks.add(check)
    })
  }

  /** Rechecks the conditions that may depend on `topic`. Without a topic, rechecks all conditions. */
  check(topic?: TopicName): void {
    if (this.#checks.size === 0) return
    const due =
      topic === undefined ? [...this.#checks.values()] : [this.#checks.get(topic), this.#checks.get(undefined)]
    for (const checks of due) for (const check of [...(checks ?? [])]) check()
  }

  end(): void {
    this.#isOver = true
    this.check()
  }
}
