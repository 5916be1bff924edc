/** Lists and aborts the transactions of all producers, including Kafka's. */

import { GrapevineError } from '../../base/errors.ts'
import type { TransactionSummary } from '../../base/types.ts'
import { storedPatternOf } from '../../base/wire/namespace.ts'
import { logTopicOf } from '../../base/wire/topic.ts'
import type { AnswerOf, CoordinatorContext } from '../coordinator/coordination.ts'
import { placeOf } from '../coordinator/member.ts'
import { CoordinatorRefused } from '../coordinator/refusal.ts'
import { checkTransactionalId } from './producer.ts'

type Known = AnswerOf<'transactions'>['transactions'][number]

/** Rejects with `NoMajority`. */
export async function listTransactions(logs: CoordinatorContext): Promise<TransactionSummary[]> {
  const summaries = (await unfinished(logs)).map((known) => summaryOf(logs, known))
  return summaries.sort((a, b) => (a.id < b.id ? -1 : 1))
}

/** Aborts a transaction as its timeout would. Rejects with `InvalidOption` or `NoMajority`. */
export async function abortTransaction(logs: CoordinatorContext, id: string): Promise<void> {
  checkTransactionalId(id)
  const refusal = (message: string) => new GrapevineError('InvalidOption', message, { option: 'id' })
  const known = (await unfinished(logs)).find((each) => shownIdOf(each) === id)
  if (known === undefined)
    throw refusal(`there is no open transaction ${id}. \`grapevine transaction list\` shows the open transactions`)
  if (known.outcome === 'abort') return
  if (known.outcome === 'commit')
    throw refusal(`transaction ${id} is already committed. It ends when each of its partitions has a leader`)
  const { producer, epoch } = known
  await logs.coordination
    .ask('endTransaction', { id: known.id, producer, epoch, outcome: 'abort', raisesEpoch: true })
    .catch((error) => {
      if (error instanceof CoordinatorRefused) throw refusal(`transaction ${id} has ended in the meantime`)
      throw error
    })
}

async function unfinished({ coordination }: CoordinatorContext): Promise<Known[]> {
  if (!coordination.exists) return []
  return (await coordination.ask('transactions', { prefix: '', isUnfinished: true })).transactions
}

function summaryOf({ entries }: CoordinatorContext, known: Known): TransactionSummary {
  const { outcome, startedAt, timeoutMs } = known
  const partitions = known.partitions.map(placeOf).flatMap(({ log, partition }) => {
    const entry = entries.ofTopic(logTopicOf(log, partition))
    return entry === undefined ? [] : [{ log: entries.summaryOf(entry).name, partition }]
  })
  const state = outcome === undefined ? 'open' : outcome === 'commit' ? 'committing' : 'aborting'
  return { id: shownIdOf(known), state, startedAt: Math.floor(startedAt), timeoutMs, partitions }
}

/** Outside the default namespace, an id has the same prefix as other names. It is never shortened to a hash. */
function shownIdOf({ id }: Known): string {
  const slash = id.indexOf('/')
  return storedPatternOf(decodeURIComponent(id.slice(0, slash)), id.slice(slash + 1))
}
