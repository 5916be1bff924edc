/** The steps of transactional producers, in the old protocol and in that of KIP-890. */
import { blockCompressions } from '../../../node/base/wire/block-compression.ts'
import { batchOf } from '../../gateway/kafka/client.ts'
import { drawOffsets } from './offsets.ts'
import { drawRecords, produce } from './records.ts'
import { codesIn, type Run, timeOf } from './run.ts'
import { placeIn } from './topics.ts'

interface Instance {
  readonly producerId: number
  readonly producerEpoch: number
  /** The next sequence number for each partition. */
  readonly sequences: Map<string, number>
}

export interface Transactional {
  readonly transactionalId: string
  /** With KIP-890, writes add their partitions to the transaction, and each transaction has a new epoch. */
  readonly hasKip890: boolean
  current?: Instance
  /** An instance that a later `InitProducerId` has fenced. */
  fenced?: Instance
}

const transactionTimeoutMs = 600_000
/** A time in the past, so that no batch is refused for its times. */
const timeMax = 1_699_023_255_552

export async function startProducer(run: Run, producer: Transactional, fields = {}): Promise<void> {
  const { transactionalId, current } = producer
  const request = { transactionalId, transactionTimeoutMs, ...fields }
  const asking = { min: 'producerId' in fields ? 3 : 0, view: (response) => nextOf(run, producer, response) }
  const response = await run.ask('initProducerId', request, asking)
  await awaitMarkers(run, producer)
  if (response.errorCode !== 0 || response.producerEpoch === current?.producerEpoch) return
  producer.fenced = current
  producer.current = instanceOf(response)
}

