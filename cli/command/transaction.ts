import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayLose } from '../input/confirm.ts'
import type { Noun } from '../noun/noun.ts'
import { agoText, note, table, write, writeJson } from '../output.ts'

export const transaction: Noun = {
  name: 'transaction',
  description:
    'Inspect and abort transactions on logs, including those of Kafka clients. An open transaction holds back the readers of its partitions.',
  verbs: {
    list: {
      description: 'List the transactions that have not ended, with their age and their partitions.',
      define: (command) => command.action(list),
    },
    abort: {
      description:
        'Abort an open transaction, so that readers continue without its records. The producer gets an error, as if the transaction had timed out.',
      define: (command) =>
        command
          .argument('<id>', 'the transactional id, as `transaction list` shows it')
          .option('--yes', 'do not ask for confirmation')
          .action(abort),
    },
  },
}

async function list(options: PlaceOptions): Promise<void> {
  const transactions = await withPeer(options, ({ peer }) => peer.transactions())
  if (options.json) return writeJson(transactions)
  const rows = transactions.map(({ id, state, startedAt, timeoutMs, partitions }) => [
    id,
    state,
    agoText(startedAt),
    agoText(0, timeoutMs),
    partitions.map(({ log, partition }) => `${log}/${partition}`).join(', ') || '-',
  ])
  await write(table(['TRANSACTION', 'STATE', 'AGE', 'TIMEOUT', 'PARTITIONS'], rows))
}

async function abort(id: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    // For a transaction that is not open, the peer explains why it cannot be aborted.
    const isOpen = (await peer.transactions()).some((each) => each.id === id && each.state === 'open')
    const reasons = isOpen ? [`the records of transaction ${id} are discarded if it is aborted`] : []
    const question = { verb: 'abort it', object: 'now', declined: 'nothing was aborted' }
    if (!(await mayLose({ reasons, yes: options.yes, stop }, question))) return
    await peer.abortTransaction(id)
    if (options.json) await writeJson({ aborted: id })
    else note(`aborted transaction ${id}`)
  })
}
