/**
 * Checks the events that the applications on the hosts report. Every accepted message must be handled. A message may be
 * handled twice only if it was in flight when its host was disconnected or killed, and only after its visibility
 * timeout has expired.
 */
import { type Line, laneCount } from './line.ts'

export interface HostFault {
  host: string
  kind: 'killed' | 'cut off'
  from: number
}

interface Delivery {
  id: number
  message: string
  host: string
  at: number
  deletedAt: number
}

/** A redelivery of a message, with the fault that explains it, if any. */
export interface Repeat {
  id: number
  first: Delivery
  again: Delivery
  fault: HostFault | undefined
  /** Set if the redelivery is a violation, and describes why. */
  wrong: string | undefined
}

export interface Verdict {
  accepted: number
  handled: number
  /** The number of duplicate messages that exist because a send was retried after its response was lost. */
  copies: number
  repeats: Repeat[]
  violations: string[]
}

interface Sent {
  tries: number
  /** The message id that the SDK returned. */
  message: string | undefined
}

/** The time for which a response can still be in transit to the application after its peer dies. */
const underwayMs = 100
/** The tolerance for early redelivery. A visibility timeout starts shortly before the application gets the message. */
const earlyMs = 500

export class Ledger {
  readonly faults: HostFault[] = []
  /** The number of applications that have found the queue. */
  ready = 0
  readonly errors = new Map<string, number>()
  /** The number of messages still in the queue. Undefined until the sender has sent all messages. */
  left: number | undefined
  readonly #start = Date.now()
  readonly #fifo: boolean
  readonly #visibilityMs: number
  readonly #sent = new Map<number, Sent>()
  readonly #deliveries: Delivery[] = []
  readonly #open = new Map<string, Delivery>()
  #accepted = 0
  readonly #handled = new Set<number>()

  constructor({ fifo, visibilityMs }: { fifo: boolean; visibilityMs: number }) {
    this.#fifo = fifo
    this.#visibilityMs = visibilityMs
  }

  /** Formats a time as seconds since the applications started. */
  secondsAt(time: number): string {
    return ((time - this.#start) / 1_000).toFixed(1)
  }

  get accepted(): number {
    return this.#accepted
  }

  get handled(): number {
    return this.#handled.size
  }

  add(host: string, line: Line): void {
    switch (line.type) {
      case 'tried':
        for (const id of line.ids) this.#sentOf(id).tries += line.attempts
        break
      case 'accepted': {
        const sent = this.#sentOf(line.id)
        if (sent.message === undefined) this.#accepted++
        sent.message ??= line.message
        break
      }
      case 'received': {
        const { id, message, delivery, at } = line
        const received = { id, message, host, at, deletedAt: Number.POSITIVE_INFINITY }
        this.#deliveries.push(received)
        this.#handled.add(id)
        this.#open.set(`${host} ${delivery}`, received)
        break
      }
      case 'deleted':
        for (const delivery of line.deliveries) {
          const key = `${host} ${delivery}`
          const received = this.#open.get(key)
          if (received !== undefined) received.deletedAt = line.at
          this.#open.delete(key)
        }
        break
      case 'failed': {
        const what = `${host}: ${line.what}: ${line.error}`
        this.errors.set(what, (this.errors.get(what) ?? 0) + 1)
        break
      }
      case 'ready':
        this.ready++
        break
      case 'left':
        this.left = line.count
        break
      default:
        line satisfies never
    }
  }

  verdict(): Verdict {
    const violations: string[] = []
    const byMessage = new Map<string, Delivery[]>()
    const messagesOf = new Map<number, Set<string>>()
    for (const delivery of this.#deliveries.sort((a, b) => a.at - b.at)) {
      const { id, message } = delivery
      // In a FIFO queue, all sends with the same deduplication id count as one message.
      const key = this.#fifo ? String(id) : message
      byMessage.set(key, [...(byMessage.get(key) ?? []), delivery])
      messagesOf.set(id, (messagesOf.get(id) ?? new Set()).add(key))
    }
    let copies = 0
    for (const [id, { message, tries }] of this.#sent) {
      const messages = messagesOf.get(id)
      if (message !== undefined && messages?.has(this.#fifo ? String(id) : message) !== true)
        violations.push(`message ${id} was accepted as ${message} and never handled`)
      copies += Math.max(0, (messages?.size ?? 0) - 1)
      if ((messages?.size ?? 0) > tries)
        violations.push(`message ${id} was sent ${tries} times and came as ${messages?.size} messages`)
    }
    const repeats: Repeat[] = []
    for (const deliveries of byMessage.values())
      for (const [i, again] of deliveries.entries())
        if (i > 0) repeats.push(this.#repeatOf(deliveries[i - 1] as Delivery, again))
    if (this.left !== 0) violations.push(`${this.left ?? 'all'} messages are left in the queue`)
    for (const { id, first, again, wrong } of repeats)
      if (wrong !== undefined)
        violations.push(`message ${id} was handled on ${this.#when(first)}, and on ${this.#when(again)}: ${wrong}`)
    if (this.#fifo) violations.push(...this.#disorder())
    return { accepted: this.#accepted, handled: this.handled, copies, repeats, violations }
  }

  #sentOf(id: number): Sent {
    const known = this.#sent.get(id) ?? { tries: 0, message: undefined }
    this.#sent.set(id, known)
    return known
  }

  #repeatOf(first: Delivery, again: Delivery): Repeat {
    const fault = this.faults.find(
      ({ host, from }) => host === first.host && first.at <= from + underwayMs && first.deletedAt > from,
    )
    const isEarly = again.at - first.at < this.#visibilityMs - earlyMs
    const wrong =
      fault === undefined
        ? 'it was not in flight when that host was cut off or killed'
        : isEarly
          ? 'its visibility timeout was not over'
          : undefined
    return { id: first.id, first, again, fault, wrong }
  }

  #when({ host, at, deletedAt }: Delivery): string {
    const isDeleted = deletedAt < Number.POSITIVE_INFINITY
    return `${host} at ${this.secondsAt(at)} s (${isDeleted ? `deleted at ${this.secondsAt(deletedAt)} s` : 'not deleted'})`
  }

  /** Finds ordering violations. Within a lane (a message group), first deliveries must follow the order of sending. */
  #disorder(): string[] {
    const last = new Map<number, number>()
    const seen = new Set<number>()
    const found: string[] = []
    for (const { id, host } of this.#deliveries) {
      if (seen.has(id)) continue
      seen.add(id)
      const lane = id % laneCount
      const before = last.get(lane)
      if (before !== undefined && before > id) found.push(`message ${id} came to ${host} after ${before} of its group`)
      last.set(lane, Math.max(id, before ?? 0))
    }
    return found
  }
}
