/** The errors with which a handler tells its worker what to do. */

/** Thrown by a handler, this makes the message a dead letter at once, whatever attempts are left. */
export class FinalError extends Error {
  override readonly name: string = 'FinalError'
}

/**
 * Thrown by a handler, this stops all deliveries of the queue for `ms` milliseconds, up to an hour, as a third party's
 * `Retry-After` asks. The attempt does not count.
 */
export class RetryAfter extends Error {
  override readonly name: string = 'RetryAfter'
  readonly ms: number

  constructor(ms: number) {
    super(`the queue pauses for ${ms} ms`)
    this.ms = ms
  }
}
