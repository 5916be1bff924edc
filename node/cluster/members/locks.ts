/** Watches the locks of other members on this machine, and remembers which of their runs have ended. */
import { limits } from '../../base/limits.ts'
import type { Lock, Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { setBounded } from '../../base/wire/maps.ts'
import type { Card } from '../../network/presence/card.ts'

interface Watched {
  readonly name: string
  /** A lock on another machine stays `unknown`. */
  state: 'unknown' | 'held' | 'free'
}

export class Locks {
  readonly #own: Lock | undefined
  readonly #onFree: () => void
  readonly #watched = new Map<PeerId, Watched>()
  readonly #watches = new Map<PeerId, Timer>()

  constructor(own: Lock | undefined, onFree: () => void) {
    this.#own = own
    this.#onFree = onFree
  }

  get device(): number | undefined {
    return this.#own?.device
  }

  /** The number of members whose lock is held or on another machine. */
  get size(): number {
    return this.#watches.size
  }

  /** Returns the state of the lock of the peer's latest run, or of the run with this lock. */
  stateOf(peer: PeerId, name = this.#watched.get(peer)?.name): Watched['state'] {
    const watched = this.#watched.get(peer)
    return watched !== undefined && watched.name === name ? watched.state : 'unknown'
  }

  watch({ peer, lock: name }: Pick<Card, 'peer' | 'lock'>): void {
    if (this.#own === undefined || name === undefined || this.#watched.get(peer)?.name === name) return
    this.stop(peer)
    const watched: Watched = { name, state: 'unknown' }
    setBounded(this.#watched, peer, watched, limits.absencesMax)
    const onHeld = (): void => {
      watched.state = 'held'
    }
    const onFree = (): void => {
      watched.state = 'free'
      this.#watches.delete(peer)
      this.#onFree()
    }
    this.#watches.set(peer, this.#own.watch(name, { onHeld, onFree }))
  }

  /** Call this when the peer's card is gone. The watch goes on if the peer is on this machine. */
  onAbsent(peer: PeerId): void {
    if (this.stateOf(peer) === 'unknown') this.stop(peer)
  }

  stop(peer: PeerId): void {
    this.#watches.get(peer)?.cancel()
    this.#watches.delete(peer)
    this.#watched.delete(peer)
  }

  close(): void {
    for (const peer of this.#watches.keys()) this.stop(peer)
  }
}
