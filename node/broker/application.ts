/** Implements `peer.commit` and `peer.schedules` for applications, which use the stored names of all namespaces. */

import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { checkSchedule, checkWork, isRepeating } from '../base/message/addressed.ts'
import type { AddressedMessage, CommitWork, Headers, ScheduleSummary, Schedules } from '../base/types.ts'
import { invalidOption } from '../base/validate.ts'
import { shown } from '../base/wire/given.ts'
import { defaultNamespace, nameOf, namespaceOf, storedNameOf } from '../base/wire/namespace.ts'
import { parseTopic } from '../base/wire/topic.ts'
import { headersOf, headersToResend } from '../messaging/lending/headers.ts'
import { checkSendOptions } from '../messaging/queue/settings.ts'
import { codecOf } from '../messaging/topic/codec.ts'
import type { Envelope } from './envelope.ts'
import { BrokerError } from './errors.ts'
import { membersOf } from './flow.ts'
import { Guard } from './guard.ts'
import type { BrokerParts } from './parts.ts'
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
      // Only the HTTP API passes `user`.
      add: async (message, schedule, user?: string) => {
        checkSchedule(message, schedule)
        const { envelope, body } = sendOf(message)
        await this.#prepareQueues([message])
        const send = this.#inNamespace({ envelope, body })
        const name = schedule.name ?? (isRepeating(schedule) ? message.dedupId : undefined)
        const namespace = send.guard?.namespace ?? defaultNamespace
        const definition = { namespace, envelope: send.envelope, schedule: { ...schedule, name }, user, body }
        const store = (own: Envelope) => this.#commit({ sends: [{ ...send, envelope: own }], acks: [] })
        return scheduler.add(definition, store)
      },
      list: async () => {
        const found: ScheduleSummary[] = []
        for await (const each of scheduler.list()) if (found.push(summaryOf(each)) === limits.schedulesListedMax) break
        return found.sort((a, b) => a.nextAt - b.nextAt)
      },
      cancel: (id, user?: string) => scheduler.cancel(id, user),
    }
  }

  async commit(work: CommitWork): Promise<void> {
    const { send, ack } = checkWork(work)
    const members = send.flatMap((message) => membersOf(message, this.#parts.random))
    const sends = members.map(({ message, headers }) => sendOf(message, headers))
    for (const { message, headers } of members)
      if (headers !== undefined && this.#parts.temporary.has(parseTopic(message.queue as string)))
        throw invalidOption('queue', `is ${shown(message.queue)}, which is temporary and cannot hold a job of a flow`)
    await this.#prepareQueues(members.map(({ message }) => message))
    const acks = await Promise.all(ack.map((each) => this.#ackOf(each)))
    await this.#commit({ sends: sends.map((each) => this.#inNamespace(each)), acks })
  }

  /** Splits the stored name of the queue or exchange, because routing takes a namespace and a name within it. */
  #inNamespace({ envelope, body }: TransactionSend): TransactionSend {
    const { exchange, subject, routes } = envelope
    if (subject !== undefined) return { envelope, body }
    const stored = exchange ?? (routes[0] as string)
    const guard = new Guard(anybody, namespaceOf(stored))
    if (exchange !== undefined) return { envelope: { ...envelope, exchange: nameOf(exchange) }, body, guard }
    const name = this.#parts.queues.rules.catalog.nameOf(parseTopic(stored))
    const refuse = () => {
      throw invalidOption('queue', `is ${shown(stored)}, to which no message can be sent`)
    }
    if (storedNameOf(guard.namespace, name) !== stored) refuse()
    return { envelope: { ...envelope, routes: [name] }, body, guard, onUnroutable: refuse }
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

  async #prepareQueues(messages: readonly AddressedMessage[]): Promise<void> {
    const { queues, temporary } = this.#parts
    for (const name of new Set(messages.flatMap(({ queue }) => (queue === undefined ? [] : parseTopic(queue)))))
      if (!queues.rules.catalog.has(name) && !temporary.has(name)) await queues.openWithCurrentSettings(name)
    // A group of the wrong kind would have no effect, so refuse it as `send` does.
    for (const { queue, groupId, stickyGroup } of messages) {
      if (queue === undefined || (groupId ?? stickyGroup) === undefined || temporary.has(parseTopic(queue))) continue
      const { backend } = await queues.openWithCurrentSettings(parseTopic(queue))
      checkSendOptions({ groupId, stickyGroup }, backend.settings.type === 'key-shared')
    }
  }

  async #ackOf({ topic, receipt }: { topic: string; receipt: string }): Promise<TransactionWork['acks'][number]> {
    const { queues } = this.#parts
    const name = parseTopic(topic)
    if (!queues.rules.catalog.has(name)) await this.#parts.view.lookUp()
    const queue = queues.rules.catalog.has(name) ? await queues.openWithCurrentSettings(name) : undefined
    const latest = await queue?.latestDelivery(receipt)
    return {
      queueReceipt: { queue: name, receipt },
      // After its visibility timeout, the message could be redelivered while the commit is being written.
      isHeld: () => latest?.isSame === true && !latest.isOver,
      ack: () => queue?.byReceipt(receipt).ack(),
    }
  }
}

function sendOf(message: AddressedMessage, flowHeaders?: Headers): TransactionSend {
  const { queue, exchange, route = '', subject, priority, stickyGroup, tenant, expiresMs, dedupId, jobId } = message
  const envelope = {
    exchange,
    routes: subject === undefined ? [queue ?? route] : [],
    subject: subject === undefined ? undefined : { name: subject },
    headers: {
      ...headersToResend(message.headers ?? {}, priority),
      ...headersOf({ priority, stickyGroup, tenant, jobId }, 0),
      ...flowHeaders,
    },
    key: message.groupId,
    rank: priority ?? 0,
    expiresMs,
    dedupId,
  }
  // Copy the body, because the caller may reuse its buffer.
  return { envelope, body: new Uint8Array(codecOf(message.codec).encode(message.value)) }
}

function summaryOf({ id, namespace, envelope, schedule, occurrence }: Scheduled): ScheduleSummary {
  const { exchange, subject, routes } = envelope
  const stored = storedNameOf(namespace, exchange ?? routes[0] ?? '')
  const to = subject ? { subject: subject.name } : exchange ? { exchange: stored, route: routes[0] } : { queue: stored }
  return {
    id,
    ...(namespace !== defaultNamespace && { namespace }),
    ...to,
    ...schedule,
    nextAt: occurrence.at,
    sent: occurrence.number,
  }
}
