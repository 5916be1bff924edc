/**
 * Brings this peer's registry together with the registries of a majority of the council. A round sends a `check` to
 * arbiters whose links have matched (`match.ts`), so each answer follows all entries that the arbiter had. A round for
 * writing also waits until the arbiters have this peer's entries on disk. Comments cite the rules in
 * docs/internals/views.md, "The barrier".
 *
 *   message Exchange { uint64 check = 10; bool forWriting = 11;
 *                      uint64 checked = 12; string council = 13; bool stored = 14; bool sealed = 15; }
 */
import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { awaitedElsewhere, diskErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { type MessageReader, MessageWriter } from '../../base/wire/protobuf.ts'
import type { Link } from '../../network/host/link.ts'
import type { RegistryExchange } from './exchange.ts'

export type Purpose = 'read' | 'write'

/** An arbiter's statement that no successor has replaced its council. */
export interface Seat {
  readonly council: string
  /** A successor may already have copied the entries of a sealed arbiter. */
  readonly isSealed: boolean
}

export interface Arbiters {
  readonly council: { readonly id: string; readonly arbiters: readonly PeerId[] }
  readonly seat: Seat | undefined
  /** Starts an election if the cluster has no council, or has lost its majority for good. */
  convene(): void
}

/** `count` of these peers must answer. */
export interface Witnesses {
  readonly peers: readonly PeerId[]
  readonly count: number
}

export interface BarrierOptions {
  me: PeerId
  /** A monotonic clock. */
  clock: Clock
  exchange: RegistryExchange
  arbiters(): Arbiters
  /** Resolves when all entries that this peer has now are on its disk. */
  saved(): Promise<void>
  /** False while this peer is the whole majority. */
  isStrict(): boolean
  /** Returns the members that must answer too, if the arbiters may be fewer than a confirmation needs (rule 5). */
  witnesses(): Witnesses | undefined
  isHopeless(): boolean
  /** Returns the reason why this peer cannot join its cluster, which fails all waits. */
  refusal(): Error | undefined
  /** Says what to do about the silent peers. */
  advice(silent: readonly PeerId[]): string
  /** Connects to the peer if necessary, and keeps the connection. */
  linkTo(peer: PeerId): Link | undefined
  /** Called when a round that began at this time has passed. */
  onPassed(beganAt: number): void
}

/** The latest rounds that one peer has answered. */
interface Answers {
  /** Rounds up to this one were sent before the link last matched. */
  voidUpTo: number
  breaks: number
  readonly any: Record<Purpose, number>
  council: string
  /** The answers that the peer has given as an arbiter of `council`. */
  seated: Record<Purpose, number>
}

interface Wait extends PromiseWithResolvers<void> {
  readonly ticket: number
  readonly purpose: Purpose
  /** If set, the answer of this peer ends the wait, whether or not it is an arbiter. */
  readonly peer: PeerId | undefined
  /** Time is counted in ticks, so that a pause of this process fails no wait. */
  ticks: number
}

const noAnswers = (): Answers => ({
  voidUpTo: 0,
  breaks: 0,
  any: { read: 0, write: 0 },
  council: '',
  seated: { read: 0, write: 0 },
})

export class Barrier {
  readonly #options: BarrierOptions
  readonly #own = noAnswers()
  readonly #answers = new WeakMap<Link, Answers>()
  readonly #waits = new Map<string, Wait>()
  readonly #passed: Record<Purpose, number> = { read: 0, write: 0 }
  /** When the latest rounds began, oldest first. */
  readonly #beganAt = new Map<number, number>()
  #round = 0
  /** The arbiters that answered the last passed round first. Asking only them saves frames. */
  #quickest: readonly PeerId[] = []
  #next: { purpose: Purpose; asksAll: boolean } | undefined
  #ticking: Timer | undefined
  #isClosed = false

  constructor(options: BarrierOptions) {
    this.#options = options
    options.exchange.checks = { onMessage: (link, message) => this.#onMessage(link, message), onMatch: this.retry }
  }

  /** Begins a round at the end of this turn, and returns its number. Any later round satisfies the ticket too. */
  ticket(purpose: Purpose, asksAll = purpose === 'write'): number {
    if (this.#next === undefined) process.nextTick(() => this.#begin())
    this.#next ??= { purpose, asksAll }
    if (purpose === 'write') this.#next.purpose = purpose
    this.#next.asksAll ||= asksAll
    return this.#round + 1
  }

  hasPassed(ticket: number, purpose: Purpose = 'read'): boolean {
    return this.#passed[purpose] >= ticket
  }

  /** Resolves when the ticket's round has passed. Rejects with `NoMajority` or `PeerClosed`. */
  passed(ticket: number, purpose: Purpose, peer?: PeerId): Promise<void> {
    if (this.#isClosed) return Promise.reject(closedError())
    if (peer === undefined && this.hasPassed(ticket, purpose)) return Promise.resolve()
    this.#ticking ??= this.#options.clock.every(limits.barrierRetryMs, () => this.#tick())
    return getOrAdd(this.#waits, `${ticket} ${purpose} ${peer}`, () => {
      const wait = { ...Promise.withResolvers<void>(), ticket, purpose, peer, ticks: 0 }
      wait.promise.catch(awaitedElsewhere)
      return wait
    }).promise
  }

  /** Asks again for the open waits. Call this when the council or a link has changed. */
  readonly retry = (): void => {
    for (const { purpose } of this.#waits.values()) this.ticket(purpose, true)
  }

  close(): void {
    this.#isClosed = true
    this.#ticking?.cancel()
    for (const { reject } of this.#waits.values()) reject(closedError())
    this.#waits.clear()
  }

  #begin(): void {
    const { me, clock, exchange, arbiters } = this.#options
    const { purpose, asksAll } = this.#next ?? { purpose: 'read', asksAll: true }
    this.#next = undefined
    if (this.#isClosed) return
    const round = ++this.#round
    this.#beganAt.set(round, clock.now())
    for (const earlier of this.#beganAt.keys())
      if (earlier > round - limits.barrierRoundsMax) break
      else this.#beganAt.delete(earlier)
    exchange.flush()
    const all = arbiters().council.arbiters
    const isUsable = (peer: PeerId) => all.includes(peer) && (peer === me || this.#matchedLinkTo(peer) !== undefined)
    const asksFew = !asksAll && 2 * this.#quickest.filter(isUsable).length > all.length
    const peers = new Set([...(asksFew ? this.#quickest : all), ...(this.#options.witnesses()?.peers ?? [])])
    for (const { peer } of this.#waits.values()) if (peer !== undefined) peers.add(peer)
    for (const peer of peers) {
      if (peer === me) this.#answer(purpose, (...answer) => this.#onAnswer(this.#own, round, ...answer))
      else this.#ask(peer, round, purpose)
    }
  }

  #ask(peer: PeerId, round: number, purpose: Purpose): void {
    const link = this.#matchedLinkTo(peer)
    if (link === undefined) return
    this.#answersOn(link, round - 1)
    this.#options.exchange.send(link, new MessageWriter().int(10, round).bool(11, purpose === 'write'))
  }

  #matchedLinkTo(peer: PeerId): Link | undefined {
    const link = this.#options.linkTo(peer)
    return link !== undefined && this.#options.exchange.matchOf(link).isComplete ? link : undefined
  }

  /** Entries that were left out make the rounds up to `lastSent` void (rule 1). */
  #answersOn(link: Link, lastSent: number): Answers {
    const answers = getOrAdd(this.#answers, link, noAnswers)
    const { breaks } = this.#options.exchange.matchOf(link)
    if (answers.breaks !== breaks) Object.assign(answers, { breaks, voidUpTo: lastSent })
    return answers
  }

  #onMessage(link: Link, message: MessageReader): void {
    const { exchange } = this.#options
    if (message.has(10)) {
      const round = message.int(10)
      // A new peer cannot tell that the arbiters were lost before it started.
      const arbiters = this.#options.arbiters()
      if (arbiters.council.arbiters.length > 0) arbiters.convene()
      this.#answer(message.bool(11) ? 'write' : 'read', (seat, isStored) => {
        exchange.flush()
        const answer = new MessageWriter().int(12, round).text(13, seat?.council ?? '')
        exchange.send(link, answer.bool(14, isStored).bool(15, seat?.isSealed === true))
      })
    }
    if (!message.has(12)) return
    const [round, council] = [Math.min(message.int(12), this.#round), message.text(13)]
    const answers = this.#answersOn(link, this.#round)
    if (round > answers.voidUpTo)
      this.#onAnswer(
        answers,
        round,
        council === '' ? undefined : { council, isSealed: message.bool(15) },
        message.bool(14),
      )
  }

  /** The seat is read after the entries have arrived, so a later seal includes them (rule 3). */
  #answer(purpose: Purpose, reply: (seat: Seat | undefined, isStored: boolean) => void): void {
    const { arbiters, saved, clock } = this.#options
    if (purpose === 'read') return void reply(arbiters().seat, false)
    const onFailed = (error: unknown) => {
      clock.tasks.report('save the registry', error, diskErrors)
      return false
    }
    const saving = saved().then(() => true, onFailed)
    const replying = saving.then((isStored) => reply(arbiters().seat, isStored))
    replying.catch(clock.tasks.reporting('answer a check of the registry'))
  }

  #onAnswer(answers: Answers, round: number, seat: Seat | undefined, isStored: boolean): void {
    const raise = (rounds: Answers['any'], isWritten: boolean) => {
      rounds.read = Math.max(rounds.read, round)
      if (isWritten) rounds.write = Math.max(rounds.write, round)
    }
    raise(answers.any, isStored)
    if (seat !== undefined) {
      if (seat.council !== answers.council)
        Object.assign(answers, { council: seat.council, seated: { read: 0, write: 0 } })
      raise(answers.seated, isStored && !seat.isSealed)
    }
    this.#count()
  }

  #count(): void {
    const before = this.#passed.read
    const { length } = this.#options.arbiters().council.arbiters
    for (const purpose of ['write', 'read'] as const) {
      const majority = this.#ranked(purpose).slice(0, Math.floor(length / 2) + 1)
      const round = Math.min(majority.at(-1)?.round ?? 0, this.#witnessedRound(purpose))
      if (round <= this.#passed[purpose]) continue
      this.#passed[purpose] = round
      if (purpose === 'read') this.#quickest = majority.map(({ peer }) => peer)
    }
    if (this.#passed.read > before)
      this.#options.onPassed(this.#beganAt.get(this.#passed.read) ?? Number.NEGATIVE_INFINITY)
    for (const [key, { ticket, purpose, peer, resolve }] of this.#waits) {
      if ((peer === undefined ? this.#passed[purpose] : (this.#answersOf(peer)?.any[purpose] ?? 0)) < ticket) continue
      this.#waits.delete(key)
      resolve()
    }
  }

  #witnessedRound(purpose: Purpose): number {
    const witnesses = this.#options.witnesses()
    if (witnesses === undefined) return Number.POSITIVE_INFINITY
    const rounds = witnesses.peers.map((peer) => this.#answersOf(peer)?.any[purpose] ?? 0)
    return rounds.sort((a, b) => b - a)[witnesses.count - 1] ?? 0
  }

  /** Returns the arbiters with the latest round that each has answered for this council, latest first (rule 2). */
  #ranked(purpose: Purpose): { peer: PeerId; round: number }[] {
    const { id, arbiters } = this.#options.arbiters().council
    const roundOf = (answers: Answers | undefined) => (answers?.council === id ? answers.seated[purpose] : 0)
    return arbiters.map((peer) => ({ peer, round: roundOf(this.#answersOf(peer)) })).sort((a, b) => b.round - a.round)
  }

  #answersOf(peer: PeerId): Answers | undefined {
    if (peer === this.#options.me) return this.#own
    const link = this.#options.linkTo(peer)
    return link && this.#answers.get(link)
  }

  #tick(): void {
    const { exchange, arbiters, linkTo, me, isStrict, isHopeless, witnesses } = this.#options
    const refusal = this.#options.refusal()
    const late = new Set<PeerId>()
    for (const [key, wait] of this.#waits) {
      if (wait.peer === undefined && !isStrict()) {
        this.#waits.delete(key)
        wait.resolve()
        continue
      }
      // A wait that has only just begun needs no second round.
      if (++wait.ticks === 1) continue
      if (wait.ticks * limits.barrierRetryMs > limits.barrierTimeoutMs || isHopeless() || refusal !== undefined) {
        this.#waits.delete(key)
        wait.reject(refusal ?? this.#noMajority(wait))
      }
      this.ticket(wait.purpose, true)
      const asked = [...arbiters().council.arbiters, ...(witnesses()?.peers ?? [])]
      for (const peer of wait.peer === undefined ? asked : [wait.peer]) late.add(peer)
    }
    late.delete(me)
    for (const link of [...late].flatMap((peer) => linkTo(peer) ?? [])) exchange.advance(link)
    if (this.#waits.values().some(({ peer }) => peer === undefined)) arbiters().convene()
    if (this.#waits.size > 0) return
    this.#ticking?.cancel()
    this.#ticking = undefined
  }

  #noMajority({ ticket, purpose }: Wait): GrapevineError<'NoMajority'> {
    const { me, witnesses, advice } = this.#options
    const asked = new Set([...this.#ranked(purpose).map(({ peer }) => peer), ...(witnesses()?.peers ?? [])])
    const missing = [...asked].filter((peer) => peer !== me && (this.#answersOf(peer)?.any[purpose] ?? 0) < ticket)
    const sentence =
      `this peer cannot reach a majority of the cluster, so its queues, bindings and users may be outdated. ${advice(missing)}`.trim()
    return new GrapevineError('NoMajority', sentence, { log: '', partition: 0, missing })
  }
}
