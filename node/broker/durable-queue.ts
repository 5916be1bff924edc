/** Implements `QueueEngine` for a durable queue. This peer opens the queue when a client first needs its messages. */
import { GrapevineError, isError } from '../base/errors.ts'
import type { TypedBindOptions } from '../base/message/properties.ts'
import type { Selector } from '../base/message/selector/selector.ts'
import type { TopicName } from '../base/types.ts'
import type { Rules } from '../messaging/lending/rules.ts'
import type { PublicQueue } from '../messaging/queue/queue.ts'
import type { Connected, ConsumeOptions, Consumer, Delivery, Sink } from './consumer.ts'
import { DurableConsumer } from './durable-consumer.ts'
import { pollerOf } from './inventory/queues.ts'
import type { BrokerParts } from './parts.ts'
import type { BrowsedMessage, QueueCounts, QueueEngine } from './queue.ts'
import { readStream } from './stream.ts'

export class DurableQueue implements QueueEngine {
  readonly #parts: BrokerParts
  readonly #name: TopicName

  constructor(parts: BrokerParts, name: TopicName) {
    this.#parts = parts
    this.#name = name
  }

  settings(protocol: string): string | undefined {
    return this.#parts.queues.rules.catalog.settingsOf(this.#name, protocol)
  }

  get isStream(): boolean {
    return this.#parts.queues.rules.catalog.rulesOf(this.#name)?.isStream === true
  }

  conflictWith(given: Rules): keyof Rules | undefined {
    const own = this.#parts.queues.rules.catalog.ownRulesOf(this.#name)
    const isOther = ([name, rule]: [string, unknown]) => {
      const has = own?.[name as keyof Rules]
      return has !== undefined && !(name === 'maxReceives' && has === 0) && JSON.stringify(has) !== JSON.stringify(rule)
    }
    return own?.locked ? (Object.entries(additionsTo(own, given)).find(isOther)?.[0] as keyof Rules) : undefined
  }

  touch(): void {
    this.#parts.queues.rules.usage.touch(this.#name)
  }

  async counts(): Promise<QueueCounts> {
    const counting = (await this.open()).backend.counts()
    const [{ ready, inFlight }, consumers] = await Promise.all([
      counting,
      this.#parts.queues.rules.countConsumers(this.#name, counting),
    ])
    return { ready, inFlight, consumers }
  }

  async ready(): Promise<number> {
    return (await (await this.open()).counts()).ready
  }

  consumers(): Promise<number> {
    return this.#parts.queues.rules.countConsumers(this.#name)
  }

  async take(connection?: Connected): Promise<Delivery | undefined> {
    const holder = connection && pollerOf(connection)
    return (await (await this.open()).receive({}, { defaults: 'keeps-place', holder }))[0]
  }

  async consume(options: ConsumeOptions, sink: Sink): Promise<Consumer | undefined> {
    if (this.isStream) return readStream(this.#parts, this.#name, options, sink)
    const { credit, isExclusive, selector, priority } = options
    const seat = {
      ...this.#parts.queues.rules.consumers.enter(this.#name, isExclusive),
      priority,
      defaults: 'keeps-place' as const,
    }
    try {
      await seat.admitted
      const queue = await this.open()
      await queue.backend.admit(seat)
      const where = selector?.text
      return new DurableConsumer({ queue, seat, credit, where, sink }, this.#parts)
    } catch (error) {
      await seat.leave()
      if (isError(error, 'GroupInUse')) return undefined
      throw error
    }
  }

  async *browse(selector: Selector | undefined): AsyncGenerator<BrowsedMessage> {
    yield* (await this.open()).browseAll(selector)
  }

  async purge(isWanted?: () => boolean): Promise<number> {
    return (await this.open()).purge({ keepInFlight: true }, isWanted)
  }

  async addRules(given: Rules, defaults: Rules): Promise<void> {
    const { catalog } = this.#parts.queues.rules
    const own = catalog.ownRulesOf(this.#name)
    const added = own?.locked ? additionsTo(own, given) : given
    const rules = Object.entries({ ...defaults, ...own, ...added })
    if (rules.every(([name, rule]) => JSON.stringify(rule) === JSON.stringify(own?.[name as keyof Rules]))) return
    await catalog.changeRules(this.#name, (current) => ({ ...defaults, ...current, ...added }))
  }

  async bind(change: 'bind' | 'unbind', exchange: TopicName, options: TypedBindOptions): Promise<void> {
    this.#refuseGone()
    await this.#parts.routing.queues[change](this.#name, exchange, options)
  }

  async delete(check: (counts: QueueCounts) => void): Promise<QueueCounts> {
    const queue = await this.open()
    return this.#parts.queues.rules.usage.whileHeld(this.#name, async ({ consumers }) => {
      this.#refuseGone()
      const { ready, inFlight } = await queue.counts()
      check({ ready, inFlight, consumers })
      await this.#parts.queues.delete(this.#name)
      return { ready, inFlight, consumers }
    })
  }

  async open(): Promise<PublicQueue<Uint8Array>> {
    this.#refuseGone()
    return this.#parts.queues.openWithCurrentSettings(this.#name)
  }

  /** Throws if the queue was deleted, because opening or binding it would create it again. */
  #refuseGone(): void {
    const topic = this.#name
    if (!this.#parts.queues.rules.catalog.has(topic))
      throw new GrapevineError('TopicDeleted', `queue ${topic} was deleted`, { topic })
  }
}

/** Leaves out the protocol's defaults, which must not replace the rules of a locked queue. */
function additionsTo(own: Rules, { keepPlace: _, ...given }: Rules): Rules {
  const { maxReceives, hasDefaultReceives, ...others } = given
  return hasDefaultReceives && own.maxReceives && !own.hasDefaultReceives ? others : given
}
