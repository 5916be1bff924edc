const recordsMax = 1_000
const bytesMax = 8 * 2 ** 20

/** Bounds what is sent and not yet confirmed. The last record may exceed the bytes. */
export class SendWindow {
  readonly #failure = new AbortController()
  readonly #unconfirmed = new Set<Promise<void>>()
  #bytes = 0
  #onSettled = () => {}

  get failed(): AbortSignal {
    return this.#failure.signal
  }

  /** Resolves when there is room for the next record, or when one has failed. */
  async add(sending: Promise<void>, bytes: number): Promise<void> {
    const confirmed = sending.then(() => {
      this.#unconfirmed.delete(confirmed)
      this.#bytes -= bytes
    })
    confirmed.catch(() => this.#failure.abort()).finally(() => this.#onSettled())
    this.#unconfirmed.add(confirmed)
    this.#bytes += bytes
    while ((this.#unconfirmed.size >= recordsMax || this.#bytes >= bytesMax) && !this.failed.aborted)
      await new Promise<void>((resolve) => {
        this.#onSettled = resolve
      })
  }

  /** Rejects with the first failure, but only when all records have settled, so that the caller's count is final. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#unconfirmed)
    await Promise.all(this.#unconfirmed)
  }
}
