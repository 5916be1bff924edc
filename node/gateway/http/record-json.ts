/** The JSON form of a queue's messages and of dead letters. Values are base64. */
import { limits } from '../../base/limits.ts'
import type { Message, PlainMessage } from '../../base/types.ts'
import { fieldsOf } from './delivery-frame.ts'
import { base64Of } from './value.ts'

export type QueueRecordJson = Omit<PlainMessage<string>, 'topic' | 'id'> & {
  receipt?: string
  attempt?: number
  firstReceivedAt?: number | undefined
  fencingToken?: number
}

export interface DeadLettersJson {
  records: (QueueRecordJson & { topic: string })[]
}

/** Converts dead letters to JSON, oldest first. Includes only as many as fit into one response. */
export function deadLettersJsonOf(found: readonly Message<Uint8Array>[]): DeadLettersJson {
  return { records: found.slice(0, countFitting(found)).map((letter) => ({ ...jsonOf(letter), topic: letter.topic })) }
}

export function countFitting(messages: readonly Message<Uint8Array>[]): number {
  let bytes = 0
  const end = messages.findIndex(({ value }, i) => {
    bytes += value.byteLength
    return i > 0 && bytes > limits.apiAnswerBytes
  })
  return end < 0 ? messages.length : end
}

export function jsonOf(message: Message<Uint8Array>): QueueRecordJson {
  return { value: base64Of(message.value), ...fieldsOf(message) }
}
