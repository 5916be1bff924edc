/** The history of requests in a run. */

export interface SentRequest {
  /** Numbers the requests of the whole run, starting at 0. Both the request and its reply contain this number. */
  number: number
  topic: string
  peer: string
  timeoutMs: number
  at: number
  outcome: AskOutcome | undefined
  /** Set if the requester's process died before the request completed. */
  diedAt: number | undefined
}

export type AskOutcome = { at: number } & (
  | { type: 'answered'; by: string; number: number }
  | { type: 'failed'; code: string; text: string }
)

/** One call of `respond`. The session lasts until the responder closes or its process dies. */
export interface ResponderSession {
  topic: string
  peer: string
  openedAt: number
  endedAt: number | undefined
}

export interface HandledRequest {
  number: number
  topic: string
  peer: string
  attempt: number
  at: number
  doneAt: number | undefined
}

export class RequestHistory {
  readonly sent: SentRequest[] = []
  readonly responders: ResponderSession[] = []
  readonly handled: HandledRequest[] = []
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  ask(of: Pick<SentRequest, 'topic' | 'peer' | 'timeoutMs'>): SentRequest {
    const request = { ...of, number: this.sent.length, at: this.#now(), outcome: undefined, diedAt: undefined }
    this.sent.push(request)
    return request
  }

  respond(of: Pick<ResponderSession, 'topic' | 'peer'>): ResponderSession {
    const session = { ...of, openedAt: this.#now(), endedAt: undefined }
    this.responders.push(session)
    return session
  }

  handle(of: Pick<HandledRequest, 'number' | 'topic' | 'peer' | 'attempt'>): HandledRequest {
    const handled = { ...of, at: this.#now(), doneAt: undefined }
    this.handled.push(handled)
    return handled
  }

  processEnded(peer: string): void {
    for (const each of this.responders) if (each.peer === peer) each.endedAt ??= this.#now()
    for (const request of this.sent)
      if (request.peer === peer && request.outcome === undefined) request.diedAt ??= this.#now()
  }
}
