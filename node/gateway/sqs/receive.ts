/** Implements the SQS action `ReceiveMessage`. */
import { expecting } from '../../base/tasks.ts'
import { attemptKey, repeated } from './attempt.ts'
import { type Call, queueOf } from './call.ts'
import { roomIn } from './in-flight.ts'
import { idIn, integerIn, textsIn } from './input.ts'
import { messageOf } from './message.ts'
import { attributesOf } from './queues.ts'
import { requireRight, requireSubject } from './rights.ts'

const count = { min: 1, max: 10, reason: 'Must be between 1 and 10, if provided.' }
const wait = { min: 0, max: 20, reason: 'Must be >= 0 and <= 20, if provided.' }
export const visibility = { min: 0, max: 43_200, reason: 'Must be between 0 and 43200, if provided.' }

export async function receiveMessage(call: Call): Promise<object> {
  const { input, place, signal, queues, holder } = call
  const queue = await queueOf(call)
  const max = integerIn(input, 'MaxNumberOfMessages', count) ?? 1
  const waitSeconds = integerIn(input, 'WaitTimeSeconds', wait)
  const visibleAfter = integerIn(input, 'VisibilityTimeout', visibility)
  const asked = {
    system: new Set([...textsIn(input, 'AttributeNames'), ...textsIn(input, 'MessageSystemAttributeNames')]),
    attributes: textsIn(input, 'MessageAttributeNames'),
  }
  const attributes = attributesOf(queue)
  const visibilityMs = 1_000 * (visibleAfter ?? Number(attributes.VisibilityTimeout))
  const attempt = queue.isFifo ? idIn(input, 'ReceiveRequestAttemptId') : undefined
  const isKnown = attempt !== undefined && queues.attempts.get(attemptKey(queue, attempt)) !== undefined
  const again = attempt && (await repeated(call, queue, attempt, visibilityMs))
  if (again) return { Messages: again }
  const waitMs = 1_000 * (waitSeconds ?? Number(attributes.ReceiveMessageWaitTimeSeconds))
  const { room, leftMs } = await roomIn(call, queue, waitMs)
  if (room === 0) return {}
  const how = { max: Math.min(max, room), waitMs: leftMs, signal, runs: queue.isFifo }
  // The leader of a queue also knows the attempts that were made through other peers.
  const records = await queue.core.receive(how, {
    holder,
    attemptId: isKnown ? undefined : attempt,
    defaults: 'unlimited',
  })
  const returnAll = () => {
    for (const record of records) record.returnUnused()
  }
  try {
    if (records.length > 0) await queues.view.fresh()
    // Check again, because the user may have lost the permission while the request waited.
    requireRight(call, queue.name)
    for (const { headers } of records) requireSubject(call, queue, headers)
  } catch (error) {
    returnAll()
    throw error
  }
  if (signal.aborted) {
    returnAll()
    return {}
  }
  if (records.length > 0) signal.addEventListener('abort', returnAll)
  const receivedAt = queues.clock.now()
  // The queue's own visibility timeout may have ended by now. A message that must stay hidden is then left out.
  const onLost = expecting('LeaseLost')
  const hide = (record: (typeof records)[number]) => record.extend(visibilityMs).then(() => record, onLost)
  const mustHide = visibilityMs > 0 && visibleAfter !== undefined
  const shown = mustHide ? (await Promise.all(records.map(hide))).filter((record) => record !== undefined) : records
  const messages = shown.map((record) => messageOf(record, asked, { queue: queue.name, place, receivedAt }))
  if (visibilityMs === 0) await Promise.all(records.map((record) => record.release().catch(onLost)))
  // As in AWS, an empty result omits the `Messages` list.
  if (messages.length === 0) return {}
  if (attempt !== undefined) {
    const bytes = shown.reduce((sum, { value }) => sum + value.length, 0)
    const receipts = shown.map(({ receipt }) => receipt)
    queues.attempts.set(attemptKey(queue, attempt), { messages, receipts, until: receivedAt + visibilityMs }, bytes)
  }
  return { Messages: messages }
}
