/**
 * Pulsar's transactions, on the coordinator of the logs. A transaction's number consists of a random slot and an epoch.
 * The slot and the user name a transactional id, so any peer can continue the transaction, but no other user can.
 * Each peer reuses its slots, because the coordinator keeps every transactional id for days.
 */

import { limits } from '../../base/limits.ts'
import { sha256 } from '../../base/wire/bytes.ts'
import { setBounded } from '../../base/wire/maps.ts'
import { defaultNamespace } from '../../base/wire/namespace.ts'
import type { TransactionId } from '../../broker/log-groups.ts'
import { anybody } from '../../broker/permissions.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Broker } from '../contract.ts'
import { fail } from './errors.ts'
import type { Topic } from './topics.ts'

type Outcome = 'commit' | 'abort'

interface Known {
  readonly id: string
  readonly producer: number
  readonly epoch: number
  /** For each partition that the coordinator has added, the coordinator's number of the transaction. */
  readonly partitions: Map<string, Promise<number>>
  outcome?: Outcome
  /** Stands for the connection that has received the outcome. */
  toldTo?: object
}

const epochCount = 2 ** 15

/** The methods reject with `PulsarError`, or with the errors of the coordinator. */
export class Transactions {
  readonly #broker: Broker
  readonly #coordinator: Scope['coordinator']
  /** The recent transactions, by transactional id and epoch. */
  readonly #known = new Map<string, Known>()
  /** For each transactional id of this peer, the time from which its slot can be used again. */
  readonly #slots = new Map<string, { readonly user: string; readonly slot: number; freeAt: number }>()

  constructor(broker: Broker) {
    this.#broker = broker
    // A transaction can span namespaces. The permissions are checked for each topic that it includes.
    this.#coordinator = broker.enter(anybody, defaultNamespace).coordinator
  }

  async begin(user: string, timeoutMs: number): Promise<number> {
    if (timeoutMs < 1 || timeoutMs > limits.pulsarTransactionMsMax)
      fail('NotAllowedError', `the timeout of a transaction must be from 1 to ${limits.pulsarTransactionMsMax} ms`)
    const slot = this.#takeSlot(user, timeoutMs + 2 * limits.coordinatorCallMs)
    const id = idOf(user, slot)
    const started = await this.#coordinator.forTransaction(id, 'startProducer', { producer: -1, epoch: -1, timeoutMs })
    await this.#coordinator.forTransaction(id, 'addPartitions', { ...started, partitions: [], adds: true })
    this.#remember({ id, ...started, partitions: new Map() })
    return slot * epochCount + started.epoch
  }

  /** Makes sure that the topic's partition gets the transaction's marker. */
  async include(user: string, number: number, { partition }: Topic): Promise<TransactionId & { epoch: number }> {
    const { id, producer, epoch, partitions, outcome } = await this.#find(user, number)
    if (outcome !== undefined) fail('InvalidTxnStatus', 'the transaction has ended')
    let adding = partitions.get(partition.key)
    if (adding === undefined) {
      const request = { producer, epoch, partitions: [partition.key], adds: true }
      adding = this.#coordinator.forTransaction(id, 'addPartitions', request).then(({ transaction }) => transaction)
      partitions.set(partition.key, adding)
      // The caller gets the error below, and the next call tries again.
      adding.catch(() => partitions.delete(partition.key))
    }
    return { producer, epoch, transaction: await adding }
  }

  /**
   * Pulsar forgets a transaction when it ends. Here only the connection that has received the outcome is told so,
   * because a client that repeats its request over a new connection still needs the outcome.
   */
  async end({ user, about }: { user: string; about: object }, number: number, outcome: Outcome): Promise<void> {
    const known = await this.#find(user, number)
    if (known.toldTo === about) fail('TransactionNotFound', `the transaction (0,${number}) has ended`)
    const { id, producer, epoch } = known
    // The coordinator cannot answer a repeated request once the slot has another transaction.
    if (known.outcome === outcome) return
    await this.#coordinator.forTransaction(id, 'endTransaction', { producer, epoch, outcome, raisesEpoch: true })
    const own = this.#slots.get(id)
    if (own !== undefined && known.outcome === undefined) own.freeAt = 0
    known.outcome = outcome
    known.toldTo = about
  }

  #takeSlot(user: string, forMs: number): number {
    const now = this.#broker.clock.now()
    let own = [...this.#slots.values()].find((each) => each.user === user && each.freeAt <= now)
    if (own === undefined) {
      if (this.#slots.size >= limits.pulsarTransactionsMax) fail('TooManyRequests', 'too many transactions are open')
      own = { user, slot: Number.parseInt(this.#broker.randomId().slice(0, 9), 16), freeAt: 0 }
      this.#slots.set(idOf(user, own.slot), own)
    }
    own.freeAt = now + forMs
    return own.slot
  }

  async #find(user: string, number: number): Promise<Known> {
    const [id, epoch] = [idOf(user, Math.floor(number / epochCount)), number % epochCount]
    const known = this.#known.get(`${id}/${epoch}`)
    if (known !== undefined) return known
    const stored = (await this.#coordinator.transactions()).find((each) => each.id === id)
    if (stored === undefined) fail('TransactionNotFound', `the transaction (0,${number}) does not exist`)
    const { producer } = stored.previous?.epoch === epoch ? stored.previous : stored
    return this.#known.get(`${id}/${epoch}`) ?? this.#remember({ id, producer, epoch, partitions: new Map() })
  }

  #remember(known: Known): Known {
    setBounded(this.#known, `${known.id}/${known.epoch}`, known, limits.pulsarTransactionsMax)
    return known
  }
}

function idOf(user: string, slot: number): string {
  return `pulsar-${Buffer.from(sha256(Buffer.from(user))).toString('hex', 0, 8)}-${slot.toString(16)}`
}
