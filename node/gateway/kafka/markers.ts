/** The request with which an administrator aborts a transaction that holds back the readers of a partition. */
import type { Request } from './codec.ts'
import { attempt, fail, ofCoordinator } from './errors.ts'
import { each, type Handlers, partitionOf, requireCluster, type Session, topicOf } from './session.ts'

type Marker = Request<'writeTxnMarkers'>['markers'][number]

export const markerHandlers: Handlers<'writeTxnMarkers'> = {
  writeTxnMarkers: async ({ markers }, { session }) => ({
    markers: await each(markers, async (marker) => {
      let aborting: Promise<object> | undefined
      const topics = await each(marker.topics, async ({ name, partitionIndexes }) => ({
        name,
        partitions: await each(partitionIndexes, async (partitionIndex) => ({
          partitionIndex,
          ...(await attempt(() => {
            requireCluster(session, 'alter')
            partitionOf(topicOf(session, { name }, 'see'), partitionIndex)
            aborting ??= abort(session, marker)
            return aborting
          }, ofCoordinator)),
        })),
      }))
      return { producerId: marker.producerId, topics }
    }),
  }),
}

/** Unlike Kafka, aborts the whole transaction, because a marker in one partition would let the rest of it commit. */
async function abort({ coordinator }: Session, marker: Marker): Promise<object> {
  const { producerId: producer, producerEpoch: epoch, transactionResult: isCommit } = marker
  if (isCommit) fail('INVALID_REQUEST', 'Only its producer can commit a transaction.')
  const open = (await coordinator.transactions()).find((each) => each.producer === producer && each.state === 'open')
  if (open === undefined) fail('INVALID_TXN_STATE', 'The producer has no open transaction.')
  if (open.epoch !== epoch) fail('INVALID_PRODUCER_EPOCH')
  await coordinator.forTransaction(open.id, 'endTransaction', { producer, epoch, outcome: 'abort', raisesEpoch: true })
  return {}
}
