/** The route that shows a message of a subscription's backlog without delivering it. */
import { z } from 'zod'
import { OffsetSet } from '../../broker/log-groups.ts'
import { limits } from '../../limits.ts'
import { ownPrefix } from '../../message/headers.ts'
import { blockHeaderOf, recordsOfBlock, splitBlocks } from '../../wire/block.ts'
import type { BlockRecord } from '../../wire/block-record.ts'
import { buffer } from '../../wire/bytes.ts'
import { ledgerOf } from '../pulsar/ids.ts'
import type { Topic } from '../pulsar/topics.ts'
import { BinaryResponse, type Routes, refuse } from './call.ts'
import { subscriptionIn } from './subscriptions.ts'
import { singleIn } from './topics.ts'

/** A client asks for the positions 1, 2, 3 and so on, and each request reads the backlog from its beginning. */
const position = z.coerce.number().int().min(1).max(10_000)

export const peekRoutes: Routes = {
  'GET persistent/*/*/*/subscription/*/position/*': async (call) => {
    const topic = await singleIn(call, 'persistent', 'read')
    let left = position.parse(call.names[4])
    const { open, end } = await topic.partition.groups.describe(subscriptionIn(call))
    for await (const record of recordsIn(topic, new OffsetSet(open), end))
      if (--left === 0) return responseOf(topic, record)
    return refuse(404, 'Message not found')
  },
}

async function* recordsIn({ partition }: Topic, wanted: OffsetSet, end: number): AsyncGenerator<BlockRecord> {
  for (let offset = wanted.ranges(0, end)[0]?.[0]; offset !== undefined; ) {
    const query = { offset, bytesMax: limits.clientUnsentBytesMax, isStableOnly: false }
    const { data } = await partition.read(query, { endMin: end, timeoutMs: limits.coordinatorCallMs })
    let next: number = offset
    for (const block of splitBlocks(Buffer.concat(data))) {
      const { marker, span } = blockHeaderOf(block)
      const records = marker === undefined ? recordsOfBlock(block) : []
      yield* records.filter((record) => record.offset >= next && wanted.has(record.offset))
      next = Number(block.readBigInt64BE()) + span
    }
    offset = next > offset ? wanted.ranges(next, end)[0]?.[0] : undefined
  }
}

function responseOf(topic: Topic, { offset, time, key, value, headers }: BlockRecord): BinaryResponse {
  const properties = headers
    .map(([name, its]) => [buffer(name).toString(), its === null ? '' : buffer(its).toString()] as const)
    .filter(([name]) => !name.startsWith(ownPrefix))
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
