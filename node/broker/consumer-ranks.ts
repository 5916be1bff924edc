/**
 * Applies the priorities of consumers to classic queues. While a consumer with a higher priority has room, a consumer
 * gets only the message groups that it owns. The peers tell each other of consumers with room. This state is local, and
 * a silent peer outranks nobody.
 */
import { z } from 'zod'
import { within } from '../base/async.ts'
import { limits } from '../base/limits.ts'
import type { Timer } from '../base/ports.ts'
import { getOrAdd } from '../base/wire/maps.ts'
import type { ConnectionsOptions } from './connections.ts'

export interface Ranked {
  readonly priority: number
  /** Whether the consumer would take any message of its queue now. */
  hasRoom(): boolean
  setOutranked(isOutranked: boolean): void
}

const news = z.object({
  peer: z.string(),
  /** For each queue: the highest priority that has room, or null, and whether the peer's consumers use priorities. */
  queues: z.array(z.tuple([z.string(), z.number().nullable(), z.boolean()])).max(limits.queueRankedMax),
})
const newsCalls = { name: 'consumer-ranks', request: news, answer: z.boolean() }
type Row = z.infer<typeof news>['queues'][number]
const nobody = Number.NEGATIVE_INFINITY

export class ConsumerRanks {
  readonly #options: ConnectionsOptions
  /** The consumers of each queue, with the highest priority first. */
  readonly #consumers = new Map<string, Ranked[]>()
  /** The queues for which a priority is in use, here or on another peer. */
  readonly #ranked = new Set<string>()
  readonly #heard = new Map<string, { until: number; queues: Map<string, Row> }>()
  #told = { text: '[]', at: 0 }
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: ConnectionsOptions) {
    this.#options = options
    options.calls.serve(newsCalls, ({ peer, queues }) => {
      if (!options.others().some((other) => other === peer)) return false
      const until = options.clock.now() + limits.queueRankHeardMs
      this.#heard.set(peer, { until, queues: new Map(queues.map((row) => [row[0], row])) })
      for (const [queue, , isUsed] of queues) if (isUsed) this.#watch(queue)
      return true
    })
  }

  /** Returns the function that removes the consumer. */
  add(queue: string, consumer: Ranked): () => void {
    const all = getOrAdd(this.#consumers, queue, () => [])
    all.splice(all.findLastIndex(({ priority }) => priority >= consumer.priority) + 1, 0, consumer)
    if (consumer.priority !== 0 || this.#heardOf(queue).some(([, , isUsed]) => isUsed)) this.#watch(queue)
    return () => {
      if (!all.includes(consumer)) return
      all.splice(all.indexOf(consumer), 1)
      if (all.length === 0) this.#consumers.delete(queue)
    }
  }

  /** Whether a consumer on this peer would take any message of the queue now. */
  hasRoom(queue: string): boolean {
    return this.#consumers.get(queue)?.some((consumer) => consumer.hasRoom()) === true
  }

  /** Pauses and resumes the consumers of a queue. Returns the highest priority that has room on this peer. */
  update(queue: string): number {
    if (!this.#ranked.has(queue)) return nobody
    const elsewhere = Math.max(...this.#heardOf(queue).map(([, best]) => best ?? nobody))
    let here = nobody
    for (const consumer of this.#consumers.get(queue) ?? []) {
      consumer.setOutranked(consumer.priority < Math.max(here, elsewhere))
      if (consumer.priority > here && consumer.hasRoom()) here = consumer.priority
    }
    return here
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #watch(queue: string): void {
    if (!this.#consumers.has(queue) || this.#isClosed) return
    this.#ranked.add(queue)
    this.#timer ??= this.#options.clock.every(limits.queueRankTickMs, () => this.#tick())
    this.update(queue)
  }

  #heardOf(queue: string): Row[] {
    const now = this.#options.clock.now()
    for (const [peer, { until }] of this.#heard) if (until <= now) this.#heard.delete(peer)
    return Array.from(this.#heard.values(), ({ queues }) => queues.get(queue)).filter((row) => row !== undefined)
  }

  #tick(): void {
    const queues: Row[] = []
    for (const queue of this.#ranked) {
      const consumers = this.#consumers.get(queue)
      const isUsed = consumers?.some(({ priority }) => priority !== 0) === true
      const best = this.update(queue)
      if (isUsed || (consumers && this.#heardOf(queue).some(([, , isUsedThere]) => isUsedThere)))
        queues.push([queue, best === nobody ? null : best, isUsed])
      else {
        this.#ranked.delete(queue)
        for (const consumer of consumers ?? []) consumer.setOutranked(false)
      }
    }
    this.#tell(queues.slice(0, limits.queueRankedMax))
    if (this.#ranked.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #tell(queues: Row[]): void {
    const { me, others, calls, clock } = this.#options
    const [text, at] = [JSON.stringify(queues), clock.now()]
    if (text === this.#told.text && at - this.#told.at < limits.queueRankHeardMs / 3) return
    this.#told = { text, at }
    for (const peer of others().slice(0, limits.connectionsPeersMax)) {
      const tell = (signal: AbortSignal) => calls.call(peer, newsCalls, { peer: me, queues }, signal)
      clock.tasks.run('announce the priorities of consumers', within(clock, limits.queueRankHeardMs, tell))
    }
  }
}
