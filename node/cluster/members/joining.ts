/**
 * Follows a peer with `join` or `expectPeers` until a member has admitted it, or until it has founded a cluster. Until
 * then, the peer confirms nothing. See docs/internals/claims.md, "Founding".
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { PeerEvents } from '../../base/peer-events.ts'
import type { Clock } from '../../base/ports.ts'
import type { JoinStatus } from '../../base/types.ts'
import type { FailedHandshake } from '../../network/host/transport.ts'
import type { Card } from '../../network/presence/card.ts'
import type { Presence } from '../../network/presence/presence.ts'
import type { Members } from './members.ts'

/** The peers that `join` names. */
export interface JoinList {
  /** The addresses and DNS names, without this peer's own addresses. */
  readonly others: readonly JoinStatus[]
  readonly hasSelf: boolean
  /** The number of addresses that the DNS names have. */
  readonly resolved: number
}

export interface JoiningOptions {
  /** Whether the user has given this peer a secret, which then names one cluster. */
  readonly hasSecret: boolean
  readonly expectPeers: number
  /** A monotonic clock. */
  readonly clock: Clock
  readonly members: Members
  readonly presence: Pick<Presence, 'size' | 'self' | 'cards' | 'setJoining'>
  readonly events: Pick<PeerEvents, 'warn'>
  list(): JoinList
  isAnswered(): boolean
  /** Whether the cards of all connected peers have arrived. */
  knowsFriends(): boolean
  /** False if all join addresses refuse connections. */
  mayReachJoin(): boolean
}

/** Publishes wait while the peer is `trying` or `waiting`, which it reports. They fail once it is `refused`. */
type State = 'trying' | 'waiting' | 'refused' | 'joined'

export class Joining {
  readonly #options: JoiningOptions
  /** Undefined until this peer has begun to dial its list, which is empty before then. */
  #since: number | undefined
  #state: State
  #failures = 0
  #failed: FailedHandshake | undefined
  #endWarning: (() => void) | undefined

  constructor(options: JoiningOptions) {
    const { members, presence } = options
    this.#options = options
    if (members.entries.isFounded(members.me)) presence.setJoining(undefined)
    this.#state = members.isAdmitted ? 'joined' : 'trying'
  }

  get state(): State {
    return this.#state
  }

