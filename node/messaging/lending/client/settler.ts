/**
 * Sends this peer's settlements for one queue to the leader, in order. One call is in flight at a time, apart from
 * acknowledgements that nobody awaits: those linger at the leader until its next write. Without a leader, the callers
 * get `NoMajority`, but their settlements are still sent when a leader is back.
 */

import { lingering } from '../../../base/async.ts'
import { GrapevineError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import { awaitedElsewhere } from '../../../base/tasks.ts'
import { Round, Rounds } from '../../log-progress/rounds.ts'
import { type Act, encodeAct, type Holder, type Lost, settleCall } from '../calls.ts'
import { titleOf } from '../catalog.ts'
import type { LogQueue } from './queue.ts'

class QueueRound extends Round {
  readonly acts: Act[] = []
  readonly hurried: [Holder, number][] = []
  readonly left: Holder[] = []
  /** The acts from this place on are acknowledgements. */
  acksFrom = 0
  lost: Map<string, Lost> | undefined
  /** Unlike `ended`, this waits through the times without a leader. */
  readonly sent = Promise.withResolvers<void>()
  /** The outcome of the acts. A lingering round ends, and lets the next round go, before this is known. */
  readonly committed = Promise.withResolvers<void>()
  readonly isOver = this.committed.promise.catch(awaitedElsewhere)
  isPatient = true
  textLength = 0
  sends = 0
}

/** A consumer that acknowledges faster than its leader writes has its acknowledgements written together. */
const lingeringMax = 2
/** How many of the latest runs an acknowledgement may continue. */
const openRunsMax = 32

export class Settler extends Rounds<QueueRound> {
  readonly #queue: LogQueue
  readonly #lingering = new Set<QueueRound>()
  readonly #flush = (): unknown => this.done()
  #lastReturn: QueueRound | undefined
  #acts = 0

  constructor(queue: LogQueue) {
    super()
    this.#queue = queue
  }

  /** Resolves when the act is committed. If its delivery had ended, rejects with the error of `onLost`. */
  settle(act: Act, onLost: (reason: Lost) => Error): Promise<void> {
    const round = this.#open()
    const at = this.#add(round, act)
    round.isPatient = false
    return round.committed.promise.then(() => {
      const reason = round.lost?.get(`${at}/${act.offset}`)
      if (reason !== undefined) throw onLost(reason)
    })
  }

  /** For callers that do not ask whether the delivery had ended. */
  settlePatiently(act: Act): Promise<void> {
    const round = this.#open()
    this.#add(round, act)
    return lingering(round.committed.promise, this.#flush)
  }

  override done(): Promise<void> | undefined {
    for (const round of this.rounds) round.isPatient = false
    if (this.#lingering.size === 0) return super.done()
    // Any request that is not patient makes the leader write.
    if (!this.rounds.at(-1)?.isOpen) this.#open().isPatient = false
    return Promise.all([super.done(), ...Array.from(this.#lingering, ({ isOver }) => isOver)]).then(() => undefined)
  }

  hurry(holder: Holder, number: number): void {
    this.#open().hurried.push([holder, number])
  }

  leave(holder: Holder): Promise<void> {
    const round = this.#open()
    round.left.push(holder)
    return round.ended
  }

  /** Resolves when the messages that were given back are in place again. Later messages must not overtake them. */
  returned(): Promise<void> | undefined {
    return this.#lastReturn?.sent.promise
  }

  /** Returns the place of the act in the round. */
  #add(round: QueueRound, act: Act): number {
    if (this.#acts >= limits.queueSettlementsMax) {
      const message = `too many acknowledgements are waiting for the leader of ${titleOf(this.#queue.log)}: try again later`
      throw new GrapevineError('QueueFull', message, { limitBytes: 0 })
    }
    const { acts } = round
    if (act.verb === 'nack' || act.verb === 'unused' || act.verb === 'pause') this.#lastReturn = round
    // The consumers of a peer acknowledge in turns, and the order of acknowledgements does not matter.
    const first = act.verb === 'ack' ? Math.max(round.acksFrom, acts.length - openRunsMax) : acts.length - 1
    for (let at = acts.length - 1; at >= Math.max(0, first); at--) {
      const run = acts[at] as Act
      if (!continues(run, act)) continue
      run.count++
      return at
    }
    this.#acts++
    round.textLength += act.text?.length ?? 0
    if (act.verb !== 'ack') round.acksFrom = acts.length + 1
    return acts.push(act) - 1
  }

  #open(): QueueRound {
    const last = this.rounds.at(-1)
    const hasRoom = last?.isOpen && last.acts.length < limits.logLoansMax && last.textLength < limits.jobResultBytesMax
    return hasRoom ? last : this.begin(new QueueRound())
  }

  protected async send(round: QueueRound): Promise<void> {
    const { acts, hurried, left } = round
    const isOnlyAcks = round !== this.#lastReturn && left.length + hurried.length === 0 && acts.length > 0
    round.isPatient &&= isOnlyAcks && this.#queue.consumers.size > 0
    if (!round.isPatient || this.#lingering.size >= lingeringMax) return this.#sendUntilAnswered(round, false)
    this.#lingering.add(round)
    this.#queue.logs.clock.tasks.run('acknowledge messages', this.#sendUntilAnswered(round, true))
  }

  async #sendUntilAnswered(round: QueueRound, lingers: boolean): Promise<void> {
    for (;;) {
      try {
        await this.#ask(round, lingers)
        round.committed.resolve()
      } catch (error) {
        round.committed.reject(error)
        for (const each of lingers ? [] : this.rounds) {
          each.isOpen = false
          each.outcome.reject(error)
          each.committed.reject(error)
        }
        if (this.#queue.mayRetry(error)) continue
      }
      this.#acts -= round.acts.length
      this.#lingering.delete(round)
      if (this.#lastReturn === round) this.#lastReturn = undefined
      round.sent.resolve()
      return
    }
  }

  async #ask(round: QueueRound, lingers: boolean): Promise<void> {
    const { acts, hurried, left } = round
    const request = () => {
      const isRepeat = round.sends++ > 0
      // Whoever has asked for haste may have asked the previous leader.
      return {
        acts: acts.map(encodeAct),
        hurried,
        left,
        isPatient: round.isPatient,
        lingers: lingers && !isRepeat,
        isRepeat,
      }
    }
    const { lost, inFlight } = await this.#queue.ask(settleCall, request)
    this.#queue.onInFlight(inFlight)
    if (lost.length > 0) round.lost = new Map(lost.map(([act, offset, reason]) => [`${act}/${offset}`, reason]))
  }
}

function continues(run: Act, { verb, offset, token, ms, evenIfReturned, text }: Act): boolean {
  const isNext = run.offset + run.count === offset && run.token === token && run.text === text
  return isNext && run.verb === verb && run.ms === ms && run.evenIfReturned === evenIfReturned
}
