/** Implements `peer.commit` and `peer.schedules` for applications, which act in the default namespace. */
import { GrapevineError } from '../errors.ts'
import { limits } from '../limits.ts'
import { checkMessage, checkSchedule, checkWork } from '../message/addressed.ts'
import { headersOf, headersToResend } from '../queue/headers.ts'
import { codecOf } from '../topic/codec.ts'
import type { AddressedMessage, CommitWork, ScheduleSummary, Schedules } from '../types.ts'
import { invalidOption } from '../validate.ts'
import { shown } from '../wire/given.ts'
import { defaultNamespace } from '../wire/namespace.ts'
import { parseTopic } from '../wire/topic.ts'
import { BrokerError } from './errors.ts'
import { type BrokerParts, Guard } from './parts.ts'
import { anybody } from './permissions.ts'
import type { Scheduled } from './scheduled.ts'
import type { Scheduler } from './schedules.ts'
import { commit, type TransactionSend, type TransactionWork } from './transaction.ts'

export class Application {
  readonly schedules: Schedules
  readonly #parts: BrokerParts

  constructor(parts: BrokerParts, scheduler: Scheduler) {
    this.#parts = parts
    this.schedules = {
      add: async (message, schedule) => {
        checkSchedule(schedule)
        const id = Buffer.from(parts.random.bytes(16)).toString('hex')
        const { envelope, body } = sendOf(checkMessage(message))
        await this.#createQueues([message])
        await this.#commit({ sends: [{ envelope: { ...envelope, schedule: { ...schedule, id } }, body }], acks: [] })
        return id
      },
      list: async () => {
        const found: ScheduleSummary[] = []
        for await (const each of scheduler.list(defaultNamespace))
          if (found.push(summaryOf(each)) === limits.schedulesListedMax) break
        return found.sort((a, b) => a.nextAt - b.nextAt)
      },
      cancel: (id) => scheduler.cancel(defaultNamespace, id),
    }
  }

  async commit(work: CommitWork): Promise<void> {
    const { send, ack } = checkWork(work)
    const sends = send.map(sendOf)
    await this.#createQueues(send)
    await this.#commit({ sends, acks: await Promise.all(ack.map((each) => this.#ackOf(each))) })
  }

  async #commit(work: TransactionWork): Promise<void> {
    try {
      await commit(this.#parts, new Guard(anybody, defaultNamespace), work)
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error
      const { kind, name } = error.subject
      if (error.refusal !== 'not-found') throw invalidOption(kind, `is ${shown(name)}, to which no message can be sent`)
      throw new GrapevineError('NoExchange', `there is no exchange ${name}: create it first`, { exchange: name })
    }
  }

  async #createQueues(messages: readonly AddressedMessage[]): Promise<void> {
    const { queues, temporary } = this.#parts
    for (const name of new Set(messages.flatMap(({ queue }) => (queue === undefined ? [] : parseTopic(queue)))))
      if (!queues.rules.catalog.has(name) && !temporary.has(name)) await queues.openWithCurrentSettings(name)
  }

  async #ackOf({ topic, receipt }: { topic: string; receipt: string }): Promise<TransactionWork['acks'][number]> {
    const { queues } = this.#parts
    const name = parseTopic(topic)
    if (!queues.rules.catalog.has(name)) await queues.rules.catalog.refresh()
    const queue = queues.rules.catalog.has(name) ? (await queues.openWithCurrentSettings(name)).queue : undefined
    const latest = await queue?.latestDelivery(receipt)
    return {
      queueReceipt: { queue: name, receipt },
      // After its visibility timeout, the message could be redelivered while the commit is being written.
      isHeld: () => latest?.isSame === true && !latest.isOver,
      ack: () => queue?.byReceipt(receipt).ack(),
    }
  }
}

function sendOf(message: AddressedMessage): TransactionSend {
  const { queue, exchange, route = '', subject, priority, stickyGroup, expiresMs, dedupId } = message
  const envelope = {
    exchange,
    routes: subject === undefined ? [queue ?? route] : [],
    subject: subject === undefined ? undefined : { name: subject },
    headers: { ...headersToResend(message.headers ?? {}), ...headersOf({ priority, stickyGroup }, 0) },
    key: message.groupId,
    rank: priority ?? 0,
    expiresMs,
    dedupId,
  }
  // Copy the body, because the caller may reuse its buffer.
  return { envelope, body: new Uint8Array(codecOf(message.codec).encode(message.value)) }
}

function summaryOf({ id, envelope, schedule, occurrence }: Scheduled): ScheduleSummary {
  const { exchange, subject, routes } = envelope
  const to = subject ? { subject: subject.name } : exchange ? { exchange, route: routes[0] } : { queue: routes[0] }
  return { id, ...to, ...schedule, nextAt: occurrence.at, sent: occurrence.number }
}
