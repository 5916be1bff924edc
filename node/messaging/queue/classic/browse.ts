/** Reads the unacknowledged records of a queue in arrival order, without consuming them. */
import { GrapevineError } from '../../../base/errors.ts'
import type { Selector } from '../../../base/message/selector/selector.ts'
import type { Message, TopicName } from '../../../base/types.ts'
import type { Member } from '../../group/member.ts'
import type { Codec } from '../../topic/codec.ts'
import { DeliveredMessage, recordsOf } from '../../topic/message.ts'
import type { Browsing } from '../backend.ts'

/**
 * Returns the queue's unacknowledged records. If there are none on this peer, fetches records from other peers and
 * looks again. Rejects with `ReadTimeout` if a peer that may have records does not answer.
 */
export async function browse<T>(member: Member, browsing: Browsing): Promise<Message<T>[]> {
  const found = await browseHere<T>(member, browsing)
  if (found.length > 0 || browsing.max === 0) return found
  await member.fetchRecords()
  return browseHere(member, browsing)
}

async function browseHere<T>(member: Member, browsing: Browsing): Promise<Message<T>[]> {
  const { codec, max, offset = 0, bytesMax = Number.POSITIVE_INFINITY, isWanted } = browsing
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
      if (isWanted?.(records.headers(i, 'grapevine-')) === false || browsing.selector?.matches(message) === false)
        continue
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
