import { after } from '../process/timer.ts'

/** Aborts its signal after `idleMs` without work. If `idleMs` is undefined, the signal never aborts. */
export class IdleTimer {
  readonly #abort = new AbortController()
  readonly #idleMs: number | undefined
  #cancel = () => {}
  #busy = 0

  constructor(idleMs: number | undefined) {
    this.#idleMs = idleMs
  }

  get signal(): AbortSignal {
    return this.#abort.signal
  }

  begin(): void {
    if (this.#idleMs !== undefined) this.#cancel = after(this.#idleMs, () => this.#abort.abort())
  }

  async while(act: () => Promise<void>): Promise<void> {
    this.#busy++
    this.end()
    try {
      await act()
    } finally {
      if (--this.#busy === 0) this.begin()
    }
  }

  end(): void {
    this.#cancel()
  }
}
