/** Lists the transactions that have not ended. An open transaction holds back the readers of its partitions. */
import type { TransactionSummary } from '../../base/types.ts'
import { post } from './api.ts'
import { Ask } from './forms.tsx'
import { usePolled } from './state.ts'
import { nameText } from './stored-name.ts'
import { Table } from './table.tsx'
import { when } from './text.ts'

const logsOf = ({ partitions }: TransactionSummary) =>
  [...new Set(partitions.map(({ log }) => nameText(log)))].join(', ')

export function Transactions() {
  const transactions = usePolled<TransactionSummary[]>('/v1/transactions', 5_000) ?? []
  if (transactions.length === 0) return null
  return (
    <section>
      <h2>Open transactions</h2>
      <Table
        label="Open transactions"
        rows={transactions}
        keyOf={({ id }) => id}
        columns={[
          { head: 'Transaction', by: ({ id }) => nameText(id) },
          { head: 'State', by: ({ state }) => state },
          { head: 'Began', cell: ({ startedAt }) => when(startedAt) },
          { head: 'Logs', by: logsOf },
          { head: '', cell: (each) => each.state === 'open' && <Abort {...each} /> },
        ]}
      />
    </section>
  )
}

function Abort(transaction: TransactionSummary) {
  const name = nameText(transaction.id)
  const needs = ['/v1/transactions/abort', { id: transaction.id }] as const
  const abort = async () => {
    await post(...needs)
    return `The transaction ${name} was aborted.`
  }
  return (
    <Ask label="Abort…" title={`Abort ${name}`} verb="Abort the transaction" needs={needs} isDanger act={abort}>
      <p>Readers never get its records in {logsOf(transaction)}, and its producer gets an error.</p>
    </Ask>
  )
}
