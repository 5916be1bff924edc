/**
 * Takes part for a queue from which nobody receives, so that its records expire in time. Gets no records itself. Leaves
 * when another peer takes part, because records keep their order only within the slots of one peer.
 */
import type { Member } from '../member.ts'
import type { LocalConsumer } from './local-consumers.ts'

export class Attendant implements LocalConsumer {
  readonly concurrency = 0
  readonly #member: Member
  #isJoined = false

  constructor(member: Member) {
    this.#member = member
  }

  /** Joins unless somebody takes part. To be called again and again, because others may leave. */
  attend(): void {
    const member = this.#member
    if (!member.isOpen && !member.isClosed) {
      // Opening shows who takes part. Whoever uses the queue hears of a failure.
      member.open().then(
        () => member.isOpen && this.attend(),
        () => undefined,
      )
      return
    }
    if (member.isClosed || member.hasMembers) return
    if (this.#isJoined) {
      member.wake(this)
      return
    }
    this.#isJoined = true
    member.join(this).catch(() => this.end())
  }

  /** Gives up all slots with one heartbeat, so that the next holder gets their records in order. */
  isStalled(): boolean {
    return this.#member.hasOthers
  }

  end(): void {
    this.#isJoined = false
    this.#member.leave(this)
  }

  fail(): void {
    this.end()
  }

  takeBack(): [] {
    return []
  }

  push(): void {}

  /** Two attendants that leave for each other come back at different times. */
  onBeat(): void {
    // Leaving writes a heartbeat, and one is being written now.
    if (this.#member.hasOthers) queueMicrotask(() => this.end())
  }

  onRevoked(): void {}
}
