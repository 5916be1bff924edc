/**
 * Checks G7 for requests: each request completes in time, with its reply or the correct error, and only one peer at a
 * time handles it.
 */

import type { RequestPlan } from '../plan.ts'
import type { HandledRequest, SentRequest } from '../workload/request/history.ts'
import { failureOf } from '../workload/request/responder.ts'
import { type Coverage, tally } from './coverage.ts'
import { Disturbances } from './disturbances.ts'
import { type Evidence, isHonest, type Judge, pausedMs, some, type Violation } from './judge.ts'

/** The time for all peers to learn of a new responder (a guess). */
const knownMs = 15_000
const turnMs = 500
/** The time for a reply to reach the requester, which takes a few network trips (a guess). */
const answerMs = 3_000
/** After the faults, this many consecutive requests must get a reply or an error from a handler. */
const answeredLast = 3

export class Answered implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    return this.#plans().flatMap((plan) => {
      const disturbances = new Disturbances(this.#evidence)
      const handled = this.#evidence.history.requests.handled.filter(({ topic }) => topic === plan.topic)
      return [
        tally('G7', 'requests end in time', this.#sent(plan)),
        tally('G7', 'requests have one handler, while connected', handled, (each) =>
          this.#whyUnheard(each, each.doneAt ?? each.at, disturbances),
        ),
      ]
    })
  }

  verdict(): Violation[] {
    const wrong = this.#plans().flatMap((plan) => {
      const disturbances = new Disturbances(this.#evidence)
      const sent = this.#sent(plan)
      return [
        ...some(
          sent.flatMap((request) => this.#unended(request)),
          text,
        ),
        ...some(
          sent.flatMap((request) => this.#outcome(request, disturbances)),
          text,
        ),
        ...some(this.#handled(plan, disturbances), text),
      ]
    })
    return wrong.map((text) => ({ promise: 'G7', at: 0, text, ids: [] }))
  }

  pending(): string[] {
    const { plan } = this.#evidence
    return this.#plans().flatMap((requests) => {
      if (!requests.responders.some(({ peer }) => isHonest(plan, peer))) return []
      const askers = requests.askers.filter(({ peer }) => isHonest(plan, peer) && !this.#isAnswered(requests, peer))
      return some(askers, ({ peer }) => `${peer} is not answered on ${requests.topic}`)
    })
  }

  #plans(): RequestPlan[] {
    return this.#evidence.plan.workload.requests ?? []
  }

  #sent({ topic }: RequestPlan): SentRequest[] {
    const { plan, history } = this.#evidence
    return history.requests.sent.filter((request) => request.topic === topic && isHonest(plan, request.peer))
  }

  #isAnswered(plan: RequestPlan, peer: string): boolean {
    const since = this.#evidence.plan.safetyMs
    const last = this.#sent(plan)
      .filter((request) => request.peer === peer && request.at >= since && request.outcome !== undefined)
      .slice(-answeredLast)
    const isTold = ({ outcome, number }: SentRequest) =>
      outcome?.type === 'answered' || (outcome?.type === 'failed' && outcome.text.includes(failureOf(number)))
    return last.length === answeredLast && last.every(isTold)
  }

  #unended(request: SentRequest): string[] {
    const { peer, at, timeoutMs, outcome, diedAt } = request
    const endedAt = outcome?.at ?? diedAt ?? this.#evidence.history.now
    const most = timeoutMs * 1.01 + turnMs + pausedMs(this.#evidence, peer, at, endedAt)
    if (endedAt - at <= most) return []
    return [`${nameOf(request)} took ${Math.round(endedAt - at)} ms, and was to be over after ${timeoutMs}`]
  }

  #outcome(request: SentRequest, disturbances: Disturbances): string[] {
    const { number, outcome, timeoutMs, at } = request
    if (outcome === undefined) return []
    if (outcome.type === 'answered') {
      const fits = outcome.number === number && this.#of(number).some(({ peer }) => peer === outcome.by)
      return fits ? [] : [`${nameOf(request)} got the answer to ${outcome.number}, by ${outcome.by}`]
    }
    switch (outcome.code) {
      case 'RequestFailed':
        return outcome.text.includes(failureOf(number)) ? [] : [`${nameOf(request)} was told: ${outcome.text}`]
      case 'NoResponders':
        return this.#absent(request, disturbances)
      case 'RequestTimeout':
        if (outcome.at - at < timeoutMs * 0.99 - 2) return [`${nameOf(request)} was over after ${outcome.at - at} ms`]
        return this.#unheard(request, disturbances)
      default:
        return [`${nameOf(request)} failed with ${outcome.code}: ${outcome.text}`]
    }
  }

  /** Reports a `NoResponders` error as a violation if a responder had been open for a while and there was no fault. */
  #absent(request: SentRequest, disturbances: Disturbances): string[] {
    const { history } = this.#evidence
    const { at, outcome, peer, topic } = request
    const since = at - knownMs
    const until = outcome?.at ?? at
    if (!disturbances.isCalm(since, until) || startedIn(this.#evidence, since, until)) return []
    const there = history.requests.responders.filter(
      (each) => each.topic === topic && each.openedAt <= since && (each.endedAt ?? until) >= until,
    )
    return there.map(
      (each) => `${nameOf(request)} was told that nobody responds, and ${each.peer} did, as ${peer} knew`,
    )
  }

  /** Reports a timeout as a violation if a handler finished in time and there was no fault. */
  #unheard(request: SentRequest, disturbances: Disturbances): string[] {
    const { at, timeoutMs, number } = request
    const done = this.#of(number).filter(({ doneAt }) => doneAt !== undefined && doneAt + answerMs <= at + timeoutMs)
    if (!disturbances.isCalm(at - knownMs, at + timeoutMs)) return []
    return done.map(({ peer, doneAt }) => `${nameOf(request)} was not told what ${peer} answered at ${doneAt} ms`)
  }

  #handled(plan: RequestPlan, disturbances: Disturbances): string[] {
    const { requests } = this.#evidence.history
    const byNumber = new Map<number, HandledRequest[]>()
    for (const one of requests.handled)
      if (one.topic === plan.topic) byNumber.set(one.number, [...(byNumber.get(one.number) ?? []), one])
    return [...byNumber].flatMap(([number, handled]) => {
      const request = requests.sent[number]
      if (request === undefined) return [`${handled[0]?.peer} was asked ${number}, which nobody asked`]
      // A request carries the time that is left, so the time in transit is added to that.
      const late = handled.filter(
        (one) =>
          one.at > request.at + 1.01 * request.timeoutMs + turnMs &&
          this.#whyUnheard(one, one.at, disturbances) === undefined,
      )
      const twice = handled.filter((one, i) =>
        handled
          .slice(0, i)
          .some(
            (before) => this.#isOpen(before, one.at) && this.#whyUnheard(before, one.at, disturbances) === undefined,
          ),
      )
      return [
        ...late.map(({ peer, at }) => `${nameOf(request)} was handled by ${peer} at ${Math.round(at)} ms, too late`),
        ...twice.map(
          ({ peer, at }) => `${nameOf(request)} was handled by ${peer} at ${Math.round(at)} ms, and by another still`,
        ),
      ]
    })
  }

  #isOpen({ peer, at, doneAt = Number.POSITIVE_INFINITY }: HandledRequest, when: number): boolean {
    const { history } = this.#evidence
    const died = history.peerNotes.some(
      (note) =>
        note.peer === peer && note.at >= at && note.at <= when && (note.what === 'killed' || note.what === 'power'),
    )
    return !died && doneAt > when
  }

  /** Returns a reason why the caller and the responder may not have heard each other, up to the time `to`. */
  #whyUnheard({ peer, number }: HandledRequest, to: number, disturbances: Disturbances): string | undefined {
    const request = this.#evidence.history.requests.sent[number]
    return request && disturbances.silenceOf([peer, request.peer], request.at, to)
  }

  #of(number: number): HandledRequest[] {
    return this.#evidence.history.requests.handled.filter((handled) => handled.number === number)
  }
}

function startedIn({ history }: Evidence, from: number, to: number): boolean {
  return history.peerNotes.some(({ at, what }) => what === 'started' && at >= from && at <= to)
}

function text(wrong: string): string {
  return wrong
}

function nameOf({ number, peer, at }: SentRequest): string {
  return `request ${number} of ${peer} at ${Math.round(at)} ms`
}
