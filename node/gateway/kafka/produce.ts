/** The `Produce` request. Each batch is validated, compressed as its topic asks, and appended to its partition. */

import { limits } from '../../base/limits.ts'
import {
  BlockCorrupt,
  type BlockHeader,
  blockHeaderOf,
  checkBlock,
  hasWholeBlock,
  recompressed,
  recordsOfBlock,
  setBlockTime,
  setBlockTransaction,
} from '../../base/wire/block.ts'
import { blockCompressions } from '../../base/wire/block-compression.ts'
import type { BrokerLog, BrokerPartition, LogStoredSettings, Turns } from '../../broker/logs.ts'
import type { Request } from './codec.ts'
import { propertyOf } from './configs.ts'
import { attempt, codes, type Failure, fail, failInvalid, isFailure, type Replacements } from './errors.ts'
import { type Call, each, type Handlers, onlinePartitionOf, topicOf } from './session.ts'

interface Checked {
  readonly partition: BrokerPartition
  readonly block: Buffer
  readonly header: BlockHeader
  /** -1 unless the topic replaces the producer's times. */
  readonly logAppendTimeMs: number
  /** How many replicas must have the batch. */
  readonly copiesMin: number
}

type Outcome = Checked | Failure

/** The number of bytes that the remaining batches of a request may have when they are decompressed. */
interface Allowance {
  rawBytes: number
}

/** Bounds the time that a small request full of highly compressed batches can take. */
const requestRawBytesMax = 4 * limits.blockRawBytesMax
const internalTopics = ['__consumer_offsets', '__transaction_state', '__share_group_state']
const zstdFrom = 7
const abortableFrom = 11
/** From this version on, writing to a partition adds that partition to the producer's transaction (KIP-890). */
const implicitAddFrom = 12

/** The batch has not been appended, so these codes make the producer either try again or give up its transaction. */
const ofVerification: Replacements = {
  NOT_LEADER_OR_FOLLOWER: 'NOT_ENOUGH_REPLICAS',
  REQUEST_TIMED_OUT: 'NOT_ENOUGH_REPLICAS',
  CONCURRENT_TRANSACTIONS: 'NOT_ENOUGH_REPLICAS',
  PRODUCER_FENCED: 'INVALID_PRODUCER_EPOCH',
}

export const produceHandlers: Handlers<'produce'> = {
  async produce(request, call) {
    const { session, release } = call
    const { acks, topicData } = request
    const checked: Outcome[] = []
    const allowance = { rawBytes: requestRawBytesMax }
    for (const topic of topicData)
      for (const { index, records } of topic.partitionData) {
        const check = () => {
          const log = topicOf(session, topic, 'write')
          const outcome = checkedOf(log, index, records, { ...call, acks, allowance })
          if (isFailure(outcome) || !log.requiresSchema) return outcome
          const values = recordsOfBlock(outcome.block, 0).map(({ value }) => value)
          return log.checkValues(values)?.then(() => outcome) ?? outcome
        }
        checked.push(await attempt<Outcome>(check))
        await session.scope.clock.breathe()
      }
    const verified = await inTransaction(checked, request, call)
    const timeoutMs = Math.min(Math.max(request.timeoutMs, limits.kafkaProduceMsMin), limits.confirmTimeoutMs)
    const appending = verified.map((outcome) => appendedOf(outcome, timeoutMs, acks === 0 ? undefined : session.turns))
    // The batches are now in the order of their partitions, so the next request cannot overtake them.
    release()
    const results = await Promise.all(appending)
    if (acks === 0) {
      // The producer reads no responses. Like Kafka, close the connection to make it refresh its metadata.
      if (results.some(isFailure)) session.client.end()
      return undefined
    }
    let at = 0
    const responses = await each(topicData, ({ name, topicId, partitionData }) => {
      return { name, topicId, partitionResponses: partitionData.map(({ index }) => ({ index, ...results[at++] })) }
    })
    return { responses }
  },
}

function checkedOf(
  log: BrokerLog,
  index: number,
  block: Buffer | null,
  { session, version, acks, allowance }: Call & { acks: number; allowance: Allowance },
): Outcome {
  const partition = onlinePartitionOf(log, index)
  const { settings } = log
  if (internalTopics.includes(log.name)) failInvalid('INVALID_TOPIC_EXCEPTION', 'producing to an internal topic')
  const bytesMax = Math.min(Number(propertyOf(settings, 'max.message.bytes')), limits.logBatchBytesMax)
  if (block === null || !hasWholeBlock(block))
    fail('INVALID_RECORD', 'the request has no whole batch for the partition')
  if (version < zstdFrom && blockHeaderOf(block).compression === 'zstd') fail('UNSUPPORTED_COMPRESSION_TYPE')
  if (acks < -1 || acks > 1) fail('INVALID_REQUIRED_ACKS')
  if (block.length > bytesMax)
    fail('MESSAGE_TOO_LARGE', `the batch has ${block.length} bytes, and the topic allows ${bytesMax}`)
  const { timeMin, timeMax, hasKeys } = checkWithin(allowance, block)
  const now = Math.floor(session.scope.clock.now())
  const isAppendTime = propertyOf(settings, 'message.timestamp.type') === 'LogAppendTime'
  if (!isAppendTime && timeMax - now > Number(propertyOf(settings, 'message.timestamp.after.max.ms')))
    fail('INVALID_TIMESTAMP', `the timestamp ${timeMax} is too far in the future`)
  if (!isAppendTime && now - timeMin > Number(propertyOf(settings, 'message.timestamp.before.max.ms')))
    fail('INVALID_TIMESTAMP', `the timestamp ${timeMin} is too far in the past`)
  if (settings.compact && !hasKeys) return missingKeysIn(block)
  const copiesMin = acks === -1 ? Number(propertyOf(settings, 'min.insync.replicas')) : 1
  if (copiesMin > 1 && partition.lacksReplicas(copiesMin))
    fail('NOT_ENOUGH_REPLICAS', `min.insync.replicas is ${copiesMin}, and fewer replicas are running`)
  setBlockTime(block, isAppendTime ? now : timeMax, isAppendTime)
  const stored = compressedFor(settings, block)
  if (stored.length > bytesMax)
    fail(
      'MESSAGE_TOO_LARGE',
      `the batch has ${stored.length} bytes with the topic's compression, and ${bytesMax} are allowed`,
    )
  return {
    partition,
    block: stored,
    header: blockHeaderOf(stored),
    copiesMin,
    logAppendTimeMs: isAppendTime ? now : -1,
  }
}

