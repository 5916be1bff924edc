/**
 * Combines the entries that a peer of a large mesh forwards in quick succession. When many peers start together, each
 * peer writes an entry, and one frame for each entry and friend would keep all peers busy.
 */

import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { Link } from '../../network/host/link.ts'
import type { Entry } from './entry.ts'

export interface ForwardingOptions {
  clock: Clock
  links(): readonly Link[]
  send(link: Link, entries: readonly Entry[]): void
}

export class Forwarding {
  readonly #options: ForwardingOptions
  #pending: { entry: Entry; from: Link }[] = []
  #pendingBytes = 0
  #pause: Timer | undefined

  constructor(options: ForwardingOptions) {
    this.#options = options
  }

  /** Forwards the entries at once, unless other entries were forwarded within `limits.registrySpreadMs`. */
  add(entries: readonly Entry[], from: Link): void {
    for (const entry of entries) {
      this.#pending.push({ entry, from })
      this.#pendingBytes += entry.bytes.length
      if (this.#pendingBytes >= limits.frameBytesMax / 2) this.flush()
    }
    if (this.#pause === undefined) this.#flushAndPause()
  }

  flush(): void {
    const pending = this.#pending
    if (pending.length === 0) return
    this.#pending = []
    this.#pendingBytes = 0
    for (const link of this.#options.links()) {
      const entries = pending.filter(({ from }) => from !== link).map(({ entry }) => entry)
      if (entries.length > 0) this.#options.send(link, entries)
    }
  }

  close(): void {
    this.#pause?.cancel()
  }

  #flushAndPause(): void {
    this.#pause = undefined
    if (this.#pending.length === 0) return
    this.flush()
    this.#pause = this.#options.clock.after(limits.registrySpreadMs, () => this.#flushAndPause())
  }
}
