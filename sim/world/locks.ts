/** The locks of the peers that share a simulated machine. */
import type { Lock } from '../../node/base/ports.ts'
import type { Actor, VirtualTime } from './time.ts'

export class SimLocks {
  readonly #time: VirtualTime
  /** The held locks by machine and name, each with the functions that tell its watchers. */
  readonly #held = new Map<string, Set<() => void>>()
  #count = 0

  constructor(time: VirtualTime) {
    this.#time = time
  }

  take(machine: string, run: Actor): Lock {
    const name = String(++this.#count).padStart(32, '0')
    const own = new Set<() => void>()
    this.#held.set(`${machine} ${name}`, own)
    return {
      name,
      device: 0,
      watch: (other, { onHeld, onFree }) => {
        const watchers = this.#held.get(`${machine} ${other}`)
        let isWatching = watchers !== undefined
        const later = (act: () => void) => this.#time.set(() => isWatching && act(), 0, undefined, run)
        later(onHeld)
        watchers?.add(() => later(onFree))
        return {
          cancel: () => {
            isWatching = false
          },
        }
      },
      release: () => {
        if (this.#held.delete(`${machine} ${name}`)) for (const tell of own) tell()
      },
    }
  }
}