function compressedFor(settings: LogStoredSettings, block: Buffer): Buffer {
  const type = propertyOf(settings, 'compression.type')
  if (type === 'producer') return block
  const level =
    type === 'gzip' || type === 'zstd' ? Number(propertyOf(settings, `compression.${type}.level`)) : undefined
  return recompressed(block, blockCompressions.find((each) => each === type) ?? 'none', level)
}

/** Names the records without a key, so that the producer can tell them from the valid records of the same batch. */
function missingKeysIn(block: Buffer): Failure & { recordErrors: { batchIndex: number }[] } {
  return {
    errorCode: codes.INVALID_RECORD,
    errorMessage: 'a compacted topic accepts only records with a key',
    recordErrors: recordsOfBlock(block, 0).flatMap(({ key, offset }) => (key === null ? [{ batchIndex: offset }] : [])),
  }
}

function checkWithin(allowance: Allowance, block: Buffer): ReturnType<typeof checkBlock> {
  if (allowance.rawBytes <= 0) fail('MESSAGE_TOO_LARGE', 'the batches of the request are too large when decompressed')
  try {
    const checked = checkBlock(block)
    allowance.rawBytes -= checked.rawBytes
    return checked
  } catch (error) {
    // An invalid batch may have been decompressed up to the limit. The checksum is tested before that.
    if (!(error instanceof BlockCorrupt)) allowance.rawBytes -= limits.blockRawBytesMax
    throw error
  }
}

/**
 * Asks the coordinator which transaction the transactional batches belong to, and writes its number into them. A leader
 * can then refuse a delayed batch whose transaction has ended.
 */
async function inTransaction(
  outcomes: Outcome[],
  { transactionalId }: Request<'produce'>,
  { session, version }: Call,
): Promise<Outcome[]> {
  const batches = outcomes.filter(
    (outcome): outcome is Checked => !isFailure(outcome) && outcome.header.isTransactional,
  )
  if (batches[0] === undefined) return outcomes
  const { producer, epoch } = batches[0].header
  const verified = await attempt(
    () => {
      if (transactionalId === null) fail('TRANSACTIONAL_ID_AUTHORIZATION_FAILED', 'the request has no transactional id')
      if (batches.some(({ header }) => header.producer !== producer || header.epoch !== epoch))
        fail('INVALID_RECORD', 'the batches of a request are from different producers')
      const partitions = batches.map(({ partition }) => partition.key)
      // A producer has a connection to each leader, so the coordinator cannot order these requests.
      return session.scope.coordinator.forTransaction(transactionalId, 'addPartitions', {
        producer,
        epoch,
        partitions,
        adds: version >= implicitAddFrom,
      })
    },
    version >= abortableFrom ? { ...ofVerification, INVALID_TXN_STATE: 'TRANSACTION_ABORTABLE' } : ofVerification,
  )
  if (isFailure(verified))
    return outcomes.map((outcome) => (isFailure(outcome) || !outcome.header.isTransactional ? outcome : verified))
  for (const { block } of batches) setBlockTransaction(block, verified.transaction)
  return outcomes
}

async function appendedOf(
  outcome: Outcome,
  timeoutMs: number,
  turns: Turns | undefined,
): Promise<Partial<Failure> & { baseOffset: number }> {
  if (isFailure(outcome)) return { ...outcome, baseOffset: -1 }
  const { partition, block, header, logAppendTimeMs, copiesMin } = outcome
  const origin = turns && header.producer >= 0 ? { turns, subject: `${header.producer}/${header.epoch}` } : undefined
  const appended = await attempt(async () => {
    const baseOffset = await partition.append(block, timeoutMs, origin)
    if (copiesMin > 1 && !(await partition.hasCopies(baseOffset, copiesMin, Math.min(timeoutMs, limits.logLeaseMs))))
      fail('NOT_ENOUGH_REPLICAS_AFTER_APPEND', `min.insync.replicas is ${copiesMin}, and fewer replicas have the batch`)
    return { baseOffset, logAppendTimeMs, logStartOffset: partition.start }
  })
  if (!isFailure(appended)) return appended
  // Clients take an unknown error for a definite failure, but the batch may have been stored.
  const isUnknown = appended.errorCode === codes.UNKNOWN_SERVER_ERROR
  return { ...appended, ...(isUnknown && { errorCode: codes.REQUEST_TIMED_OUT }), baseOffset: -1 }
}
