/**
 * Checks the parts of G7 that are specific to queues. No message is received before its delay ends or after it expires,
 * and only one message is received per deduplication id. The checks allow for differences between the clocks of senders
 * and leaders.
 */

import { limits } from '../../node/index.ts'
import type { Publication } from '../history.ts'
import type { GroupPlan } from '../plan.ts'
import { type GroupDelivery, isAcked } from '../workload/group/history.ts'
import { clockSpread } from './clocks.ts'
import type { Exemptions } from './exemptions.ts'
import type { Evidence } from './judge.ts'

export interface Finding {
  at: number
  text: string
}

/** The tolerance for late timers and rounding (a guess). */
const turnMs = 50
/** The leader decides whether a message has expired. Its commit and its response may then take this long. */
const deliveryMs = limits.queueImmediateMs + limits.queueFreshMs

export function findingsInQueue(
  evidence: Evidence,
  queue: GroupPlan,
  deliveries: readonly GroupDelivery[],
  exemptions: Exemptions,
): Finding[] {
  const { publications } = evidence.history
  // Any peer can lead the queue.
  const peers = evidence.plan.peers.map(({ name }) => name)
  const same = new Map<string, GroupDelivery[]>()
  const wrong: Finding[] = []
  for (const one of deliveries) {
    const publication = publications[one.id ?? -1]
    if (publication === undefined) continue
    const { attributes: { delayMs = 0, expiresMs = Number.POSITIVE_INFINITY } = {}, at } = publication
    const name = `${one.session.peer} received ${one.id} of ${queue.topic} at ${Math.round(one.at)} ms`
    const spreadMs = clockSpread(evidence, peers, one.at) + turnMs
    if (one.at < at + delayMs - spreadMs)
      wrong.push({ at: one.at, text: `${name}, ${Math.round(at + delayMs - one.at)} ms before its time` })
    if (one.at > at + expiresMs + spreadMs + deliveryMs)
      wrong.push({ at: one.at, text: `${name}, ${Math.round(one.at - at - expiresMs)} ms after it expired` })
    const id = dedupOf(queue, publication)
    if (id === undefined) continue
    same.set(id, [...(same.get(id) ?? []), one])
  }
  return [...wrong, ...[...same].flatMap(([id, all]) => receivedTwice(id, all, exemptions))]
}

/**
 * Returns the deduplication id, scoped to the message group in a FIFO queue. The id is valid for the whole run, because
 * no run is longer than the deduplication window.
 */
export function dedupOf({ type }: GroupPlan, { attributes, key }: Publication): string | undefined {
  if (attributes?.dedupId === undefined) return undefined
  return type === 'key-shared' ? `${key}/${attributes.dedupId}` : attributes.dedupId
}

function receivedTwice(id: string, deliveries: readonly GroupDelivery[], exemptions: Exemptions): Finding[] {
  const done = deliveries.find(isAcked)
  if (done?.settled === undefined) return []
  const { at: askedAt, endedAt = 0 } = done.settled
  const { peer } = done.session
  return deliveries
    .filter((next) => next.id !== done.id && next.at > endedAt && !exemptions.between(askedAt, next.at))
    .map(({ session, id: again, at }) => ({
      at,
      text: `${session.peer} received ${again} at ${Math.round(at)} ms, which was sent as ${id}, as ${done.id} was that ${peer} had acknowledged`,
    }))
}
