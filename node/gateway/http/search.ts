/**
 * Searches the records of a topic. The search reads through a subscription, so this peer stores the topic at least
 * until the search ends.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { limits } from '../../base/limits.ts'
import type { Message, PlainMessage, StartPosition, TopicStatus } from '../../base/types.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { ScanQuery } from './api/topic.ts'
import type { ApiBroker, BrokerTopic } from './broker.ts'
import { fieldsOf } from './delivery-frame.ts'
import { type Decode, decoderOf, type Found, type Range, type ShownValue, scan, type Visit, withRange } from './scan.ts'
import { Silence } from './silence.ts'

export interface ShownRecord extends Omit<PlainMessage<string>, 'topic'>, ShownValue {}

export interface ShownRecords extends Found<ShownRecord>, Range {}

type BytesMessage = Message<Uint8Array>

interface Search {
  topic: BrokerTopic
  query: ScanQuery
  decode: Decode
  status(): Promise<TopicStatus | undefined>
  /** True if this peer is still fetching the topic from other peers, so that the end offset is not known yet. */
  isArriving: boolean
}

const nothing = { startOffset: 0, endOffset: 0, records: 0, bytes: 0 }

export async function searchRecords(broker: ApiBroker, query: ScanQuery & { topic: string }): Promise<ShownRecords> {
  const topic = broker.topic(parseTopic(query.topic))
  const status = async () => (await broker.peer.topics()).find((each) => each.name === topic.name)
  const before = await status()
  // Return early for an unknown topic, because subscribing would create the topic.
  if (before === undefined) return { records: [], looked: 0, startOffset: 0, endOffset: 0 }
  const decode = decoderOf(broker.peer, topic.name, query)
  const isArriving = before.held !== 'carry'
  // If this peer is not a permanent carrier, it stores the topic only while the topic is in use. In that case, keep a
  // subscription open until the search ends.
  const holding = isArriving ? topic.subscribe({ from: 'latest', keepsOffsets: false }) : undefined
  try {
    const deadline = Date.now() + limits.apiSearchMs
    await holding?.ready
    let found = await find({ topic, query, decode, status, isArriving }, deadline)
    if (isArriving && found.looked === 0) {
      // The topic may seem empty only because its records have not arrived from other peers yet. `fill` waits until the
      // records arrive, or throws `ReadTimeout`.
      await fill(topic)
      found = await find({ topic, query, decode, status, isArriving: false }, Date.now() + limits.apiSearchMs)
    }
    return withRange(found, (await status()) ?? nothing)
  } finally {
    await holding?.close()
  }
}

async function find(search: Search, deadline: number): Promise<Found<ShownRecord>> {
  const { query, status, isArriving } = search
  const isBackwards = query.order === 'newest'
  const { startOffset, endOffset, records, bytes } =
    (await (isBackwards ? fetched(search, deadline) : status())) ?? nothing
  return scan(
    {
      startOffset,
      endOffset: isArriving && !isBackwards ? Number.POSITIVE_INFINITY : endOffset,
      deadline,
      recordBytes: Math.max(1, bytes) / Math.max(1, records),
      read: (from, visit) => read(search, from, visit),
      show: (message: BytesMessage, value) => ({ ...value, id: message.id, ...fieldsOf(message) }),
    },
    query,
  )
}

async function fill(topic: BrokerTopic): Promise<void> {
  const subscription = topic.subscribe({ from: 'earliest', keepsOffsets: false, marksEnd: true })
  await subscription.ready.finally(() => subscription.close())
}

/**
 * If this peer is still fetching the topic, waits until the topic stops growing or the deadline passes. Returns the
 * status of the topic.
 */
async function fetched({ status, isArriving }: Search, deadline: number) {
  let now = (await status()) ?? nothing
  for (let end = -1; isArriving && now.endOffset !== end && Date.now() < deadline; now = (await status()) ?? nothing) {
    end = now.endOffset
    await sleep(limits.apiIdleMs)
  }
  return now
}

/** Reads until `visit` returns false, or until no record arrives for `limits.apiIdleMs`. */
async function read({ topic, decode }: Search, from: StartPosition, visit: Visit<BytesMessage>): Promise<void> {
  const stop = new AbortController()
  const subscription = topic.subscribe({ from, signal: stop.signal, keepsOffsets: false })
  let silence: Silence | undefined
  try {
    await subscription.ready
    // Stop if no record arrives for a while. Either we have reached the end of the topic, or this peer is repairing
    // damaged data.
    silence = new Silence(() => stop.abort())
    for await (const batch of subscription.batches()) {
      const decoded = await decode(batch)
      silence.onRecord()
      if (!batch.every((message, at) => visit(message, decoded?.[at]))) return
    }
  } finally {
    silence?.close()
    await subscription.close()
  }
}
