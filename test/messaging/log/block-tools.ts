/** Appends and fetches blocks as a gateway does. */

import type { Peer } from '../../../node/base/types.ts'
import { type BlockOptions, encodeBlock, recordsOfBlock } from '../../../node/base/wire/block.ts'
import type { BlockRecord } from '../../../node/base/wire/block-record.ts'
import type { BrokerPartition } from '../../../node/broker/logs.ts'
import { anybody } from '../../../node/broker/permissions.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'

export const scopeOf = (peer: Peer) => brokerOf(peer, 'test').enter(anybody, '/')

export async function partitionOf(peer: Peer, name: string, number = 0): Promise<BrokerPartition> {
  await peer.log(name).settings()
  return scopeOf(peer).logs.find(name, 'see')?.partition(number) as BrokerPartition
}

export function blockOf(records: Partial<BlockRecord>[], options: Partial<BlockOptions> = {}): Buffer {
  const whole = records.map((record, offset) => ({ offset, time: 1, key: null, value: null, headers: [], ...record }))
  return encodeBlock(whole, { first: 0, next: records.length, ...options })
}

export const keyed = (key: string, value: string) => ({ key: Buffer.from(key), value: Buffer.from(value) })

export async function fetchAll(partition: BrokerPartition): Promise<BlockRecord[]> {
  const { start, end } = await partition.bounds()
  const records: BlockRecord[] = []
  for (let offset = start; offset < end; ) {
    const query = { offset, bytesMax: 1, isStableOnly: false }
    const block = Buffer.concat((await partition.read(query, { endMin: end, timeoutMs: 10_000 })).data)
    records.push(...recordsOfBlock(block).filter((record) => record.offset >= offset))
    offset = Number(block.readBigInt64BE()) + block.readInt32BE(23) + 1
  }
  return records
}

export const refusalOf = (act: Promise<unknown>) => act.then(String, (error) => error.refusal)
