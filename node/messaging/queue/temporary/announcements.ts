/** Tells listeners when a temporary queue with a chosen name appears or disappears on any peer. */

/** `about` has the queue's protocol-specific settings. */
export type OnAnnounced = (name: string, about: string, exists: boolean) => void

export interface AnnouncementsOptions {
  /** The names that have a registry entry. Their queues may be gone. */
  names(): Iterable<string>
  /** Returns undefined if the queue does not exist. */
  aboutOf(name: string): string | undefined
}

export class Announcements {
  readonly #options: AnnouncementsOptions
  readonly #listeners = new Set<OnAnnounced>()
  /** The queues that the listeners know. Empty while there are no listeners. */
  readonly #known = new Map<string, string>()

  constructor(options: AnnouncementsOptions) {
    this.#options = options
  }

  /** Announces the existing queues at once, and changes until the returned function is called. */
  watch(listener: OnAnnounced): () => void {
    for (const [name, about] of this.#known) listener(name, about, true)
    if (this.#listeners.add(listener).size === 1) this.checkAll()
    return () => {
      this.#listeners.delete(listener)
      if (this.#listeners.size === 0) this.#known.clear()
    }
  }

  check(name: string): void {
    if (this.#listeners.size === 0) return
    const [before, about] = [this.#known.get(name), this.#options.aboutOf(name)]
    if (about === before) return
    if (about === undefined) this.#known.delete(name)
    else this.#known.set(name, about)
    for (const listener of [...this.#listeners]) listener(name, about ?? (before as string), about !== undefined)
  }

  checkAll(): void {
    if (this.#listeners.size === 0) return
    for (const name of new Set([...this.#known.keys(), ...this.#options.names()])) this.check(name)
  }
}
