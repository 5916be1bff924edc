/** The requests with which `grapevine migrate` stores records at the offsets that they have in Kafka. */
import { limits } from '../../base/limits.ts'
import {
  checkBlock,
  disownBlock,
  encodeGap,
  extentOfBlock,
  hasAppendTime,
  recordsOfBlock,
  setBlockTime,
  splitBlocks,
} from '../../base/wire/block.ts'
import type { BrokerLog } from '../../broker/logs.ts'
import type { Request } from './codec.ts'
import { attempt, fail } from './errors.ts'
import { type Handlers, onlinePartitionOf, type Session, topicOf } from './session.ts'

/** A batch stores the number of its offsets in 31 bits. */
const gapSpanMax = 2 ** 31 - 1

export const importHandlers: Handlers<'importRecords' | 'describeImport'> = {
  importRecords: (request, { session, release }) =>
    attempt(async () => {
      const { topic: name, origin, first, next, start } = request
      const log = topicOf(session, { name }, 'configure')
      const partition = onlinePartitionOf(log, request.partition)
      if (origin === '' || origin.length > limits.kafkaNameCharsMax)
        fail('INVALID_REQUEST', `the origin must have 1 to ${limits.kafkaNameCharsMax} characters`)
      if (first < 0 || start < 0 || next <= first || next > limits.kafkaImportOffsetMax)
        fail('INVALID_REQUEST', `the offsets must ascend, from 0 to at most ${limits.kafkaImportOffsetMax}`)
      const data = await blocksOf(session, log, request)
      const storing = partition.import({ origin, first, start, data })
      release()
      const { closure, ...state } = await storing
      if (closure === 'terminated') fail('POLICY_VIOLATION', 'the log is terminated')
      if (closure === 'backlog') fail('KAFKA_STORAGE_ERROR', 'the partition has reached its backlog quota')
      if (closure === 'disk') fail('KAFKA_STORAGE_ERROR', 'the peers are low on disk')
      return state
    }),

  describeImport: ({ topic: name, partition }, { session }) =>
    attempt(() => onlinePartitionOf(topicOf(session, { name }, 'see'), partition).imported()),
}

/**
 * Validates the batches, and returns blocks that occupy the offsets from `first` to `next`. Stops earlier if the
 * batches are too large for one request.
 */
async function blocksOf(session: Session, log: BrokerLog, request: Request<'importRecords'>): Promise<Buffer[]> {
  const blocks: Buffer[] = []
  let offset = request.first
  let bytes = 0
  let rawBytes = 0
  for (const block of splitBlocks(request.records)) {
    if (block.length > limits.logBatchBytesMax)
      fail('MESSAGE_TOO_LARGE', `a batch has ${block.length} bytes, and ${limits.logBatchBytesMax} are allowed`)
    bytes += block.length
    if (blocks.length > 0 && (bytes > limits.kafkaImportBytesMax || rawBytes > limits.blockRawBytesMax)) return blocks
    const checked = checkBlock(block, { isFetched: true })
    rawBytes += checked.rawBytes
    const { first, next } = extentOfBlock(block)
    if (first < offset || next > request.next) fail('INVALID_RECORD', 'a batch is outside its offsets')
    if (log.requiresSchema) await log.checkValues(recordsOfBlock(block).map(({ value }) => value))
    if (!hasAppendTime(block)) setBlockTime(block, checked.timeMax, false)
    disownBlock(block)
    blocks.push(...gapsOf(first - offset), block)
    offset = next
    await session.scope.clock.breathe()
  }
  return blocks.concat(gapsOf(request.next - offset))
}

function gapsOf(span: number): Buffer[] {
  const gaps: Buffer[] = []
  for (let left = span; left > 0; left -= gapSpanMax) gaps.push(encodeGap(Math.min(left, gapSpanMax)))
  return gaps
}
