/**
 * The attendant is a placeholder consumer that receives no records. It joins a queue that has no real consumers, so
 * that the queue's records still expire on time. It leaves as soon as another peer joins, because splitting the slots
 * between two peers would disturb the order of the records.
 */
import { limits } from '../../../base/limits.ts'
import type { Ports, Timer } from '../../../base/ports.ts'
import { operatingErrors } from '../../../base/tasks.ts'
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
      // Open the group to find out whether it has members. Ignore any error here, because the application that uses the
      // queue receives the same error.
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
    member.join(this).catch((error) => {
      member.tasks.report('attend a queue', error, operatingErrors)
      this.end()
    })
  }

  /**
   * Joins the group after a random delay. Peers that started at the same time would otherwise keep joining at the same
   * moment. Their attendants would see each other, all leave, and repeat this for ever.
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
   * The attendant pretends to be stalled as soon as the group has another member. That makes our member release all of
   * its slots at once. The other member thus takes over the whole queue, and receives the records in order.
   */
  isStalled(): boolean {
    return this.#member.hasOthers
  }

  end(): void {
    this.#isJoined = false
    this.#member.leave(this)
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
