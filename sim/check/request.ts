/**
 * Checks G7 for requests: each request completes in time, with its reply or the correct error, and only one peer at a
 * time handles it.
 */

import { flagsOf } from '../fault/kinds.ts'
import type { AskerPlan, GroupPlan, RequestPlan } from '../plan.ts'
import type { HandledRequest, SentRequest } from '../workload/request/history.ts'
import { failureOf } from '../workload/request/responder.ts'
import { clockSpread } from './clocks.ts'
import { type Coverage, tally } from './coverage.ts'
import { Exemptions } from './exemptions.ts'
import { type Evidence, isHonest, type Judge, pausedMs, some, type Violation } from './judge.ts'
import { pausesOf } from './trouble.ts'

const leaseMs = 5_000
/** The time for all peers to learn of a new responder (a guess). */
const knownMs = 15_000
const turnMs = 500
/** The time for a reply to reach the requester, which takes a commit and a few network trips (a guess). */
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
      const exemptions = new Exemptions(this.#evidence, groupFor(plan))
      const handled = this.#evidence.history.requests.handled.filter(({ topic }) => topic === plan.topic)
      return [
        tally('G7', 'requests end in time', this.#sent(plan)),
        tally('G7', 'requests have one handler, while connected', handled, ({ at, doneAt = at }) =>
          exemptions.between(at, doneAt),
        ),
      ]
    })
  }

  verdict(): Violation[] {
    const wrong = this.#plans().flatMap((plan) => {
      const exemptions = new Exemptions(this.#evidence, groupFor(plan))
      const sent = this.#sent(plan)
      return [
        ...some(
          sent.flatMap((request) => this.#unended(request)),
          text,
        ),
        ...some(
          sent.flatMap((request) => this.#outcome(request, exemptions)),
          text,
        ),
        ...some(this.#handled(plan, exemptions), text),
      ]
    })
    return wrong.map((text) => ({ promise: 'G7', at: 0, text, ids: [] }))
  }

  pending(): string[] {
    const { plan } = this.#evidence
    return this.#plans().flatMap((requests) => {
      if (!requests.responders.some(({ peer }) => isHonest(plan, peer))) return []
      const askers = requests.askers.filter(({ peer }) => isHonest(plan, peer) && !this.#isAnswered(requests, peer))
      return some(
        askers.filter((asker) => this.#canBeAnswered(requests, asker)),
        ({ peer }) => `${peer} is not answered on ${requests.topic}`,
      )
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

  /** If a responder's clock is ahead by the whole timeout, the responder treats every request as expired. */
  #canBeAnswered({ responders }: RequestPlan, { peer, timeoutMs }: AskerPlan): boolean {
    const { plan } = this.#evidence
    const among = [peer, ...responders.map((responder) => responder.peer)]
    return clockSpread(this.#evidence, among, plan.safetyMs + plan.livenessMs) + turnMs / 2 < timeoutMs
  }

  #unended(request: SentRequest): string[] {
    const { peer, at, timeoutMs, outcome, diedAt } = request
    const endedAt = outcome?.at ?? diedAt ?? this.#evidence.history.now
    const most = timeoutMs * 1.01 + turnMs + pausedMs(this.#evidence, peer, at, endedAt)
    if (endedAt - at <= most) return []
    return [`${nameOf(request)} took ${Math.round(endedAt - at)} ms, and was to be over after ${timeoutMs}`]
  }

  #outcome(request: SentRequest, exemptions: Exemptions): string[] {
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
        return this.#absent(request, exemptions)
      case 'RequestTimeout':
        if (outcome.at - at < timeoutMs * 0.99 - 2) return [`${nameOf(request)} was over after ${outcome.at - at} ms`]
        return this.#unheard(request, exemptions)
      default:
        return this.#hadDiskFault(request, outcome.at)
          ? []
          : [`${nameOf(request)} failed with ${outcome.code}: ${outcome.text}`]
    }
  }

  /** Reports a `NoResponders` error as a violation if a responder had been open for a while and there was no fault. */
  #absent(request: SentRequest, exemptions: Exemptions): string[] {
    const { history } = this.#evidence
    const { at, outcome, peer, topic } = request
    const since = at - knownMs
    const until = outcome?.at ?? at
    if (!exemptions.isCalm(since, until) || startedIn(this.#evidence, since, until)) return []
    const there = history.requests.responders.filter(
      (each) => each.topic === topic && each.openedAt <= since && (each.endedAt ?? until) >= until,
    )
    return there.map(
      (each) => `${nameOf(request)} was told that nobody responds, and ${each.peer} did, as ${peer} knew`,
    )
  }

  /** Reports a timeout as a violation if a handler finished in time and there was no fault. */
  #unheard(request: SentRequest, exemptions: Exemptions): string[] {
    const { at, timeoutMs, number } = request
    const done = this.#of(number).filter(({ doneAt }) => doneAt !== undefined && doneAt + answerMs <= at + timeoutMs)
    if (!exemptions.isCalm(at - knownMs, at + timeoutMs)) return []
    return done.map(({ peer, doneAt }) => `${nameOf(request)} was not told what ${peer} answered at ${doneAt} ms`)
  }

  #handled(plan: RequestPlan, exemptions: Exemptions): string[] {
    const { requests } = this.#evidence.history
    const responders = plan.responders.map(({ peer }) => peer)
    const byNumber = new Map<number, HandledRequest[]>()
    for (const one of requests.handled)
      if (one.topic === plan.topic) byNumber.set(one.number, [...(byNumber.get(one.number) ?? []), one])
    return [...byNumber].flatMap(([number, handled]) => {
      const request = requests.sent[number]
      if (request === undefined) return [`${handled[0]?.peer} was asked ${number}, which nobody asked`]
      const spreadMs = clockSpread(this.#evidence, [request.peer, ...responders], request.at + request.timeoutMs)
      const until = request.at + request.timeoutMs + spreadMs + turnMs
      const late = handled.filter(({ at }) => at > until)
      const twice = handled.filter((one, i) =>
        handled
          .slice(0, i)
          .some((before) => this.#isOpen(before, one.at) && exemptions.between(before.at, one.at) === undefined),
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
    // A paused peer no longer counts as handling the request, because another responder takes over.
    const paused = pausesOf(history, peer).some(({ at: from }) => from >= at && from <= when)
    return !died && !paused && doneAt > when
  }

  #of(number: number): HandledRequest[] {
    return this.#evidence.history.requests.handled.filter((handled) => handled.number === number)
  }

  #hadDiskFault({ peer, at }: SentRequest, until: number): boolean {
    return this.#evidence.history.faults.some(
      ({ event, at: from, endedAt = Number.POSITIVE_INFINITY }) =>
        flagsOf(event).disturbs === 'disk' &&
        'peer' in event &&
        event.peer === peer &&
        from <= until &&
        endedAt + turnMs >= at,
    )
  }
}

function groupFor({ topic, responders }: RequestPlan): GroupPlan {
  const consumers = responders.map((responder) => ({ ...responder, nacks: 0, hangs: 0, extends: 0, drains: [] }))
  const shared = { type: 'shared', leaseMs, maxReceives: 1_000, quorum: false, from: 'latest' } as const
  return { ...shared, topic, name: '_respond', consumers }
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
