/**
 * Follows a peer in memory until it has met the cluster that `join` names. Until then, the records that the peer
 * confirms end with its process. See docs/internals/topics.md, "Publishing and confirmation".
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { PeerEvents } from '../../base/peer-events.ts'
import type { Clock } from '../../base/ports.ts'
import type { JoinStatus } from '../../base/types.ts'
import type { FailedHandshake } from '../../network/host/transport.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Disks } from './disks.ts'

export interface JoiningOptions {
  readonly hasSecret: boolean
  /** A monotonic clock. */
  readonly clock: Clock
  readonly disks: Disks
  readonly presence: Pick<Presence, 'size' | 'self' | 'cards' | 'announceJoined'>
  readonly events: Pick<PeerEvents, 'warn'>
  joins(): JoinStatus[]
  isAnswered(): boolean
  /** Whether the cards of all connected peers have arrived. */
  knowsFriends(): boolean
  /** False if all join addresses refuse connections. */
  mayReachJoin(): boolean
}

/** Publishes wait while the peer is `trying`, stay in memory while it is `alone`, and fail once it is `refused`. */
type State = 'trying' | 'alone' | 'refused' | 'joined'

export class Joining {
  readonly #options: JoiningOptions
  readonly #since: number
  #state: State
  #failures = 0
  #failed: FailedHandshake | undefined
  #endWarning: (() => void) | undefined

  constructor(options: JoiningOptions) {
    this.#options = options
    this.#since = options.clock.now()
    this.#state = options.presence.self().isJoining ? 'trying' : 'joined'
  }

  get state(): State {
    return this.#state
  }

  /** The error with which publishes fail, if the handshakes keep failing. */
  get refusal(): GrapevineError<'JoinRefused'> | undefined {
    if (this.#state !== 'refused' || this.#failed === undefined) return undefined
    const message = `this peer has no data directory and cannot join its cluster: ${this.#cause()}`
    return new GrapevineError('JoinRefused', message, { address: this.#failed.address })
  }

  onHandshakeFailed(failed: FailedHandshake): void {
    this.#failed = failed
    this.#failures++
  }

  /** Call this regularly, and when a peer appears. */
  update(): void {
    const state = this.#state === 'joined' ? 'joined' : this.#findState()
    // Other applications take this news to mean that the cluster has no disks, and it can overtake a server's card.
    if (!this.#options.disks.exist && (state === 'joined' || (this.#isAnswered() && this.#options.knowsFriends())))
      this.#options.presence.announceJoined()
    if (state === this.#state) return
    this.#state = state
    if (state === 'trying') return
    this.#endWarning?.()
    if (state === 'joined') return
    const effect = state === 'refused' ? 'publishes fail' : 'its records are lost when it stops'
    const reason = `This peer has no data directory and has not met its cluster, so ${effect}: ${this.#cause()}.`
    this.#endWarning = this.#options.events.warn({ type: 'not-joined', reason })
  }

  #findState(): State {
    const { clock, mayReachJoin, joins } = this.#options
    if (this.#hasMet()) return 'joined'
    const waitedMs = clock.now() - this.#since
    if (waitedMs < limits.joinWaitMsMin) return 'trying'
    // The list has named only this peer.
    if (joins().length === 0) return 'joined'
    if (this.#isAnswered()) return 'alone'
    if (this.#failures >= limits.joinHandshakesMax) return 'refused'
    const isHopeful = mayReachJoin() || joins().some(({ state }) => state === 'trying')
    return this.#failures > 0 || (isHopeful && waitedMs < limits.joinWaitMsMax) ? 'trying' : 'alone'
  }

  #isAnswered(): boolean {
    const { presence, isAnswered, joins } = this.#options
    return presence.size > 0 && (isAnswered() || joins().some(({ state }) => state === 'friend'))
  }

  /** Discovery can lead to the cluster too. It can also lead to other applications that lack the secret. */
  #hasMet(): boolean {
    const { presence, disks, hasSecret, knowsFriends } = this.#options
    if (presence.size === 0) return false
    // The address may lead to another application, which is itself still looking for the cluster.
    if (this.#isAnswered())
      return disks.exist || (knowsFriends() && ![...presence.cards()].some((its) => its.isJoining))
    // The peer at the address has restarted with a new id.
    if (this.#failed?.cause === 'identity') return true
    return disks.exist && (hasSecret || (this.#failures === 0 && this.#state === 'alone'))
  }

  #cause(): string {
    const { joins, hasSecret } = this.#options
    if (this.#isAnswered()) return 'the peers that it has reached have not met the cluster either'
    if (this.#failed === undefined)
      return joins()
        .slice(0, 3)
        .map(({ address, failure = 'no answer' }) => `${address} is not reached (${failure})`)
        .join(', ')
    const { address, reason, cause } = this.#failed
    const advice = hasSecret
      ? 'Set GRAPEVINE_MESH or `mesh` to the current cluster secret (or `open` if it has none), or join with a new invite'
      : 'This peer has no secret: set `mesh`, or join with an invite'
    if (cause === 'identity') return `${address} ${reason}`
    // After a rotation, a peer no longer answers the greeting of the earlier secrets.
    return `${address} ${reason}${cause === 'greeting' ? ', or has rotated its secret' : ''}. ${advice}`
  }
}
