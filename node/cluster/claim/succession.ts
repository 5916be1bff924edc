/**
 * Elects the first council, and replaces a council with its successor. Comments cite the rules in
 * docs/internals/claims.md.
 */
import type { Invariants } from '../../base/invariant.ts'
import { limits } from '../../base/limits.ts'
import { expecting } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import type { KnownMember, Members } from '../members/members.ts'
import { chooseVoters } from '../members/voters.ts'
import type { Purpose } from '../registry/barrier.ts'
import type { View } from '../registry/view.ts'
import { electorateOf, isMajority, rankedByHash } from './electorate.ts'
import { type Ballot, type Council, isHigher, type Proposal, pageOf, type Row, type Verdict } from './message.ts'
import { hasRefusal, highestRound, type Round, type Rounds } from './rounds.ts'

export interface SuccessionOptions {
  readonly me: PeerId
  readonly members: Members
  readonly rounds: Rounds
  readonly invariants: Invariants
  readonly view: Pick<View, 'inherit'>
  /** Whether this peer has lost its state, and with it the other members. It must not elect a council of its own. */
  readonly awaitsMember: boolean
  newId(): string
  onElected(council: Council): void
}

export class Succession {
  readonly #options: SuccessionOptions
  #round = 0
  /** The peers that failed to store the table of names in the last attempt. The next attempt skips them. */
  #unfit: readonly PeerId[] = []
  /** The first council's electors that were silent for a whole attempt. The next attempt does not wait for them. */
  #silent: readonly string[] = []
  /** The peers that did not respond in the last attempt. */
  missing: readonly string[] = []
  /** The ballot of this peer's last attempt. */
  ballot: Ballot | undefined

  constructor(options: SuccessionOptions) {
    this.#options = options
  }

  /** Returns the members that elect. A guest that knows no member counts itself as the only member. */
  known(): KnownMember[] {
    const { me, members } = this.#options
    const known = members
      .known()
      .filter(({ peer, hasDisk }) => (hasDisk ? !members.isGone(peer) : !members.disks.exist))
    return known.length > 0 ? known : [{ peer: me, hasDisk: false, isPresent: true }]
  }

  /** Returns the arbiters that the council should have. */
  desiredArbiters({ epoch, arbiters, inMemory }: Council, unfit: readonly PeerId[] = []): readonly PeerId[] {
    const { members } = this.#options
    const isFit = (peer: PeerId) => !unfit.includes(peer) && !this.#isOutOfReach(peer, epoch)
    const staying = this.known().filter(({ peer, isPresent }) => isPresent && isFit(peer) && !members.departureOf(peer))
    const withDisk = staying.filter(({ hasDisk }) => hasDisk)
    if (epoch === 0 && withDisk.length === 2) {
      // A third member gets a seat on the first council even while it is away, or all names would depend on one disk.
      const others = this.known().filter(({ peer, hasDisk }) => hasDisk && !members.departureOf(peer))
      const seated = new Set([...withDisk, ...others].map(({ peer }) => peer))
      if (seated.size > 2) return [...seated].slice(0, 3)
    }
    const isLost = (peer: PeerId) => members.isGone(peer, !inMemory.includes(peer))
    const chosen = chooseVoters({
      voters: arbiters,
      // If the last member to stop became the only arbiter, the others could not serve until it has returned.
      awaitsStopped: members.disks.exist,
      replicas: limits.councilSizeMax,
      candidates: rankedByHash(withDisk.length > 0 ? withDisk : staying).map(({ peer }) => peer),
      isThere: (peer) => members.cardOf(peer) !== undefined && isFit(peer),
      zoneOf: (peer) => members.zoneOf(peer),
      isGone: (peer) => members.absentMs(peer) > limits.memberAbsentMs || unfit.includes(peer),
      isStopgap: (peer) => withDisk.length > 0 && inMemory.includes(peer),
      departureOf: (peer) => (isLost(peer) ? 'removed' : members.departureOf(peer)),
    })
    // In a cluster of two, the shared selection code returns a voter and a non-voting standby. A council has no
    // standby, so keep only the voter.
    return chosen.length === 2 ? chosen.slice(0, 1) : chosen
  }

