/**
 * Copies the records of all partitions. Each round finds the partitions that lag, and a few workers take turns on them.
 * The forwarder does not fit here: it acknowledges single messages at a source, whereas this source is only read.
 */
import { Wakeup } from '../../../node/base/async.ts'
import { awaitedElsewhere } from '../../../node/base/tasks.ts'
import { labelOf } from './cluster.ts'
import { offsetsOf, readChunk } from './reading.ts'
import type { Setbacks } from './setbacks.ts'
import type { Ends, OpenSink, Route, Sink } from './sink.ts'

export interface CopierParts extends Ends {
  readonly openSink: OpenSink
  readonly setbacks: Setbacks
  warn(sentence: string): void
}

/** A long partition lets the others have a turn after this many chunks. */
const turnChunks = 16

export function requireNoConflict({ route, conflict }: Sink): void {
  if (conflict !== undefined) throw new Error(`${labelOf(route.from)} cannot be copied: ${conflict}`)
}

export class Copier {
  readonly #parts: CopierParts
  readonly #sinks = new Map<string, Sink>()
  /** These two have the labels of the partitions that wait for a worker, or have one. */
  readonly #waiting = new Map<string, Route>()
  readonly #running = new Set<string>()
  readonly #wakeup = new Wakeup()
  #known = new Set<string>()
  #copied = 0

  constructor(parts: CopierParts) {
    this.#parts = parts
  }

  get copied(): number {
    return this.#copied
  }

  /** The open sinks, by the labels of their partitions. */
  get sinks(): ReadonlyMap<string, Sink> {
    return this.#sinks
  }

  /** Hands the partitions that need work to the workers. `routes` lists all partitions. */
  async schedule(routes: readonly Route[]): Promise<void> {
    const { source, destination } = this.#parts
    this.#keepOnly(new Set(routes.map(({ from }) => labelOf(from))))
    const idle = routes.filter(({ from }) => !this.#waiting.has(labelOf(from)) && !this.#running.has(labelOf(from)))
    const [stables, ends] = await Promise.all([
      offsetsOf(
        source,
        idle.map(({ from }) => from),
        'stable',
      ),
      offsetsOf(
        destination,
        idle.map(({ to }) => to),
        'end',
      ),
    ])
    for (const route of idle) {
      const label = labelOf(route.from)
      const sink = this.#sinks.get(label)
      const isCurrent =
        sink !== undefined && isSameTopic(sink.route, route) && sink.end === (ends.get(label) ?? sink.end)
      if (isCurrent) sink.route = route
      else this.#sinks.delete(label)
      if (!isCurrent || sink.position !== (stables.get(label) ?? sink.position)) this.#waiting.set(label, route)
    }
    this.#wakeup.wake()
  }

  /** Runs one worker. */
  async work(stop: AbortSignal): Promise<void> {
    stop.addEventListener('abort', () => this.#wakeup.wake(), { once: true })
    while (!stop.aborted) {
      const [next] = this.#waiting
      if (next === undefined) await this.#wakeup.next()
      else await this.#takeTurn(...next, stop)
    }
  }

  /** Forgets the partitions of deleted topics. */
  #keepOnly(labels: Set<string>): void {
    for (const label of this.#known.difference(labels)) {
      this.#sinks.delete(label)
      this.#waiting.delete(label)
      if (this.#running.has(label)) labels.add(label)
      else this.#parts.setbacks.forget(label)
    }
    this.#known = labels
  }

  async #takeTurn(label: string, route: Route, stop: AbortSignal): Promise<void> {
    this.#waiting.delete(label)
    this.#running.add(label)
    await this.#parts.setbacks.attempt(label, async () => {
      try {
        const sink = this.#sinks.get(label) ?? (await this.#parts.openSink(route))
        requireNoConflict(sink)
        this.#sinks.set(label, sink)
        const hasMore = await this.#copy(sink, stop)
        if (hasMore) this.#waiting.set(label, route)
      } catch (error) {
        this.#sinks.delete(label)
        throw error
      }
    })
    this.#running.delete(label)
  }

  /** Reads the next chunk while it stores one. Resolves with whether more can be read at once. */
  async #copy(sink: Sink, stop: AbortSignal): Promise<boolean> {
    const { source, warn } = this.#parts
    const { from } = sink.route
    let reading = readChunk(source, from, sink.position)
    for (let left = turnChunks; ; left--) {
      const chunk = await reading
      const { first, next, start, hasMore } = chunk
      if (next === first) return false
      if (first > 0 && start > first)
        warn(
          `${source.name} has removed the offsets ${first} to ${start - 1} of ${labelOf(from)} before they were copied`,
        )
      const continues = hasMore && left > 1 && !stop.aborted
      if (continues) {
        reading = readChunk(source, from, next)
        reading.catch(awaitedElsewhere)
      }
      await sink.store(chunk, (records) => {
        this.#copied += records
      })
      if (!continues) return hasMore
    }
  }
}

function isSameTopic(one: Route, other: Route): boolean {
  return one.from.topic.id === other.from.topic.id && one.to.topic.id === other.to.topic.id
}
