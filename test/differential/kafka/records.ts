/** The steps that write, read, find and delete records. */
import { crc32 } from 'node:zlib'
import { blockHeaderOf, readInt64, recordsOfBlock } from '../../../node/base/wire/block.ts'
import { blockCompressions } from '../../../node/base/wire/block-compression.ts'
import { batchesIn, batchOf, sealed } from '../../gateway/kafka/client.ts'
import { type Asking, codesIn, nodes, type Run, timeOf } from './run.ts'
import { placeIn } from './topics.ts'

const past = 1_700_000_000_000
const oddTimes = [-1, 0, 1, 2 ** 31, 2 ** 32 + 5, past - 1, 8_000_000_000_000]
const plenty = 10_000_000
const zstdFrom = 7
const timedOut = 7

/** Each of these makes a valid batch invalid. */
const damages: ((batch: Buffer) => Buffer | null)[] = [
  (batch) => batch.fill(batch[17] ^ 1, 17, 18),
  (batch) => batch.subarray(0, -1),
  (batch) => batch.subarray(0, 10),
  (batch) => batch.subarray(0, 0),
  (batch) => Buffer.concat([batch, batch]),
  (batch) => sealed(batch.fill(batch[60] + 1, 60, 61)),
  (batch) => sealed(batch.fill(batch[26] + 1, 26, 27)),
  (batch) => sealed(batch.fill(batch[22] | 32, 22, 23)),
  (batch) => sealed(batch.fill(1, 7, 8)),
]

export function drawRecords({ rng }: Run, count = rng.pick([1, 1, 2, 3, 7])) {
  const field = () => rng.pick([null, '', 'text', 'größe', rng.bytes(rng.int(1, 30)), Buffer.of(0, 255, 128)])
  const hasKeys = rng.chance(0.5)
  const isOdd = hasKeys && rng.chance(0.4)
  return Array.from({ length: count }, () => ({
    key: field() ?? (hasKeys ? 'key' : null),
    value: rng.chance(0.03) ? rng.bytes(rng.pick([5_000, 70_000])) : field(),
    time: isOdd && rng.chance(0.5) ? rng.pick(oddTimes) : past + rng.int(0, 20),
    headers: Array.from({ length: rng.pick([0, 0, 1, 3]) }, () => [rng.pick(['a', 'a', '', 'ü']), field()] as const),
  }))
}

/** Sends one batch, and resolves with whether the broker has accepted it. */
export async function produce(run: Run, { topic, index }, records, fields = {}, asking: Asking = {}): Promise<boolean> {
  const topicData = [{ name: topic.name, topicId: topic.id, partitionData: [{ index, records }] }]
  const request = { acks: -1, timeoutMs: 30_000, topicData, ...fields }
  // After a timeout the outcome is unknown, so an idempotent producer sends the batch again.
  const isCurrent = (response) => !(codesIn(response).includes(timedOut) && blockHeaderOf(records).producer >= 0)
  return codesIn(await run.ask('produce', request, { view: producedOf, isCurrent, ...asking })).length === 0
}

