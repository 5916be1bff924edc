/** Routes the messages of a client's transaction, and commits them together with the client's acknowledgements. */

import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { TopicName } from '../base/types.ts'
import { Work } from '../base/wire/work.ts'
import type { CommitAck, Write } from '../messaging/commit/commits.ts'
import { isRefusing, noRules } from '../messaging/lending/rules.ts'
import { tooLong } from '../messaging/lending/settings.ts'
import type { Admission } from '../messaging/queue/intake.ts'
import type { Settleable } from './consumer.ts'
import { type Destination, Destinations, valueFor } from './destinations.ts'
import type { Envelope } from './envelope.ts'
import { brokerErrors } from './errors.ts'
import type { Guard } from './guard.ts'
import type { BrokerParts } from './parts.ts'

export interface TransactionSend {
  readonly envelope: Envelope
  readonly body: Uint8Array
  /** Replaces the guard of the commit, so that an application can send to several namespaces at once. */
  readonly guard?: Guard | undefined
  /** If true, a queue that refuses messages when it is full takes this message anyway. */
  readonly isForced?: boolean
  /** Called before the commit if no queue receives the message. If it throws, the commit has no effect. */
  readonly onUnroutable?: (() => void) | undefined
}

export interface TransactionWork {
  readonly sends: readonly TransactionSend[]
  readonly acks: readonly Pick<Settleable, 'ack' | 'isHeld' | 'queueReceipt'>[]
}

/** See `Scope.commit`. `more` are further writes that belong to the commit. */
export async function commit(
  parts: BrokerParts,
  guard: Guard,
  { sends, acks }: TransactionWork,
  more: readonly Write[] = [],
): Promise<void> {
  const { view } = parts
  // A commit is whole or absent, so it takes the barrier first instead of routing again.
  const hasBindings = sends.some(({ envelope }) => (envelope.exchange ?? envelope.subject) !== undefined)
  await (hasBindings ? view.barrier() : view.fresh())
  const routed = await route(parts, guard, sends)
  const writes = await admit(parts, routed)
  for (const { destination, onUnroutable } of routed)
    if (destination.targets.length === 0 && destination.sendToOthers === undefined) onUnroutable?.()
  await parts.commits.commit([...writes, ...more], acks.map(commitAckOf))
  for (const {
    destination: { flow, targets, sendToOthers },
    onUnroutable,
  } of routed)
    flow?.onPublished(targets.length + (sendToOthers ? 1 : 0), onUnroutable !== undefined)
  await sendToTemporary(parts, routed)
}

/** Temporary queues keep nothing across a crash, so they come after the commit. A full queue drops messages. */
async function sendToTemporary(parts: BrokerParts, routed: readonly Routed[]): Promise<void> {
  const others = routed.flatMap(({ destination: { sendToOthers, headers, envelope }, body }) => {
    return sendToOthers?.(new Uint8Array(body), { headers, expiresMs: envelope.expiresMs }) ?? []
  })
  const reporting = parts.clock.tasks.reporting('send to a temporary queue', brokerErrors)
  await Promise.all(others.filter((sent) => sent !== 'stored').map((sent) => sent.catch(reporting)))
}

type Routed = TransactionSend & { destination: Destination }

async function route(parts: BrokerParts, guard: Guard, sends: readonly TransactionSend[]): Promise<Routed[]> {
  await parts.view.loading
  const usual = new Destinations(parts, guard)
  const routed: Routed[] = []
  let isFresh = false
  const copies: Work = new Work(limits.commitCopiesBytesMax, () => tooManyCopies(copies.steps))
  for (const send of sends) {
    const { envelope } = send
    const destinations = send.guard === undefined ? usual : new Destinations(parts, send.guard)
    const last = routed.at(-1)?.destination
    let destination = last?.envelope === envelope && !last.isScheduled ? last : destinations.of(envelope)
    if (!destination.isFound) {
      if (!isFresh || envelope.subject !== undefined) await destinations.lookUp(envelope)
      destination = destinations.require(envelope)
      isFresh ||= envelope.subject === undefined
    }
    routed.push({ ...send, destination })
    const { length, 0: first } = destination.targets
    if (first && !envelope.isExempt)
      copies.spend((length - 1) * (send.body.length + first.overhead + limits.commitCopyBytes))
    const pause = routed.length < sends.length ? parts.clock.breathe() : undefined
    if (pause !== undefined) await pause
  }
  return routed
}

function tooManyCopies(bytes: number): GrapevineError<'RecordTooLarge'> {
  const sentence = 'the messages of the transaction go to too many queues: commit fewer messages at a time'
  return new GrapevineError('RecordTooLarge', sentence, { bytes, limitBytes: limits.commitCopiesBytesMax })
}

/** Applies the schemas and length limits of the queues to the whole transaction. Rejects with `QueueTooLong`. */
async function admit(parts: BrokerParts, routed: readonly Routed[]): Promise<Write[]> {
  const { intake, catalog } = parts.queues.rules
  for (const { destination, envelope, body } of routed)
    if (destination.guarded !== undefined) await parts.topics.gate.check(destination.guarded, body, envelope.headers)
  const writes: Write[] = []
  const ahead = new Map<TopicName, { count: number; bytes: number }>()
  /** For each queue that needs no decision for each message, the check of its last message, which covers all. */
  const lastChecks = new Map<TopicName, () => Promise<Admission>>()
  for (const { destination, body, isForced } of routed)
    for (const target of destination.targets) {
      const { name: topic, key, headers = {} } = target
      const isAdmitted = isForced && isRefusing(catalog.rulesOf(topic) ?? noRules)
      if (!isAdmitted && (target.mustAdmit || catalog.has(topic))) {
        const { count, bytes } = ahead.get(topic) ?? { count: 0, bytes: 0 }
        const letter = { value: body, headers: destination.headers }
        const check = () => intake.admit(topic, letter, destination.envelope.expiresMs, { count, bytes })
        if (!target.mustAdmit) lastChecks.set(topic, check)
        const admission = target.mustAdmit ? await check() : 'admitted'
        if (admission === 'refused') throw tooLong(topic)
        if (admission === 'dropped') continue
        ahead.set(topic, { count: count + 1, bytes: bytes + body.length })
      }
      writes.push({ topic, key, headers, value: valueFor(target, body) })
    }
  for (const [topic, check] of lastChecks) if ((await check()) === 'refused') throw tooLong(topic)
  return writes
}

function commitAckOf(settleable: TransactionWork['acks'][number]): CommitAck {
  return { receipt: settleable.queueReceipt, isHeld: () => settleable.isHeld(), ack: () => settleable.ack() }
}
