/**
 * Keeps a member in its queue's group between the short-lived consumers of a client. Spring's `JmsTemplate` opens a
 * consumer for each message, and leaving and joining the group would cost 100 to 300 ms each time. Like the attendant,
 * this placeholder consumer receives no records.
 */
import { limits } from '../../../base/limits.ts'
import type { Timer } from '../../../base/ports.ts'
import type { PeerId } from '../../../base/types.ts'
import type { MemberCore } from '../member/core.ts'
import type { LocalConsumer } from './local-consumers.ts'

export class Lingering implements LocalConsumer {
  readonly concurrency = 0
  readonly #core: MemberCore
  #lastLeftAt = Number.NEGATIVE_INFINITY
  /** The members of the group when the last consumer left. */
  #members: readonly PeerId[] = []
  #timer: Timer | undefined

  constructor(core: MemberCore) {
    this.#core = core
  }

  /** Call this just before a client's consumer leaves. The member stays if the previous consumer left recently. */
  beforeLeave(): void {
    const { clock, consumers, roster, heartbeat, options } = this.#core
    if (consumers.size > (consumers.has(this) ? 2 : 1)) return
    const now = clock.now()
    const isRepeated = now - this.#lastLeftAt < limits.groupLingerMs
    this.#lastLeftAt = now
    if (!isRepeated || !heartbeat.isRunning || options.settings.quorum || options.isDraining()) return
    this.#members = roster.active(now)
    this.#timer?.cancel()
    this.#timer = clock.after(limits.groupLingerMs, () => this.end())
    consumers.add(this)
    consumers.wake(this)
  }

  /**
   * A newcomer may be the same client, which has moved to another peer. This member then gives up all its slots at
   * once, so that the newcomer receives the records in order.
   */
  isStalled(): boolean {
    const { clock, roster } = this.#core
    return roster.active(clock.now()).some((peer) => !this.#members.includes(peer))
  }

  end(): void {
    this.#timer?.cancel()
    this.#core.member.leave(this)
  }

  push(): void {}

  onRevoked(): void {}
}
