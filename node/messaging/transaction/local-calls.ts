/** Implements `ProducerCalls` on a peer, with the operations that also serve Kafka's producers. */

import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { expecting, operatingErrors } from '../../base/tasks.ts'
import type { TopicName } from '../../base/types.ts'
import { recordsOfBlock, setBlockTransaction } from '../../base/wire/block.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { coordinatorLog, isOwn, logTopicOf } from '../../base/wire/topic.ts'
import { type CoordinatorContext, coordinatedNameOf } from '../coordinator/coordination.ts'
import { type PartitionKey, placeOf } from '../coordinator/member.ts'
import { CoordinatorRefused } from '../coordinator/refusal.ts'
import type { ProducerRef, TransactionRef } from '../coordinator/transactions.ts'
import { BlockRefused } from '../log/access/appender.ts'
import type { ProducerCalls, ProducerParts } from './calls.ts'
import { aborted, commitUnknown, fenced } from './errors.ts'

type Request<C extends keyof ProducerCalls> = Parameters<ProducerCalls[C]>[0]

const interrupted = 'it has exceeded its `timeoutMs`, or an operator has aborted it'

export function localProducerParts(logs: CoordinatorContext): ProducerParts {
  return {
    calls: new LocalCalls(logs),
    now: () => logs.clock.now(),
    steadyNow: () => logs.steady.now(),
    async pause(ms) {
      if (logs.isClosed) throw closedError()
      await logs.clock.tasks.sleep(ms)
    },
  }
}

class LocalCalls implements ProducerCalls {
  readonly #logs: CoordinatorContext

  constructor(logs: CoordinatorContext) {
    this.#logs = logs
  }

  start({ timeoutMs, ...ref }: Request<'start'>): Promise<ProducerRef> {
    const starting = this.#logs.coordination.ask('startProducer', { ...coordinated(ref), timeoutMs })
    return starting.catch((error) => this.#explain(ref, error))
  }

  async append({ partition, block, ...ref }: Request<'append'>): Promise<{ offset: number }> {
    const { coordination, blocks, entries, naming } = this.#logs
    const { log, partition: number } = placeOf(partition)
    // The coordinator could never end a transaction in a partition that does not exist.
    const entry = (await naming.awaitId(log)) ? entries.ofTopic(topicOf(partition)) : undefined
    if (entry === undefined || isOwn(entry.name) || number >= entry.partitions)
      throw new GrapevineError('NoLog', `a log of transaction ${ref.id} was deleted`, { log })
    const { gate } = this.#logs.topics
    if (gate.guards(entry.name))
      await gate.checkAll(
        entry.name,
        recordsOfBlock(block, 0).map(({ value }) => value),
      )
    try {
      const added = await coordination.ask('addPartitions', {
        ...coordinated(ref),
        partitions: [partition],
        adds: true,
      })
      // An earlier attempt may still be sending the caller's block, so change a copy.
      const numbered = Buffer.from(block)
      setBlockTransaction(numbered, added.transaction)
      return { offset: await blocks.append(topicOf(partition), numbered, limits.coordinatorCallMs) }
    } catch (error) {
      return this.#explain(ref, error)
    }
  }

  verify(ref: TransactionRef): Promise<object> {
    const asking = this.#logs.coordination.ask('addPartitions', { ...coordinated(ref), partitions: [], adds: false })
    return asking.catch((error) => this.#explain(ref, error))
  }

  async end({ outcome, partitions, ...ref }: Request<'end'>): Promise<ProducerRef> {
    const ending = this.#logs.coordination.ask('endTransaction', { ...coordinated(ref), outcome, raisesEpoch: true })
    const next = await ending.catch((error) => {
      if (outcome === 'abort' || !(error instanceof CoordinatorRefused) || error.refusal === 'busy')
        return this.#explain(ref, error)
      if (error.refusal === 'transaction-state') throw aborted(ref.id, interrupted)
      // The request may be a repetition. Its first copy may have committed before the id was taken over.
      throw commitUnknown(ref.id, 'another producer or coordinator took over its id during the commit')
    })
    if (outcome === 'commit') await Promise.all(partitions.map((partition) => this.#learnEnd(topicOf(partition))))
    return next
  }

  /** Makes `latest()` on this peer wait for the marker, so that the application reads what it has committed. */
  async #learnEnd(topic: TopicName): Promise<void> {
    const bounds = await this.#logs.blocks.bounds(topic, limits.logKnownMs).catch(expecting(...operatingErrors))
    if (bounds !== undefined) this.#logs.reads.onCommitted(topic, bounds.end)
  }

  /** Throws the public error for a refusal. Throws any other error unchanged. */
  async #explain(ref: TransactionRef, error: unknown): Promise<never> {
    if (!(error instanceof CoordinatorRefused || error instanceof BlockRefused)) throw error
    const { id } = ref
    if (error.refusal === 'busy') {
      const message = `the previous transaction with the id ${id} has not ended in all of its partitions. \`grapevine transaction list\` shows these partitions`
      throw new GrapevineError('NoMajority', message, { log: coordinatorLog, partition: 0, missing: [] })
    }
    if (error.refusal === 'full') throw aborted(id, 'the coordinator has no room. Use fewer ids or fewer partitions')
    // A timeout and a newer producer both raise the epoch, but only a timeout keeps the previous epoch.
    const prefix = coordinated(ref).id
    const { transactions } = await this.#logs.coordination.ask('transactions', { prefix })
    const known = transactions.find((each) => each.id === prefix)
    if (known === undefined) throw aborted(id, 'the coordinator no longer knows it')
    const isOurs = [known, known.previous].some((each) => each?.producer === ref.producer && each.epoch === ref.epoch)
    throw isOurs ? aborted(id, interrupted) : fenced(id)
  }
}

/** Converts an id that may have the prefix of a namespace to the name that the coordinator uses. */
function coordinated({ id, producer, epoch }: TransactionRef): TransactionRef {
  return { id: coordinatedNameOf(namespaceOf(id), nameOf(id)), producer, epoch }
}

function topicOf(key: PartitionKey): TopicName {
  const { log, partition } = placeOf(key)
  return logTopicOf(log, partition)
}