  /** The error with which publishes fail, if the handshakes keep failing. */
  get refusal(): GrapevineError<'JoinRefused'> | undefined {
    if (this.#state !== 'refused' || this.#failed === undefined) return undefined
    const message = `this peer cannot join its cluster: ${this.cause()}`
    return new GrapevineError('JoinRefused', message, { address: this.#failed.address })
  }

  start(): void {
    this.#since = this.#options.clock.now()
    this.update()
  }

  onHandshakeFailed(failed: FailedHandshake): void {
    this.#failed = failed
    this.#failures++
  }

  /** Call this regularly, and when a peer appears. */
  update(): void {
    if (this.#state === 'joined' || this.#since === undefined) return
    const { members, presence } = this.#options
    const state = this.#findState(this.#options.clock.now() - this.#since)
    if (state !== 'joined') presence.setJoining(this.#hasReached() ? 'reached' : 'seeking')
    if (state === this.#state) return
    this.#state = state
    if (state === 'trying') return
    this.#endWarning?.()
    if (state === 'joined') members.onAdmitted()
    else this.#warn(state)
  }

  #warn(state: 'waiting' | 'refused'): void {
    const effect = state === 'refused' ? 'publishes fail' : 'it confirms nothing'
    const reason = `No member has admitted this peer, so ${effect}: ${this.cause()}.`
    this.#endWarning = this.#options.events.warn({ type: 'not-joined', reason })
  }

  cause(): string {
    const { list, hasSecret } = this.#options
    const { others, hasSelf } = list()
    const { present, size } = this.#founders()
    const unreached = others
      .filter(({ state }) => state !== 'friend')
      .slice(0, 3)
      .map(({ address, failure = 'no answer' }) => `${address} is not reached (${failure})`)
    if (this.#failed === undefined || this.#isAnswered()) {
      if ((hasSelf || this.#hasReached()) && 2 * present <= size)
        return [`a new cluster needs a majority of its ${size} peers, and has ${present}`, ...unreached].join(', and ')
      return this.#isAnswered() ? 'the peers that it has reached have not met the cluster either' : unreached.join(', ')
    }
    const { address, reason, cause } = this.#failed
    const advice = hasSecret
      ? 'Set GRAPEVINE_MESH or `mesh` to the current cluster secret (or `open` if it has none), or join with a new invite'
      : 'This peer was given no secret: set GRAPEVINE_MESH or `mesh`, or join with an invite'
    if (cause === 'identity') return `${address} ${reason}`
    // After a rotation, a peer no longer answers the greeting of the earlier secrets.
    return `${address} ${reason}${cause === 'greeting' ? ', or has rotated its secret' : ''}. ${advice}`
  }

  #findState(waitedMs: number): State {
    const { mayReachJoin, list } = this.#options
    if (this.#isAdmitted() || this.#mayFound()) return 'joined'
    if (waitedMs < limits.joinWaitMsMin) return 'trying'
    if (this.#failures >= limits.joinHandshakesMax && !this.#isAnswered()) return 'refused'
    const isHopeful = mayReachJoin() || list().others.some(({ state }) => state === 'trying')
    return (this.#failures > 0 || isHopeful || this.#hasReached()) && waitedMs < limits.joinWaitMsMax
      ? 'trying'
      : 'waiting'
  }

  /** Discovery can lead to the cluster too. It can also lead to other peers that only share this peer's account. */
  #isAdmitted(): boolean {
    const { presence, members, hasSecret } = this.#options
    const founded = [...presence.cards()].filter(({ role, joining }) => role === 'peer' && joining === undefined)
    if (founded.some(({ storage }) => storage === 'disk'))
      return hasSecret || this.#hasReached() || (this.#failures === 0 && this.#state === 'waiting')
    const isCutOffFromDisks = members.disks.exist && !members.disks.has(members.me)
    return founded.length > 0 && !isCutOffFromDisks && this.#haveAllReached()
  }

  /** Peers that name only each other are on a common list too. */
  #mayFound(): boolean {
    const { presence, members, list } = this.#options
    const { role, storage } = presence.self()
    if (role !== 'peer' || (storage === 'memory' && members.disks.exist)) return false
    const { present, size } = this.#founders()
    const { others, hasSelf } = list()
    return 2 * present > size && (hasSelf || others.length === 0 || this.#haveAllReached())
  }

  /** Returns the number of peers that a new cluster is meant to have, and how many of them are here. */
  #founders(): { present: number; size: number } {
    const { presence, members, expectPeers, list } = this.#options
    const { others, resolved } = list()
    const isAlike = ({ role, storage }: Card) => role === 'peer' && storage === presence.self().storage
    const alike = members.cards().filter(isAlike).length
    if (expectPeers > 1) return { present: alike, size: expectPeers }
    if (resolved > 0) return { present: alike, size: resolved + others.length - 1 }
    const reached = others.filter(({ state }) => state === 'friend').length
    // A peer in memory has forgotten its cluster at each start, so it cannot outvote an absent disk.
    const voting = reached < others.length ? alike - 1 : presence.size
    return { present: 1 + Math.min(reached, voting), size: 1 + others.length }
  }

  /** A join address may lead to a peer that is itself still looking for the cluster. */
  #haveAllReached(): boolean {
    const { presence, knowsFriends } = this.#options
    return this.#hasReached() && knowsFriends() && [...presence.cards()].every(({ joining }) => joining !== 'seeking')
  }

  /** A peer that has restarted with a new id answers too. */
  #hasReached(): boolean {
    const { list, presence } = this.#options
    return list().others.length === 0 || this.#isAnswered() || (presence.size > 0 && this.#failed?.cause === 'identity')
  }

  #isAnswered(): boolean {
    const { presence, isAnswered, list } = this.#options
    return presence.size > 0 && (isAnswered() || list().others.some(({ state }) => state === 'friend'))
  }
}
