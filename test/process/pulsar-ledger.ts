/** Judges what the clients of `pulsar-hosts.test.ts` have printed. */
import type { Cut } from './outages.ts'

/** A host numbers its messages, and has keys of its own. `due` is the time of a delayed message. */
interface Message {
  key: string
  number: number
  due: number | null
}

export interface Line {
  /** A consumer prints `processed` before an acknowledgement, and `acknowledged` when it has the receipt. */
  type: 'subscribed' | 'sent' | 'confirmed' | 'drained' | 'received' | 'processed' | 'acknowledged' | 'disconnected'
  topic: string
  /** Microseconds on the monotonic clock, which the hosts share. */
  at: number
  subscription?: string
  message?: Message
  /** The partition and the entry id of a received message. */
  entry?: string
  /** When the message was received, on the wall clock. */
  time?: number
  /** What the Java client knew about the delivery. It only helps to explain a violation. */
  state?: string
  /** The address of the peer from which the Java client has received the message. */
  peer?: string
}

type Event = Line & { host: string; id: string }

export const topics = ['jobs', 'orders']
const keySharedTopic = 'orders'

export class PulsarLedger {
  readonly subscriptions: readonly string[]
  readonly cuts: Cut[] = []
  readonly #events: Event[] = []
  readonly #heldUp = new Set<Event>()
  /** The counts for each type, client and subscription, and the ids for each type and subscription. */
  readonly #counts = new Map<string, number>()
  readonly #ids = new Map<string, Set<string>>()

  constructor(subscriptions: readonly string[]) {
    this.subscriptions = subscriptions
  }

  add(host: string, line: Line): void {
    const { type, topic, subscription, message } = line
    const id = `${topic} ${message?.key} ${message?.number}`
    this.#events.push({ ...line, host, id })
    this.#counts.set(`${type} ${host} ${topic} ${subscription}`, this.count(type, { host, topic }, subscription) + 1)
    this.#ids.set(`${type} ${subscription}`, this.#idsOf(type, subscription).add(id))
  }

  count(type: Line['type'], { host, topic }: { host: string; topic: string }, subscription?: string): number {
    return this.#counts.get(`${type} ${host} ${topic} ${subscription}`) ?? 0
  }

  get isFinished(): boolean {
    const { size } = this.#idsOf('sent')
    const stages = [this.#idsOf('confirmed'), ...this.subscriptions.map((name) => this.#idsOf('processed', name))]
    return stages.every((ids) => ids.size === size)
  }

  /** Lists the messages that are not yet confirmed, or that a subscription has not yet processed. */
  unfinished(): string[] {
    const confirmed = this.#idsOf('confirmed')
    const unconfirmed = [...this.#idsOf('sent').difference(confirmed)].map((id) => `${id} is not confirmed`)
    const missing = this.subscriptions.flatMap((name) =>
      [...confirmed.difference(this.#idsOf('processed', name))].map(
        (id) => `${id} is lost or stalled in the subscription ${name}`,
      ),
    )
    return [...unconfirmed, ...missing]
  }

  violations(): string[] {
    const received = this.#select({ type: 'received' })
    const early = received.filter(({ message, time }) => time < (message.due ?? 0))
    const entries = new Map(received.map(({ id, entry }) => [id, entry]))
    const doubled = received.filter(({ id, entry }) => entries.get(id) !== entry)
    return [
      ...early.map((event) => `${receiptOf(event)} before its time`),
      ...doubled.map(({ id, entry }) => `${id} is stored at ${entry} and at ${entries.get(id)}`),
      ...this.subscriptions.flatMap((subscription) => [
        ...this.#revived(subscription),
        ...this.#overtaking(subscription),
      ]),
    ]
  }

  toString(): string {
    const received = this.subscriptions.map((subscription) => {
      const { size } = this.#idsOf('received', subscription)
      const again = this.#select({ type: 'received', subscription }).length - size
      return `${size} received by ${subscription} (${again} again)`
    })
    const confirmed = this.#select({ type: 'confirmed' })
    const delayed = confirmed.filter(({ message }) => message.due !== null)
    const { size } = this.#idsOf('acknowledged', 'java')
    const receipts =
      size > 0 ? [`${size} acknowledged with a receipt (${this.#heldUp.size} copies were held up in outages)`] : []
    return [`${confirmed.length} confirmed (${delayed.length} delayed)`, ...received, ...receipts].join(', ')
  }

  *#revived(subscription: string): Generator<string> {
    const acknowledged = new Map<string, number>()
    for (const event of this.#historyOf({ subscription })) {
      if (event.type === 'acknowledged' && !acknowledged.has(event.id)) acknowledged.set(event.id, event.at)
      if (event.type !== 'received' || !acknowledged.has(event.id)) continue
      if (this.#wasHeldUp(event, acknowledged.get(event.id))) this.#heldUp.add(event)
      else yield `${receiptOf(event)} after its acknowledgement was confirmed: ${this.#storyOf(event)}`
    }
  }

  /**
   * A copy that was sent into a cut, or that waited in a paused peer's output, arrives after the outage. The consumer
   * has lost its lease meanwhile, and the client's listener runs just before or just after the client learns so.
   */
  #wasHeldUp({ host, topic, peer, at }: Event, acknowledgedAt: number): boolean {
    const isEnding = this.#select({ type: 'disconnected', host, topic }).some((each) => Math.abs(each.at - at) < 1e6)
    const wasBetween = ({ separates, from, heldUntil }: Cut) =>
      separates(host, peer) && from < acknowledgedAt && at < heldUntil + 1e6
    return isEnding && this.cuts.some(wasBetween)
  }

  #storyOf({ id, subscription, at, message }: Event): string {
    const steps = this.#historyOf({ id, subscription }).map(
      (each) => `${each.host} ${each.type} at ${Math.round((each.at - at) / 1_000)} ms ${each.state ?? ''}`,
    )
    return `${message.due === null ? '' : 'delayed, '}${steps.join(', ')}`
  }

  /**
   * A consumer may receive a message only if each earlier message of that key is processed, or is with that consumer.
   * Delayed messages have a producer of their own, so they have no place in this order.
   */
  *#overtaking(subscription: string): Generator<string> {
    const sent = this.#select({ type: 'sent', topic: keySharedTopic }).filter(({ message }) => message.due === null)
    const unprocessed = Map.groupBy(sent, ({ message }) => message.key)
    const held = new Set<string>()
    for (const event of this.#historyOf({ subscription, topic: keySharedTopic })) {
      const { type, host, id, message } = event
      const ofKey = unprocessed.get(message?.key) ?? []
      if (type === 'processed')
        unprocessed.set(
          message.key,
          ofKey.filter((each) => each.id !== id),
        )
      if (type !== 'received' || message.due !== null) continue
      held.add(`${host} ${id}`)
      const overtaken = ofKey.find((each) => each.message.number < message.number && !held.has(`${host} ${each.id}`))
      if (overtaken !== undefined) yield `${receiptOf(event)}, but not the unprocessed ${overtaken.id}`
    }
  }

  #historyOf(where: Partial<Event>): Event[] {
    return this.#select(where).sort((a, b) => a.at - b.at)
  }

  #idsOf(type: Line['type'], subscription?: string): Set<string> {
    return this.#ids.get(`${type} ${subscription}`) ?? new Set()
  }

  #select(where: Partial<Event>): Event[] {
    const fields = Object.entries(where)
    return this.#events.filter((event) => fields.every(([name, value]) => event[name] === value))
  }
}

function receiptOf({ host, id, subscription }: Event): string {
  return `${host} received ${id} in the subscription ${subscription}`
}
