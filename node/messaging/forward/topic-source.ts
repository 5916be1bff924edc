/** Takes the records of a topic through a named subscription. */
import { deadLetterHeaders } from '../../base/message/headers.ts'
import type { Message, TopicName } from '../../base/types.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import { appendDeadLetter } from '../lending/dead-letter.ts'
import { codecOf } from '../topic/codec.ts'
import { type DoneRanges, isDone } from '../topic/done-ranges.ts'
import type { Topics } from '../topic/topics.ts'
import { FlowBlocked, type Source } from './forwarder.ts'
import type { Content, Parcel } from './parcel.ts'

/** `sent` has the records of each feed that an earlier subscription has forwarded. */
export async function openTopicSource(
  topics: Topics,
  topic: TopicName,
  name: string,
  sent: Readonly<Record<string, DoneRanges>> = {},
): Promise<Source<Parcel & { ack(): Promise<void> }>> {
  const subscription = topics.own<Uint8Array>(topic, codecOf('bytes')).subscribe({ name, from: 'earliest' })
  await subscription.ready
  const batches = subscription.batches()[Symbol.asyncIterator]()
  const isSent = ({ feed, index }: Message<Uint8Array>): boolean =>
    sent[feed] !== undefined && isDone(sent[feed], index)
  let read: Message<Uint8Array>[] = []
  return {
    async take(max) {
      while (read.length === 0) {
        const next = await batches.next()
        if (next.done) throw new FlowBlocked(`the subscription to topic ${topic} has ended`)
        await Promise.all(new Set(next.value.filter(isSent).map(({ ack }) => ack())))
        read = next.value.filter((message) => !isSent(message))
      }
      return read.splice(0, max).map(({ feed, index, value, key, headers, ack }) => ({
        origin: feed,
        position: index,
        value,
        key,
        headers,
        ack,
      }))
    },
    ack: (parcels) => Promise.all(new Set(parcels.map(({ ack }) => ack()))),
    async reject(parcel, reason) {
      await sendDeadLetter(topics, { to: `${topic}.dead`, group: name, reason }, parcel)
      await parcel.ack()
    },
    close: () => subscription.close(),
  }
}

/** For a source that has no dead letters of its own. The letter names no origin, so it cannot be redriven. */
export async function sendDeadLetter(
  topics: Topics,
  cause: { to: string; group: string; reason: string },
  content: Content,
): Promise<void> {
  const about = {
    [deadLetterHeaders.reason]: 'rejected',
    [deadLetterHeaders.error]: cause.reason,
    [deadLetterHeaders.group]: cause.group,
  }
  const { value, key, headers } = content
  await appendDeadLetter(topics, parseTopic(cause.to), { value, key, headers: { ...headers, ...about } })
}