export const recordSteps = {
  async produce(run: Run, { topics }) {
    const { rng } = run
    const compression = rng.pick(blockCompressions)
    const batch = batchOf(drawRecords(run), { compression })
    const acks = rng.chance(0.03) ? 2 : rng.pick([1, -1])
    await produce(run, placeIn(run, topics), batch, { acks })
  },

  async produceDamaged(run: Run, { topics }) {
    const batch = batchOf([{ key: 'key', time: past }], { compression: run.rng.pick(['none', 'gzip']) })
    const damage = run.rng.int(0, damages.length - 1)
    run.note('damage', damage)
    await produce(run, placeIn(run, topics, 0), damages[damage](batch))
  },

  async produceToAll(run: Run, { topics }) {
    const topicData = topics.map(({ name, id, partitions }) => ({
      name,
      topicId: id,
      partitionData: Array.from({ length: partitions + 1 }, (_, index) => ({
        index,
        records: batchOf(drawRecords(run)),
      })),
    }))
    await run.ask('produce', { acks: -1, timeoutMs: 30_000, topicData }, { view: producedOf })
  },

  /** With `acks=0` there is no response, and the broker reports an error by closing the connection. */
  async produceWithoutAcks(run: Run, { topics }) {
    const { topic, index } = placeIn(run, topics)
    const records = batchOf(drawRecords(run), { compression: run.rng.pick(blockCompressions) })
    const topicData = [{ name: topic.name, topicId: topic.id, partitionData: [{ index, records }] }]
    const version = run.rng.int(zstdFrom, 13)
    const outcome = await run.withClient(run.rng.int(0, nodes - 1), (client) => {
      client.post('produce', { acks: 0, timeoutMs: 30_000, topicData }, version)
      return client.send('apiVersions', {}, 0).then(
        () => 'open',
        () => 'closed',
      )
    })
    run.note(`produce without acks ${version}`, outcome, topicData)
  },

  async produceIdempotently(run: Run, { topics, idempotent }) {
    const { rng } = run
    const place = placeIn(run, topics, 0)
    if (idempotent.producer === undefined) {
      const view = ({ errorCode, producerEpoch }) => ({ errorCode, epoch: producerEpoch })
      idempotent.producer = (await run.ask('initProducerId', { transactionalId: null }, { view })).producerId
      run.alias('producer', idempotent.producer, 'idempotent')
    }
    const key = `${place.topic.name} ${place.index}`
    const sent = idempotent.sent.get(key) ?? []
    idempotent.sent.set(key, sent)
    for (let left = rng.int(1, 4); left > 0; left--) {
      const { epoch = 0, next = 0 } = sent.at(-1) ?? {}
      const records = drawRecords(run)
      const others = [
        ...[{ sequence: next + 1 }, { sequence: next - 1 }, { epoch: epoch - 1 }, { epoch: epoch + 1 }],
        ...[{ epoch: epoch + 1, sequence: 0 }, sent.at(-1), sent.at(-rng.int(2, 7))],
      ]
      // Peers refuse a first batch whose sequence is not 0. See docs/protocols/kafka.md, "Differences".
      const other = sent.length > 0 && rng.chance(0.45) && rng.pick(others)
      const batch = { producer: idempotent.producer, epoch, sequence: next, records, ...other }
      if (batch.epoch < 0) continue
      const compression = rng.pick(blockCompressions)
      run.note('sequence', `${batch.epoch} ${batch.sequence}+${batch.records.length}`)
      const isAccepted = await produce(run, place, batchOf(batch.records, { ...batch, compression }))
      if (isAccepted && (batch.epoch > epoch || batch.sequence === next))
        sent.push({ ...batch, next: batch.sequence + batch.records.length })
    }
  },

  async fetch(run: Run, { topics }) {
    const { rng } = run
    const place = placeIn(run, topics)
    const bounds = await boundsOf(run, place)
    const { start, end } = bounds
    const fetchOffset = rng.chance(0.2) ? rng.pick([-1, start - 1, end, end + 1, 2 ** 40]) : rng.int(start, end)
    const wanted = [{ ...place, bounds, fetchOffset, partitionMaxBytes: plenty }]
    const isolationLevel = rng.int(0, 1)
    const { responses } = await fetch(run, wanted, { isolationLevel })
    // The limit is derived from the batches, because the sizes of compressed batches depend on the libraries.
    const batches = batchesIn(responses[0].partitions[0].records).slice(0, rng.int(0, 3))
    const limit = Math.max(0, Buffer.concat(batches).length + rng.pick([-1, 0, 30]))
    if (rng.chance(0.5)) await fetch(run, wanted, { isolationLevel, maxBytes: limit })
    else await fetch(run, [{ ...wanted[0], partitionMaxBytes: limit }], { isolationLevel })
  },

  async fetchAll(run: Run, { topics }, maxBytes = run.rng.pick([plenty, plenty, 1])) {
    const wanted = []
    for (const topic of topics)
      for (let index = 0; index < topic.partitions; index++) {
        const bounds = await boundsOf(run, { topic, index })
        wanted.push({ topic, index, bounds, fetchOffset: bounds.start, partitionMaxBytes: plenty })
      }
    await fetch(run, wanted, { isolationLevel: run.rng.int(0, 1), maxBytes })
  },

  async listOffsets(run: Run, { topics }) {
    const { rng } = run
    const { topic, index } = placeIn(run, topics)
    // Times from a broker's clock may or may not be equal, so the record with the latest time is not certain.
    const special = rng.pick([[-1, 1], [-2, 1], topic.hasBrokerTimes ? [-1, 1] : [-3, 7], [-4, 8], [-5, 9]])
    const [timestamp, min] = rng.pick([special, [past + rng.int(0, 21), 1], [Math.abs(rng.pick(oddTimes)), 1]])
    const asked = [{ name: topic.name, partitions: [{ partitionIndex: index, timestamp }] }]
    const view = ({ topics }) => topics[0].partitions.map((found) => ({ ...found, timestamp: timeOf(found.timestamp) }))
    await run.ask(
      'listOffsets',
      { replicaId: -1, isolationLevel: rng.int(0, 1), topics: asked, timeoutMs: 30_000 },
      { min, view },
    )
  },

  async deleteRecords(run: Run, { topics }) {
    const place = placeIn(run, topics)
    const { start, end } = await boundsOf(run, place)
    const offset = run.rng.chance(0.3) ? run.rng.pick([-1, -2, 0, end + 1]) : run.rng.int(start, end)
    const asked = [{ name: place.topic.name, partitions: [{ partitionIndex: place.index, offset }] }]
    await run.ask('deleteRecords', { topics: asked, timeoutMs: 30_000 })
  },
}

