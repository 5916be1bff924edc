/**
 * The attendant is a placeholder consumer that receives no records. It joins a queue that has no real consumers, so
 * that the queue's records still expire on time. It leaves as soon as another peer joins, because splitting the slots
 * between two peers would disturb the order of the records.
 */
import { limits } from '../../limits.ts'
import type { Ports, Timer } from '../../ports.ts'
import type { Member } from '../member.ts'
import type { LocalConsumer } from './local-consumers.ts'

export class Attendant implements LocalConsumer {
  readonly concurrency = 0
  readonly #member: Member
  readonly #ports: Pick<Ports, 'clock' | 'random'>
  #isJoined = false
  #hasYielded = false
  #backOff: Timer | undefined

  constructor(member: Member, ports: Pick<Ports, 'clock' | 'random'>) {
    this.#member = member
    this.#ports = ports
  }

  /** Joins the group if it has no members. Call this periodically, because the other members may leave. */
  attend(): void {
    const member = this.#member
    if (!member.isOpen && !member.isClosed) {
      // Open the group to learn its members. A failure is ignored here, because it is reported to the application that
      // uses the queue.
      member.open().then(
        () => member.isOpen && this.attend(),
        () => undefined,
      )
      return
    }
    if (member.isClosed || member.hasMembers || this.#backOff !== undefined) return
    if (this.#hasYielded) {
      this.#attendLater()
      return
    }
    if (this.#isJoined) {
      member.wake(this)
      return
    }
    this.#isJoined = true
    member.join(this).catch(() => this.end())
  }

  /**
   * Joins after a random delay. Peers that started together also try to join at the same moments. Without the delay,
   * their placeholder consumers would join together, see each other, leave, and repeat this for ever.
   */
  #attendLater(): void {
    const { clock, random } = this.#ports
    this.#hasYielded = false
    this.#backOff = clock.after(random.float() * limits.groupSweepMs, () => {
      this.#backOff = undefined
      this.attend()
    })
  }

  close(): void {
    this.#backOff?.cancel()
  }

  /**
   * This placeholder consumer pretends to be stalled as soon as the group has another member. Our member then releases
   * all of its slots at once, so that the other member gets the records in order.
   */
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

  onBeat(): void {
    if (!this.#member.hasOthers) return
    this.#hasYielded = true
    // Defer leaving, because leaving writes a heartbeat and this method runs while a heartbeat is being created.
    queueMicrotask(() => this.end())
  }

  onRevoked(): void {}
}