  /**
   * Whether a quorum of the current council responds, and all new arbiters do too. Check this before starting an
   * election, because the old council then decides no claims until its successor is elected.
   */
  async isFeasible(council: Council, signal: AbortSignal): Promise<boolean> {
    const { rounds } = this.#options
    const added = this.desiredArbiters(council).filter((peer) => !council.arbiters.includes(peer))
    const isReady = (round: Round) =>
      this.#electorate(council, round).hasQuorum && added.every((peer) => round.agreed.has(peer))
    const ask = (peer: PeerId, over: AbortSignal) => rounds.ask(peer, council, { type: 'greet' }, over)
    const next = (round: Round) => (isReady(round) ? undefined : [...this.#electorate(council, round).peers, ...added])
    return isReady(await rounds.run({ signal, ask, next }))
  }

  /** Makes one attempt to elect the next council. The attempt ends early if `signal` aborts. */
  async attempt(council: Council, signal: AbortSignal): Promise<void> {
    const { rounds, newId, onElected, invariants } = this.#options
    if (invariants.isBroken || !this.#reachesElector()) return
    if (council.epoch === 0 && !(await this.#awaitDiscovery(signal))) return
    const ballot = { round: ++this.#round, by: newId() }
    this.ballot = ballot
    const sealed = await this.#vote(council, signal, (peer, over) => this.#seal(peer, council, ballot, over))
    if (sealed === undefined) {
      this.#silent = signal.aborted ? this.missing : []
      return
    }
    // If a peer has already accepted a successor, that successor may have been elected, so propose it again (rule 6).
    const accepted = [...sealed.agreed.values()].reduce<Verdict['succession']>(
      (best, { succession }) => (succession && isHigher(succession.ballot, best?.ballot) ? succession : best),
      undefined,
    )
    const next = accepted?.next ?? (await this.#install(council, sealed, signal))
    if (next === undefined) return
    const earlier = [...sealed.agreed.values()].flatMap(({ succession }) => succession?.next ?? [])
    const isNew = earlier.length === 0
    if (!invariants.check(!isNew || this.#unfit.length === 0, 'claim 5: a new council has stored its table')) return
    if (!invariants.check(isNew || earlier.includes(next), 'claim 6: an earlier election is completed')) return
    const elect = (peer: PeerId, over: AbortSignal) => rounds.ask(peer, council, { type: 'elect', ballot, next }, over)
    if ((await this.#vote(council, signal, elect)) !== undefined) onElected(next)
  }

  /** A peer that reaches no disk must not take the place of the members that have one. */
  #reachesElector(): boolean {
    const { me, members } = this.#options
    const isReached = !members.disks.exist || members.entries.has(me) || members.reachable().some(() => true)
    if (!isReached) this.missing = members.missing()
    return isReached
  }

  async #awaitDiscovery(signal: AbortSignal): Promise<boolean> {
    const { members, rounds, awaitsMember } = this.#options
    await members.triedAll(signal)
    const mustWait = () => !members.isAdmitted || (awaitsMember && members.known().length < 2)
    while (!signal.aborted && mustWait()) await rounds.pause(50, [signal])
    this.missing = mustWait() ? ['the other members'] : members.untried()
    return !signal.aborted
  }

  #electorate(council: Council, { agreed, refused }: Round) {
    const { members } = this.#options
    return electorateOf({
      council,
      known: this.known(),
      agreed,
      isLost: (peer, hasDisk) => members.isGone(peer, hasDisk),
      isExcused: (peer) => refused.has(peer) || this.#isOutOfReach(peer, council.epoch),
    })
  }

  #isOutOfReach(peer: PeerId, epoch: number): boolean {
    return this.#options.members.isUnreachable(peer) || (epoch === 0 && this.#silent.includes(peer))
  }

  /** Runs one phase of the election. Returns the responses, or undefined if no quorum granted the request. */
  async #vote(
    council: Council,
    signal: AbortSignal,
    ask: (peer: PeerId, signal: AbortSignal) => Promise<Verdict | undefined>,
  ): Promise<Round | undefined> {
    let isWon = false
    const next = (round: Round) => {
      if (hasRefusal(round, 'outbid') || signal.aborted) return undefined
      const { peers, hasQuorum } = this.#electorate(council, round)
      this.missing = peers.filter((peer) => !round.agreed.has(peer))
      const hasMajority = isMajority(peers.length - this.missing.length, peers.length)
      isWon = hasQuorum && this.#options.invariants.check(hasMajority, 'claim 7: a majority elects a council')
      return isWon ? undefined : peers
    }
    const round = await this.#options.rounds.run({ signal, ask, next })
    this.#round = Math.max(this.#round, highestRound(round))
    return isWon ? round : undefined
  }

  /** Seals (freezes) a peer's table of names, and then reads the table page by page (rule 4). */
  async #seal(peer: PeerId, council: Council, ballot: Ballot, signal: AbortSignal): Promise<Verdict | undefined> {
    const { rounds } = this.#options
    const verdict = await rounds.ask(peer, council, { type: 'seal', ballot }, signal)
    if (verdict?.outcome !== 'granted') return verdict
    if (!(await this.#inherit(peer, 'read'))) return undefined
    if (!verdict.hasTable) return verdict
    const rows: Row[] = []
    for (let isLast = false; !isLast; ) {
      const page = await rounds.ask(peer, council, { type: 'read', from: rows.length }, signal)
      if (page?.rows === undefined) return undefined
      rows.push(...page.rows)
      isLast = page.isLast === true
    }
    return { ...verdict, rows }
  }

  /** Moves the registry's entries along with the table of names. Returns false if the peer does not answer. */
  async #inherit(peer: PeerId, purpose: Purpose): Promise<boolean> {
    const moving = this.#options.view.inherit(peer, purpose).then(() => true)
    return (await moving.catch(expecting('NoMajority', 'PeerClosed'))) === true
  }

  /**
   * Chooses the next council and copies the table of names to its arbiters (rule 5). Returns undefined if a running
   * arbiter fails to store the table.
   */
  async #install(council: Council, sealed: Round, signal: AbortSignal): Promise<Council | undefined> {
    const { me, members, rounds, newId } = this.#options
    // An unreachable arbiter stays on the council, but gets no table of names. After it returns, the next election
    // gives it a table.
    const desired = this.desiredArbiters(council, this.#unfit)
    const isThere = (peer: PeerId) => members.cardOf(peer) !== undefined && !this.#unfit.includes(peer)
    const arbiters = 2 * desired.filter(isThere).length > desired.length ? [...desired] : [me]
    const isInMemory = (peer: PeerId) => council.inMemory.includes(peer) || members.cardOf(peer)?.storage === 'memory'
    const id = newId()
    const origin = council.origin || id
    const isAway = (peer: PeerId) =>
      peer !== me && (!isThere(peer) || (council.epoch === 0 && this.#isOutOfReach(peer, 0)))
    const away = arbiters.filter(isAway)
    const next = { epoch: council.epoch + 1, id, origin, arbiters, inMemory: arbiters.filter(isInMemory), away }
    const rows = newestRows(sealed)
    const ask = async (peer: PeerId, over: AbortSignal) => {
      if (!(await this.#inherit(peer, 'write'))) return undefined
      for (let from = 0; ; ) {
        const page = pageOf(rows, from)
        const verdict = await rounds.ask(peer, council, { type: 'install', next, ...page }, over)
        if (verdict?.outcome !== 'granted' || page.isLast) return verdict
        from += page.rows.length
      }
    }
    const peers = arbiters.filter((peer) => !away.includes(peer))
    const isOver = ({ agreed, refused }: Round) => agreed.size + refused.size === peers.length
    const { agreed } = await rounds.run({ signal, ask, next: (round) => (isOver(round) ? undefined : peers) })
    this.#unfit = peers.filter((peer) => !agreed.has(peer))
    this.missing = this.#unfit
    return this.#unfit.length === 0 ? next : undefined
  }
}

/** Returns the proposal with the highest ballot for each name. Omits a name if that proposal released it. */
function newestRows({ agreed }: Round): Row[] {
  const newest = new Map<string, Proposal>()
  for (const { rows = [] } of agreed.values())
    for (const [name, proposal] of rows)
      if (isHigher(proposal.ballot, newest.get(name)?.ballot)) newest.set(name, proposal)
  return [...newest].filter(([, { ownership }]) => ownership.holder !== undefined)
}