export const transactionSteps = {
  async restartProducer(run: Run, { producers }) {
    const { producer, ref } = senderOf(run, producers)
    const timeouts = [0, 900_001].map((transactionTimeoutMs) => ({ transactionTimeoutMs }))
    const mistake = run.rng.pick([...timeouts, { producerId: ref.producerId }, { transactionalId: '' }])
    await startProducer(run, producer, run.rng.pick([{}, {}, ref, ref, mistake]))
  },

  async produceInTransaction(run: Run, { producers, topics }) {
    const { rng } = run
    const { producer, instance, ref } = senderOf(run, producers)
    const place = placeIn(run, topics, 0.02)
    const { topic, index } = place
    topic.hasBrokerTimes = true
    if (!producer.hasKip890 && rng.chance(0.9))
      await run.ask('addPartitionsToTxn', {
        v3AndBelowTransactionalId: ref.transactionalId,
        v3AndBelowProducerId: ref.producerId,
        v3AndBelowProducerEpoch: ref.producerEpoch,
        v3AndBelowTopics: [{ name: topic.name, partitions: rng.chance(0.05) ? [index, 9] : [index] }],
      })
    const key = `${topic.name} ${index}`
    const sequence = instance.sequences.get(key) ?? 0
    const records = drawRecords(run).map((record) => ({ ...record, time: Math.min(record.time, timeMax) }))
    const compression = rng.pick(blockCompressions.slice(0, -1))
    const header = { producer: ref.producerId, epoch: ref.producerEpoch, sequence, isTransactional: true, compression }
    const versions = producer.hasKip890 ? { min: 12 } : { max: 11 }
    for (let left = rng.chance(0.15) ? 2 : 1; left > 0; left--)
      if (await produce(run, place, batchOf(records, header), { transactionalId: ref.transactionalId }, versions))
        instance.sequences.set(key, sequence + records.length)
  },

  async commitInTransaction(run: Run, { producers, topics, group: groupId }) {
    const { producer, ref } = senderOf(run, producers)
    const { transactionStates } = await run.send('describeTransactions', { transactionalIds: [ref.transactionalId] })
    // In an open transaction, peers do not insist on `AddOffsetsToTxn`. See docs/protocols/kafka.md, "Differences".
    const isOpen = transactionStates[0].transactionState === 'Ongoing'
    if (!producer.hasKip890 && (run.rng.chance(0.9) || isOpen)) await run.ask('addOffsetsToTxn', { ...ref, groupId })
    const request = { ...ref, groupId, topics: drawOffsets(run, topics) }
    await run.ask('txnOffsetCommit', request, producer.hasKip890 ? { min: 5 } : { max: 4 })
  },

  async endTransaction(run: Run, { producers }) {
    const { producer, instance, ref } = senderOf(run, producers)
    const committed = run.rng.chance(0.55)
    const versions = producer.hasKip890 ? { min: 5 } : { max: 4 }
    const end = async (committed: boolean) => {
      const view = (response) => nextOf(run, producer, response)
      const response = await run.ask('endTxn', { ...ref, committed }, { ...versions, view })
      await awaitMarkers(run, producer)
      return response
    }
    const response = await end(committed)
    // A producer repeats the request if the response was lost.
    if (run.rng.chance(0.25)) await end(run.rng.chance(0.7) ? committed : !committed)
    if (producer.hasKip890 && response.errorCode === 0 && instance === producer.current)
      producer.current = instanceOf(response)
  },

  async describeTransactions(run: Run, { producers }) {
    const transactionalIds = [run.rng.pick(producers).transactionalId, `${run.prefix}absent`]
    // Kafka also lists its internal topic of offsets.
    const view = ({ transactionStates }) =>
      transactionStates.map(({ topics, transactionStartTimeMs, producerId, ...state }) => ({
        ...state,
        producerId: state.errorCode === 0 ? producerId : null,
        startTime: state.transactionState === 'Ongoing' && timeOf(transactionStartTimeMs),
        topics: topics.filter(({ topic }) => topic.startsWith(run.prefix)),
      }))
    await run.ask('describeTransactions', { transactionalIds }, { view })
  },

  async listTransactions(run: Run, { producers }) {
    const { rng } = run
    const request = {
      stateFilters: rng.pick([[], ['Ongoing'], ['Empty', 'CompleteCommit'], ['Sleeping']]),
      producerIdFilters: rng.pick([[], [], [producers[0].current.producerId]]),
      transactionalIdPattern: rng.pick([null, '', '.*x0', 'x0', '(']),
    }
    const isMine = ({ transactionalId }) => transactionalId.startsWith(run.prefix)
    const view = (response) => ({ ...response, transactionStates: response.transactionStates.filter(isMine) })
    await run.ask('listTransactions', request, { view })
  },

  async describeProducers(run: Run, { topics }) {
    const { topic, index } = placeIn(run, topics)
    const view = ({ topics }) =>
      topics[0].partitions.map(({ errorCode, activeProducers }) => ({
        errorCode,
        producers: activeProducers.map((each) => ({ ...each, lastTimestamp: timeOf(each.lastTimestamp) })),
      }))
    await run.ask('describeProducers', { topics: [{ name: topic.name, partitionIndexes: [index] }] }, { view })
  },
}

/** Picks the sender of a request, which is now and then a fenced instance. */
function senderOf({ rng }: Run, producers: readonly Transactional[]) {
  const producer = rng.pick(producers)
  const instance = (rng.chance(0.15) && producer.fenced) || producer.current
  const { producerId, producerEpoch } = instance
  return { producer, instance, ref: { transactionalId: producer.transactionalId, producerId, producerEpoch } }
}

function instanceOf({ producerId, producerEpoch }): Instance {
  return { producerId, producerEpoch, sequences: new Map() }
}

/** Kafka promises that a new epoch is higher, but not by how much. */
function nextOf(run: Run, { transactionalId, current }: Transactional, { errorCode, producerId, producerEpoch }) {
  if (errorCode !== 0) return { errorCode }
  if (current === undefined) run.alias('producer', producerId, run.plain(transactionalId))
  return { producerId, isRaised: producerEpoch > (current?.producerEpoch ?? -1) }
}

/** Kafka responds before it writes the markers. */
async function awaitMarkers(run: Run, { transactionalId }: Transactional): Promise<void> {
  const isCurrent = ({ transactionStates: [state] }) =>
    codesIn(state).length > 0 || !state.transactionState.startsWith('Prepare')
  await run.send('describeTransactions', { transactionalIds: [transactionalId] }, { isCurrent })
}
