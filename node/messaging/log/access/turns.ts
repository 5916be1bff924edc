/**
 * Gives the requests of one client connection a ticket of each leader that they go to. A new ticket is used only if the
 * client is still waiting after the leader has issued it. See `turn-order.ts` for the leader's side.
 */
import { limits } from '../../../base/limits.ts'
import type { TopicName } from '../../../base/types.ts'
import { setBounded } from '../../../base/wire/maps.ts'
import type { Ticket } from '../replica/turn-order.ts'

/** The request has had no effect under its last ticket, and the client must send it again. */
export class TurnRefused extends Error {
  constructor() {
    super('the leader has changed, or the client has gone on through another connection: send the request again')
  }
}

export interface Caller {
  /** Whether the connection has closed, or has begun to close. */
  isGone(): boolean
  /** When the client was last known to be sending, and whether that was within `limits.clientPromptMs`. */
  heard(): { readonly at: number; readonly isPrompt: boolean }
  /** Asks a silent client for a sign of life. Resolves when it has come, or is overdue. */
  ping?(): Promise<void>
  /** Whether all later requests must fail too, because the client will send them again after this error. */
  stopsAfter?(error: unknown): boolean
}

export interface Issued {
  readonly ticket: Ticket
  /** Whether the partition has never had a record, so that no request can be overtaken. */
  readonly isEmpty: boolean
}

export interface TurnRequest<T> {
  issue(): Promise<Issued>
  /** Rejects with `TurnRefused` if the leader refuses the ticket. */
  send(ticket: Ticket): Promise<T>
}

interface Entry extends TurnRequest<unknown> {
  isSent: boolean
  resolve(answer: unknown): void
  reject(error: unknown): void
}

export class Turns {
  readonly #caller: Caller
  readonly #lanes = new Map<TopicName, Lane>()

  constructor(caller: Caller) {
    this.#caller = caller
  }

  /** The requests for one partition reach its leader in the order of the calls. Rejects with `TurnRefused`. */
  run<T>(topic: TopicName, request: TurnRequest<T>): Promise<T> {
    let lane = this.#lanes.get(topic)
    if (lane === undefined) {
      lane = new Lane(this.#caller)
      setBounded(this.#lanes, topic, lane, limits.logTurnsMax)
    }
    return lane.run(request)
  }
}

class Lane {
  readonly #caller: Caller
  /** The requests without an outcome, oldest first. */
  readonly #entries = new Set<Entry>()
  #ticket: Ticket | undefined
  /** A ticket that came too late. It serves once the client sends again, which shows that the client is still there. */
  #spare: { readonly ticket: Ticket; readonly heardAt: number } | undefined
  /** The requests that the leader has, and the call for a ticket. */
  #busy = 0
  #failure: { error: unknown } | undefined

  constructor(caller: Caller) {
    this.#caller = caller
  }

  run<T>({ issue, send }: TurnRequest<T>): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure.error)
    return new Promise<T>((resolve, reject) => {
      const entry = { issue, send, isSent: false, resolve, reject } as Entry
      const spare = this.#spare
      this.#spare = undefined
      if (spare && !this.#caller.isGone() && spare.heardAt !== this.#caller.heard().at) this.#ticket = spare.ticket
      this.#entries.add(entry)
      if (this.#ticket === undefined) this.#renewIfIdle()
      else this.#send(entry, this.#ticket)
    })
  }

  #send(entry: Entry, ticket: Ticket): void {
    entry.isSent = true
    this.#await(
      entry.send(ticket),
      (error) => this.#onFailed(entry, error),
      (answer) => {
        this.#entries.delete(entry)
        entry.resolve(answer)
      },
    )
  }

  #onFailed(entry: Entry, error: unknown): void {
    entry.isSent = false
    const isOutdated = error instanceof TurnRefused
    if (isOutdated) this.#ticket = undefined
    if (isOutdated && this.#failure === undefined) return
    this.#entries.delete(entry)
    entry.reject(error)
    if (this.#caller.stopsAfter?.(error)) this.#failWaiting(new TurnRefused())
  }

  /** The refused requests go again in their order, so a new ticket waits until no request is on its way. */
  #renewIfIdle(): void {
    const [first] = this.#ticket === undefined && this.#busy === 0 ? this.#entries : []
    if (first !== undefined)
      this.#await(
        this.#issue(first),
        (error) => this.#failWaiting(error),
        (issued) => this.#onIssued(issued),
      )
  }

  async #issue({ issue }: Entry): Promise<Issued> {
    const issued = await issue()
    if (!issued.isEmpty && !this.#caller.heard().isPrompt && !this.#caller.isGone()) await this.#caller.ping?.()
    return issued
  }

  #onIssued({ ticket, isEmpty }: Issued): void {
    const { at: heardAt, isPrompt } = this.#caller.heard()
    // The end of a connection goes unnoticed if the client is cut off too, so a long silence counts like an end.
    if (this.#caller.isGone() || !(isPrompt || isEmpty)) {
      this.#spare = { ticket, heardAt }
      this.#failWaiting(new TurnRefused())
      return
    }
    this.#ticket = ticket
    for (const entry of this.#entries) this.#send(entry, ticket)
  }

  #failWaiting(error: unknown): void {
    if (this.#caller.stopsAfter?.(error)) this.#failure ??= { error }
    for (const entry of this.#entries) if (!entry.isSent && this.#entries.delete(entry)) entry.reject(error)
  }

  #await<T>(work: Promise<T>, onError: (error: unknown) => void, onAnswer: (answer: T) => void): void {
    this.#busy++
    const then =
      <V>(act: (value: V) => void) =>
      (value: V) => {
        this.#busy--
        act(value)
        this.#renewIfIdle()
      }
    work.then(then(onAnswer), then(onError))
  }
}
