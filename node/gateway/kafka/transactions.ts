/** The requests of idempotent and transactional producers, and the requests that inspect them. */

import { limits } from '../../base/limits.ts'
import { NamePattern, patternWork } from '../../base/wire/name-pattern.ts'
import type { TransactionSummary } from '../../broker/coordinator.ts'
import { attempt, codes, fail, isFailure, ofCoordinator, type Replacements } from './errors.ts'
import { byTopic } from './member-data.ts'
import { type Call, each, type Handlers, ifCoordinator, isTopicName, partitionOf, topicOf } from './session.ts'
import { brokerLimitOf } from './shared-configs.ts'

const states = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'Dead',
  'PrepareEpochFence',
]
/** From this version on, each transaction raises the producer's epoch (KIP-890). */
const raisesEpochFrom = 5

/** `knowsFenced` is false for the versions that are older than the code `PRODUCER_FENCED`. */
export function ofTransactions(knowsFenced: boolean): Replacements {
  return {
    ...ofCoordinator,
    GROUP_MAX_SIZE_REACHED: 'POLICY_VIOLATION',
    ...(!knowsFenced && { PRODUCER_FENCED: 'INVALID_PRODUCER_EPOCH' }),
  }
}

/**
 * Returns the number of the transaction that a request is meant for. Older clients use one epoch for all transactions,
 * so a delayed request could otherwise act on the next transaction. The number is right only if the client was still
 * waiting for the response when the number was read. If that is in doubt, the client has to send its request again.
 */
export async function meantTransactionOf(id: string, { session, arrivedAt }: Call): Promise<number> {
  const { transaction } = await session.coordinator.forTransaction(id, 'latestTransaction', {})
  const isLate = session.client.clock.now() - arrivedAt > limits.kafkaPromptMs
  return isLate || session.closed.aborted ? fail('COORDINATOR_NOT_AVAILABLE') : transaction
}

export const transactionHandlers: Handlers<
  | 'initProducerId'
  | 'addPartitionsToTxn'
  | 'addOffsetsToTxn'
  | 'endTxn'
  | 'describeProducers'
  | 'describeTransactions'
  | 'listTransactions'
