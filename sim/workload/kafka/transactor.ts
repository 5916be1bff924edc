/** A transactional producer. Its transactions write to several partitions and commit offsets, and end in every way. */
import { byTopic, type Client, ofPartitions, own } from './client.ts'
import type { KafkaPlan } from './draw.ts'
import { type KafkaPartition, never, type SentTransaction } from './history.ts'
import { readOffsets, topicsOf } from './offsets.ts'
import { fenced, type Identity, identityOf, produce } from './producer.ts'

/**
 * - `stall`: the producer asks for the commit at about the time when the transaction times out.
 * - `vanish`: the producer never returns, so only the timeout can end the transaction.
 * - `zombie`: a successor takes over the transactional id, and the old producer then tries to continue.
 */
const endings = ['commit', 'commit', 'commit', 'commit', 'abort', 'abort', 'stall', 'vanish', 'zombie'] as const

export class Transactor {
  readonly #client: Client
  readonly #plan: KafkaPlan['transactors'][number]
  #identity: Identity | undefined
  /** Whether the producer must ask for a new epoch before its next transaction. */
  #isSpent = false
  #lives = 0
  #transactions = 0

  constructor(client: Client, plan: KafkaPlan['transactors'][number]) {
    this.#client = client
    this.#plan = plan
  }

  run(): Promise<never> {
    return this.#client.repeat(this.#plan.everyMs, () => this.#transact())
  }

  get #transactionalId(): string {
    return `${this.#client.name}-${this.#lives}`
  }

  async #transact(): Promise<boolean> {
    const client = this.#client
    const { random, repeats } = client
    if (this.#identity === undefined || this.#isSpent) this.#identity = await this.#start(this.#identity)
    const identity = this.#identity
    if (identity === undefined) return false
    const transaction = {
      name: `transaction ${this.#transactions++} of ${client.name}`,
      askedAt: never,
      committedAt: never,
    }
    const isWritten = await this.#write(identity, transaction)
    const ending = !isWritten ? 'abort' : client.isCalm ? 'commit' : random.pick(endings)
    // Without KIP-890, only a new epoch keeps a delayed request out of the next transaction, as in Kafka itself.
    const isSafe = () => this.#plan.raisesEpoch || (isWritten && client.repeats === repeats)
    if (ending === 'stall') await client.pause(this.#plan.timeoutMs)
    if (ending === 'vanish') {
      this.#lives++
      this.#identity = undefined
    } else if (ending === 'zombie') await this.#haunt(identity, transaction)
    else if (!isWritten && !this.#plan.raisesEpoch) this.#isSpent = true
    else {
      if (ending !== 'abort') transaction.askedAt = client.now
      this.#isSpent = !(await this.#end(identity, transaction, ending !== 'abort')) || !isSafe()
    }
    if (random.chance(0.3)) await readOffsets(client, client.name)
    return transaction.committedAt !== never
  }

  /** Asks for a new epoch of `current`, or starts a new producer. Resolves with undefined if `current` was fenced. */
  async #start(current?: Identity): Promise<Identity | undefined> {
    const request = { ...current, transactionalId: this.#transactionalId, transactionTimeoutMs: this.#plan.timeoutMs }
    const { code, response } = await this.#client.insist(['initProducerId', 4], request, own)
    this.#isSpent = false
    return this.#client.isOk('initProducerId', code, current && fenced) ? identityOf(response) : undefined
  }

  async #write(identity: Identity, transaction: SentTransaction): Promise<boolean> {
    const client = this.#client
    const { random, history } = client
    for (const partition of random.sample(history.partitions, random.int(1, 3))) {
      if (!this.#plan.raisesEpoch && !(await this.#add(identity, partition))) return false
      if (!(await this.#produce(identity, transaction, partition))) return false
      // Any peer must be able to continue the transaction.
      if (random.chance(0.3)) client.disconnect()
    }
    return random.chance(0.5) || this.#commitOffsets(identity, transaction)
  }

  #produce(identity: Identity, transaction: SentTransaction, partition: KafkaPartition): Promise<boolean> {
    const version = this.#plan.raisesEpoch ? 12 : 11
    return produce(this.#client, partition, { identity, transaction, version, transactionalId: this.#transactionalId })
  }

  async #add({ producerId, producerEpoch }: Identity, partition: KafkaPartition): Promise<boolean> {
    const { code } = await this.#client.insist(
      ['addPartitionsToTxn', 3],
      {
        v3AndBelowTransactionalId: this.#transactionalId,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: byTopic([partition], ({ index }) => index),
      },
      ({ resultsByTopicV3AndBelow: topics }) =>
        topics.flatMap(({ resultsByPartition }) =>
          resultsByPartition.map((its) => ({ errorCode: its.partitionErrorCode })),
        ),
    )
    return this.#client.isOk('addPartitionsToTxn', code, fenced)
  }

  /** Commits offsets for a group that has the producer's name and no members. */
  async #commitOffsets(identity: Identity, transaction: SentTransaction): Promise<boolean> {
    const client = this.#client
    const request = { ...identity, transactionalId: this.#transactionalId, groupId: client.name }
    if (!this.#plan.raisesEpoch) {
      const { code } = await client.insist(['addOffsetsToTxn', 3], request, own)
      if (!client.isOk('addOffsetsToTxn', code, fenced)) return false
    }
    const topics = topicsOf(client.history.commit(client.name, client.history.partitions.slice(0, 2), transaction))
    const version = this.#plan.raisesEpoch ? 5 : 3
    const { code } = await client.insist(['txnOffsetCommit', version], { ...request, topics }, ofPartitions)
    return client.isOk('txnOffsetCommit', code, fenced)
  }

  async #end(identity: Identity, transaction: SentTransaction, committed: boolean): Promise<boolean> {
    const client = this.#client
    const { raisesEpoch } = this.#plan
    const request = { ...identity, transactionalId: this.#transactionalId, committed }
    const { code, response } = await client.insist(['endTxn', raisesEpoch ? 5 : 3], request, own)
    // With KIP-890, this error says that the transaction has timed out, so none of its records may become visible.
    if (raisesEpoch && committed && code === 'INVALID_TXN_STATE') {
      transaction.askedAt = never
      if (transaction.committedAt !== never) client.history.report(`${transaction.name} was refused, and is committed`)
      return false
    }
    if (!client.isOk('endTxn', code, fenced)) return false
    if (committed) client.history.onVisible(transaction, 'a commit succeeded')
    if (raisesEpoch) this.#identity = identityOf(response)
    return true
  }

  async #haunt(zombie: Identity, transaction: SentTransaction): Promise<void> {
    const client = this.#client
    client.disconnect()
    const successor = await this.#start()
    client.disconnect()
    await this.#produce(zombie, transaction, client.random.pick(client.history.partitions))
    await this.#end(zombie, transaction, true)
    this.#identity = successor
  }
}
