/** Implements the SQS actions `DeleteMessage` and `ChangeMessageVisibility`, and their batch forms. */
import { isError } from '../../base/errors.ts'
import type { Settling } from '../../base/types.ts'
import { each, entriesIn } from './batch.ts'
import { type Call, queueOf } from './call.ts'
import { invalid, missing, SqsError } from './error.ts'
import { type Input, integerIn, neededText } from './input.ts'
import type { SqsQueue } from './queues.ts'
import { openHandle } from './receipt.ts'
import { visibility } from './receive.ts'

export async function deleteMessage(call: Call): Promise<object> {
  return remove(await queueOf(call), call.input)
}

export async function deleteMessageBatch(call: Call): Promise<object> {
  const queue = await queueOf(call)
  return each(entriesIn(call.input), (entry) => remove(queue, entry))
}

export async function changeMessageVisibility(call: Call): Promise<object> {
  return extend(await queueOf(call), call.input, call.queues.clock.now())
}

export async function changeMessageVisibilityBatch(call: Call): Promise<object> {
  const queue = await queueOf(call)
  return each(entriesIn(call.input), (entry) => extend(queue, entry, call.queues.clock.now()))
}

async function remove(queue: SqsQueue, input: Input): Promise<object> {
  const handle = neededText(input, 'ReceiptHandle')
  const { receipt } = openHandle(queue.name, handle)
  if (queue.isFifo) await checkInTime(queue, receipt, handle)
  const lost = await leaseLostReasonOf(queue.core.byReceipt(receipt).ack())
  if (lost === undefined) return {}
  // The acknowledgement failed, and `lost` is the reason:
  // - `'settled'` means that the delivery was already settled. That is not an error, because SQS allows a client to
  //   delete a message twice.
  // - Any other reason means that the handle has expired. A FIFO queue then reports an error. As at Amazon, a
  //   standard queue deletes the message even if it has been delivered again.
  if (queue.isFifo && lost !== 'settled') throw expired(handle)
  // A settled message is not always deleted: setting its visibility timeout to 0 also settles it, but requeues it. So
  // delete the message now.
  const latest = await queue.core.latestDelivery(receipt)
  if (latest !== undefined && (latest.isSame || !queue.isFifo)) await leaseLostReasonOf(latest.settling.ack())
  return {}
}

async function extend(queue: SqsQueue, input: Input, now: number): Promise<object> {
  const handle = neededText(input, 'ReceiptHandle')
  const seconds = integerIn(input, 'VisibilityTimeout', visibility)
  if (seconds === undefined) throw missing('VisibilityTimeout')
  const { receipt, receivedAt = now } = openHandle(queue.name, handle)
  // SQS measures the maximum visibility timeout from the time at which the message was received. Round the elapsed time
  // down to whole seconds, so that a client can still request the maximum during the first second.
  if (seconds + Math.floor((now - receivedAt) / 1_000) > visibility.max) {
    const reason = `Total VisibilityTimeout for the message is beyond the limit [${visibility.max} seconds].`
    throw invalid('VisibilityTimeout', seconds, reason)
  }
  if (queue.isFifo) await checkInTime(queue, receipt, handle)
  const change = (record: Settling) =>
    leaseLostReasonOf(seconds === 0 ? record.release() : record.extend(seconds * 1_000))
  if ((await change(queue.core.byReceipt(receipt))) === undefined) return {}
  const latest = await queue.core.latestDelivery(receipt)
  if (latest === undefined)
    throw invalid('ReceiptHandle', handle, 'Message does not exist or is not available for visibility timeout change.')
  if (queue.isFifo) throw expired(handle)
  // In a standard queue, an old handle changes the visibility timeout of the message's latest delivery.
  if ((await change(latest.settling)) === undefined) return {}
  throw new SqsError('MessageNotInflight', 'The specified message is not in flight.')
}

/** In a FIFO queue, a handle expires with its visibility timeout, even if the message has not been redelivered. */
async function checkInTime({ core }: SqsQueue, receipt: string, handle: string): Promise<void> {
  const latest = await core.latestDelivery(receipt)
  if (latest !== undefined && (latest.isOver || !latest.isSame)) throw expired(handle)
}

function expired(handle: string): SqsError {
  return invalid('ReceiptHandle', handle, 'The receipt handle has expired.')
}

/**
 * Awaits `settling`, which is an acknowledgement or a change of the visibility timeout. Resolves with undefined on
 * success. If `settling` fails with `LeaseLost`, resolves with that error's `reason`.
 */
async function leaseLostReasonOf(settling: Promise<void>): Promise<string | undefined> {
  try {
    await settling
    return undefined
  } catch (error) {
    if (!isError(error, 'LeaseLost')) throw error
    return error.data.reason
  }
}