> = {
  async initProducerId(
    { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch },
    { session, version },
  ) {
    const { coordinator } = session
    const started = await attempt(
      () => {
        if ((producerId === -1) !== (producerEpoch === -1)) fail('INVALID_REQUEST')
        if (transactionalId === null) return { producer: coordinator.newProducer(), epoch: 0 }
        coordinator.require('transaction', transactionalId, 'write')
        if (
          timeoutMs <= 0 ||
          timeoutMs > brokerLimitOf(session, 'transaction.max.timeout.ms', limits.kafkaTransactionMsMax)
        )
          fail('INVALID_TRANSACTION_TIMEOUT')
        return coordinator.forTransaction(transactionalId, 'startProducer', {
          timeoutMs,
          producer: producerId,
          epoch: producerEpoch,
        })
      },
      ofTransactions(version >= 4),
    )
    return isFailure(started)
      ? { ...started, producerEpoch: -1 }
      : { producerId: started.producer, producerEpoch: started.epoch }
  },

  async addPartitionsToTxn(request, { session, version }) {
    const {
      v3AndBelowTransactionalId: id,
      v3AndBelowProducerId: producer,
      v3AndBelowProducerEpoch: epoch,
      v3AndBelowTopics: topics,
    } = request
    const found = await each(topics, ({ name, partitions }) =>
      each(partitions, (number) => attempt(() => partitionOf(topicOf(session, { name }, 'write'), number))),
    )
    const partitions = found.flat().flatMap((partition) => (isFailure(partition) ? [] : partition.key))
    const added = await attempt(
      () => {
        if (found.flat().some(isFailure)) fail('OPERATION_NOT_ATTEMPTED')
        return session.coordinator.forTransaction(id, 'addPartitions', {
          producer,
          epoch,
          partitions,
          adds: true,
        })
      },
      ofTransactions(version >= 2),
    )
    return {
      resultsByTopicV3AndBelow: topics.map(({ name, partitions }, topic) => ({
        name,
        resultsByPartition: partitions.map((partitionIndex, at) => {
          return { partitionIndex, partitionErrorCode: [found[topic]?.[at] ?? {}, added].find(isFailure)?.errorCode }
        }),
      })),
    }
  },

  addOffsetsToTxn: ({ transactionalId, producerId: producer, producerEpoch: epoch, groupId }, { session, version }) =>
    attempt(
      async () => {
        const { coordinator } = session
        coordinator.require('transaction', transactionalId, 'write')
        coordinator.require('group', groupId, 'read', { mayBeEmpty: true })
        await coordinator.forTransaction(transactionalId, 'addPartitions', {
          producer,
          epoch,
          partitions: [],
          adds: true,
        })
        return {}
      },
      ofTransactions(version >= 2),
    ),

  endTxn: ({ transactionalId, producerId: producer, producerEpoch: epoch, committed }, call) =>
    attempt(
      async () => {
        const raisesEpoch = call.version >= raisesEpochFrom
        const transaction = raisesEpoch ? undefined : await meantTransactionOf(transactionalId, call)
        const end = { producer, epoch, transaction, outcome: committed ? 'commit' : 'abort', raisesEpoch } as const
        const next = await call.session.coordinator.forTransaction(transactionalId, 'endTransaction', end)
        return { producerId: next.producer, producerEpoch: next.epoch }
      },
      ofTransactions(call.version >= 2),
    ),

  describeProducers: async ({ topics }, { session }) => ({
    topics: await each(topics, async ({ name, partitionIndexes }) => ({
      name,
      partitions: await each(partitionIndexes, async (partitionIndex) => {
        const producers = await attempt(() => {
          if (!isTopicName(name)) fail('INVALID_TOPIC_EXCEPTION')
          return partitionOf(topicOf(session, { name }, 'read'), partitionIndex).producers()
        })
        if (isFailure(producers)) return { partitionIndex, ...producers }
        const activeProducers = producers.map(({ producer, epoch, recent, time, open = -1 }) => {
          const [sequence = 0, span = 0] = recent.at(-1) ?? []
          return {
            producerId: producer,
            producerEpoch: epoch,
            lastSequence: sequence + span - 1,
            lastTimestamp: time,
            currentTxnStartOffset: open,
          }
        })
        return { partitionIndex, activeProducers }
      }),
    })),
  }),

  async describeTransactions({ transactionalIds }, { session }) {
    const { coordinator, logs } = session.scope
    const all = await attempt(
      async () => new Map((await coordinator.transactions()).map((each) => [each.id, each])),
      ofCoordinator,
    )
    const describe = (transactionalId: string) => {
      if (transactionalId === '') return { transactionalId, errorCode: codes.INVALID_REQUEST }
      const known = isFailure(all) ? undefined : all.get(transactionalId)
      if (known === undefined)
        return { transactionalId, errorCode: isFailure(all) ? all.errorCode : codes.TRANSACTIONAL_ID_NOT_FOUND }
      return {
        ...summaryOf(known),
        transactionTimeoutMs: known.timeoutMs,
        transactionStartTimeMs: known.state === 'none' ? -1 : Math.floor(known.startedAt),
        producerEpoch: known.epoch,
        topics: byTopic(known.partitions).flatMap(({ log, partitions }) => {
          const topic = logs.nameOf(log)
          return topic === undefined ? [] : [{ topic, partitions }]
        }),
      }
    }
    return { transactionStates: transactionalIds.map(describe) }
  },

  listTransactions: ({ stateFilters, producerIdFilters, durationFilter, transactionalIdPattern }, { session }) =>
    attempt(async () => {
      const pattern = patternOf(transactionalIdPattern || '.*')
      const work = patternWork((why) => fail('INVALID_REGULAR_EXPRESSION', why))
      const now = session.scope.clock.now()
      const [wantedStates, wantedProducers] = [new Set(stateFilters), new Set(producerIdFilters)]
      const transactionStates = (await ifCoordinator(session, await session.coordinator.transactions()))
        .filter(
          ({ id, startedAt }) =>
            (!transactionalIdPattern || pattern.matches(id, work)) &&
            (durationFilter < 0 || now - startedAt > durationFilter),
        )
        .map(summaryOf)
        .filter(({ transactionState }) => wantedStates.size === 0 || wantedStates.has(transactionState))
        .filter(({ producerId }) => wantedProducers.size === 0 || wantedProducers.has(producerId))
      return { transactionStates, unknownStateFilters: stateFilters.filter((state) => !states.includes(state)) }
    }, ofCoordinator),
}

function summaryOf({ id, producer, state, outcome }: TransactionSummary): {
  transactionalId: string
  producerId: number
  transactionState: string
} {
  const ended = `${state === 'ending' ? 'Prepare' : 'Complete'}${outcome === 'commit' ? 'Commit' : 'Abort'}`
  return {
    transactionalId: id,
    producerId: producer,
    transactionState: state === 'none' ? 'Empty' : state === 'open' ? 'Ongoing' : ended,
  }
}

function patternOf(text: string): NamePattern {
  try {
    return new NamePattern(`^(?:${text})$`)
  } catch (error) {
    return fail('INVALID_REGULAR_EXPRESSION', (error as Error).message)
  }
}
