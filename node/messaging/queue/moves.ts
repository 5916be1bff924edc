/**
 * Moves messages out of a queue, to another queue or back to their sources. A move creates no queue, and stops at a
 * full destination. `redrive.ts` does the work.
 */

import { isError } from '../../base/errors.ts'
import { deadLetterHeaders, sendHeaders } from '../../base/message/headers.ts'
import type { Headers, TopicName } from '../../base/types/common.ts'
import { invalidOption } from '../../base/validate.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { isOwn, isTopicName } from '../../base/wire/topic.ts'
import type { LogQueue } from '../lending/client/queue.ts'
import { queueGroup } from '../lending/settings.ts'
import { codecOf } from '../topic/codec.ts'
import type { Topics } from '../topic/topics.ts'
import type { Queues } from './queues.ts'
import { groupTarget, type Place, type Resend, redrive, type Target } from './redrive.ts'

export interface Moved {
  count: number
  /** `paused` stands for a pause that a consumer of the source has asked for. The rule `paused` stops no move. */
  stoppedBy?: 'full' | 'paused'
}

export interface MoveRequest {
  to: string
  max: number
  /** Throws if the caller may no longer move messages. */
  recheck?: (() => void) | undefined
}

export interface ReturnRequest {
  max?: number | undefined
  ids?: readonly string[] | undefined
  /** Whether the caller may send to the source that a dead letter names. */
  mayWrite?: ((source: TopicName) => boolean) | undefined
}

interface MoveParts {
  readonly queues: Queues
  readonly topics: Topics
}

/** Turns the outcome of a redrive into an answer. */
export async function movedBy(moving: Promise<number>): Promise<Moved> {
  try {
    return { count: await moving }
  } catch (error) {
    if (!isError(error, 'QueueTooLong') || error.data.moved === undefined) throw error
    return { count: error.data.moved, stoppedBy: 'full' }
  }
}

/** Rejects with `InvalidOption` if there is no such queue, because the name may be mistyped. */
export async function findDestination(queues: Queues, to: TopicName): Promise<LogQueue> {
  const queue = await queues.find(to)
  if (queue !== undefined) return queue
  throw invalidOption('to', `is ${to}, and there is no such durable queue: check the name, or create the queue first`)
}

/** A crash between the send and the acknowledgement leaves a message in both queues. */
export async function moveAll(
  { queues }: MoveParts,
  from: TopicName,
  { to, max, recheck }: MoveRequest & { to: TopicName },
): Promise<number> {
  if (to === from) throw invalidOption('to', `is ${to}, and a queue cannot be moved to itself: choose another queue`)
  const destination = await findDestination(queues, to)
  const source = await queues.openIfThere(from)
  if (source === undefined) return 0
  const sender = await queues.openWithCurrentSettings(to)
  const isFifo = destination.settings.type === 'key-shared'
  const resend: Resend = async ({ value, headers, key, id }) => {
    recheck?.()
    // A FIFO queue requires a message group for every message.
    await sender.send(value, { headers, ...(isFifo && { groupId: key ?? id }) })
    return true
  }
  return redrive({ dead: source, targetOf: () => resend, queueOf: () => destination, original: queues.original }, max)
}

/** Leaves a message in place unless its source is a durable queue, or a group on a topic, that still exists. */
export async function returnToSources(
  parts: MoveParts,
  from: TopicName,
  { max, ids, mayWrite = () => true }: ReturnRequest & { max: number },
): Promise<number> {
  const { queues } = parts
  const dead = await queues.openIfThere(from)
  if (dead === undefined) return 0
  const groups = new Map<LogQueue, Target>()
  const openedOf = (headers: Headers): LogQueue | undefined => {
    const place = sourceOf(headers)
    const opened = place && openSource(queues, place)
    return opened?.name === from ? undefined : opened
  }
  const targetOf = (headers: Headers): Target | undefined => {
    const opened = openedOf(headers)
    const group = opened?.log.group
    if (opened === undefined || !mayWrite(group?.topic ?? opened.name)) return undefined
    if (group === undefined) return queueTarget(queues, opened.name, headers)
    return getOrAdd(groups, opened, () =>
      groupTarget(parts.topics.own(group.topic, codecOf('bytes')), group.name, opened),
    )
  }
  // A message that fails again at once must not keep the redrive running.
  const { records } = await dead.counts()
  const redriving = { dead, targetOf, queueOf: openedOf, hasManyTargets: true, original: queues.original }
  return redrive(redriving, Math.min(max, records), ids)
}

/** A message that a queue has refused on arrival names no group. */
function sourceOf(headers: Headers): Place | undefined {
  const { [deadLetterHeaders.topic]: name, [deadLetterHeaders.group]: group = queueGroup } = headers
  return name !== undefined && isTopicName(name) && !isOwn(name) ? { name, group } : undefined
}

function openSource({ logs }: Queues, { name, group }: Place): LogQueue | undefined {
  if (group === queueGroup) return logs.open(name)
  const log = logs.catalog.groupsOf(name).find((each) => each.group?.name === group)
  return log && logs.open(log.name)
}

/** A dead-letter exchange removes the priority that a queue has derived from the sender's rank. */
function queueTarget(queues: Queues, name: TopicName, letter: Headers): Target {
  const rank = Number(letter[sendHeaders.rank]) || undefined
  const headers = (): Headers => queues.rules.intake.headersFor(name, { rank })
  return { topic: queues.senderTo(name), group: queueGroup, headers }
}
