/** Message ids as the WebSocket API writes them: the protobuf message of the binary protocol, in base64. */
import { limits } from '../../../base/limits.ts'
import { decodeMessage, encodeMessage, type Message } from '../../../base/wire/pulsar-fields.ts'
import { ackSetOf, type MessageId, messageIdFields } from '../../pulsar/ids.ts'
import { refuse } from '../call.ts'

const { ledgerId, entryId, partition, batchIndex } = messageIdFields
const fields = { ledgerId, entryId, partition, batchIndex, batchSize: [6, 'int'] } as const
export type WebId = Message<typeof fields>

export function encodeId({ ledgerId, entryId, partition = -1, batchIndex, batchSize }: WebId): string {
  const id = { ledgerId, entryId, partition: partition < 0 ? undefined : partition, batchIndex, batchSize }
  return encodeMessage(fields, id).toString('base64')
}

export function decodeId(text: string): WebId {
  try {
    // A `+` that the client did not escape in a query arrives as a space.
    const id = decodeMessage(fields, Buffer.from(text.replaceAll(' ', '+'), 'base64'))
    if (Math.max(id.batchSize ?? 0, id.batchIndex ?? 0) <= limits.blockItemsMax) return id
  } catch {
    // Both faults get the same error.
  }
  return refuse(400, 'The message id is not valid')
}

/** Returns the id that acknowledges this message, and no other message of its batch. */
export function acknowledging({ ledgerId, entryId, batchIndex = -1, batchSize = 0 }: WebId): MessageId {
  if (batchIndex < 0) return { ledgerId, entryId }
  if (batchIndex >= batchSize) refuse(400, 'The message id lacks the size of its batch')
  const others = [[0, batchIndex] as const, [batchIndex + 1, batchSize] as const]
  return { ledgerId, entryId, ackSet: ackSetOf(others, 0) }
}
