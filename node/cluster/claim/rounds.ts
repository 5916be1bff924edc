/** Sends requests (questions) to the arbiters of one council, and collects their responses (verdicts). */

import { Wakeup } from '../../base/async.ts'
import type { Clock } from '../../base/ports.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { PeerId } from '../../base/types.ts'
import type { Calls } from '../members/calls.ts'
import { type Council, claimCalls, type Question, type Verdict } from './message.ts'

export interface RoundsOptions {
  readonly calls: Calls
  readonly clock: Clock
  /** Called with the council named in each response, which may be newer than the council that this peer knows. */
  onCouncil(council: Council): void
}

export interface Round<V extends Verdict = Verdict> {
  readonly agreed: Map<PeerId, V>
  /** The peers that did not grant the request. The value is undefined if the peer failed to respond. */
  readonly refused: Map<PeerId, Verdict | undefined>
}

export interface RoundPlan<V extends Verdict> {
  readonly signal: AbortSignal
  ask(peer: PeerId, signal: AbortSignal): Promise<V | undefined>
  /** Returns the peers to ask, given the responses so far. The list can grow. Returning undefined ends the round. */
  next(round: Round<V>): readonly PeerId[] | undefined
}

/**
 * `RoundPlan.next` also depends on which peers are running, so it is called at this interval even if no response has
 * arrived.
 */
const lookMs = 250

export class Rounds {
  readonly #options: RoundsOptions

  constructor(options: RoundsOptions) {
    this.#options = options
  }

  /** Sends one request. Resolves with undefined if the peer does not respond or follows a different council. */
  async ask(peer: PeerId, council: Council, question: Question, signal: AbortSignal): Promise<Verdict | undefined> {
    const answer = await this.#options.calls.call(peer, claimCalls, { council, question }, signal)
    if (answer === undefined) return undefined
    this.#options.onCouncil(answer.council)
    return answer.council.id === council.id ? answer.verdict : undefined
  }

  /**
   * Sends requests to the peers that `next` returns, and collects the responses. Resolves when `next` returns undefined
   * or `signal` aborts.
   */
  async run<V extends Verdict>({ signal, ask, next }: RoundPlan<V>): Promise<Round<V>> {
    const round: Round<V> = { agreed: new Map(), refused: new Map() }
    const asked = new Set<PeerId>()
    const over = new AbortController()
    const { tasks } = this.#options.clock
    const changes = new Wakeup()
    const onWake = () => changes.wake()
    const onVerdict = (peer: PeerId, verdict: V | undefined) => {
      if (over.signal.aborted) return
      if (verdict?.outcome === 'granted') round.agreed.set(peer, verdict)
      else round.refused.set(peer, verdict)
      onWake()
    }
    const looking = this.#options.clock.every(lookMs, onWake)
    signal.addEventListener('abort', onWake)
    for (let peers = next(round); peers !== undefined && !signal.aborted; peers = next(round)) {
      for (const peer of peers.filter((each) => !asked.has(each))) {
        asked.add(peer)
        const verdict = ask(peer, over.signal).catch(tasks.reporting('ask an arbiter', operatingErrors))
        verdict.then((given) => onVerdict(peer, given)).catch(tasks.reporting('count a verdict'))
      }
      await changes.next()
    }
    looking.cancel()
    signal.removeEventListener('abort', onWake)
    over.abort()
    return round
  }

  /** Runs `act` with a signal that aborts after `ms` or when any of `signals` aborts. */
  async within<T>(ms: number, signals: readonly AbortSignal[], act: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const limit = new AbortController()
    const abort = () => limit.abort()
    const timer = this.#options.clock.after(ms, abort)
    for (const signal of signals) {
      if (signal.aborted) abort()
      signal.addEventListener('abort', abort)
    }
    try {
      return await act(limit.signal)
    } finally {
      timer.cancel()
      for (const signal of signals) signal.removeEventListener('abort', abort)
    }
  }

  /** Resolves after `ms`, or when one of `signals` aborts. */
  pause(ms: number, signals: readonly AbortSignal[]): Promise<void> {
    return this.within(ms, signals, async (signal) => {
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
    })
  }
}

/** Returns the highest ballot round that a rejecting arbiter has promised. */
export function highestRound({ refused }: Round): number {
  return Math.max(0, ...[...refused.values()].map((verdict) => verdict?.round ?? 0))
}

export function hasRefusal({ refused }: Round, outcome: Verdict['outcome']): boolean {
  return [...refused.values()].some((verdict) => verdict?.outcome === outcome)
}
