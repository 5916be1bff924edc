/**
 * In RabbitMQ's dialect a filter is a binding key, in which a dot divides levels and `*` is a wildcard. The messages of
 * `amq.topic` have subjects with slashes, so a filter such as `v1.0/*` gets a twin, `v1/0/+`, in the same session.
 */
import { getOrAdd } from '../../base/wire/maps.ts'
import type { SubjectFilter } from '../../broker/subjects.ts'
import { filterOfRoute } from '../../broker/topic-exchange.ts'
import { isTwinTag, type Link, twinTagOf } from './state.ts'

export class RoutedFilters {
  readonly #link: Link
  /** For each twin, the client's filters that need it. */
  readonly #spellings = new Map<string, Set<string>>()

  constructor(link: Link) {
    this.#link = link
    for (const text of link.reading.filters()) this.#note(text)
  }

  /** Whether the client itself has subscribed to the filter. */
  has(text: string): boolean {
    const filter = this.#link.reading.filter(text)
    return filter !== undefined && !isTwinTag(filter.tag)
  }

  /** Call this when the session has got the filter. Throws `QueueFull` if the session has no room for its twin. */
  onAdded(text: string): void {
    const twin = this.#note(text)
    if (twin !== undefined && this.#link.exchange !== undefined) this.#setTwin(twin, text)
  }

  /** Returns false unless the client has subscribed to the filter. */
  delete(text: string): boolean {
    if (!this.has(text)) return false
    const twin = filterOfRoute(text) ?? text
    const spellings = this.#spellings.get(twin)
    spellings?.delete(text)
    const [other] = spellings ?? []
    if (other === undefined) this.#spellings.delete(twin)
    const { reading } = this.#link
    // A filter that is also another filter's twin stays in the session, so that its waiting messages stay too.
    if (twin === text && other !== undefined && this.#link.exchange !== undefined) {
      reading.set(this.#twinOf(twin, other), undefined)
      return true
    }
    reading.delete(text)
    if (this.has(twin) || reading.filter(twin) === undefined) return true
    if (other === undefined) reading.delete(twin)
    else this.#setTwin(twin, other)
    return true
  }

  #note(text: string): string | undefined {
    const twin = filterOfRoute(text)
    if (twin !== undefined) getOrAdd(this.#spellings, twin, () => new Set()).add(text)
    return twin
  }

  #setTwin(twin: string, text: string): void {
    if (!this.has(twin)) this.#link.reading.set(this.#twinOf(twin, text), undefined)
  }

  #twinOf(twin: string, text: string): SubjectFilter {
    const { qos, tag, notFrom } = this.#link.reading.filter(text) as SubjectFilter
    return { filter: twin, qos, tag: twinTagOf(tag), notFrom }
  }
}
