/** The routes that find and show stored messages without delivering them. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { ownPrefix } from '../../base/message/headers.ts'
import { blockHeaderOf, recordsOfBlock, splitBlocks } from '../../base/wire/block.ts'
import type { BlockRecord } from '../../base/wire/block-record.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { encodeBatch } from '../../base/wire/pulsar-entry.ts'
import { OffsetSet } from '../../broker/log-groups.ts'
import { ledgerOf } from '../pulsar/ids.ts'
import type { Topic } from '../pulsar/topics.ts'
import { BinaryResponse, type Routes, refuse } from './call.ts'
import { requireOwnSubscription, subscriptionIn } from './subscriptions.ts'
import { singleIn } from './topics.ts'

const wholeNumber = z.coerce.number().int()
const position = wholeNumber.min(1).max(limits.pulsarPeekMax)

export const messageRoutes: Routes = {
  'GET persistent/*/*/*/subscription/*/position/*': async (call) => {
    const topic = await singleIn(call, 'persistent', 'read')
    requireOwnSubscription(call, topic)
    let left = position.parse(call.names[4])
    const { open, end } = await topic.partition.groups.describe(subscriptionIn(call))
    for await (const record of recordsIn(topic, new OffsetSet(open), end))
      if (--left === 0) return responseOf(topic, record)
    return notFound()
  },
  'GET persistent/*/*/*/examinemessage': async (call) => {
    const topic = await singleIn(call, 'persistent', 'read')
    const number = position.parse(call.options.messagePosition ?? 1)
    const { start, end } = await topic.partition.bounds()
    const isEarliest = call.options.initialPosition === 'earliest'
    // Transaction markers also occupy offsets, so the range must be wider than the number of messages.
    const from = isEarliest ? start : Math.max(start, end - 2 * number - 100)
    const offsets: number[] = []
    for await (const { offset } of recordsIn(topic, new OffsetSet([[from, end]]), end))
      if (offsets.push(offset) === number && isEarliest) break
    const offset =
      (isEarliest ? offsets.at(-1) : (offsets.at(-number) ?? offsets[0])) ?? refuse(412, 'The topic is empty')
    return responseOf(topic, (await recordsFrom(topic, offset, offset + 1))[0] ?? notFound())
  },
  'GET persistent/*/*/*/ledger/*/entry/*': async (call) => {
    const topic = await singleIn(call, 'persistent', 'read')
    const [ledger, entry] = [wholeNumber.parse(call.names[3]), wholeNumber.parse(call.names[4])]
    const [extent] = ledger === ledgerOf(topic) && entry >= 0 ? await topic.partition.groups.locate([entry]) : []
    const [first, end, isBatch] = extent?.[0] === entry ? extent : notFound()
    const records = await recordsFrom(topic, first, end)
    const head = records[0] ?? notFound()
    if (!isBatch) return responseOf(topic, head)
    const { headers } = responseOf(topic, { ...head, key: null, value: new Uint8Array(0), headers: [] })
    const payload = encodeBatch(records.map((record) => ({ ...record, properties: propertiesOf(record) })))
    return new BinaryResponse(payload, { ...headers, 'X-Pulsar-num-batch-message': String(records.length) })
  },
  'GET persistent/*/*/*/messageid/*': async (call) => {
    const topic = await singleIn(call, 'persistent', 'read')
    const { found, end } = await topic.partition.findByTime(wholeNumber.parse(call.names[3]))
    const [extent] = found === null ? [] : await topic.partition.groups.locate([found.offset])
    return { ledgerId: ledgerOf(topic), entryId: extent?.[0] ?? end, partitionIndex: topic.index }
  },
}

function notFound(): never {
  return refuse(404, 'Message not found')
}

async function recordsFrom(topic: Topic, first: number, end: number): Promise<BlockRecord[]> {
  const records: BlockRecord[] = []
  for await (const record of recordsIn(topic, new OffsetSet([[first, end]]), end)) records.push(record)
  return records
}

/** Yields the records that consumers can receive, so not those of open and aborted transactions. */
export async function* recordsIn(
  { partition }: Pick<Topic, 'partition'>,
  wanted: OffsetSet,
  end: number,
): AsyncGenerator<BlockRecord> {
  for (let offset = wanted.ranges(0, end)[0]?.[0]; offset !== undefined; ) {
    const query = { offset, bytesMax: limits.clientUnsentBytesMax, isStableOnly: true }
    const { data, aborted } = await partition.read(query, { endMin: end, timeoutMs: limits.coordinatorCallMs })
    let hidden = aborted
    let next: number = offset
    for (const block of splitBlocks(Buffer.concat(data))) {
      const { marker, span, producer, isTransactional } = blockHeaderOf(block)
      const start = Number(block.readBigInt64BE())
      const covers = (each: (typeof aborted)[number]) =>
        isTransactional && each.producer === producer && each.first <= start
      if (marker !== undefined) hidden = hidden.filter((each) => !covers(each))
      const records = marker === undefined && !hidden.some(covers) ? recordsOfBlock(block) : []
      yield* records.filter((record) => record.offset >= next && wanted.has(record.offset))
      next = start + span
    }
    offset = next > offset ? wanted.ranges(next, end)[0]?.[0] : undefined
  }
}

function propertiesOf({ headers }: BlockRecord): { key: string; value: string }[] {
  return headers
    .map(([name, its]) => ({ key: buffer(name).toString(), value: its === null ? '' : buffer(its).toString() }))
    .filter(({ key }) => !key.startsWith(ownPrefix))
}

function responseOf(topic: Topic, record: BlockRecord): BinaryResponse {
  const { offset, time, key, value } = record
  const properties = propertiesOf(record).map((property) => [property.key, property.value])
  const escaped = (char: string) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
  const isKeyPlain = key === null || key.every((byte) => byte > 32 && byte < 127)
  return new BinaryResponse(value ?? new Uint8Array(0), {
    'X-Pulsar-Message-ID': `${ledgerOf(topic)}:${offset}`,
    'X-Pulsar-publish-time': new Date(time).toJSON() ?? '',
    // A header can carry only ASCII.
    'X-Pulsar-PROPERTY': JSON.stringify(Object.fromEntries(properties)).replace(/[^ -~]/g, escaped),
    ...(key !== null && { 'X-Pulsar-partition-key': buffer(key).toString(isKeyPlain ? 'latin1' : 'base64') }),
    ...(!isKeyPlain && { 'X-Pulsar-partition-key-b64-encoded': 'true' }),
    ...(value === null && { 'X-Pulsar-null-value': 'true' }),
  })
}