export function fetchEverything(run: Run, state): Promise<void> {
  return recordSteps.fetchAll(run, state, plenty)
}

async function boundsOf(run: Run, { topic, index }): Promise<{ start: number; end: number; stable: number }> {
  const offsetOf = async (timestamp: number, isolationLevel: number) => {
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: index, timestamp }] }]
    return (await run.send('listOffsets', { replicaId: -1, isolationLevel, topics })).topics[0].partitions[0].offset
  }
  return { start: await offsetOf(-2, 0), end: await offsetOf(-1, 0), stable: await offsetOf(-1, 1) }
}

/** A peer reads from its own replica, as a Kafka follower does. The fetch is repeated until that replica is current. */
function fetch(run: Run, wanted, { isolationLevel, maxBytes = plenty }) {
  const topics = [...Map.groupBy(wanted, ({ topic }) => topic)].map(([{ name, id }, all]) => ({
    topic: name,
    topicId: id,
    partitions: all.map(({ index, fetchOffset, partitionMaxBytes }) => ({
      partition: index,
      fetchOffset,
      partitionMaxBytes,
    })),
  }))
  const partitionsIn = ({ responses }) => responses.flatMap(({ partitions }) => partitions)
  const isCurrent = (response) =>
    partitionsIn(response).every(({ errorCode, highWatermark, lastStableOffset, logStartOffset }, at) => {
      const { start, end, stable } = wanted[at].bounds
      return (
        errorCode !== 0 || (highWatermark >= end && lastStableOffset >= stable && Math.max(0, logStartOffset) >= start)
      )
    })
  const view = (response) => ({
    errorCode: response.errorCode,
    partitions: partitionsIn(response).map((partition, at) => ({ at, ...fetchedOf(run, partition) })),
  })
  // Version 4 does not show the start of the log, and so does not show whether a replica knows of deleted records.
  const min = wanted.some(({ bounds }) => bounds.start > 0) ? 5 : 4
  const request = { topics, isolationLevel, maxBytes, maxWaitMs: 0 }
  return run.ask('fetch', request, { min, view, isCurrent })
}

/** Lists the offsets of each batch, and whether a consumer would drop the batch. The contents become one checksum. */
function fetchedOf(
  run: Run,
  { errorCode, highWatermark, lastStableOffset, logStartOffset, abortedTransactions, records },
) {
  if (errorCode !== 0) return { errorCode }
  const aborted = new Set(abortedTransactions)
  let sum = 0
  const batches = batchesIn(records).map((batch) => {
    const { span, producer, sequence, marker, compression, timeMax, isTransactional } = blockHeaderOf(batch)
    const first = readInt64(batch, 0)
    const abort =
      isTransactional && [...aborted].find((each) => each.producerId === producer && each.firstOffset <= first)
    if (marker === 'abort') aborted.delete(abort)
    const contents = recordsOfBlock(batch).map(({ offset, time, key, value, headers }) => [
      offset,
      timeOf(time),
      ...[key, marker ? null : value, ...headers.flat()].map((bytes) => bytes && crc32(bytes)),
    ])
    const header = [run.plain(producer, 'producerId'), sequence, compression, timeOf(timeMax), batch[22]]
    sum = crc32(JSON.stringify([header, contents, sealed(Buffer.from(batch)).equals(batch)]), sum)
    return marker ? `${first}:${marker}` : `${first}+${span}${abort ? ':dropped' : ''}`
  })
  return { bounds: `${logStartOffset} ${lastStableOffset} ${highWatermark}`, batches: batches.join(' '), sum }
}

/** The start of the log is left out, because a peer reports the start of its own replica, if it has one. */
function producedOf({ responses }) {
  return responses.flatMap(({ name, topicId, partitionResponses }) =>
    partitionResponses.map(({ index, errorCode, baseOffset, logAppendTimeMs }) => {
      return { name, topicId, index, errorCode, baseOffset, hasAppendTime: timeOf(logAppendTimeMs) === 'now' }
    }),
  )
}
