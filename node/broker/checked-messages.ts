/**
 * Withholds the confirmation of a message that bindings have routed, until this peer's view allows it (`View.check`).
 * The producer's caller sees such a message as routed to one queue, however many queues it reaches in the end.
 */
import { limits } from '../base/limits.ts'
import type { View } from '../cluster/registry/view.ts'
import type { Rerouting, Unconfirmed } from '../messaging/routing/rerouting.ts'
import type { Destination } from './destinations.ts'
import type { SendOutcomes } from './producer.ts'

export interface CheckedMessagesOptions {
  readonly view: Pick<View, 'ticket'>
  readonly rerouting: Rerouting
  /** Sends the message to its new destinations. */
  routeAgain(message: CheckedMessage): Promise<void> | undefined
  /** See `ProducerOptions.hold`. */
  hold(bytes: number): void
  onError(error: unknown): void
  onEnded(): void
}

export interface Routed {
  /** The result of the latest routing. */
  destination: Destination
  readonly body: Uint8Array
  readonly onUnroutable: (() => void) | undefined
}

/** Receives the outcomes of one message's queues, in place of the producer's caller. */
export class CheckedMessage implements SendOutcomes, Unconfirmed {
  readonly isConfirmed = true
  readonly routed: Routed
  readonly ticket: number
  readonly #owner: CheckedMessages
  readonly #outcomes: SendOutcomes
  readonly #tag: number
  #queues = 0
  /** The number of queues that have not answered. */
  left = 0
  #failure: 'full' | 'unknown' | undefined

  constructor(owner: CheckedMessages, routed: Routed, outcomes: SendOutcomes, tag: number) {
    this.#owner = owner
    this.routed = routed
    this.#outcomes = outcomes
    this.#tag = tag
    this.ticket = owner.options.view.ticket()
  }

  onRouted(queues: number): number {
    this.#queues += queues
    this.left += queues
    if (this.left === 0) this.#owner.check(this)
    return this.#tag
  }

  onStored(): void {
    if (--this.left > 0) return
    if (this.#failure === undefined) this.#owner.check(this)
    else this.end()
  }

  onFailed(_tag: number, isFull = false): void {
    this.#failure = isFull && this.#failure !== 'unknown' ? 'full' : 'unknown'
    this.onStored()
  }

  routeAgain(): Promise<void> | undefined {
    return this.#owner.options.routeAgain(this)
  }

  /** Reports the outcome, once. */
  end(isChecked = true): void {
    if (!this.#owner.delete(this)) return
    if (!isChecked || this.#failure !== undefined) this.#outcomes.onFailed(this.#tag, this.#failure === 'full')
    else {
      if (this.#queues === 0) this.routed.onUnroutable?.()
      this.#outcomes.onStored(this.#tag)
    }
    this.#owner.options.onEnded()
  }
}

export class CheckedMessages {
  readonly options: CheckedMessagesOptions
  readonly #open = new Set<CheckedMessage>()
  /** The messages whose queues have all answered in this turn. They share a check. */
  #stored: CheckedMessage[] = []

  constructor(options: CheckedMessagesOptions) {
    this.options = options
  }

  get size(): number {
    return this.#open.size
  }

  add(routed: Routed, outcomes: SendOutcomes, tag: number): CheckedMessage {
    const message = new CheckedMessage(this, routed, outcomes, tag)
    this.#open.add(message)
    this.options.rerouting.add(message, routed.destination.changes ?? 0)
    return message
  }

  delete(message: CheckedMessage): boolean {
    this.options.rerouting.delete(message)
    return this.#open.delete(message)
  }

  check(message: CheckedMessage): void {
    if (this.#stored.push(message) === 1) queueMicrotask(() => void this.#check().catch(this.options.onError))
  }

  async #check(): Promise<void> {
    const { rerouting, hold, onError } = this.options
    const messages = this.#stored
    this.#stored = []
    let [ticket, bytes] = [0, 0]
    for (const message of messages) {
      ticket = Math.max(ticket, message.ticket)
      bytes += message.routed.body.length + limits.clientEntryBytes
    }
    hold(bytes)
    const isChecked = await rerouting.check(ticket).then(() => true, onError)
    hold(-bytes)
    // A message that has been routed again comes back when its new queues have answered.
    for (const message of messages) if (message.left === 0) message.end(isChecked === true)
  }
}
