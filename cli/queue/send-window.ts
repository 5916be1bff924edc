const recordsMax = 1_000
const bytesMax = 8 * 2 ** 20

/**
 * Limits the number and size of records that are sent but not yet confirmed. The last record may exceed the size limit.
 */
export class SendWindow {
  readonly #failure = new AbortController()
  readonly #unconfirmed = new Set<Promise<void>>()
  #bytes = 0
  #onSettled = () => {}

  get failed(): AbortSignal {
    return this.#failure.signal
  }

  /** Resolves when there is room for the next record, or when a record has failed. */
  async add(sending: Promise<void>, bytes: number): Promise<void> {
    const confirmed = sending.then(() => {
      this.#unconfirmed.delete(confirmed)
      this.#bytes -= bytes
    })
    // `settled` throws the error.
    confirmed.catch(() => this.#failure.abort()).finally(() => this.#onSettled())
    this.#unconfirmed.add(confirmed)
    this.#bytes += bytes
    while ((this.#unconfirmed.size >= recordsMax || this.#bytes >= bytesMax) && !this.failed.aborted)
      await new Promise<void>((resolve) => {
        this.#onSettled = resolve
      })
  }

  /**
   * Waits until every record is confirmed or has failed, so that the caller's count is final. Then rejects with the
   * first failure.
   */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#unconfirmed)
    await Promise.all(this.#unconfirmed)
  }
}
