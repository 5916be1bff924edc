/** Reads the unacknowledged records of a queue in arrival order, without consuming them. */
import { GrapevineError } from '../../base/errors.ts'
import type { Selector } from '../../base/message/selector/selector.ts'
import type { Message, TopicName } from '../../base/types.ts'
import type { RecordBatch } from '../../base/wire/record.ts'
import type { Member } from '../group/member.ts'
import type { Codec } from '../topic/codec.ts'
import { DeliveredMessage, recordsOf } from '../topic/message.ts'

export interface Browsing {
  member: Member
  codec: Codec
  max: number
  offset?: number
  /**
   * A soft limit on the total size of the values. The record that crosses the limit is still returned, so that the
   * caller can tell that the result was cut short.
   */
  bytesMax?: number
  selector?: Selector | undefined
  isWanted?(records: RecordBatch, at: number): boolean
}

/**
 * Returns the queue's unacknowledged records. If there are none on this peer, fetches records from other peers and
 * looks again. Rejects with `ReadTimeout` if a peer that may have records does not answer.
 */
export async function browse<T>(browsing: Browsing): Promise<Message<T>[]> {
  const found = await browseHere<T>(browsing)
  if (found.length > 0 || browsing.max === 0) return found
  await browsing.member.fetchRecords()
  return browseHere(browsing)
}

async function browseHere<T>(browsing: Browsing): Promise<Message<T>[]> {
  const { member, codec, max, offset = 0, bytesMax = Number.POSITIVE_INFINITY, isWanted = () => true } = browsing
  const refuse = () => Promise.reject(notReceived(member.options.topic))
  const found: Message<T>[] = []
  let bytes = 0
  if (max > 0) await member.caughtUp()
  for await (const { at, open } of member.openRecords(offset)) {
    const records = recordsOf(at.batch)
    if (records === undefined) continue
    const delivery = { head: at.batch.head, records, offset: at.offset, codec, ack: refuse }
    for (const i of open) {
      const message = new DeliveredMessage<T>(delivery, i)
      if (!isWanted(records, i) || browsing.selector?.matches(message) === false) continue
      if (found.length >= max || (found.length > 1 && bytes > bytesMax)) return found
      found.push(message)
      bytes += records.value(i).byteLength
    }
  }
  return found
}

export async function* browseAll<T>(member: Member, codec: Codec, selector?: Selector): AsyncGenerator<Message<T>> {
  const refuse = () => Promise.reject(notReceived(member.options.topic))
  await member.caughtUp()
  await member.fetchRecords()
  const end = member.endOffset
  for await (const { at, open } of member.openRecords(0)) {
    if (at.offset >= end) return
    const records = recordsOf(at.batch)
    if (records === undefined) continue
    const delivery = { head: at.batch.head, records, offset: at.offset, codec, ack: refuse }
    for (const i of open) {
      const message = new DeliveredMessage<T>(delivery, i)
      if (selector?.matches(message) !== false) yield message
    }
  }
}

export function notReceived(queue: TopicName): GrapevineError<'LeaseLost'> {
  const sentence = `a record from browsing ${queue} cannot be acknowledged: receive it first`
  return new GrapevineError('LeaseLost', sentence, { group: queue, record: '', reason: 'settled', holder: undefined })
}
