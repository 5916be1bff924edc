/** Release 0.1.0 left the dead letters for exchanges in the queue `amqp-dead-letters`. This file routes them. */
import { deadLetterHeaders } from '../base/message/headers.ts'
import type { Clock } from '../base/ports.ts'
import { operatingErrors, sendErrors } from '../base/tasks.ts'
import type { DeadReason, TopicName } from '../base/types.ts'
import { forwardingQueue } from '../base/wire/namespace.ts'
import type { View } from '../cluster/registry/view.ts'
import type { Letter } from '../messaging/queue/intake.ts'
import type { Queues } from '../messaging/queue/queues.ts'
import type { DeadLetters } from '../messaging/routing/dead-letters.ts'

export interface DeadLetterUpgradeOptions {
  queues: Queues
  deadLetters: DeadLetters
  view: Pick<View, 'refresh'>
  clock: Clock
}

const concurrency = 100
const retryMs = 1_000

export class DeadLetterUpgrade {
  readonly #options: DeadLetterUpgradeOptions
  #isRunning = false

  constructor(options: DeadLetterUpgradeOptions) {
    this.#options = options
  }

  /** Call this when this peer has a replica of the queue. */
  start(): void {
    const { clock } = this.#options
    if (this.#isRunning) return
    this.#isRunning = true
    const routing = this.#routeAll().finally(() => {
      this.#isRunning = false
    })
    clock.tasks.run('forward dead letters', routing, operatingErrors)
  }

  async #routeAll(): Promise<void> {
    const queue = this.#options.queues.queue<Uint8Array>(forwardingQueue, { codec: 'bytes', maxReceives: 0 })
    const onFailed = this.#options.clock.tasks.reporting('forward a dead letter', sendErrors)
    for await (const record of queue.consume({ concurrency }))
      this.#route(record)
        .catch(onFailed)
        .then((isDone) => (isDone ? record.ack() : record.nack({ delayMs: retryMs })))
        .catch(onFailed)
  }

  /** Resolves with false if the dead letter must be retried, because its original queue has no rules yet. */
  async #route({ value, key, headers }: Letter): Promise<boolean> {
    const { queues, view, deadLetters } = this.#options
    const { catalog } = queues.rules
    const queue = (headers[deadLetterHeaders.topic] ?? '') as TopicName
    if (!catalog.isDeclared(queue)) await view.refresh()
    const rules = catalog.rulesOf(queue)
    if (rules === undefined) return !catalog.isDeclared(queue)
    await deadLetters.send(queue, rules, { value, key, headers }, headers[deadLetterHeaders.reason] as DeadReason)
    return true
  }
}
